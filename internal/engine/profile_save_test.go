package engine_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// A run that did not test time limits keeps the earlier finding for the same store and probe.
func TestSaveProfileKeepsTimeLimited(t *testing.T) {
	day := func(n int) time.Time { return time.Date(2026, 12, n, 3, 4, 5, 0, time.UTC) }
	full, failing, quick := testProfile(), testProfile(), testProfile()
	full.Proven, failing.Proven, quick.Proven = day(2), day(3), day(4)
	failing.TimeLimited, failing.TimeLimitedFailed = false, []string{"limit-date"}
	quick.TimeLimited = false
	with := func(p engine.Profile, edit func(*engine.Profile)) engine.Profile { edit(&p); return p }
	for name, tt := range map[string]struct {
		runs   []engine.Profile
		why    string // of WhyUnlimited
		proven time.Time
	}{
		"quick over full":              {[]engine.Profile{full, quick}, "", day(2)},
		"twice":                        {[]engine.Profile{full, quick, with(quick, func(p *engine.Profile) { p.Proven = day(5) })}, "", day(2)},
		"quick over a full that fails": {[]engine.Profile{failing, quick}, "it fails limit-date", day(3)},
		"a failure counts":             {[]engine.Profile{full, failing}, "it fails limit-date", time.Time{}},
		"full over quick":              {[]engine.Profile{full, quick, full}, "", time.Time{}},
		"quick over quick":             {[]engine.Profile{quick, quick}, "not proven", time.Time{}},
		"a run that fails otherwise":   {[]engine.Profile{full, with(quick, func(p *engine.Profile) { p.Pass = false }), quick}, "", day(2)},
		"another probe":                {[]engine.Profile{full, with(quick, func(p *engine.Profile) { p.Probe = 2 })}, "not proven", time.Time{}},
		"another bucket":               {[]engine.Profile{full, with(quick, func(p *engine.Profile) { p.Bucket = "other" })}, "not proven", time.Time{}},
		"another endpoint":             {[]engine.Profile{full, with(quick, func(p *engine.Profile) { p.Endpoint = "minio:9000" })}, "not proven", time.Time{}},
		"a second endpoint":            {[]engine.Profile{full, with(full, func(p *engine.Profile) { p.Endpoint, p.Proven = "minio:9000", day(3) }), quick}, "", day(3)},
	} {
		t.Run(name, func(t *testing.T) {
			s := mems3.New()
			for i, p := range tt.runs {
				if _, err := newGuard(s).SaveProfile(t.Context(), profileToken(t, int64(i+1)), "", p); err != nil {
					t.Fatal(err)
				}
			}
			last := tt.runs[len(tt.runs)-1]
			p, err := engine.ParseProfile([]byte(s.Body(".s3fence/profile.json")))
			if err != nil || p.WhyUnlimited() != tt.why || !p.TimeLimitedProven.Equal(tt.proven) || !p.Proven.Equal(last.Proven) {
				t.Errorf("%+v, %v: %q since %s, want %q since %s", p, err, p.WhyUnlimited(), p.TimeLimitedProven, tt.why, tt.proven)
			}
		})
	}
}

func TestProfileIsSavedOverADeleteMarker(t *testing.T) {
	withoutScopes(t, "as a lifecycle rule leaves it", func(e *exclusiveFixture) {
		e.store.Bucket.Versioning = engine.VersioningOn
		for range 2 {
			tok, _, err := e.guard(nil).ProfileToken(e.Context(), "")
			e.is(err, nil)
			res, err := e.guard(nil).SaveProfile(e.Context(), tok, "", testProfile())
			e.is(err, nil)
			e.is(e.store.Delete(e.Context(), res.Key), nil)
		}
	})
}

// racing runs before at the first Put, and then loses that request's response.
type racing struct {
	*mems3.Store
	before func()
}

func (s *racing) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	before := s.before
	if s.before = nil; before == nil {
		return s.Store.Put(ctx, key, req)
	}
	before()
	_, _ = s.Store.Put(ctx, key, req)
	return engine.PutResult{}, errLost
}

func TestSaveProfileRaces(t *testing.T) {
	for name, tt := range map[string]struct {
		other, kept int64
		want        error
	}{"nobody": {0, 5, nil}, "an older test": {4, 5, nil}, "a newer test": {6, 6, engine.ErrStale}} {
		mem := mems3.New()
		s := &racing{mem, func() {
			if tt.other != 0 {
				_, _ = newGuard(mem).SaveProfile(t.Context(), profileToken(t, tt.other), "", testProfile())
			}
		}}
		g := engine.New(s, &engine.Options{Backoff: func(int) time.Duration { return 0 }})
		res, err := g.SaveProfile(t.Context(), profileToken(t, 5), "", testProfile())
		held, _ := engine.ParseRecord(mem.Newest(res.Key).Metadata[engine.RecordKey])
		if !errors.Is(err, tt.want) || held.Number != tt.kept {
			t.Errorf("against %s: %v, and the profile has number %d", name, err, held.Number)
		}
	}
}

func TestSaveProfileWithoutAResponse(t *testing.T) {
	g := engine.New(&racing{mems3.New(), func() {}}, &engine.Options{MaxAttempts: 1})
	_, err := g.SaveProfile(t.Context(), profileToken(t, 5), "", testProfile())
	wantRefusal(t, err, engine.ErrOutcomeUnknown)
}
