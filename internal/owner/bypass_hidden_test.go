package owner

import (
	"context"
	"iter"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/gateway"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// A hidingStore has the old object "out", lists nothing under "out/", and rejects the listing of "broken/".
type hidingStore struct{ mems3.Stub }

func (hidingStore) URL(key string) string { return "s3://b/" + key }

func (hidingStore) Head(context.Context, string, engine.HeadOptions) (engine.Object, error) {
	return engine.Object{Date: storeTime()}, nil
}

func (hidingStore) List(_ context.Context, o engine.ListOptions) iter.Seq2[engine.Listed, error] {
	return func(yield func(engine.Listed, error) bool) {
		if o.Prefix == "broken/" {
			yield(engine.Listed{}, engine.ErrRejected)
		}
	}
}

func TestHiddenPrefixBlocksTheCheck(t *testing.T) {
	for name, tt := range map[string]struct {
		prefixes, wrote   string
		neverHides, file  bool
		blocked, warnings bool
	}{
		"an older object":           {prefixes: "out/", blocked: true},
		"the job's own object":      {prefixes: "out/", wrote: "out", blocked: true},
		"after another cause":       {prefixes: "broken/ out/", blocked: true},
		"before another cause":      {prefixes: "out/ broken/", blocked: true},
		"only another cause":        {prefixes: "broken/"},
		"a store that hides none":   {prefixes: "out/", neverHides: true},
		"perhaps a file":            {prefixes: "out/", file: true, warnings: true},
		"a file that the job wrote": {prefixes: "out/", file: true, wrote: "out"},
		"not a file after all":      {prefixes: "out/", file: true, wrote: "out/k", blocked: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var prefixes []*guardedPrefix
				for prefix := range strings.FieldsSeq(tt.prefixes) {
					p := jobPrefixes(t, hidingStore{})[0]
					p.prefix = prefix
					prefixes = append(prefixes, p)
				}
				var log strings.Builder
				check, err := checkPrefixes(t.Context(), prefixes, BypassOptions{
					MayBeHidden: func(_, _ string) bool { return !tt.neverHides },
					MayBeFile:   func(_, _ string) bool { return tt.file },
					Log:         slog.New(slog.NewTextHandler(&log, nil)),
				})
				if err != nil {
					t.Fatal(err)
				}
				check.Observe(gateway.Event{Bucket: "b", Key: tt.wrote, Outcome: "created"})
				if found := check.End(t.Context(), false, 1); found.Blocked() != tt.blocked || (log.Len() > 0) != tt.warnings {
					t.Errorf("got %v, and the log %q", found.Cause, &log)
				}
			})
		})
	}
}
