package engine_test

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
	"github.com/s3fence/s3fence/internal/testhelp/noise"
)

func TestRangeResumes(t *testing.T) {
	text := string(noise.Bytes(4, 1000))
	m := mems3.New()
	m.Overwrite("k", text, nil)
	for _, c := range []struct{ offset, size, end int64 }{{100, 700, 800}, {0, 700, 700}, {100, 0, 1000}, {100, 5000, 1000}, {100, 10, 110}} {
		for _, cut := range []error{errLost, io.EOF} {
			g := newGuard(&cutting{Store: m, after: 300, end: cut})
			_, body, err := g.Get(t.Context(), "k", &engine.GetOptions{Offset: c.offset, Size: c.size, Resume: true})
			if err != nil {
				t.Fatal(err)
			}
			got, err := io.ReadAll(body)
			body.Close()
			if wasCut := c.end-c.offset > 300; string(got) != text[c.offset:c.end] || (wasCut && err != nil) {
				t.Errorf("%+v: %d bytes, %v", c, len(got), err)
			}
		}
	}
}

func TestRangeBeyondTheEnd(t *testing.T) {
	m := mems3.New()
	g := newGuard(m)
	mustPut(t, g, 1, "live", "x", nil)
	plantTombstone(m, token(t, 2), "deleted")
	for _, c := range []struct {
		key   string
		floor engine.Floor
		want  error
	}{
		{"live", engine.Floor{}, engine.ErrRejected},
		{"deleted", engine.Floor{}, engine.ErrNotFound},
		{"deleted", token(t, 3).Floor(), engine.ErrStale},
	} {
		if _, _, err := g.Get(t.Context(), c.key, &engine.GetOptions{Offset: 1000, Floor: c.floor}); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", c.key, err, c.want)
		}
	}
}

func TestFloorDoesNotCallAGuardedDeleteABypass(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		s := e.session(e.guard(nil), 1)
		e.is(e.put(s, "out/k", "x"), nil)
		e.is(e.delete(s, "out/k"), nil)
		_, _, err := e.guard(nil).Get(e.Context(), "out/k", &engine.GetOptions{Floor: e.token(1).Floor()})
		e.is(err, engine.ErrNotFound)
		if r := wantRefusal(e.T, err, engine.ErrFenceLost); !strings.Contains(r.Detail, "it was deleted or is yet to be written") {
			e.Error(r)
		}
	})
}
