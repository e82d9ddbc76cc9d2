package localstack

import (
	"errors"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/guard"
)

// A write to a full disk changes nothing and names its cure. With room again, it succeeds.
func TestFullDisk(t *testing.T) {
	l, err := Open(t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	room := func(pages string) {
		if _, err := l.w.ExecContext(t.Context(), "PRAGMA max_page_count = "+pages); err != nil {
			t.Fatal(err)
		}
	}
	s := l.Store("bucket")
	req := guard.PutRequest{Condition: guard.IfAbsent(), Headers: guard.Headers{Metadata: map[string]string{"m": strings.Repeat("x", 64<<10)}}}
	room("1") // SQLite keeps the pages that it has
	if _, err := s.Put(t.Context(), "k", req); !errors.Is(err, guard.ErrRejected) || !strings.Contains(err.Error(), "the disk under "+l.dir+" is full: free some space") {
		t.Errorf("put: %v", err)
	}
	if _, err := s.Head(t.Context(), "k", guard.HeadOptions{}); !errors.Is(err, guard.ErrNotFound) {
		t.Errorf("head: %v", err)
	}
	room("1000000")
	if _, err := s.Put(t.Context(), "k", req); err != nil {
		t.Error(err)
	}
}
