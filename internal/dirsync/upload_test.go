package dirsync

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/fstest"
	"time"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/minio/minio-go/v7"
	miniocredentials "github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/s3fence/s3fence/internal/base/fspath"
	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/state"
	"github.com/s3fence/s3fence/internal/testhelp/disk"
	"github.com/s3fence/s3fence/internal/testhelp/loopback"
	"github.com/s3fence/s3fence/internal/testhelp/sharedscope"
	"github.com/s3fence/s3fence/internal/testhelp/unconverted"
	"github.com/s3fence/s3fence/internal/testhelp/vouched"
	"github.com/s3fence/s3fence/s3store"
)

// A tree is uploaded under one token and downloads unchanged.
func TestUploadDownload(t *testing.T) {
	l, g := shared(t)
	files := map[string]string{}
	for i := range 60 {
		files[fmt.Sprintf("d%d/f%02d.csv", i%7, i)] = strings.Repeat("x", i)
	}
	src, dst := tree(t, files), filepath.Join(t.TempDir(), "new", "dst")
	var sent, total, count int64
	up := collect(Upload(t.Context(), g, issue(t, l, "s"), Dir(src), "in", &UploadOptions{
		Concurrency: 1,
		Progress:    func(n int64) { sent += n },
		Total:       func(files, bytes int64) { count, total = files, bytes },
	}))
	if up.err != nil || up.count(" created") != 60 || sent != 59*60/2 {
		t.Errorf("%v, %d bytes were sent: %v", up.err, sent, up.lines)
	}
	if count != 0 && (count != 60 || total != sent) { // it may be too late
		t.Errorf("%d files of %d bytes", count, total)
	}
	for _, r := range up.results {
		if r.Key != "in/"+r.Name || r.File != filepath.Join(src, filepath.FromSlash(r.Name)) || r.Write.Record.Number != 1 || r.Bytes != int64(len(files[r.Name])) {
			t.Errorf("%+v", r)
		}
	}
	info, err := g.Stat(t.Context(), "in/d0/f00.csv")
	if err != nil || !strings.HasPrefix(info.ContentType, "text/csv") {
		t.Errorf("%+v, %v", info, err)
	}
	for _, dir := range []string{dst, dst} { // and again over what is there
		down := collect(Download(t.Context(), g, "in", dir, nil))
		if down.err != nil || down.count(" fetched") != 60 {
			t.Errorf("%v: %v", down.err, down.lines)
		}
		got, want := hashes(t, dir, ""), hashes(t, src, "")
		if len(got) != 67 || fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("got %d files, want %d, or others", len(got), len(want))
		}
	}
}

// Any fs.FS works, including one whose files can only be streamed.
func TestUploadFS(t *testing.T) {
	l, g := shared(t)
	fsys := fstest.MapFS{"a": {Data: []byte("one")}, "sub/b": {Data: []byte("two")}, "sub/empty": {}}
	for name, fsys := range map[string]fs.FS{"at": fsys, "stream": streamsOnly{fsys}} {
		up := collect(Upload(t.Context(), g, issue(t, l, "s"), FS(fsys), name, nil))
		slices.Sort(up.lines)
		if want := []string{"a created", "sub/b created", "sub/empty created"}; up.err != nil || !slices.Equal(up.lines, want) {
			t.Errorf("%s: %v, %v", name, up.lines, up.err)
		}
		_, r, err := g.Get(t.Context(), name+"/sub/b", nil)
		if err != nil {
			t.Fatal(err)
		}
		if b, err := io.ReadAll(r); err != nil || string(b) != "two" {
			t.Errorf("%s: %q, %v", name, b, err)
		}
		r.Close()
	}
	if up := collect(Upload(t.Context(), g, issue(t, l, "s"), FS(fstest.MapFS{}), "none", nil)); up.err != nil || len(up.lines) != 0 {
		t.Errorf("an empty one: %v, %v", up.lines, up.err)
	}
}

// streamsOnly hides that files can be read at an offset.
type streamsOnly struct{ fs.FS }

func (s streamsOnly) Open(name string) (fs.File, error) {
	f, err := s.FS.Open(name)
	if err != nil {
		return nil, err
	}
	if _, ok := f.(fs.ReadDirFile); ok {
		return f, nil
	}
	return struct{ fs.File }{f}, nil
}

// Unreadable files are reported and stop nothing else. Excluded files are not examined.
func TestUploadUnreadable(t *testing.T) {
	disk.NeedSymlinks(t)
	l, g := shared(t)
	dir := tree(t, map[string]string{"a": "1", "locked/x": "2", "shut": "3", "skip/y": "4", "sub/z": "5"})
	for _, link := range [][2]string{{"nowhere", "broken"}, {".", "loop"}, {"..", "sub/up"}, {"nowhere", "skip/broken"}, {".", "skip/loop"}} {
		if err := os.Symlink(link[0], filepath.Join(dir, link[1])); err != nil {
			t.Fatal(err)
		}
	}
	src := Source{denying{dirFS(dir), []string{"locked", "shut", "skip"}}, dir}
	want := map[string]string{
		"a": "a created", "sub/z": "sub/z created", "locked": "permission denied", "shut": "permission denied",
		"broken": "can't follow the symbolic link", "loop": "it leads to a directory that contains it", "sub/up": "it leads to a directory that contains it",
	}
	o := &UploadOptions{Walk: Walk{Rules: parseRules(t, "-skip/*")}}
	for r, err := range Upload(t.Context(), g, issue(t, l, "s"), src, "in", o) {
		got := fmt.Sprint(r.Name, " ", r.Outcome)
		if err != nil {
			got = err.Error()
			if !errors.Is(err, ErrUnreadable) {
				t.Errorf("%s: %v", r.Name, err)
			}
		}
		if want[r.Name] == "" || !strings.Contains(got, want[r.Name]) {
			t.Errorf("%s: %s, want %s", r.Name, got, want[r.Name])
		}
		delete(want, r.Name)
	}
	if len(want) > 0 {
		t.Errorf("nothing of %v", want)
	}
	o.NoFollow = true
	if up := collect(Upload(t.Context(), g, issue(t, l, "s"), src, "in", o)); up.count("link")+up.count("leads") != 0 {
		t.Errorf("links are left out: %v", up.lines)
	}
	missing := collect(Upload(t.Context(), g, issue(t, l, "s"), Dir(filepath.Join(dir, "none")), "in", nil))
	if !errors.Is(missing.err, fs.ErrNotExist) || len(missing.lines) != 0 {
		t.Errorf("a root that is not there: %v, %v", missing.lines, missing.err)
	}
}

// denying is a file system in which some names can't be opened, as without permission.
type denying struct {
	dirFS
	names []string
}

func (d denying) Open(name string) (fs.File, error) {
	if slices.Contains(d.names, name) {
		return nil, &fs.PathError{Op: "open", Path: d.path(name), Err: fs.ErrPermission}
	}
	return d.dirFS.Open(name)
}

// vanishing is a folder in which a file is gone by the time that it is opened.
type vanishing struct {
	dirFS
	name string
}

func (v vanishing) Open(name string) (fs.File, error) {
	if name == v.name {
		return nil, &fs.PathError{Op: "open", Path: v.path(name), Err: fs.ErrNotExist}
	}
	return v.dirFS.Open(name)
}

// An interrupted run resumes, and an overtaken run starts over.
func TestUploadJournal(t *testing.T) {
	l, g := shared(t)
	src := tree(t, map[string]string{"a": "1", "b": "2", "c": "3"})
	file, err := state.Open(filepath.Join(t.TempDir(), "state"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	begin := func() (engine.Token, *state.Journal, string) {
		t.Helper()
		tok, j, why, err := Begin(t.Context(), BeginOptions{
			File: file, Run: state.Run{Op: "up", Source: src, Target: "b"}, Scope: "s",
			Counter: func(context.Context) (Counter, error) { return l, nil },
			Take:    func(ctx context.Context) (engine.Token, error) { return l.Issue(ctx, "s") },
		})
		if err != nil {
			t.Fatal(err)
		}
		return tok, j, why
	}
	tok, j, why := begin()
	if tok.Number() != 1 || j.Resumed() || why != "" {
		t.Errorf("%v, %q", tok, why)
	}
	for r, err := range Upload(t.Context(), g, tok, Dir(src), "in", &UploadOptions{Journal: j, Concurrency: 1}) {
		if err != nil || r.Outcome != engine.Created {
			t.Errorf("%+v, %v", r, err)
		}
		if r.Nth == 1 {
			break // and the third is not begun
		}
	}
	if err := j.Close(); err != nil {
		t.Fatal(err)
	}
	tok, j, why = begin()
	again := collect(Upload(t.Context(), g, tok, Dir(src), "in", &UploadOptions{Journal: j, Concurrency: 1}))
	if tok.Number() != 1 || !j.Resumed() || why != "" || again.count("already-applied") != 2 || again.count("created") != 1 {
		t.Errorf("token %d, %q: %v", tok.Number(), why, again.lines)
	}
	if err := j.Close(); err != nil { // not finished
		t.Fatal(err)
	}
	issue(t, l, "s") // another owner
	tok, j, why = begin()
	if tok.Number() != 3 || j.Resumed() || !strings.Contains(why, "has been overtaken: token 2 was taken since") {
		t.Errorf("token %d, %q", tok.Number(), why)
	}
	if all := collect(Upload(t.Context(), g, tok, Dir(src), "in", &UploadOptions{Journal: j})); all.count("replaced") != 3 {
		t.Error(all.lines)
	}
	if err := j.Finish(); err != nil {
		t.Fatal(err)
	}
}

// A dry run reports each file's outcome independently of the others.
func TestUploadDryRun(t *testing.T) {
	l, g := shared(t)
	src := tree(t, map[string]string{"a": "1", "b": "2", "c": "3"})
	if _, err := g.Put(t.Context(), issue(t, l, "s"), "in/b", engine.Bytes(nil), nil); err != nil {
		t.Fatal(err)
	}
	up := collect(Upload(t.Context(), g, issue(t, l, "s"), Dir(src), "in", &UploadOptions{Put: engine.PutOptions{DryRun: true}, Concurrency: 1}))
	if want := []string{"a created", "b replaced", "c created"}; !slices.Equal(up.lines, want) {
		t.Error(up.lines)
	}
}

// FailFast starts no more files. Without it, one file's error does not affect the others.
func TestUploadFailFast(t *testing.T) {
	l, g := shared(t)
	other := unconverted.Record(engine.IssuerID{9}, "other", 1)
	unconverted.Claim(t, g.Store(), other)
	unconverted.Put(t, g.Store(), "in/a", "", other)
	src := tree(t, map[string]string{"a": "1", "b": "2", "c": "3"})
	for fast, want := range map[bool]int{true: 1, false: 3} {
		up := collect(Upload(t.Context(), g, issue(t, l, "s"), Dir(src), "in", &UploadOptions{FailFast: fast, Concurrency: 1}))
		if len(up.lines) != want || up.count("scope mismatch") != 1 {
			t.Errorf("%t: %v", fast, up.lines)
		}
	}
	var id engine.WriteID
	id[0] = 1
	if up := collect(Upload(t.Context(), g, issue(t, l, "s"), Dir(src), "in", &UploadOptions{Put: engine.PutOptions{WriteID: id}})); !errors.Is(up.err, engine.ErrInvalid) {
		t.Errorf("one write id for many: %v", up.err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if up := collect(Upload(ctx, g, issue(t, l, "s"), Dir(src), "in", nil)); !errors.Is(up.err, context.Canceled) || len(up.lines) != 0 {
		t.Errorf("after the end: %v, %v", up.lines, up.err)
	}
}

// Unfinished downloads and files that the caller leaves out are never uploaded.
func TestFilesLeavesOut(t *testing.T) {
	src := tree(t, map[string]string{"a": "", fspath.TempName(): "half", ".s3fence-short": "", "sub/own": "", "own": ""})
	var got []string
	for e, err := range Dir(src).Files(t.Context(), Walk{Leave: []string{filepath.Join(src, "sub", "own")}}) {
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, e.Name)
	}
	slices.Sort(got)
	if want := []string{".s3fence-short", "a", "own"}; !slices.Equal(got, want) {
		t.Error(got)
	}
}

// Sorted, names come in the order of a listing's keys.
func TestEntriesSorted(t *testing.T) {
	disk.NeedSymlinks(t)
	src := tree(t, map[string]string{"a/b": "", "a-b": "", "a.b": "", "a0": "", "b/a/c": "", "b/a-": "", "ä": "", "Y": ""})
	for from, to := range map[string]string{"l": "a", "broken": "nowhere", "z": "..", "file": "a0", "c": "Y"} {
		if err := os.Symlink(to, filepath.Join(src, from)); err != nil {
			t.Fatal(err)
		}
	}
	write(t, filepath.Join(src, "b", fspath.TempName()), "")
	for noFollow, want := range map[bool]int{false: 13, true: 14} {
		var got []string
		for e, err := range Dir(src).entries(t.Context(), Walk{NoFollow: noFollow, Rules: parseRules(t, "-z/*")}, sorted) {
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, e.Name)
		}
		if !slices.IsSorted(got) || len(got) != want || slices.Contains(got, "l/b") == noFollow {
			t.Errorf("%t: %d, %q", noFollow, len(got), got)
		}
	}
}

// burstServer is an empty store that answers its PUTs in bursts, after which many connections are idle at once.
func burstServer(t *testing.T) (url string, connections *atomic.Int64) {
	var mu sync.Mutex
	var burst chan struct{}
	s := loopback.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		switch {
		case r.URL.Query().Has("versioning"):
			fmt.Fprint(w, "<VersioningConfiguration/>")
		case r.URL.Query().Has("encryption"):
			fmt.Fprint(w, "<ServerSideEncryptionConfiguration/>")
		case r.Method != http.MethodPut:
			w.WriteHeader(http.StatusNotFound)
		default:
			mu.Lock()
			if burst == nil {
				burst = make(chan struct{})
				time.AfterFunc(25*time.Millisecond, func() {
					mu.Lock()
					defer mu.Unlock()
					close(burst)
					burst = nil
				})
			}
			mine := burst
			mu.Unlock()
			<-mine
			w.Header().Set("ETag", `"d41d8cd98f00b204e9800998ecf8427e"`)
		}
	}))
	connections = new(atomic.Int64)
	s.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
		}
	}
	s.Start()
	t.Cleanup(s.Close)
	return s.URL, connections
}

// An upload opens about as many connections as it uses at once, however few the client would keep.
func TestUploadReusesConnections(t *testing.T) {
	files := fstest.MapFS{}
	for i := range 1500 {
		files[fmt.Sprint(i)] = &fstest.MapFile{}
	}
	aws := func(client s3.HTTPClient) func(string) engine.Store {
		return func(url string) engine.Store {
			return front.Unseal(s3store.New(s3.New(s3.Options{
				BaseEndpoint: &url, Region: "us-east-1", UsePathStyle: true, HTTPClient: client, Credentials: credentials.NewStaticCredentialsProvider("a", "s", ""),
			}), "bucket", nil))
		}
	}
	for name, open := range map[string]func(url string) engine.Store{
		"the SDK's default":   aws(nil),
		"the caller's, of 16": aws(&http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 16}}),
		"minio-go's default": func(url string) engine.Store {
			client, err := minio.New(strings.TrimPrefix(url, "http://"), &minio.Options{Transport: s3store.LimitTransport(nil), Region: "us-east-1", Creds: miniocredentials.NewStaticV4("a", "s", "")})
			if err != nil {
				t.Fatal(err)
			}
			return front.Unseal(s3store.NewMinIO(client, "bucket", nil))
		},
	} {
		t.Run(name, func(t *testing.T) {
			url, connections := burstServer(t)
			l := local(t)
			root := front.Unseal(l.Store("root"))
			iss := sharedscope.New(t, root, engine.IssuerID{1})
			maker := engine.New(front.Unseal(l.Store("bucket")), &engine.Options{RootStore: root})
			if _, err := maker.MakeWorkers(t.Context(), "s", engine.WorkersOptions{Issuer: engine.IssuerID{1}, Owns: []string{"s3://bucket/m/"}}); err != nil {
				t.Fatal(err)
			}
			tok, _ := iss.Issue(t.Context(), "s")
			g := vouched.Guard(open(url), &engine.Options{RootStore: root, Issuer: iss.Of})
			up := collect(Upload(t.Context(), g, tok, FS(files), "m", nil))
			if up.count(" created") != len(files) {
				t.Fatalf("%v, %.1000q", up.err, strings.Join(slices.DeleteFunc(up.lines, func(l string) bool { return strings.HasSuffix(l, " created") }), "; "))
			}
			if t.Log(connections.Load(), "connections"); connections.Load() > 2*pool.Most {
				t.Error("too many connections")
			}
		})
	}
}

// After the first refusal by a newer owner's claim, no other file is even tried.
func TestDeposedUploadStops(t *testing.T) {
	p := newPlace(t)
	dir := tree(t, map[string]string{"a": "1", "b": "1", "c": "1"})
	old := issue(t, p.l, "s")
	p.owner()
	o := UploadOptions{Concurrency: 1}
	collect(Upload(t.Context(), p.g, old, Dir(dir), "m", &o)).want(t, engine.ErrStale)
	o.Claimed = true
	if up := collect(Upload(t.Context(), p.g, old, Dir(dir), "m", &o)); len(up.lines) != 1 || up.count("stale token") != 1 {
		t.Errorf("%q, %v", up.lines, up.err)
	}
}

// An unconverted scope refuses every file, so it gets only the first.
func TestUploadInUnconvertedScopeStops(t *testing.T) {
	l := local(t)
	tok := issue(t, l, "s")
	g := engine.New(front.Unseal(l.Store("bucket")), &engine.Options{Issuer: func(context.Context, string) (engine.Issuer, error) { return l, nil }})
	unconverted.Claim(t, g.Store(), unconverted.Record(tok.Issuer(), "s", 1))
	dir := tree(t, map[string]string{"a": "1", "b": "1", "c": "1"})
	if up := collect(Upload(t.Context(), g, tok, Dir(dir), "m", &UploadOptions{Concurrency: 1})); len(up.lines) != 1 || up.count("init --workers --scope s") != 1 {
		t.Errorf("%q, %v", up.lines, up.err)
	}
}

// A shared scope takes the files under its prefixes, replaces unfenced objects there, and refuses the other files.
func TestUploadInSharedScopeWithPrefixes(t *testing.T) {
	store := front.Unseal(local(t).Store("bucket"))
	iss := sharedscope.New(t, store, engine.IssuerID{1}, "s in/")
	g := engine.New(store, &engine.Options{Issuer: iss.Of})
	if _, err := store.Put(t.Context(), "in/a", engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes(nil)}); err != nil {
		t.Fatal(err)
	}
	tok, err := iss.Issue(t.Context(), "s")
	if err != nil {
		t.Fatal(err)
	}
	up := collect(Upload(t.Context(), g, tok, Dir(tree(t, map[string]string{"a": "1", "in/a": "1", "in/b": "1"})), "", &UploadOptions{Concurrency: 1}))
	if up.count("scope mismatch") != 1 || up.count("in/a replaced") != 1 || up.count("in/b created") != 1 {
		t.Errorf("%q, %v", up.lines, up.err)
	}
}
