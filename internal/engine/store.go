package engine

import (
	"context"
	"io"
	"iter"
	"time"
)

// A Store is one bucket of an object store, as far as the protocol needs it. The package storesuite
// holds the conformance suite that every implementation must pass.
//
// Every method makes one attempt per request and never retries: the Guard must see the outcome of each
// attempt. A method returns promptly when its context ends. All methods are safe for concurrent use.
//
// A wrapper, which only this module can write, embeds the Store. It must pass on each context, or one derived from
// it, and must keep errors visible to [errors.Is].
type Store interface {
	// Head observes an object: its ETag and metadata, both from the same write. A missing
	// object is ErrNotFound; the returned Object still has DeleteMarker set if the newest
	// version is a delete marker.
	Head(ctx context.Context, key string, opts HeadOptions) (Object, error)

	// Get is Head with the bytes, all three from the same write. The caller closes the Body. A
	// Read that ends with io.EOF has delivered every requested byte, and, if the whole object
	// was requested and the store keeps a checksum, the bytes matched it. The Object's Size is
	// always that of the whole object. An object with a different ETag from the requested one
	// is ErrPreconditionFailed; bytes beyond its end are ErrRejected.
	Get(ctx context.Context, key string, opts ReadOptions) (Object, io.ReadCloser, error)

	// Put writes a complete object, data and metadata in one atomic step, if the store finds that
	// req.Condition holds. It rejects a request without a condition. Any error that is not in
	// store_errors.go means that the outcome is unknown if the Body was read to its end. If it was
	// not, the store can't have the object, since the Body can't be read after Put has returned.
	Put(ctx context.Context, key string, req PutRequest) (PutResult, error)

	// List yields the bucket's entries in the byte order of their keys, and requests pages as needed.
	// An error ends the iteration, as does the end of ctx.
	List(ctx context.Context, opts ListOptions) iter.Seq2[Listed, error]

	// Tags returns the tags of an object, of its newest version if versionID is "".
	Tags(ctx context.Context, key, versionID string) (map[string]string, error)

	// Annotated reports whether an object has annotations, which an adoption or a move would drop.
	Annotated(ctx context.Context, key, versionID string) (bool, error)

	// CreateUpload starts a multipart upload. It changes no object. After any error that is
	// not in store_errors.go, it is unknown whether an upload was started.
	CreateUpload(ctx context.Context, key string, req UploadRequest) (Upload, error)

	// UploadPart sends one part. A part with the same number is replaced.
	UploadPart(ctx context.Context, up Upload, number int, body Body) (Part, error)

	// StreamPart is UploadPart in one pass over r, without buffering. r may be [Hashed]. If the store lacks
	// Traits.StreamsParts, or the bucket needs a part's digest first, it returns ErrUnsupported and leaves r unread.
	StreamPart(ctx context.Context, up Upload, number int, r io.Reader, size int64) (Part, error)

	// CopyPart copies a part from another object, inside the store, if the source still
	// matches src; if not, it is ErrPreconditionFailed.
	CopyPart(ctx context.Context, up Upload, number int, src CopySource) (Part, error)

	// CompleteUpload makes the upload the object, data and metadata in one atomic step, if the store
	// finds that req.Condition holds. It rejects a request without a condition. Errors are those of
	// Put, and ErrNoUpload. If the store allows it, an upload whose completion was rejected with
	// ErrPreconditionFailed can be completed under another condition. Repeating a completion changes nothing:
	// it fails, or returns the first result whatever its condition, as on AWS.
	CompleteUpload(ctx context.Context, up Upload, req CompleteRequest) (PutResult, error)

	// AbortUpload discards the upload and its parts. A missing upload is ErrNoUpload, but the abort of
	// one that was completed or aborted may also succeed, as on AWS.
	AbortUpload(ctx context.Context, up Upload) error

	// Uploads yields the unfinished multipart uploads whose keys begin with prefix.
	Uploads(ctx context.Context, prefix string) iter.Seq2[Upload, error]

	// Delete unconditionally removes an object. A missing object is not an error. If the
	// bucket keeps versions, the object is then under a delete marker. Use it only for keys
	// that nobody writes twice (files of sets, in package publish); at any other key it
	// would remove the high-water mark.
	Delete(ctx context.Context, key string) error

	// DeleteWithin is Delete in one request, which the store rejects outside req.Limit ([ErrExpired],
	// [ErrNotYetValid]). Errors are those of Put. The result has the Date, and the VersionID of the
	// delete marker, if any.
	DeleteWithin(ctx context.Context, key string, req DeleteRequest) (PutResult, error)

	// DeleteVersion permanently removes one version, and leaves no delete marker. A missing version is
	// not an error. A store without versions returns ErrUnsupported.
	DeleteVersion(ctx context.Context, key, versionID string) error

	// Drain waits for the responses to the writes that have been sent, so that the program can end.
	// However often it is called, it waits at most three seconds for each write, and those waits run
	// concurrently. It then waits for the clean-ups that follow those responses. ctx ends the wait early.
	//
	// Such writes exist because a store does not disconnect during a write. If the context of a request that changes
	// an object ends after the last byte was sent, the method returns, and the request stays in flight. If
	// that request completes an upload, AbortUpload waits up to three seconds for the response. Without one
	// its error is [ErrConflict], and the upload is aborted later unless the completion succeeds.
	Drain(ctx context.Context)

	// Outlasts reports whether a call should try once more during an outage, after Options.Backoff. cause is a
	// transient error that has used up the call's attempts, or is [ErrUnreachable]. A Guard does not ask if
	// Options.MaxAttempts is below its default, or if the request that commits a write gets ErrUnreachable.
	Outlasts(ctx context.Context, cause error) bool

	// Settings reads the bucket's settings, as far as the caller's permissions allow. The Guard calls
	// it only if a decision depends on it, and caches the result for a minute.
	Settings(ctx context.Context) (Settings, error)

	// Profile returns the default of Options.Profile for a Guard with these options. It is nil if the store
	// needs no store test.
	Profile(o Options) ProfileSource

	// OnAWS reports whether the bucket is known to be on AWS. It sends no request.
	OnAWS(ctx context.Context) bool

	// Traits returns facts that never change.
	Traits() Traits

	// URL names an object in messages: s3://bucket/key.
	URL(key string) string
}

// Traits are what a [Store] knows about itself without a request.
type Traits struct {
	// Remote is set if the store is a server, which may be any implementation of S3. Unless a profile says
	// otherwise, a write may then wait for the lock of its key, as on MinIO.
	Remote bool
	// StreamsParts is set if StreamPart is supported.
	StreamsParts bool
	// DefaultACL is the canned ACL that the store adds to a write that has none.
	DefaultACL string
}

// A DeleteRequest is one time-limited delete.
type DeleteRequest struct {
	// Limit is required.
	Limit Limit
	// ETag, if set, is sent as If-Match. Some stores ignore it.
	ETag string
}

// ReadOptions configure a Get. The zero value reads the newest version whole.
type ReadOptions struct {
	// VersionID asks for this version instead of the newest.
	VersionID string
	// ETag, if set, is the one that the object must have.
	ETag string
	// Offset and Size request a byte range. A Size of 0 means everything from Offset on.
	Offset, Size int64
}

// Whole reports whether all bytes are requested.
func (o ReadOptions) Whole() bool { return o.Offset == 0 && o.Size == 0 }

// HeadOptions configure a Head.
type HeadOptions struct {
	// VersionID asks for this version instead of the newest.
	VersionID string
	// Checksum asks for the object's checksum. It is separate because on
	// encrypted objects it needs a further permission (kms:Decrypt on AWS).
	Checksum bool
}

// An Object is what a store returns about an object.
type Object struct {
	// ETag in the store's own form: opaque, for use in a Condition.
	ETag         string
	Size         int64
	VersionID    string
	LastModified time.Time
	// Date is the store's own clock when it responded, in whole seconds: the Date header, even with
	// ErrNotFound. Zero if the response had none.
	Date time.Time
	// DeleteMarker comes with ErrNotFound: the newest version is a delete marker.
	DeleteMarker bool
	// SSE is the encryption that the store reports: "", AES256, aws:kms, aws:kms:dsse, and SSEKMSKeyID
	// the key for the last two.
	SSE, SSEKMSKeyID string
	// SSESimulated: the store reports encryption but stores the bytes unencrypted.
	SSESimulated bool
	// TagCount is the number of tags, if the store reports it. AWS does so only to a caller that may read them.
	TagCount int
	// Checksum of the whole object, if known: from Head if requested, and from Get of the
	// whole object.
	Checksum Checksum
	Headers
}

// Headers are stored and returned with an object.
type Headers struct {
	ContentType        string
	ContentEncoding    string
	ContentDisposition string
	ContentLanguage    string
	CacheControl       string
	// Expires is the Expires header, verbatim.
	Expires string
	// WebsiteRedirect is where S3's website hosting redirects readers.
	WebsiteRedirect string
	StorageClass    string
	// ACL is a canned ACL, such as bucket-owner-full-control. It is sent with a write and never
	// returned.
	ACL string
	// Metadata is the user metadata: keys in lower case, without x-amz-meta-.
	Metadata map[string]string
}

// A PutRequest is one conditional write.
type PutRequest struct {
	Condition Condition
	Body      Body
	Headers   Headers
	// SSE asks for encryption: "" for the bucket's default, or AES256, aws:kms, aws:kms:dsse.
	// SSEKMSKeyID selects a specific key.
	SSE, SSEKMSKeyID string
	Tags             map[string]string
}

// A PutResult is the store's response to a successful write.
type PutResult struct {
	ETag      string
	VersionID string
	// Date is as in [Object].
	Date time.Time
	// SSE is the encryption that the response reports, if any.
	SSE string
	// SSESimulated is as in [Object].
	SSESimulated bool
}

// ListOptions say what to list.
type ListOptions struct {
	Prefix string
	// StartAfter skips this key and all keys before it.
	StartAfter string
	// Delimiter, if set, rolls up the keys that have it after the prefix into one Listed with
	// Prefix set. It can't be combined with Versions.
	Delimiter string
	// Versions lists every version and delete marker; those of one key newest first. If the
	// bucket never kept versions, each object is its only version.
	Versions bool
	// Metadata requests user metadata in the listing. Most stores can't provide it.
	Metadata bool
	// FirstPage limits the first page to this many entries, for a caller that expects to need no more. It changes
	// only the cost of the listing, so a store may ignore it. Default: a full page.
	FirstPage int32
	// Scans lets the listing continue the scans of earlier ones, and records its own. Default: none.
	Scans *Scans
}

// A Listed is one entry of a listing.
type Listed struct {
	// Key is the object's key, or the common prefix of several.
	Key string
	// Prefix reports that Key is a common prefix, and the other fields are zero.
	Prefix bool
	// Version is the object, or with ListOptions.Versions this version of it.
	// Its ID and Latest are set only then.
	Version
	StorageClass string
	// Metadata is the user metadata, as in Headers; nil if the listing does not have it.
	Metadata map[string]string
}

// An UploadRequest starts a multipart upload, with everything about the object except its
// bytes.
type UploadRequest struct {
	Headers          Headers
	SSE, SSEKMSKeyID string
	Tags             map[string]string
	// Checksum is the algorithm of the full-object checksum for the parts and the
	// completion: CRC32, CRC32C or CRC64NVME, "" for none. A client that is configured not
	// to add checksums ignores it.
	Checksum string
}

// An Upload is an unfinished multipart upload.
type Upload struct {
	Key, ID string
	// Checksum is the UploadRequest's algorithm, or "" if the upload has none. In a listing it
	// is empty, and so are any private fields of an implementation.
	Checksum string
	// Composite: the store combines the parts' checksums in its own way, so the completion
	// has no checksum of the whole object.
	Composite bool
	// Initiated is when it started, if a listing says so.
	Initiated time.Time
}

// A Part is one part that the store has.
type Part struct {
	Number int
	ETag   string
	Size   int64
	// Checksum of the part, where there is one.
	Checksum Checksum
	// SSE is the encryption that the response to the part's upload reports, if any.
	SSE string
}

// A CopySource is the source of CopyPart, in the same bucket.
type CopySource struct {
	Key, VersionID string
	// ETag that the source must have. Required.
	ETag string
	// Offset and Size of the bytes to take. A Size of 0 is the whole object.
	Offset, Size int64
}

// A CompleteRequest ends a multipart upload.
type CompleteRequest struct {
	Condition Condition
	// Parts in the order of their numbers.
	Parts []Part
	// Checksum of the whole object, for the store to verify. Zero means the combination of
	// the parts' checksums, if the upload has one that is not Composite.
	Checksum Checksum
}

// A Version is one version of a key.
type Version struct {
	ID           string
	ETag         string
	DeleteMarker bool
	Latest       bool
	Size         int64
	LastModified time.Time
}

// Versioning says whether a bucket keeps versions.
type Versioning int

// The zero value is unknown: the Guard then does nothing that would be unsafe in a bucket that keeps versions.
const (
	VersioningUnknown Versioning = iota
	VersioningOff
	VersioningOn // enabled, or suspended after having been enabled
)

// Settings are facts about a bucket. Unknown ones are zero.
type Settings struct {
	Versioning Versioning
	// DefaultSSE is the encryption that the bucket uses if a request specifies none.
	DefaultSSE string
	// DefaultKMSKeyID is its key, if the bucket names one. A write that relies on KMS requests both.
	DefaultKMSKeyID string
	// UniqueETags reports whether every write gets its own ETag even without encryption,
	// whatever its bytes.
	UniqueETags bool
	// CompletesAfterChange reports whether the store completes a multipart upload under a
	// condition that holds, even if the object was written or deleted since the upload began.
	CompletesAfterChange bool
	// Requests is the number of requests that Store.Settings made.
	Requests int
}
