package engine

import (
	"context"
	"io"
	"iter"
	"log/slog"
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

	// Grants returns what an object's ACL allows to others than the object's owner. A store without ACLs
	// returns none, or ErrUnsupported.
	Grants(ctx context.Context, key, versionID string) ([]Grant, error)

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

	// NotificationRules reads the bucket's rules for queues, topics and functions. It returns none if the caller may not
	// read them, or the store has no notifications.
	NotificationRules(ctx context.Context) ([]NotificationRule, error)

	// Profile returns the default of Options.Profile for a Guard with the options RootStore, Root and Logger. It is
	// nil if the store needs no store test.
	Profile(rootStore Store, root string, log *slog.Logger) ProfileSource

	// Endpoint returns the name of the store's endpoint, as a [Profile] has it. It sends no request.
	Endpoint(ctx context.Context) (string, error)

	// OnAWS reports whether the bucket is known to be on AWS. It sends no request.
	OnAWS(ctx context.Context) bool

	// Traits returns facts that never change.
	Traits() Traits

	// URL names an object in messages: s3://bucket/key.
	URL(key string) string
}

// A Grant is an entry of an object's ACL.
type Grant struct {
	// Grantee is an account's ID or a group's URI.
	Grantee string
	Group   bool
	// Permission is S3's name for it, such as READ.
	Permission string
}

// Traits are what a [Store] knows about itself without a request.
type Traits struct {
	// Remote is set if the store is a server, which may be any implementation of S3. Unless a profile says
	// otherwise, a write may then wait for the lock of its key, as on MinIO.
	Remote bool
	// StreamsParts is set if StreamPart is supported.
	StreamsParts bool
	// UniqueETags is set if no ETag is the MD5 of its object, although it may look like one. A profile can show that too.
	UniqueETags bool

	// DefaultACL is the canned ACL that the store adds to a write that has none.
	DefaultACL string
}
