package engine_test

import (
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

func TestDryRunChecksExpectAbsent(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.store.Bucket.Versioning = engine.VersioningOff
		put := func(g *engine.Guard, tok engine.Token, key string, o *engine.PutOptions) string {
			return told(g.Put(e.Context(), tok, key, engine.Bytes([]byte("x")), o))
		}
		dry := &engine.PutOptions{DryRun: true, ExpectAbsent: true}
		e.deeplyEqual(put(newGuard(e.store), token(e.T, 2), "shared", nil), "created")
		e.deeplyEqual(put(newGuard(e.store), token(e.T, 1), "shared", dry), "stale")
		e.deeplyEqual(put(newGuard(e.store), token(e.T, 1), "new", dry), "created")
		e.store.Overwrite("out/k", "x", nil)
		e.deeplyEqual(put(e.guard(nil), e.token(1), "out/k", dry), "replaced")
	})
}
