package dirsync

import (
	"errors"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/state"
)

// An older token can't overwrite a file that a newer mirror has found unchanged.
func TestSyncUpClaims(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	p.put("s", "m/a", "1")
	dir := tree(t, map[string]string{"a": "1"})
	older, newer := issue(t, p.l, "s"), issue(t, p.l, "s")
	collect(SyncUp(t.Context(), p.g, newer, Dir(dir), "m", nil)).want(t, nil, "a unchanged")
	collect(SyncUp(t.Context(), p.g, older, Dir(dir), "m", nil)).want(t, engine.ErrStale)
	if _, err := p.g.Put(t.Context(), older, "m/a", engine.Bytes([]byte("old")), nil); !errors.Is(err, engine.ErrStale) {
		t.Errorf("the older token's write ended with %v", err)
	}
}

// A shared scope has no claim that could protect an unchanged file, so only Upload works there.
func TestSyncUpRefusesASharedScope(t *testing.T) {
	t.Parallel()
	l, g := shared(t)
	dir := Dir(tree(t, map[string]string{"a": "1"}))
	for _, dryRun := range []bool{false, true} {
		o := &SyncUpOptions{UploadOptions: UploadOptions{Put: engine.PutOptions{DryRun: dryRun}}}
		collect(SyncUp(t.Context(), g, issue(t, l, "s"), dir, "m", o)).want(t, ErrSharedScope)
	}
	older := issue(t, l, "s")
	for _, outcome := range []string{"a created", "a replaced", "a replaced", "a replaced"} { // identical content never waits
		collect(Upload(t.Context(), g, issue(t, l, "s"), dir, "m", nil)).want(t, nil, outcome)
	}
	if up := collect(Upload(t.Context(), g, older, dir, "m", nil)); up.count("stale token") != 1 {
		t.Errorf("%q, %v", up.lines, up.err)
	}
}

// A mirror stops at the first write after a newer claim, and fails even if it has nothing to write.
func TestSyncUpLosesTheClaim(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	p.put("s", "m/a", "1")
	p.afterList = func() { p.owner() }
	p.mirror(tree(t, map[string]string{"a": "1"}), SyncUpOptions{}).want(t, engine.ErrStale, "a unchanged")

	p.afterList = func() { claim(t, p.g, issue(t, p.l, "s")) }
	up := p.mirror(tree(t, map[string]string{"b": "1", "c": "1", "d": "1"}), SyncUpOptions{UploadOptions: UploadOptions{Concurrency: 1}})
	if len(up.lines) != 1 || up.count("stale token") != 1 {
		t.Errorf("%q, %v", up.lines, up.err)
	}
}

func TestSyncUpComparesGivenHeaders(t *testing.T) {
	t.Parallel()
	for name, options := range map[string]func(*state.Mirror) SyncOptions{
		"content":   func(*state.Mirror) SyncOptions { return SyncOptions{} },
		"size only": func(*state.Mirror) SyncOptions { return SyncOptions{SizeOnly: true} },
		"state":     func(m *state.Mirror) SyncOptions { return SyncOptions{Mirror: m} },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p, with := newPlace(t), remembering(t)
			dir := tree(t, map[string]string{"a.css": "1"})
			mirror := func(h engine.Headers) summary {
				return with(func(o SyncOptions) summary {
					return p.mirror(dir, SyncUpOptions{UploadOptions{Put: engine.PutOptions{Headers: h}}, options(o.Mirror)})
				})
			}
			mirror(engine.Headers{}).want(t, nil, "a.css created")
			for _, h := range []engine.Headers{
				{CacheControl: "max-age=60"},
				{CacheControl: "no-cache"},
				{CacheControl: "no-cache", ContentLanguage: "de"},
				{ContentDisposition: "attachment"},
				{ContentEncoding: "gzip"},
				{ContentType: "text/plain"},
			} {
				mirror(h).want(t, nil, "a.css replaced")
				p.heads.Store(0)
				mirror(h).want(t, nil, "a.css unchanged")
				if n := p.heads.Load(); n != 1 {
					t.Errorf("%d HEADs, want one for the object", n)
				}
				mirror(engine.Headers{Metadata: map[string]string{"build": "7"}}).want(t, nil, "a.css unchanged")
			}
		})
	}
}

func TestSyncUpFailsIfItKeepsObjects(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	p.put("s", "m/gone", "1")
	p.put("other", "m/theirs", "1")
	dir := tree(t, map[string]string{"a": "1"})
	o := deleteUp()
	p.mirror(dir, *o).want(t, engine.ErrScopeMismatch, "a created", "gone deleted", "theirs kept")
	if _, err := p.Put(t.Context(), "m/unfenced", engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes(nil)}); err != nil {
		t.Fatal(err)
	}
	o.Rules = parseRules(t, "-theirs")
	p.mirror(dir, *o).want(t, nil, "a unchanged", "unfenced deleted")
}
