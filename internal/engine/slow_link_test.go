package engine_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// An upload may take any time, since only its completion has a time limit.
func TestSlowUploadIsSentOnce(t *testing.T) {
	large := strings.Repeat("x", 9*mib)
	for name, write := range map[string]func(*testing.T, *engine.Guard) error{
		"put": func(t *testing.T, g *engine.Guard) error { return tryPut(t, g, 2, "k", large, nil) },
		"stream": func(t *testing.T, g *engine.Guard) error {
			return errorOf(g.PutStream(t.Context(), token(t, 2), "k", strings.NewReader(large), nil))
		},
		"copy": func(t *testing.T, g *engine.Guard) error {
			return errorOf(g.Copy(t.Context(), token(t, 2), "k", engine.CopyFrom{Key: "source"}, nil))
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			m, uploads := unstaging(), 0
			m.Overwrite("source", large, nil)
			m.Before = func(op, _ string) error {
				switch op {
				case "create-upload":
					uploads++
				case "upload-part", "copy-part":
					time.Sleep(90 * time.Minute)
				}
				return nil
			}
			if err := write(t, newGuard(m)); err != nil || uploads != 1 || m.Body("k") != large {
				t.Errorf("%s: %d uploads: %v", name, uploads, err)
			}
		})
	}
}

func TestSlowLinkIsNotBlamedOnClocks(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.next("send", slices.Repeat([]intercept{arrivingAfter(40 * time.Second)}, 10)...)
		r := wantRefusal(e.T, e.write(2, "A"), engine.ErrStoreUnsafe)
		if !strings.Contains(r.Detail, "link") || !strings.Contains(r.Detail, "40s") || strings.Contains(r.Detail, "clock") {
			e.Error(r)
		}
	})
}
