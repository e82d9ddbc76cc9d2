package engine_test

import (
	"errors"
	"io"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
	"github.com/s3fence/s3fence/internal/testhelp/noise"
)

func TestCopyRetriesItsSource(t *testing.T) {
	for _, c := range []struct {
		name                 string
		size                 int
		otherBucket, version bool
	}{{"small", 1000, false, false}, {"version", 1000, false, true}, {"other bucket", 1000, true, false}, {"streamed", 6 * mib, true, true}} {
		t.Run(c.name, func(t *testing.T) {
			text := string(noise.Bytes(1, c.size))
			m := mems3.New()
			m.Bucket.Versioning = engine.VersioningOn
			m.Overwrite("source", text, nil)
			from := engine.CopyFrom{Key: "source"}
			if c.version {
				from.VersionID = m.Newest("source").VersionID
				m.Overwrite("source", "newer", nil)
			}
			m.Before = once("get", 1, errLost)
			var to engine.Store = &cutting{Store: m, after: int64(c.size) * 3 / 5, end: io.ErrUnexpectedEOF}
			written := m
			if c.otherBucket {
				from.Store = to
				written = mems3.New()
				to = written
			}
			if _, err := newGuard(to).Copy(t.Context(), token(t, 1), "k", from, nil); err != nil || written.Body("k") != text {
				t.Errorf("%d bytes were copied: %v", len(written.Body("k")), err)
			}
		})
	}
}

func TestCopyDoesNotRetryAReplacedSource(t *testing.T) {
	for _, replacedAt := range []int{1, 2} {
		m := mems3.New()
		m.Overwrite("source", "first", nil)
		gets := 0
		m.Before = func(op, _ string) error {
			if op != "get" {
				return nil
			}
			gets++
			if gets == replacedAt {
				m.Overwrite("source", "other", nil)
			}
			return nil
		}
		g := newGuard(&cutting{Store: m, after: 3, end: errLost})
		_, err := g.Copy(t.Context(), token(t, 1), "k", engine.CopyFrom{Key: "source"}, nil)
		if !errors.Is(err, engine.ErrPreconditionFailed) || gets != replacedAt || m.Body("k") != "(absent)" {
			t.Errorf("replaced before GET %d: %v, after %d GETs", replacedAt, err, gets)
		}
	}
}
