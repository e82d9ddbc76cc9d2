package dirsync

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/state"
	"github.com/s3fence/s3fence/internal/testhelp/unconverted"
	"github.com/s3fence/s3fence/localstack"
)

// An embedded store with an issuer.
func local(t *testing.T) *localstack.Local {
	t.Helper()
	l, err := localstack.Open(filepath.Join(t.TempDir(), "store"), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Close(); err != nil {
			t.Error(err)
		}
	})
	return l
}

func issue(t *testing.T, l *localstack.Local, scope string) engine.Token {
	t.Helper()
	tok, err := l.Issue(t.Context(), scope)
	if err != nil {
		t.Fatal(err)
	}
	return tok
}

// claim claims the scope of tok.
func claim(t *testing.T, g *engine.Guard, tok engine.Token) engine.Token {
	t.Helper()
	if _, err := g.Claim(t.Context(), tok, nil); err != nil {
		t.Fatal(err)
	}
	return tok
}

// owner returns a new token of the exclusive scope s, which has claimed it.
func (p *place) owner() engine.Token {
	p.t.Helper()
	p.release()
	return claim(p.t, engine.New(p.Store, nil), issue(p.t, p.l, "s"))
}

// shared returns a Guard for the shared scope s, which owns the bucket of a new embedded store.
func shared(t *testing.T) (*localstack.Local, *engine.Guard) {
	t.Helper()
	l := local(t)
	g := engine.New(front.Unseal(l.Store("bucket")), nil)
	if _, err := g.OpenShared(t.Context(), l, "s"); err != nil {
		t.Fatal(err)
	}
	return l, g
}

// tree creates a folder with files of the given texts, an hour old.
func tree(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		write(t, filepath.Join(dir, name), text)
		age(t, filepath.Join(dir, name), time.Hour)
	}
	return dir
}

func write(t *testing.T, path, text string) {
	t.Helper()
	err := os.MkdirAll(filepath.Dir(path), 0o700)
	if err == nil {
		err = os.WriteFile(path, []byte(text), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// summary collects results: "name outcome", or "name: error".
type summary struct {
	results []Result
	lines   []string
	err     error // the error that ended the sequence
}

func collect(seq func(func(Result, error) bool)) (s summary) {
	for r, err := range seq {
		switch {
		case err != nil && r.Key == "" && r.File == "":
			s.err = err
			continue
		case err != nil:
			s.lines = append(s.lines, fmt.Sprintf("%s: %v", r.Name, err))
		default:
			s.lines = append(s.lines, fmt.Sprintf("%s %s", r.Name, r.Outcome))
		}
		s.results = append(s.results, r)
	}
	return s
}

// count returns how many lines end in a text, or contain it.
func (s summary) count(text string) (n int) {
	for _, l := range s.lines {
		if strings.Contains(l, text) {
			n++
		}
	}
	return n
}

// withMD5s is a store whose ETags are MD5s.
func withMD5s(t *testing.T) *localstack.Local {
	l, err := localstack.Open(filepath.Join(t.TempDir(), "store"), &localstack.Options{MD5ETags: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

// hashes returns the contents of a folder, except for one part, with the hash of each file.
func hashes(t *testing.T, root, without string) map[string]string {
	t.Helper()
	found := map[string]string{}
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name, err := filepath.Rel(root, path)
		switch {
		case err != nil:
			return err
		case without != "" && name == without:
			return fs.SkipDir
		case path == root && d.IsDir():
			return nil
		case !d.Type().IsRegular():
			found[name] = d.Type().String()
			return nil
		}
		b, err := os.ReadFile(path)
		found[name] = fmt.Sprintf("%x", sha256.Sum256(b))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// parseRules parses "+pattern -pattern ...".
func parseRules(t interface{ Fatal(...any) }, text string) (rs Rules) {
	for _, f := range strings.Fields(text) {
		make := Include
		if f[0] == '-' {
			make = Exclude
		}
		r, err := make(f[1:])
		if strings.Contains(f, `\`) { // which Windows may allow only in a .gitignore
			r, err = newRule(f[1:], f[0] != '-')
		}
		if err != nil {
			t.Fatal(err)
		}
		rs = append(rs, r)
	}
	return rs
}

// A plain store lists no metadata, as most do, and counts its lookups of keys other than s3fence's own.
type plain struct {
	engine.Store
	heads, gets atomic.Int64
	afterList   func() // once, when a listing has ended
}

func (p *plain) List(ctx context.Context, o engine.ListOptions) iter.Seq2[engine.Listed, error] {
	return func(yield func(engine.Listed, error) bool) {
		for l, err := range p.Store.List(ctx, o) {
			l.Metadata = nil
			if !yield(l, err) {
				return
			}
		}
		if f := p.afterList; f != nil {
			p.afterList = nil
			f()
		}
	}
}

func (p *plain) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	if !engine.IsOwn(key) {
		p.heads.Add(1)
	}
	return p.Store.Head(ctx, key, o)
}

func (p *plain) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	if !engine.IsOwn(key) {
		p.gets.Add(1)
	}
	return p.Store.Get(ctx, key, o)
}

// A place is a store for mirrors.
type place struct {
	t *testing.T
	l *localstack.Local
	*plain
	g *engine.Guard
}

func newPlace(t *testing.T) *place { return placeIn(t, local(t)) }

// placeIn gives the bucket to the exclusive scope s.
func placeIn(t *testing.T, l *localstack.Local) *place {
	p := &place{t: t, l: l, plain: &plain{Store: front.Unseal(l.Store("bucket"))}}
	p.g = engine.New(p.plain, nil)
	if _, err := issuer.InitExclusive(t.Context(), engine.New(p.Store, nil), l, "s", issuer.ExclusiveOptions{Owns: []string{"s3://bucket/"}}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.release)
	return p
}

// release ends the permits of the place's Guard, so that the next owner need not wait.
func (p *place) release() {
	p.t.Helper()
	if err := p.g.Release(context.WithoutCancel(p.t.Context())); err != nil {
		p.t.Error(err)
	}
}

// mirror is SyncUp of a folder with a fresh token.
func (p *place) mirror(dir string, o SyncUpOptions) summary {
	p.t.Helper()
	return collect(SyncUp(p.t.Context(), p.g, p.owner(), Dir(dir), "m", &o))
}

func (p *place) down(dir string, o SyncDownOptions) summary {
	p.t.Helper()
	return collect(SyncDown(p.t.Context(), p.g, "m", dir, &o))
}

// live returns what a reader finds under the prefix.
func (p *place) live(prefix string) map[string]string {
	p.t.Helper()
	found := map[string]string{}
	for info, err := range p.g.Walk(p.t.Context(), prefix, nil) {
		if err != nil {
			p.t.Fatal(err)
		}
		_, r, err := p.g.Get(p.t.Context(), info.Key, nil)
		if err != nil {
			p.t.Fatal(err)
		}
		found[strings.TrimPrefix(info.Key, prefix)] = readAll(p.t, r)
	}
	return found
}

func readAll(t *testing.T, r io.ReadCloser) string {
	t.Helper()
	b, err := io.ReadAll(r)
	if err = errors.Join(err, r.Close()); err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// put writes an object with a new token of the scope s. Any other scope is an unconverted one.
func (p *place) put(scope, key, text string) {
	p.t.Helper()
	if scope != "s" {
		unconverted.Put(p.t, p.Store, key, text, unconverted.Record(engine.IssuerID{9}, scope, 1))
		return
	}
	p.release()
	g := engine.New(p.Store, nil)
	_, err := g.Put(p.t.Context(), issue(p.t, p.l, scope), key, engine.Bytes([]byte(text)), nil)
	if err := errors.Join(err, g.Release(p.t.Context())); err != nil {
		p.t.Fatal(err)
	}
}

// bury leaves a tombstone of the scope s at key, as an interrupted conversion does, and returns its size.
func (p *place) bury(key string) int {
	p.t.Helper()
	tok := issue(p.t, p.l, "s")
	return unconverted.Tombstone(p.t, p.Store, key, unconverted.Record(tok.Issuer(), "s", tok.Number()))
}

// age sets the time of a file back.
func age(t *testing.T, path string, by time.Duration) {
	t.Helper()
	at := time.Now().Add(-by)
	if err := os.Chtimes(path, at, at); err != nil {
		t.Fatal(err)
	}
}

func (s summary) want(t *testing.T, err error, lines ...string) {
	t.Helper()
	slices.Sort(s.lines)
	slices.Sort(lines)
	if !slices.Equal(s.lines, lines) || !errors.Is(s.err, err) || err == nil && s.err != nil {
		t.Errorf("got %q, %v\nwant %q, %v", s.lines, s.err, lines, err)
	}
}

func deleteUp() *SyncUpOptions {
	return &SyncUpOptions{UploadOptions{Concurrency: 1}, SyncOptions{Delete: true}}
}

// remembering returns a function that runs a mirror with one state file.
func remembering(t *testing.T) func(run func(SyncOptions) summary) summary {
	file, err := state.Open(filepath.Join(t.TempDir(), "state"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = file.Close() })
	return func(run func(SyncOptions) summary) summary {
		m, err := file.Mirror("here", "bucket", "folder")
		if err != nil {
			t.Fatal(err)
		}
		s := run(SyncOptions{Mirror: m})
		if err := m.Close(); err != nil {
			t.Error(err)
		}
		return s
	}
}
