package gateway

import "net/http"

var reading = []string{"versionId", "partNumber", "response-*"}

var listing = []string{"prefix", "delimiter", "encoding-type", "max-keys", "marker", "continuation-token", "start-after", "fetch-owner"}

// operations defines how each request is handled. Requests that are not listed are refused.
var operations []operation

func init() {
	const (
		get, head, put, post, del = http.MethodGet, http.MethodHead, http.MethodPut, http.MethodPost, http.MethodDelete
	)
	operations = []operation{
		{
			name: "ListBuckets", level: service, method: get,
			with: []string{"max-buckets", "continuation-token", "prefix", "bucket-region"}, serve: (*Gateway).listBuckets, own: true,
			does: "passed on if the job may read other buckets; otherwise, or if the store denies it, the buckets that the gateway was given",
		},

		{name: "GetObject", level: ofObject, method: get, with: reading, serve: (*Gateway).read, does: "passed on; 404 for a tombstone"},
		{name: "HeadObject", level: ofObject, method: head, with: reading, serve: (*Gateway).read, does: "passed on; 404 for a tombstone"},
		{
			name: "GetObjectAttributes", level: ofObject, method: get, sub: []string{"attributes"}, with: reading, serve: (*Gateway).readAside,
			does: "passed on, after a HEAD that looks for a tombstone",
		},
		{
			name: "GetObjectTagging", level: ofObject, method: get, sub: []string{"tagging"}, with: reading, serve: (*Gateway).readAside,
			does: "passed on, after a HEAD that looks for a tombstone",
		},
		{
			name: "GetObjectAcl", level: ofObject, method: get, sub: []string{"acl"}, with: reading, serve: (*Gateway).readAside,
			does: "passed on, after a HEAD that looks for a tombstone",
		},
		{
			name: "GetObjectLegalHold", level: ofObject, method: get, sub: []string{"legal-hold"}, with: reading, serve: (*Gateway).readAside,
			does: "passed on, after a HEAD that looks for a tombstone",
		},
		{
			name: "GetObjectRetention", level: ofObject, method: get, sub: []string{"retention"}, with: reading, serve: (*Gateway).readAside,
			does: "passed on, after a HEAD that looks for a tombstone",
		},
		{
			name: "GetObjectAnnotation", level: ofObject, method: get, sub: []string{"annotation", "annotationName"}, with: reading,
			serve: (*Gateway).readAside,
			does:  "passed on, after a HEAD that looks for a tombstone",
		},
		{
			name: "ListObjectAnnotations", level: ofObject, method: get, sub: []string{"annotation"},
			with: []string{"versionId", "annotation-prefix", "max-annotation-results", "continuation-token"}, serve: (*Gateway).readAside,
			does: "passed on, after a HEAD that looks for a tombstone",
		},

		{name: "PutObject", level: ofObject, method: put, serve: (*Gateway).putObject, write: true, does: "guarded write"},
		{name: "CopyObject", level: ofObject, method: put, header: copySource, serve: (*Gateway).copyObject, write: true, does: "guarded write"},
		{
			name: "DeleteObject", level: ofObject, method: del, serve: (*Gateway).deleteObject, write: true,
			does: "guarded delete; 204 if there is no object",
		},
		{
			name: "DeleteObject (versionId)", level: ofObject, method: del, sub: []string{"versionId"},
			serve: (*Gateway).deleteObject, write: true,
			does: "refused, 403: an older owner's object could come back. " +
				"In a bucket that never kept versions, the version `null` is deleted as the object itself",
		},
		{
			name: "DeleteObjects", level: ofBucket, method: post, sub: []string{"delete"}, serve: (*Gateway).deleteObjects, write: true,
			does: "a guarded delete for each key, with a result for each; fails if keys were refused and none was deleted",
		},
		{
			name: "CreateMultipartUpload", level: ofObject, method: post, sub: []string{"uploads"}, serve: (*Gateway).createUpload, write: true,
			does: "starts a guarded write; refused immediately if the token is already stale",
		},
		{
			name: "UploadPart", level: ofObject, method: put, sub: []string{"partNumber", "uploadId"}, serve: (*Gateway).uploadPart, write: true,
			does: "a part of a guarded write",
		},
		{
			name: "UploadPartCopy", level: ofObject, method: put, sub: []string{"partNumber", "uploadId"}, header: copySource,
			serve: (*Gateway).uploadPartCopy, write: true,
			does: "a part of a guarded write, copied inside the store",
		},
		{
			name: "CompleteMultipartUpload", level: ofObject, method: post, sub: []string{"uploadId"},
			serve: (*Gateway).completeUpload, write: true,
			does: "the guarded write itself",
		},
		{name: "AbortMultipartUpload", level: ofObject, method: del, sub: []string{"uploadId"}, serve: (*Gateway).abortUpload, own: true, does: "ends the upload"},
		{
			name: "ListParts", level: ofObject, method: get, sub: []string{"uploadId"},
			with: []string{"max-parts", "part-number-marker", "encoding-type"}, serve: (*Gateway).listParts,
			does: "the parts of an upload created through the gateway; passed on outside the guarded prefixes",
		},
		{
			name: "ListMultipartUploads", level: ofBucket, method: get, sub: []string{"uploads"},
			with:  []string{"prefix", "delimiter", "encoding-type", "max-uploads", "key-marker", "upload-id-marker"},
			serve: (*Gateway).listUploads, own: true,
			does: "the newest 10,000 unfinished uploads that this gateway began; passed on if the prefix has no guarded key",
		},

		{
			name: "ListObjects", level: ofBucket, method: get, with: listing, serve: (*Gateway).listObjects, own: true,
			does: "without tombstones and s3fence's own objects",
		},
		{
			name: "ListObjectsV2", level: ofBucket, method: get, sub: []string{"list-type=2"},
			with: append([]string{"metadata", "unsorted"}, listing...), serve: (*Gateway).listObjects, own: true,
			does: "without tombstones and s3fence's own objects",
		},
		{
			name: "ListObjectVersions", level: ofBucket, method: get, sub: []string{"versions"},
			with:  []string{"prefix", "delimiter", "encoding-type", "max-keys", "key-marker", "version-id-marker", "metadata"},
			serve: (*Gateway).listVersions,
			does:  "without tombstones and s3fence's own objects; pages may be shorter than asked for",
		},
		{name: "HeadBucket", level: ofBucket, method: head, serve: (*Gateway).passThrough, does: "passed on"},
		{
			name: "GetBucketLifecycleConfiguration", level: ofBucket, method: get, sub: []string{"lifecycle"},
			with: []string{"withUpdatedAt"}, serve: (*Gateway).passThrough,
			does: "passed on",
		},
	}
	for _, s := range []struct{ name, sub string }{
		{"GetBucketLocation", "location"}, {"GetBucketVersioning", "versioning"}, {"GetBucketPolicy", "policy"},
		{"GetBucketPolicyStatus", "policyStatus"}, {"GetBucketAcl", "acl"},
		{"GetBucketEncryption", "encryption"}, {"GetObjectLockConfiguration", "object-lock"}, {"GetBucketCors", "cors"},
		{"GetBucketTagging", "tagging"}, {"GetBucketWebsite", "website"}, {"GetBucketLogging", "logging"},
		{"GetBucketNotificationConfiguration", "notification"}, {"GetBucketReplication", "replication"},
		{"GetBucketRequestPayment", "requestPayment"}, {"GetBucketAccelerateConfiguration", "accelerate"},
		{"GetBucketOwnershipControls", "ownershipControls"}, {"GetPublicAccessBlock", "publicAccessBlock"},
	} {
		operations = append(operations, operation{name: s.name, level: ofBucket, method: get, sub: []string{s.sub}, serve: (*Gateway).passThrough, does: "passed on"})
	}
	const changes = "refused, 403, unless bucket changes are allowed"
	change := func(name, method string, l level, sub ...string) {
		operations = append(operations, operation{
			name: name, level: l, method: method, sub: sub, with: []string{"versionId"}, serve: (*Gateway).change, does: changes,
		})
	}
	for _, s := range []struct{ name, method, sub string }{
		{"PutObjectTagging", put, "tagging"}, {"DeleteObjectTagging", del, "tagging"}, {"PutObjectAcl", put, "acl"},
	} {
		operations = append(operations, operation{
			name: s.name, level: ofObject, method: s.method, sub: []string{s.sub}, with: []string{"versionId"}, serve: (*Gateway).change, routine: true,
			does: "passed on under a scope's permit; otherwise refused, 403, unless bucket changes are allowed",
		})
	}
	operations = append(operations, operation{
		name: "CreateBucket", level: ofBucket, method: put, serve: (*Gateway).change, does: "409 `BucketAlreadyOwnedByYou`, unless bucket changes are allowed",
	})
	change("PutObjectLegalHold", put, ofObject, "legal-hold")
	change("PutObjectRetention", put, ofObject, "retention")
	change("RestoreObject", post, ofObject, "restore")
	change("DeleteBucket", del, ofBucket)
	for _, s := range []struct{ name, sub string }{
		{"BucketVersioning", "versioning"}, {"BucketPolicy", "policy"}, {"BucketAcl", "acl"}, {"BucketLifecycleConfiguration", "lifecycle"},
		{"BucketEncryption", "encryption"}, {"ObjectLockConfiguration", "object-lock"}, {"BucketCors", "cors"}, {"BucketTagging", "tagging"},
		{"BucketWebsite", "website"}, {"BucketLogging", "logging"}, {"BucketNotificationConfiguration", "notification"},
		{"BucketReplication", "replication"}, {"BucketRequestPayment", "requestPayment"}, {"BucketAccelerateConfiguration", "accelerate"},
		{"BucketOwnershipControls", "ownershipControls"}, {"PublicAccessBlock", "publicAccessBlock"},
	} {
		change("Put"+s.name, put, ofBucket, s.sub)
		change("Delete"+s.name, del, ofBucket, s.sub)
	}
	for _, s := range []struct {
		name, method string
		l            level
		sub          []string
		why          string
	}{
		{"PostObject", post, ofBucket, nil, "refused, 501: a browser form upload"},
		{"SelectObjectContent", post, ofObject, []string{"select", "select-type"}, "refused, 501"},
		{"GetObjectTorrent", get, ofObject, []string{"torrent"}, "refused, 501"},
	} {
		operations = append(operations, operation{name: s.name, level: s.l, method: s.method, sub: s.sub, serve: refuseOperation, does: s.why})
	}
}

func refuseOperation(_ *Gateway, _ *writer, req *request) error {
	return declined(http.StatusNotImplemented, "NotImplemented", "s3fence does not forward %s", req.op.name)
}
