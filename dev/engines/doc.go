// Package engines has only tests. They run real engines, such as Spark, DuckDB and dask, under
// the command on MinIO, and compare what the engines leave in the bucket with what they leave
// without s3fence. The jobs are in testdata.
//
// ./test engines runs them all. ./test all runs the light ones, and ./test runs no engine.
// ./test long harm runs jobs with and without s3fence under the same faults.
package engines
