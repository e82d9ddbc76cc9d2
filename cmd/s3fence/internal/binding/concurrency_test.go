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

// putAll sends a put of each key without waiting, as threads do. It returns the ids of the replies in their order, and
// how long they took.
func (p program) putAll(size int, keys ...string) (ids []int, took time.Duration) {
	// Each put uploads this file in place of its body, so that the engine's own limit on bytes has no effect.
	empty := filepath.Join(p.t.TempDir(), "empty")
	check(p.t, os.WriteFile(empty, nil, 0o600))
	job := p.ask(request{Op: "job", Millis: 3_600_000})
	began := time.Now()
	go func() {
		for id, key := range keys {
			r := request{ID: id, Op: "put", Job: job.Stamp, Size: uint64(size), Arguments: fmt.Appendf(nil, `{"key": %q, "path": %q}`, key, empty)}
			head, _ := json.Marshal(r)
			fmt.Fprintf(p.in, "%s\n%s", head, make([]byte, size))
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
	took = time.Since(began)
	if result := p.ask(request{Op: "end"}); result.Error != "" {
		p.t.Error(result.Error)
	}
	return ids, took
}

func TestWritesRunConcurrently(t *testing.T) {
	for _, tt := range []struct {
		size int
		ids  string
		took time.Duration
	}{
		{1, "[2 1 0]", 5 * time.Second},
		{maxBodies/2 + 1, "[1 2 0]", 5 * time.Second}, // the third begins when the second has ended
	} {
		synctest.Test(t, func(t *testing.T) {
			ids, took := startProgram(t, "s3_changes").putAll(tt.size, "a/5s", "b/2s", "c/1s")
			if fmt.Sprint(ids) != tt.ids || took != tt.took {
				t.Errorf("bodies of %d bytes: the replies %v after %s, want %s after %s", tt.size, ids, took, tt.ids, tt.took)
			}
		})
	}
}
