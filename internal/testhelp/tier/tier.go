// Package tier divides the tests in two. A test is in the first tier, which ./test and a plain go test
// run, unless it calls [Second]. ./test all runs both.
package tier

import (
	"os"
	"testing"
)

// Second puts a test or a subtest into the second tier, and skips it unless S3FENCE_TIER is all.
func Second(t testing.TB) {
	t.Helper()
	switch asked := os.Getenv("S3FENCE_TIER"); asked {
	case "all":
	case "":
		t.Skip("left out: second tier; run ./test all") // ./test finds these tests by this text
	default:
		t.Fatalf("S3FENCE_TIER is %q: set it to all, or unset it", asked)
	}
}
