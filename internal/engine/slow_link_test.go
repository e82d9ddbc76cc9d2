package engine_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// slowParts returns a Guard over a store that rejects expired requests, and that takes d for each part.
func slowParts(m *mems3.Store, d time.Duration, log *slog.Logger) (g *engine.Guard, uploads *int) {
	uploads = new(int)
	m.Before = func(op, _ string) error {
		switch op {
		case "create-upload":
			*uploads++
			if *uploads > 20 {
				return engine.ErrDenied
			}
		case "upload-part", "copy-part":
			time.Sleep(d)
		}
		return nil
	}
	p := testProfile()
	p.Limits = nil
	return engine.New(m, &engine.Options{
		Profile: func(context.Context) (engine.Profile, error) { return p, nil }, RootStore: mems3.New(), Logger: log, FenceMaxAge: time.Hour,
	}), uploads
}

func TestSlowUploadStartsAgainOnce(t *testing.T) {
	large := strings.Repeat("x", 6*mib)
	for name, write := range map[string]func(*testing.T, *engine.Guard) error{
		"put": func(t *testing.T, g *engine.Guard) error { return tryPut(t, g, 2, "k", large, nil) },
		"copy": func(t *testing.T, g *engine.Guard) error {
			return errorOf(g.Copy(t.Context(), token(t, 2), "k", engine.CopyFrom{Key: "source"}, nil))
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := mems3.New()
			m.Overwrite("source", large, nil)
			var logged strings.Builder
			g, uploads := slowParts(m, 90*time.Minute, slog.New(slog.NewTextHandler(&logged, nil)))
			mustPut(t, g, 1, "k", "small", nil)
			if err := write(t, g); err != nil || *uploads != 2 || m.Body("k") != large {
				t.Errorf("%s: %d uploads: %v", name, *uploads, err)
			}
			if log := logged.String(); strings.Count(log, "starts again") != 1 || !strings.Contains(log, "took=1h30m0s limit=3h0m0s") {
				t.Errorf("%s: the log is %q", name, log)
			}
		})
	}
}

func TestSlowStreamNamesTheCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logged strings.Builder
		g, _ := slowParts(mems3.New(), 90*time.Minute, slog.New(slog.NewTextHandler(&logged, nil)))
		_, err := g.PutStream(t.Context(), token(t, 1), "k", strings.NewReader(strings.Repeat("x", 9*mib)), nil)
		if !errors.Is(err, engine.ErrRejected) || !strings.Contains(err.Error(), "took 1h30m0s") || logged.Len() > 0 {
			t.Errorf("%v\n%s", err, &logged)
		}
	})
}

func TestSlowLinkIsNotBlamedOnClocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, _ := slowParts(mems3.New(), 40*time.Second, nil)
		mustPut(t, g, 1, "k", "same", nil)
		r := wantRefusal(t, tryPut(t, g, 2, "k", "same", nil), engine.ErrStoreUnsafe)
		if !strings.Contains(r.Detail, "link") || !strings.Contains(r.Detail, "40s") || strings.Contains(r.Detail, "clock") {
			t.Error(r)
		}
	})
}
