package engine_test

import (
	"bytes"
	"log"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// defaultLog returns what is logged to slog.Default until the test ends. The test must not be parallel.
func defaultLog(t *testing.T) *bytes.Buffer {
	usual := slog.Default()
	output := log.Writer()
	t.Cleanup(func() {
		slog.SetDefault(usual)
		log.SetOutput(output)
	})
	logged := new(bytes.Buffer)
	slog.SetDefault(slog.New(slog.NewTextHandler(logged, nil)))
	return logged
}

func TestSafetyWarningsNeedNoLogger(t *testing.T) {
	for warning, provoke := range map[string]func(*testing.T, engine.Options){
		"the limit multipart": func(t *testing.T, o engine.Options) {
			o.Profile = passingWith(engine.Profile{Limits: []string{"multipart"}})
			mustPut(t, sharing(mems3.New(), o), 1, "k", strings.Repeat("x", 6*mib), nil)
		},
	} {
		t.Run(warning, func(t *testing.T) {
			logged := defaultLog(t)
			var own bytes.Buffer
			provoke(t, engine.Options{Logger: slog.New(slog.NewTextHandler(&own, nil))})
			if !strings.Contains(own.String(), warning) || logged.Len() > 0 {
				t.Errorf("the Logger got %q, and the default logger %q", &own, logged)
			}
			provoke(t, engine.Options{})
			if !strings.Contains(logged.String(), warning) {
				t.Errorf("the default logger got %q", logged)
			}
		})
	}
}

func TestOrdinaryWritesLogNothingByDefault(t *testing.T) {
	logged := defaultLog(t)
	m := mems3.New()
	m.Before = once("put", 1, errLost)
	g := newGuard(m)
	mustPut(t, g, 2, "k", "x", nil)
	mustPut(t, g, 3, "k", "y", nil)
	wantRefusal(t, tryPut(t, g, 1, "k", "z", nil), engine.ErrStale)
	if logged.Len() > 0 {
		t.Error(logged)
	}
}

func TestWaitForOwnRequestIsLogged(t *testing.T) {
	for _, waiting := range []func(engine.Waiting){nil, func(engine.Waiting) {}} {
		logged := defaultLog(t)
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			store := &delayer{Store: e.store}
			s := e.session(engine.New(store, &engine.Options{Waiting: waiting}), 1)
			e.is(e.put(s, "out/k", "x"), nil)
			store.key = "out/k"
			e.is(e.delete(s, "out/k"), nil)
			e.takes(2*time.Minute, 4*time.Minute, func() { e.is(e.put(s, "out/k", "y"), nil) })
		})
		warnings := strings.Count(logged.String(), "got no final response, and could undo this write")
		if (waiting == nil) != (warnings == 1) {
			t.Errorf("with Waiting set: %t, the log is %q", waiting != nil, logged)
		}
	}
}
