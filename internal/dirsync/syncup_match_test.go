package dirsync

import (
	"errors"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/state"
)

// An older token can't overwrite a file that a newer mirror has found unchanged.
func TestSyncUpNeedsTheClaim(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	p.put("s", "m/a", "1")
	dir := tree(t, map[string]string{"a": "1", "b": "1"})
	older, newer := issue(t, p.l, "s"), issue(t, p.l, "s")
	sync := func(tok engine.Token, o *SyncUpOptions) summary {
		return collect(SyncUp(t.Context(), p.g, tok, Dir(dir), "m", o))
	}
	sync(newer, nil).want(t, ErrNotClaimed)
	sync(newer, &SyncUpOptions{UploadOptions: UploadOptions{Put: engine.PutOptions{DryRun: true}}}).want(t, ErrNotClaimed)
	claim(t, p.g, older)
	sync(newer, nil).want(t, ErrNotClaimed)
	sync(claim(t, p.g, newer), nil).want(t, nil, "a unchanged", "b created")
	sync(older, nil).want(t, engine.ErrStale)
	if _, err := p.g.Put(t.Context(), older, "m/a", engine.Bytes([]byte("old")), nil); !errors.Is(err, engine.ErrStale) {
		t.Errorf("the older token's write ended with %v", err)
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
				if n := p.heads.Load(); n != 3 {
					t.Errorf("%d HEADs, want one for the object and two for the fence", n)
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
	p.mirror(dir, *o).want(t, engine.ErrUnfenced, "a unchanged", "unfenced kept")
	o.Rules = parseRules(t, "-theirs -unfenced")
	p.mirror(dir, *o).want(t, nil, "a unchanged")
}
