package engine_test

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"testing"
	"testing/synctest"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// silentBodies is a store whose response bodies block until they are closed.
type silentBodies struct {
	engine.Store
	gets int
}

func (s *silentBodies) Get(context.Context, string, engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	s.gets++
	if s.gets > 1 {
		return engine.Object{}, nil, engine.ErrDenied
	}
	r, _ := io.Pipe()
	return engine.Object{ETag: "e", Size: 10}, r, nil
}

func TestClosedBodyDoesNotResume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &silentBodies{Store: mems3.New()}
		_, body, err := newGuard(s).Get(t.Context(), "k", &engine.GetOptions{Resume: true})
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			synctest.Wait()
			body.Close()
		}()
		if n, err := body.Read(nil); n != 0 || err != nil {
			t.Errorf("an empty Read: %d, %v", n, err)
		}
		for _, when := range []string{"during", "after"} {
			if _, err := body.Read(make([]byte, 1)); !errors.Is(err, fs.ErrClosed) || s.gets != 1 {
				t.Errorf("a Read %s Close: %v, after %d requests", when, err, s.gets)
			}
		}
	})
}
