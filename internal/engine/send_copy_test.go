package engine_test

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// TestContestedCopy: a server-side copy is repeated.
func TestContestedCopy(t *testing.T) {
	c := newContested(t, 3, "k")
	body := strings.Repeat("source", 2<<20)
	if _, err := c.g.Put(t.Context(), c.newer, "source", engine.Bytes([]byte(body)), nil); err != nil {
		t.Fatal(err)
	}
	if _, err := c.g.Copy(t.Context(), c.newer, "k", engine.CopyFrom{Key: "source"}, nil); err != nil {
		t.Fatal(err)
	}
	if c.Body("k") != body {
		t.Error("it is not the source")
	}
	if left := c.leftovers(t); len(left) > 0 {
		t.Errorf("left behind: %q", left)
	}
}

// TestCopyOfWhatChanges: a copy reflects a single write of its source, or fails.
func TestCopyOfWhatChanges(t *testing.T) {
	for _, size := range []int{100, 8 << 20} {
		c := newContested(t, 0, "k")
		if _, err := c.g.Put(t.Context(), c.newer, "source", engine.Bytes(make([]byte, size)), nil); err != nil {
			t.Fatal(err)
		}
		var once atomic.Bool
		c.Before = func(op, key string) error {
			if (op == "copy-part" || op == "get" && key == "source") && once.CompareAndSwap(false, true) {
				c.Overwrite("source", "another", nil)
			}
			return nil
		}
		if _, err := c.g.Copy(t.Context(), c.newer, "k", engine.CopyFrom{Key: "source"}, nil); !errors.Is(err, engine.ErrPreconditionFailed) {
			t.Errorf("%d bytes: %v", size, err)
		}
		if got := c.Body("k"); got != "old 1" {
			t.Errorf("%d bytes: it holds %d bytes", size, len(got))
		}
		if left := c.leftovers(t); len(left) > 0 {
			t.Errorf("left behind: %q", left)
		}
	}
}

func TestFolderMarkerThatCannotBeAdopted(t *testing.T) {
	m := mems3.New()
	m.Before = always("create-upload", errors.Join(engine.ErrRejected, engine.ErrInvalidKey))
	for key, explained := range map[string]bool{"dir/": true, "a//b": false} {
		m.Overwrite(key, "", nil)
		_, err := newOwner(m).Adopt(t.Context(), ownerToken(t, 1), key, nil)
		if !errors.Is(err, engine.ErrRejected) || strings.Contains(err.Error(), "folder marker") != explained {
			t.Errorf("%s: %v", key, err)
		}
	}
}
