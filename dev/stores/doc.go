// Package stores tests s3fence on the stores that people run themselves: Ceph, SeaweedFS and a
// MinIO cluster. It contains only tests, which ./test stores runs on Linux.
//
// Ceph is unpacked from the current packages of Debian sid into the cache directory, and nothing is
// installed on the system. Each store's file lists the conformance cases in which that store differs
// from S3. Those cases are skipped.
//
// The tests add a second server pool to MinIO, and enable and later suspend versioning on Ceph.
// New processes must detect each change, with profiles saved by this release and by an earlier one.
// For a shorter run, add -stores.tries 10. Only 10 processes then start after each change to a store,
// instead of 100, and fewer commands are interrupted.
//
// Other packages test the other stores. The first command below prints every property that doctor
// tests, for four stores; versitygw is skipped unless S3FENCE_VERSITYGW names its binary. The second
// prints the smaller quirks of MinIO and moto, and ./test localstack prints LocalStack's.
//
//	S3FENCE_PROBE=full ./test only 'Test(MinIO|Moto|Embedded|Versitygw)' -count=1 -v
//	./test only 'TestConformanceM.*' -v
package stores
