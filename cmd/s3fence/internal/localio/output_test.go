package localio

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// replacedAfterHead has one object, whose content becomes next after a HEAD.
type replacedAfterHead struct {
	mems3.Stub
	content, next string
}

func (*replacedAfterHead) URL(key string) string { return "s3://b/" + key }

func (s *replacedAfterHead) object() engine.Object {
	return engine.Object{ETag: s.content, Size: int64(len(s.content))}
}

func (s *replacedAfterHead) Head(context.Context, string, engine.HeadOptions) (engine.Object, error) {
	obj := s.object()
	s.content = s.next
	return obj, nil
}

func (s *replacedAfterHead) Get(_ context.Context, _ string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	if o.Offset >= int64(len(s.content)) {
		return engine.Object{}, nil, engine.ErrRejected
	}
	rest := s.content[o.Offset:]
	if o.Size > 0 {
		rest = rest[:min(len(rest), int(o.Size))]
	}
	return s.object(), io.NopCloser(strings.NewReader(rest)), nil
}

func TestCopyTheEndOfAReplacedObject(t *testing.T) {
	for _, previous := range []string{"01", "012345", "01234567", "0123456789", "0123456789012345"} {
		store := &replacedAfterHead{content: previous, next: "abcdefgh"}
		g := engine.New(store, &engine.Options{Backoff: func(int) time.Duration { return 0 }})
		var out strings.Builder
		err := Copy(t.Context(), &out, g, "k", Range{size: 4, last: true}, engine.Floor{}, func(engine.Info) {})
		if err != nil || out.String() != "efgh" {
			t.Errorf("after %q: %q, %v", previous, &out, err)
		}
	}
}
