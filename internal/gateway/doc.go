// Package gateway guards the writes of unmodified programs. A [Gateway] is an HTTP
// handler that implements the S3 API. It performs a program's writes under a fencing
// token of an exclusive scope, and refuses stale writes from a previous owner's program.
//
// Every write (PutObject, CopyObject, multipart uploads, DeleteObject and DeleteObjects) becomes a
// guarded write. Reads go to the store unchanged, and come back without s3fence's metadata. A read
// whose response has no metadata costs an extra HEAD. A tombstone, which an earlier release may have
// left, appears as a missing object. Any other request is
// refused or forwarded, as docs/reference/gateway.md describes.
//
// Several Gateways may share a token. Requests through them are ordered as on S3.
//
// Each request must be signed with one of the keys that the Gateway was given (AWS Signature
// Version 4). These are not the store's keys: a Gateway signs its own requests.
//
// # What a program sees
//
// A refusal caused by a newer owner or a lost lease is 412 PreconditionFailed, which no SDK
// retries; that request has changed nothing. An object that belongs to another
// counter or scope, gives 409. Transient errors give 503. An x-amz-* header or parameter that the
// gateway would have to drop gives 501. If the store rejects a request for a reason of its own, the program gets
// its status and error code.
//
// A write that may have been applied gives 500, or 507 if the store is full. SDKs retry a 500, and
// the gateway recognises a retry by its amz-sdk-invocation-id, its attempt number, its headers and
// its bytes. Such a write can also be applied later. It can't undo the work of the next owner,
// provided that the store applies or drops each request within the time that docs/guarantees.md
// assumes.
//
// # Why it is not built on an S3 server
//
// The gateway needs what the backend interface of a server such as versitygw hides: the
// invocation id, the headers as they were sent, and a body that is not committed before its
// signature is verified. Such a server would also add about 30 modules, and its own users and
// ACLs.
package gateway
