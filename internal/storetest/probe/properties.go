package probe

import "slices"

const (
	objectLock       = "bucket-object-lock"
	refusedUnchanged = "refused-unchanged"
)

// properties lists the properties in the order in which they are checked. The most
// decisive come first, except that Object Lock leads: nothing may be written under
// retention.
func (p *probe) properties() []property {
	return slices.Concat(p.bucketProperties(), p.limitProperties(), p.scopeProperties(), p.writeProperties(), p.lateLimitProperties())
}

func (p *probe) bucketProperties() []property {
	return []property{
		{name: objectLock, why: "objects under retention can't be removed",
			wanted: "known", s3: true, check: p.bucketObjectLock},
		{name: "bucket-versioning", why: "a delete leaves a marker over the fence record, or removes it",
			wanted: "known", s3: true, check: p.bucketVersioning},
		{name: "versioned-drives", why: "without versioning, a MinIO with several drives can lose an object whose writer disconnects",
			wanted: "versioning, or one drive", s3: true, check: p.versionedDrives},
		{name: "bucket-lifecycle", why: "an expired object loses its high-water mark",
			wanted: "no rule that expires guarded objects", s3: true, check: p.bucketLifecycle},
		{name: "bucket-replication", why: "a replica that is also written to has a second high-water mark",
			wanted: "none", s3: true, check: p.bucketReplication},
		{name: "bucket-encryption", why: "SSE-KMS by default produces ETags that can't recur",
			wanted: "known", s3: true, check: p.bucketEncryption},
	}
}

func (p *probe) writeProperties() []property {
	return []property{
		{name: "create-race", why: "two owners create one key concurrently",
			wanted: "one winner, all others refused", needed: true, check: p.createRace},
		{name: "replace-race", why: "two owners replace what both have seen",
			wanted: "one winner, all others refused", needed: true, check: p.replaceRace},
		{name: "create-existing-refused", why: "a writer that saw no object arrives late",
			wanted: "If-None-Match:* refused", needed: true, check: p.createExisting},
		{name: "wrong-etag-refused", why: "a paused writer saw an older object",
			wanted: "If-Match refused", needed: true, check: p.wrongETag},
		{name: "if-match-missing-refused", why: "the object that it replaces is gone",
			wanted: "If-Match refused", needed: true, check: p.ifMatchMissing},
		{name: refusedUnchanged, why: "a refused write must leave no trace",
			wanted: "bytes, ETag and metadata as before", needed: true, check: p.refusedUnchanged},
		{name: "etag-as-given", why: "s3fence sends an ETag back as the store returned it",
			wanted: "the same from PUT, HEAD and GET, and accepted in If-Match", needed: true, check: p.etagAsGiven},
		{name: "metadata-roundtrip", why: "the fence record is metadata",
			wanted: "comes back as it was sent", needed: true, check: p.metadataRoundTrip},
		{name: "metadata-replaced", why: "leftover metadata is a fence that no writer set",
			wanted: "an overwrite replaces it all", needed: true, check: p.metadataReplaced},
		{name: "metadata-limit", why: "the fence record shares 2 KB with user metadata",
			wanted: "2 KB come back", needed: true, check: p.metadataLimit},
		{name: "read-after-write", why: "an outdated response hides a newer owner",
			wanted: "the newest write, immediately", needed: true, check: p.readAfterWrite},
		{name: "head-not-torn", why: "an old record with a new ETag lets a stale writer in",
			wanted: "ETag and metadata of one write, under overwrites", needed: true, check: p.headNotTorn},
		{name: "get-not-torn", why: "a reader mistakes old bytes for new",
			wanted: "body, ETag and metadata of one write, under overwrites", needed: true, check: p.getNotTorn},
		{name: "overlapped-uploads", why: "a slow upload meets a fast one",
			wanted: "one winner", needed: true, check: p.overlappedUploads},
		{name: keysAsGiven, why: "a key that is read as a path can lead out of its owner's prefix",
			wanted: "no other key names an object", assumed: true, check: p.keysAsGiven},

		{name: "multipart-if-none-match", why: "large objects are created by completing an upload",
			wanted: "CompleteMultipartUpload refused over an object", s3: true, assumed: true, check: p.multipartIfNoneMatch},
		{name: "multipart-if-match", why: "large objects are replaced by completing an upload",
			wanted: "CompleteMultipartUpload refused with a wrong ETag", s3: true, assumed: true, check: p.multipartIfMatch},
		{name: "multipart-parts", why: "large objects are cut into parts of a random size",
			wanted: "three parts are completed, if the condition holds", s3: true, check: p.multipartParts},
		{name: LimitCopySource, why: "a source that changes while it is copied would be mixed",
			wanted: "UploadPartCopy refused with a wrong ETag of its source", s3: true, assumed: true, check: p.copySource},
		{name: "multipart-metadata", why: "the fence record of a large object",
			wanted: "comes back as it was sent", s3: true, assumed: true, check: p.multipartMetadata},
		{name: "multipart-after-412", why: "saves sending the parts again",
			wanted: "the upload can still be completed", s3: true, check: p.multipartAfterRefusal},
		{name: "multipart-after-change", why: "saves copying a program's parts; AWS refuses it permanently",
			wanted: "an upload over an object that was written after it began", s3: true, check: p.multipartAfterChange},
		{name: "multipart-twice", why: "a lost response, and the request sent again",
			wanted: "known", s3: true, check: p.optional(p.multipartTwice)},
		{name: "multipart-put-race", why: "an upload is completed while a PUT comes in",
			wanted: "one winner", s3: true, assumed: true, check: p.multipartPutRace},

		{name: "delete-marker", why: "a delete without s3fence in a bucket that keeps versions",
			wanted: "seen as a marker; If-Match refused, If-None-Match accepted", s3: true, assumed: true, check: p.deleteMarker},
		{name: "suspended-versioning", why: "the null version comes and goes beside the others",
			wanted: "as delete-marker", s3: true, assumed: true, check: p.suspendedVersioning},

		{name: "etag-kind-none", why: "an ETag that repeats is an MD5, with which a write is verified",
			wanted: "known: unique or repeatable", check: p.etagKind("")},
		{name: "etag-kind-aes256", why: "the same, under SSE-S3",
			wanted: "known: unique or repeatable", assumed: true, check: p.etagKind("AES256")},
		// If ETags repeat under SSE-KMS, only this finding stops a writer of 0.18.0, which assumes that they don't.
		{name: "etag-kind-aws-kms", why: "the same, under SSE-KMS",
			wanted: "unique", assumed: true, check: p.etagKind("aws:kms")},
		{name: "etag-quotes", why: "clients that add or drop the quotes",
			wanted: "known: quoted, unquoted or both", s3: true, check: p.etagQuotes},
		{name: "checksum-refused", why: "bytes that changed in transit",
			wanted: "a wrong CRC refused", s3: true, check: p.checksumRefused},
		{name: "checksum-kept", why: "tells one write's bytes from another's without reading them",
			wanted: "kept with the object", check: p.checksumKept},
		{name: "conditional-delete", why: "a second defence against stale deletes",
			wanted: "known", s3: true, check: p.optional(p.conditionalDelete)},
		{name: "conditional-copy", why: "nothing relies on it",
			wanted: "known", s3: true, check: p.optional(p.conditionalCopy)},
	}
}
