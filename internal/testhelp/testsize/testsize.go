// Package testsize sizes the tests that repeat a race or move many bytes. The usual and the full size
// run the same cases; the full one gives a rare interleaving more chances. The quick size may run only a sample.
package testsize

import "os"

// Full reports whether S3FENCE_TEST_SIZE=full is set, as it is by ./test long.
func Full() bool { return os.Getenv("S3FENCE_TEST_SIZE") == "full" }

// Pick returns the value for the size of this run.
func Pick[T any](usual, full T) T {
	if Full() {
		return full
	}
	return usual
}

// Quick reports whether S3FENCE_TEST_SIZE=quick is set, as it is by ./test quick.
func Quick() bool { return os.Getenv("S3FENCE_TEST_SIZE") == "quick" }

// OrQuick returns quick for ./test quick, and otherwise usual.
func OrQuick[T any](usual, quick T) T {
	if Quick() {
		return quick
	}
	return usual
}
