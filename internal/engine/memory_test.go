package engine_test

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

func guardWith(s engine.Store, m engine.Memory, log *bytes.Buffer) *engine.Guard {
	return engine.New(s, &engine.Options{Memory: m, Logger: slog.New(slog.NewTextHandler(log, nil)), RootStore: mems3.New()})
}

// An entry matches its write, and has an ETag only if that can't come back.
func TestRemembered(t *testing.T) {
	for _, tt := range []struct {
		name    string
		opts    *engine.PutOptions
		relied  bool
		deleted bool
	}{
		{name: "unique ETag", opts: kms, relied: true},
		{name: "repeatable ETag"},
		{name: "tombstone", deleted: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s, m, log := mems3.New(), &mapMemory{m: map[string]engine.Remembered{}}, &bytes.Buffer{}
			res := mustPut(t, guardWith(s, m, log), 5, "k", "x", tt.opts)
			if tt.deleted {
				res = mustDelete(t, guardWith(s, m, log), 6, "k", nil)
			}
			got := m.m["k"]
			if got.Record != res.Record || (got.ETag != "") != tt.relied || tt.relied && strings.Trim(got.ETag, `"`) != res.ETag {
				t.Errorf("remembered %+v of %+v", got, res)
			}
			if len(m.m) != 1 || log.Len() > 0 {
				t.Errorf("remembered %v, logged %s", m.m, log)
			}
		})
	}
}

// A write that another process applied is remembered in the same way.
func TestRememberedApplied(t *testing.T) {
	for _, tt := range []struct {
		name   string
		sse    string
		liar   bool // takes the encryption, and gives the MD5 of the bytes
		relied bool
	}{
		{name: "unique ETag", sse: "aws:kms", relied: true},
		{name: "repeatable ETag"},
		{name: "liar", sse: "aws:kms", liar: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s, m, log := mems3.New(), &mapMemory{m: map[string]engine.Remembered{}}, &bytes.Buffer{}
			s.MD5UnderKMS = tt.liar
			opts := &engine.PutOptions{SSE: tt.sse, WriteID: engine.WriteID{7}}
			mustPut(t, newGuard(s), 5, "k", "x", opts)
			res := mustPut(t, guardWith(s, m, log), 5, "k", "x", opts)
			if got := m.m["k"]; res.Outcome != engine.AlreadyApplied || got.Record != res.Record || (got.ETag != "") != tt.relied {
				t.Fatalf("remembered %+v of %+v", got, res)
			}
			if !tt.relied {
				return
			}
			if res = mustPut(t, guardWith(s, m, log), 6, "k", "y", kms); res.Outcome != engine.Replaced || res.Requests != 1 {
				t.Errorf("%+v, want one request", res)
			}
		})
	}
}

// A Memory that fails is treated as empty, and the log says so.
func TestMemoryFails(t *testing.T) {
	full := errors.New("disk full")
	for _, tt := range []struct {
		name     string
		m        *mapMemory
		requests int
	}{
		{"recall", &mapMemory{recall: full}, 2},
		{"remember", &mapMemory{remember: full}, 1},
		{"both", &mapMemory{recall: full, remember: full}, 2},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s, log := mems3.New(), &bytes.Buffer{}
			tt.m.m = map[string]engine.Remembered{}
			mustPut(t, guardWith(s, &mapMemory{m: tt.m.m}, &bytes.Buffer{}), 1, "k", "x", kms)
			// The result of a failed Recall is ignored.
			res := mustPut(t, guardWith(s, tt.m, log), 2, "k", "y", kms)
			if res.Outcome != engine.Replaced || res.Requests != tt.requests {
				t.Errorf("%+v, want %d requests", res, tt.requests)
			}
			if !strings.Contains(log.String(), "level=WARN") || !strings.Contains(log.String(), "disk full") {
				t.Errorf("logged %q", log)
			}
		})
	}
}

// A dry run reports the real outcome, so it observes the object.
func TestDryRunLooks(t *testing.T) {
	s, log := mems3.New(), &bytes.Buffer{}
	m := &mapMemory{m: map[string]engine.Remembered{}}
	mustPut(t, guardWith(s, m, log), 1, "k", "x", kms)
	mustPut(t, newGuard(s), 9, "k", "y", kms)
	_, err := guardWith(s, m, log).Put(t.Context(), token(t, 5), "k", engine.Bytes(nil), &engine.PutOptions{DryRun: true, SSE: "aws:kms"})
	wantRefusal(t, err, engine.ErrStale)
}

func TestOlderThan(t *testing.T) {
	at := func(issuer byte, n, sequence int64) engine.Remembered {
		return engine.Remembered{Record: engine.Record{Issuer: engine.IssuerID{issuer}, Scope: "s", Number: n, Sequence: sequence}}
	}
	for _, tt := range []struct {
		r, o engine.Remembered
		want bool
	}{
		{at(1, 4, 9), at(1, 5, 1), true},
		{at(1, 5, 1), at(1, 5, 2), true},
		{at(1, 5, 2), at(1, 5, 2), false},
		{at(1, 5, 1), at(1, 4, 9), false},
		{at(1, 4, 1), at(2, 5, 1), false}, // of another counter
		{at(1, 4, 1), engine.Remembered{}, false},
	} {
		if got := tt.r.OlderThan(tt.o); got != tt.want {
			t.Errorf("%v older than %v: %v", tt.r.Record.Fence(), tt.o.Record.Fence(), got)
		}
	}
}

// Whichever earlier entries a Memory reverts to, key by key, writes have the same outcome as
// without it: only the number decides.
func TestOldMemoryIsSafe(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		s, log := mems3.New(), &bytes.Buffer{}
		m := &mapMemory{m: map[string]engine.Remembered{}}
		past := []engine.Remembered{{}}
		highest := int64(0)
		for i := range rapid.IntRange(1, 12).Draw(rt, "writes") {
			m.m["k"] = rapid.SampledFrom(past).Draw(rt, "remembered")
			n := rapid.Int64Range(1, 20).Draw(rt, "number")
			body := rapid.SampledFrom([]string{"", "a", "b"}).Draw(rt, "body")
			_, err := guardWith(s, m, log).Put(t.Context(), token(t, n), "k", engine.Bytes([]byte(body)), kms)
			switch {
			case n > highest && err != nil:
				rt.Fatalf("write %d, with %d over %d: %v", i, n, highest, err)
			case n == highest && engine.ReasonOf(err) != engine.ErrReplayed, n < highest && engine.ReasonOf(err) != engine.ErrStale:
				rt.Fatalf("write %d, with %d over %d: %v", i, n, highest, err)
			}
			if n > highest {
				highest = n
				if s.Body("k") != body {
					rt.Fatalf("holds %q, not %q", s.Body("k"), body)
				}
			}
			past = append(past, m.m["k"])
		}
	})
}
