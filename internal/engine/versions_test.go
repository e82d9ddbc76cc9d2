package engine_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

func TestVersionsOfOneKey(t *testing.T) {
	m := mems3.New()
	m.Bucket.Versioning = engine.VersioningOn
	for _, key := range []string{"k", "k", "k2"} {
		m.Overwrite(key, key, nil)
	}
	list := func(key string, most int) (got string) {
		for v, err := range engine.Versions(t.Context(), m, key) {
			got += fmt.Sprint(v.ID, errors.Is(err, engine.ErrRejected), " ")
			if most--; most == 0 {
				break
			}
		}
		return got
	}
	if all, first, invalid := list("k", 9), list("k", 1), list("", 9); all != "2false 1false " || first != "2false " || invalid != "true " {
		t.Errorf("all: %s; the first: %s; of no key: %s", all, first, invalid)
	}
	m.Before = always("list", engine.ErrRejected)
	if got := list("k", 9); got != "true " {
		t.Errorf("a listing that fails: %s", got)
	}
}
