// Package servers starts real servers for s3fence's own tests: MinIO, dynalite (DynamoDB's protocol, kept
// on disk), moto and LocalStack. Other programs should not build on it.
//
// A server's program is taken from PATH, or else from the cache directory ($S3FENCE_CACHE, or s3fence
// in the user's cache directory), or else built there from its pinned version. If that is impossible,
// the error names the program and what is needed; nothing is skipped.
//
// Guarantees:
//   - A Start function returns when the process that it started responds. It never mistakes
//     another process on the same port for the server.
//   - Every server listens on 127.0.0.1 only.
//   - [Server.Stop] returns when the process is gone. On Linux the process
//     also dies with this one, however this one ends; elsewhere a parent
//     that is killed leaves its servers behind.
//   - Only one process at a time uses a directory.
//   - The caller's AWS_* and MINIO_* variables don't reach a server, and a server's secrets
//     never appear in this package's errors or output.
package servers
