package binding

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

// putAll sends a put of the file at path for each key, without waiting, as threads do. It returns the ids of the replies in their order.
func (p program) putAll(path string, keys ...string) (ids []int) {
	job := p.ask(request{Op: "job", Millis: 3_600_000})
	go func() {
		for id, key := range keys {
			head, _ := json.Marshal(request{ID: id, Op: "put", Job: job.Job, Arguments: fmt.Appendf(nil, `{"key": %q, "path": %q}`, key, path)})
			fmt.Fprintf(p.in, "%s\n", head)
		}
	}()
	for range keys {
		var got struct {
			ID      int
			Outcome string
		}
		check(p.t, p.out.Decode(&got))
		if got.Outcome != "created" {
			p.t.Errorf("put %d has the outcome %q", got.ID, got.Outcome)
		}
		ids = append(ids, got.ID)
	}
	if result := p.ask(request{Op: "end"}); result.Error != "" {
		p.t.Error(result.Error)
	}
	return ids
}

func TestWritesRunConcurrently(t *testing.T) {
	for _, tt := range []struct {
		size int
		ids  string
		took time.Duration
	}{
		{1, "[2 1 0]", 5 * time.Second},
		{maxBytes/2 + 1, "[0 1 2]", 8 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "file")
			check(t, os.WriteFile(path, make([]byte, tt.size), 0o600))
			began := time.Now()
			ids := startProgram(t, "s3_changes").putAll(path, "a/5s", "b/2s", "c/1s")
			if took := time.Since(began); fmt.Sprint(ids) != tt.ids || took != tt.took {
				t.Errorf("files of %d bytes: the replies %v after %s, want %s after %s", tt.size, ids, took, tt.ids, tt.took)
			}
		})
	}
}
