package callers

import (
	"bytes"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// refusedDuringARead returns the errors of streams whose first part is refused while their second is read.
func refusedDuringARead(t *testing.T) map[string]error {
	tok, err := engine.NewToken(engine.IssuerID{1}, "scope", 1)
	if err != nil {
		t.Fatal(err)
	}
	type putStream func(*testing.T, *engine.Guard, io.Reader) (engine.Result, error)
	errs := make(map[string]error)
	for name, put := range map[string]putStream{
		"Guard": func(t *testing.T, g *engine.Guard, r io.Reader) (engine.Result, error) {
			return g.PutStream(t.Context(), tok, "k", r, nil)
		},
		"Job": func(t *testing.T, g *engine.Guard, r io.Reader) (engine.Result, error) {
			return newJob(t, g, tok).PutStream(t.Context(), "k", r, nil)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			store := mems3.New()
			store.Before = func(op, _ string) error {
				if op != "upload-part" {
					return nil
				}
				synctest.Wait() // until the Read blocks
				return engine.ErrUnsupported
			}
			idle, w := io.Pipe()
			defer w.Close()
			r := io.MultiReader(bytes.NewReader(make([]byte, engine.DefaultPartSize)), idle)
			_, errs[name] = put(t, newGuard(t, store), r)
		})
	}
	return errs
}

func TestRefusalDuringAReadKeepsItsType(t *testing.T) {
	for name, err := range refusedDuringARead(t) {
		if r, ok := err.(*engine.Refusal); !ok || r.Reason != engine.ErrStoreUnsafe { //nolint:errorlint // as programs do
			t.Errorf("%s: %T: %v", name, err, err)
		}
	}
}

func TestRefusalDuringAReadForbidsReuse(t *testing.T) {
	for name, err := range refusedDuringARead(t) {
		if err == nil || strings.Count(err.Error(), "must not be reused") != 1 {
			t.Errorf("%s: %v", name, err)
		}
	}
}
