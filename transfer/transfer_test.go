package transfer_test

import (
	"errors"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/transfer"
)

// Each case mirrors the files a and b over a destination that has b with other content, c and d.
func TestOptions(t *testing.T) {
	notC, err := transfer.Exclude("/c")
	check(err)
	butC, err := transfer.Include("c")
	check(err)
	for name, c := range map[string]struct {
		sync    transfer.SyncOptions
		rules   transfer.Rules
		dryRun  bool
		empty   bool   // the source has no files
		want    string // the destination afterwards
		wantErr error
	}{
		"default":          {want: "a=new b=new c=old d=old"},
		"SizeOnly":         {sync: transfer.SyncOptions{SizeOnly: true}, want: "a=new b=old c=old d=old"},
		"Delete":           {sync: transfer.SyncOptions{Delete: true}, want: "a=new b=new"},
		"Rules":            {sync: transfer.SyncOptions{Delete: true}, rules: transfer.Rules{notC}, want: "a=new b=new c=old"},
		"Include":          {sync: transfer.SyncOptions{Delete: true}, rules: transfer.Rules{notC, butC}, want: "a=new b=new"},
		"DryRun":           {sync: transfer.SyncOptions{Delete: true}, dryRun: true, want: "b=old c=old d=old"},
		"MaxDelete":        {sync: transfer.SyncOptions{Delete: true, MaxDelete: 1}, want: "a=new b=new c=old d=old", wantErr: transfer.ErrTooManyDeletions},
		"AllowEmptySource": {sync: transfer.SyncOptions{Delete: true, AllowEmptySource: true}, empty: true},
	} {
		source := fstest.MapFS{"a": {Data: []byte("new")}, "b": {Data: []byte("new")}}
		if c.empty {
			clear(source)
		}
		destination := fstest.MapFS{"b": {Data: []byte("old")}, "c": {Data: []byte("old")}, "d": {Data: []byte("old")}}
		verify := func(t *testing.T, dir string, err error) {
			if got := contents(dir); got != c.want || !errors.Is(err, c.wantErr) {
				t.Errorf("got %q, %v; want %q, %v", got, err, c.want, c.wantErr)
			}
		}
		t.Run("up/"+name, func(t *testing.T) {
			b := newBucket(t)
			check(b.syncUp(destination, nil))
			upload := transfer.UploadOptions{Walk: transfer.Walk{Rules: c.rules}, Put: guard.PutOptions{DryRun: c.dryRun}}
			err := b.syncUp(source, &transfer.SyncUpOptions{UploadOptions: upload, SyncOptions: c.sync})
			dir := t.TempDir()
			check(errorOf(transfer.SyncDown(t.Context(), b.g, "", dir, &transfer.SyncDownOptions{SyncOptions: transfer.SyncOptions{AllowEmptySource: true}})))
			verify(t, dir, err)
		})
		t.Run("down/"+name, func(t *testing.T) {
			b := newBucket(t)
			check(b.syncUp(source, nil))
			dir := dirWith(t, destination)
			download := transfer.DownloadOptions{Rules: c.rules, DryRun: c.dryRun}
			verify(t, dir, errorOf(transfer.SyncDown(t.Context(), b.g, "", dir, &transfer.SyncDownOptions{DownloadOptions: download, SyncOptions: c.sync})))
		})
	}
}

func TestSyncUpRefusesASharedScope(t *testing.T) {
	b := newBucket(t)
	g := guard.New(b.local.Store("other"), nil)
	tok, err := g.Issue(t.Context(), b.local, "shared")
	check(err)
	err = errorOf(transfer.SyncUp(t.Context(), g, tok, transfer.Dir(dirWith(t, fstest.MapFS{"a": {}})), "", nil))
	if !errors.Is(err, guard.ErrInvalid) || !strings.Contains(err.Error(), "needs an exclusive scope") {
		t.Error(err)
	}
}

type bucket struct {
	t     *testing.T
	local *localstack.Local
	g     *guard.Guard
}

func newBucket(t *testing.T) bucket {
	local, err := localstack.Open(t.TempDir(), nil)
	check(err)
	t.Cleanup(func() { local.Close() })
	g := guard.New(local.Store("bucket"), nil)
	_, err = issuer.InitExclusive(t.Context(), g, local, "scope", issuer.ExclusiveOptions{Owns: []string{"s3://bucket/"}})
	check(err)
	return bucket{t, local, g}
}

// syncUp mirrors files to the bucket with a new token.
func (b bucket) syncUp(files fs.FS, opts *transfer.SyncUpOptions) error {
	session, err := b.g.OpenSession(b.t.Context(), b.local, "scope", nil)
	check(err)
	defer func() { check(b.g.Release(b.t.Context())) }()
	return errorOf(transfer.SyncUp(b.t.Context(), b.g, session.Token(), transfer.Dir(dirWith(b.t, files)), "", opts))
}

func dirWith(t *testing.T, files fs.FS) string {
	dir := t.TempDir()
	check(os.CopyFS(dir, files))
	return dir
}

func errorOf(results iter.Seq2[transfer.Result, error]) (all error) {
	for _, err := range results {
		all = errors.Join(all, err)
	}
	return all
}

// contents lists the files of dir as name=content.
func contents(dir string) string {
	entries, err := os.ReadDir(dir)
	check(err)
	var files []string
	for _, entry := range entries {
		content, err := os.ReadFile(filepath.Join(dir, entry.Name()))
		check(err)
		files = append(files, entry.Name()+"="+string(content))
	}
	return strings.Join(files, " ")
}
