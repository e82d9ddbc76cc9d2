package localstack

import (
	"bufio"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	osexec "os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/disk"
)

func TestOneCreatorWins(t *testing.T) {
	const creators = 32
	dir := t.TempDir()
	locals := []*Local{open(t, dir, nil), open(t, dir, nil)}
	for round := range 5 {
		key := fmt.Sprint(round)
		var all sync.WaitGroup
		won := make([]string, creators)
		for i := range creators {
			all.Go(func() {
				res, err := front.Unseal(locals[i%2].Store("bucket")).Put(t.Context(), key, request(engine.IfAbsent(), fmt.Sprint(i)))
				if err != nil && !errors.Is(err, engine.ErrPreconditionFailed) {
					t.Error(err)
				}
				won[i] = res.ETag
			})
		}
		all.Wait()
		winners := 0
		for i, etag := range won {
			if etag == "" {
				continue
			}
			winners++
			for _, l := range locals {
				if o, body := mustRead(t, front.Unseal(l.Store("bucket")), key); o.ETag != etag || body != fmt.Sprint(i) {
					t.Errorf("creator %d won with %s, the object is %q with %s", i, etag, body, o.ETag)
				}
			}
		}
		if winners != 1 {
			t.Errorf("%d creators won", winners)
		}
	}
	for _, l := range locals {
		mustClose(t, l)
	}
	checkTidy(t, dir)
}

// A process's leftovers from each step of a write are kept or removed depending on whether its
// transaction was committed.
func TestLeftoversOfTheDead(t *testing.T) {
	dir := t.TempDir()
	l := open(t, dir, nil)
	s := front.Unseal(l.Store("bucket"))
	mustPut(t, s, "settled", engine.IfAbsent(), "settled")
	mustPut(t, s, "arriving", engine.IfAbsent(), "arriving")

	const dead = "00000000deadbeef"
	names := make([]string, 4)
	for i := range names {
		names[i] = newBlobName(dead)
	}
	uncommitted, committed, removed, halfRemoved := names[0], names[1], names[2], names[3]
	for _, name := range []string{uncommitted, committed, removed, halfRemoved} {
		if err := os.WriteFile(l.blobs.incoming(name), []byte("arriving"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	own := blobOf(t, l, "arriving")
	if err := l.blobs.remove(own); err != nil {
		t.Fatal(err)
	}
	exec(t, l, "UPDATE objects SET blob = ? WHERE blob = ?", committed, own)
	// Overwritten: one while it was arriving, one from its place, one long gone.
	if err := l.blobs.settle(halfRemoved); err != nil {
		t.Fatal(err)
	}
	exec(t, l, "INSERT INTO garbage VALUES (?), (?), (?)", removed, halfRemoved, newBlobName(dead))
	// The lock file of a process that was killed outlives the lock.
	if err := os.WriteFile(l.lockPath(dead), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	foreign := filepath.Join(dir, incomingDir, "README")
	if err := os.WriteFile(foreign, nil, 0o600); err != nil {
		t.Fatal(err)
	}

	if _, body := mustRead(t, s, "arriving"); body != "arriving" {
		t.Errorf("before the sweep: %q", body)
	}
	next := open(t, dir, nil)
	for key := range map[string]bool{"settled": true, "arriving": true} {
		for _, s := range []engine.Store{s, front.Unseal(next.Store("bucket"))} {
			if _, body := mustRead(t, s, key); body != key {
				t.Errorf("after the sweep: %s is %q", key, body)
			}
		}
	}
	if _, err := os.Stat(foreign); err != nil {
		t.Errorf("a file of somebody else went: %v", err)
	}
	if err := os.Remove(foreign); err != nil {
		t.Fatal(err)
	}
	mustClose(t, l)
	mustClose(t, next)
	checkTidy(t, dir)
}

// An upload in progress is not a leftover, in this process or another.
func TestSweepSparesTheLiving(t *testing.T) {
	dir := t.TempDir()
	l := open(t, dir, nil)
	body := at{bytes: []byte("slow"), before: func(int64) error {
		for range 3 {
			other, err := Open(dir, nil)
			if err != nil {
				return err
			}
			if err := other.Close(); err != nil {
				return err
			}
		}
		if in := files(t, filepath.Join(dir, incomingDir)); len(in) != 1 {
			t.Errorf("incoming holds %v, want the body under way", in)
		}
		return nil
	}}
	_, err := front.Unseal(l.Store("bucket")).Put(t.Context(), "key", engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.ReaderAt(body, 4)})
	if err != nil {
		t.Fatal(err)
	}
	if _, got := mustRead(t, front.Unseal(l.Store("bucket")), "key"); got != "slow" {
		t.Errorf("body is %q", got)
	}
	mustClose(t, l)
	checkTidy(t, dir)
}

// Repeated opening and closing does not disturb writes.
func TestOpenDuringWrites(t *testing.T) {
	dir := t.TempDir()
	l := open(t, dir, nil)
	stop := make(chan struct{})
	var opening, writing sync.WaitGroup
	for range 2 {
		opening.Go(func() {
			for {
				other, err := Open(dir, nil)
				if err != nil {
					t.Error(err)
					return
				}
				if err := other.Close(); err != nil {
					t.Error(err)
				}
				select {
				case <-stop:
					return
				default:
				}
			}
		})
	}
	for i := range 4 {
		writing.Go(func() {
			s, key := front.Unseal(l.Store("bucket")), fmt.Sprint("key", i)
			c := engine.IfAbsent()
			for seq := range 40 {
				res, err := s.Put(t.Context(), key, numbered(c, key, seq))
				if err != nil {
					t.Error(err)
					return
				}
				c = engine.IfMatch(res.ETag)
				o, body, err := read(t.Context(), s, key)
				if err != nil {
					t.Error(err)
					return
				}
				if got, err := checkNumbered(key, o, body); err != nil || got != seq {
					t.Errorf("%s holds write %d, want %d: %v", key, got, seq, err)
				}
			}
		})
	}
	writing.Wait()
	close(stop)
	opening.Wait()
	mustClose(t, l)
	checkTidy(t, dir)
}

func TestRemovedBodiesAreForgotten(t *testing.T) {
	dir := t.TempDir()
	l := open(t, dir, nil)
	s := front.Unseal(l.Store("bucket"))
	etag := mustPut(t, s, "key", engine.IfAbsent(), "body")
	for range flushAt + 10 {
		etag = mustPut(t, s, "key", engine.IfMatch(etag), "body")
	}
	if kept := files(t, filepath.Join(dir, blobsDir)); len(kept) != 1 {
		t.Errorf("%d bodies are kept, want 1", len(kept))
	}
	if rows := texts(t, l, "SELECT blob FROM garbage"); len(rows) != 10 {
		t.Errorf("%d garbage rows stand, want 10", len(rows))
	}
	mustClose(t, l)
	l = open(t, dir, nil)
	if rows := texts(t, l, "SELECT blob FROM garbage"); len(rows) != 0 {
		t.Errorf("%d garbage rows stand after closing", len(rows))
	}
}

// writeUntilKilled is the second process of TestKilledProcess: it overwrites
// four keys, two of them by uploads, and takes tokens, and prints each write
// once it was acknowledged.
func writeUntilKilled(dir string) error {
	l, err := Open(dir, nil)
	if err != nil {
		return err
	}
	ctx := context.Background()
	failed := make(chan error)
	for i := range 4 {
		go func() {
			s, key := front.Unseal(l.Store("bucket")), fmt.Sprint("key", i)
			for {
				c, seq := engine.IfAbsent(), 0
				o, body, err := read(ctx, s, key)
				if err == nil {
					seq, err = checkNumbered(key, o, body)
					c = engine.IfMatch(o.ETag)
				} else if errors.Is(err, engine.ErrNotFound) {
					err = nil
				}
				if err == nil && i%2 == 0 {
					_, err = s.Put(ctx, key, numbered(c, key, seq+1))
				} else if err == nil {
					err = uploadNumbered(ctx, s, key, numbered(c, key, seq+1))
				}
				if err != nil {
					failed <- err
					return
				}
				fmt.Fprintf(os.Stdout, "%s %d\n", key, seq+1)
			}
		}()
	}
	go func() {
		for {
			token, err := l.Issue(ctx, "scope")
			if err != nil {
				failed <- err
				return
			}
			fmt.Fprintf(os.Stdout, "token %d\n", token.Number())
		}
	}()
	return <-failed
}

// uploadNumbered is a Put in parts, one of which was a mistake and is sent again.
func uploadNumbered(ctx context.Context, s engine.Store, key string, req engine.PutRequest) error {
	up, err := s.CreateUpload(ctx, key, engine.UploadRequest{Headers: req.Headers})
	if err != nil {
		return err
	}
	var p engine.Part
	for _, body := range []engine.Body{engine.Bytes([]byte("a mistake")), req.Body} {
		if p, err = s.UploadPart(ctx, up, 1, body); err != nil {
			return err
		}
	}
	_, err = s.CompleteUpload(ctx, up, engine.CompleteRequest{Condition: req.Condition, Parts: []engine.Part{p}})
	return err
}

// A second process is killed in the middle of its writes, again and again. Whatever it
// acknowledged is there, whatever is there is intact, and nothing else is left. Another
// process, this one, has the folder open throughout.
func TestKilledProcess(t *testing.T) {
	dir := t.TempDir()
	witness := open(t, dir, nil)
	var s engine.Store
	acked := map[string]int{}
	rounds := 8
	if testing.Short() {
		rounds = 3
	}
	for round := range rounds {
		cmd := osexec.Command(os.Args[0])
		cmd.Env = append(os.Environ(), childEnv+"="+dir)
		var stderr strings.Builder
		cmd.Stderr = &stderr
		out, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		lines, killAfter := bufio.NewScanner(out), 20+rand.IntN(100)
		got := 0
		for lines.Scan() {
			var what string
			var n int
			if _, err := fmt.Sscan(lines.Text(), &what, &n); err != nil {
				t.Fatalf("child printed %q: %v", lines.Text(), err)
			}
			if what == "token" && n <= acked[what] {
				t.Errorf("round %d: token %d came after %d", round, n, acked[what])
			}
			acked[what] = max(acked[what], n)
			if got++; got == killAfter {
				_ = cmd.Process.Kill()
			}
		}
		_ = cmd.Wait()
		if got < killAfter {
			t.Fatalf("round %d: the child ended by itself: %s", round, stderr.String())
		}

		var others []*Local
		if round%2 == 0 { // every other round the leftovers pile up
			others = append(others, open(t, dir, nil))
		}
		for _, l := range append(others, witness) {
			s = front.Unseal(l.Store("bucket"))
			for i := range 4 {
				key := fmt.Sprint("key", i)
				o, body, err := read(t.Context(), s, key)
				if errors.Is(err, engine.ErrNotFound) && acked[key] == 0 {
					continue
				}
				if err != nil {
					t.Fatalf("round %d: %v", round, err)
				}
				seq, err := checkNumbered(key, o, body)
				if err != nil || seq < acked[key] {
					t.Errorf("round %d: %s holds write %d, acknowledged was %d: %v", round, key, seq, acked[key], err)
				}
			}
		}
		for _, l := range others {
			mustClose(t, l)
		}
		n := mustIssue(t, witness, "scope").Number()
		if n <= int64(acked["token"]) {
			t.Errorf("round %d: token %d after %d", round, n, acked["token"])
		}
		acked["token"] = int(n)
	}
	t.Logf("acknowledged: %v", acked)

	// The killed processes left unfinished uploads, which stay with their parts.
	left := 0
	s = front.Unseal(witness.Store("bucket"))
	for up, err := range s.Uploads(t.Context(), "key") {
		if err != nil {
			t.Fatal(err)
		}
		left++
		if err := s.AbortUpload(t.Context(), up); err != nil {
			t.Error(err)
		}
	}
	t.Logf("uploads left under way: %d", left)
	mustClose(t, witness)
	checkTidy(t, dir)
}

func TestOpenErrors(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	newer := t.TempDir()
	l := open(t, newer, nil)
	exec(t, l, fmt.Sprintf("PRAGMA user_version = %d", format+1))
	mustClose(t, l)
	tampered := t.TempDir()
	l = open(t, tampered, nil)
	exec(t, l, "PRAGMA user_version = -1")
	mustClose(t, l)
	foreign := t.TempDir()
	if err := os.WriteFile(filepath.Join(foreign, databaseFile), []byte(strings.Repeat("no database ", 1000)), 0o600); err != nil {
		t.Fatal(err)
	}
	readOnly := filepath.Join(t.TempDir(), "read-only")
	if err := os.Mkdir(readOnly, 0o500); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ name, dir, words string }{
		{"no name", "", "no directory"},
		{"file", file, "is a file, not a directory"},
		{"under a file", filepath.Join(file, "x"), syscall.ENOTDIR.Error()},
		{"newer format", newer, "newer s3fence"},
		{"no format", tampered, "it has format -1"},
		{"not a database", foreign, "not a database"},
		{"read-only", readOnly, "can't write there"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.dir == readOnly {
				disk.NeedModes(t)
			}
			if c.dir == readOnly && os.Getuid() == 0 {
				t.Skip("root may write everywhere")
			}
			l, err := Open(c.dir, nil)
			if err == nil {
				l.Close()
			}
			if err == nil || !strings.Contains(err.Error(), c.words) || !strings.Contains(err.Error(), c.dir) {
				t.Errorf("got %v, want %q and the folder's name", err, c.words)
			}
		})
	}
}

// format1 is the schema that s3fence created before it supported multipart uploads.
const format1 = `
CREATE TABLE objects (
	bucket   TEXT NOT NULL,
	key      BLOB NOT NULL,
	etag     TEXT NOT NULL,
	blob     TEXT NOT NULL UNIQUE,
	size     INTEGER NOT NULL,
	crc32c   INTEGER NOT NULL,
	modified INTEGER NOT NULL, -- nanoseconds since 1970
	headers  TEXT NOT NULL,    -- JSON
	tags     TEXT NOT NULL,    -- JSON
	PRIMARY KEY (bucket, key)
) STRICT, WITHOUT ROWID;
CREATE TABLE garbage (blob TEXT PRIMARY KEY) STRICT, WITHOUT ROWID;
CREATE TABLE scopes (
	scope  TEXT PRIMARY KEY,
	issuer TEXT NOT NULL,
	number INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
PRAGMA user_version = 1;`

// A folder of format 1, whose last process was killed, is upgraded with all its contents.
func TestOldFolder(t *testing.T) {
	dir := t.TempDir()
	b := blobs{dir}
	if err := (&Local{dir: dir, blobs: b}).makeDirectories(); err != nil {
		t.Fatal(err)
	}
	db, err := sql.Open("sqlite", filepath.Join(dir, databaseFile))
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if _, err := db.ExecContext(t.Context(), format1); err != nil {
		t.Fatal(err)
	}
	const dead = "00000000deadbeef"
	blob := newBlobName(dead)
	for name, body := range map[string]string{blob: "123456789", newBlobName(dead): "uncommitted"} {
		if err := os.WriteFile(b.incoming(name), []byte(body), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := db.ExecContext(t.Context(), `
		INSERT INTO objects VALUES ('bucket', ?, 'old etag', ?, 9, ?, 1, '{"content-type":"text/plain","metadata":{"a":"1"}}', '{"team":"data"}');
		INSERT INTO scopes VALUES ('scope', '0123456789abcdef', 41);`,
		[]byte("old"), blob, int64(crc32.Checksum([]byte("123456789"), castagnoli))); err != nil {
		t.Fatal(err)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}

	for range 2 { // the second time there is nothing to do
		l := open(t, dir, nil)
		s := front.Unseal(l.Store("bucket"))
		if v := texts(t, l, "PRAGMA user_version"); !v[fmt.Sprint(format)] {
			t.Errorf("format is %v, want %d", v, format)
		}
		o, body := mustRead(t, s, "old")
		if o.ETag != "old etag" || body != "123456789" || o.ContentType != "text/plain" || o.Metadata["a"] != "1" {
			t.Errorf("old object: %+v %q", o, body)
		}
		if tags, err := s.Tags(t.Context(), "old", ""); err != nil || tags["team"] != "data" {
			t.Errorf("old tags: %v, %v", tags, err)
		}
		if got := listed(t, s, engine.ListOptions{}); got[0] != "old" {
			t.Errorf("listed: %q", got)
		}
		key := fmt.Sprint(mustIssue(t, l, "scope").Number())
		up := mustCreate(t, s, "x"+key, engine.UploadRequest{})
		p, err := s.CopyPart(t.Context(), up, 1, engine.CopySource{Key: "old", ETag: "old etag"})
		if err != nil {
			t.Fatal(err)
		}
		mustComplete(t, s, up, engine.IfAbsent(), p)
		if _, body := mustRead(t, s, "x"+key); body != "123456789" {
			t.Errorf("copy: %q", body)
		}
		mustClose(t, l)
		checkTidy(t, dir)
	}
	if got := listed(t, front.Unseal(open(t, dir, nil).Store("bucket")), engine.ListOptions{}); !slices.Equal(got, []string{"old", "x42", "x43"}) {
		t.Errorf("listed: %q", got)
	}
}

func TestFolder(t *testing.T) {
	// Names that mean something to SQLite's URIs.
	dir := filepath.Join(t.TempDir(), "new", disk.LegalName("100% #1?mode=ro&x=é"))
	l := open(t, dir, nil)
	if st, err := os.Stat(dir); err != nil || (st.Mode().Perm() != 0o700 && runtime.GOOS != "windows") {
		t.Errorf("folder: %v %v, want mode 0700", st.Mode(), err)
	}
	if _, err := os.Stat(filepath.Join(dir, databaseFile)); err != nil {
		t.Error(err)
	}
	for pragma, want := range map[string]string{"journal_mode": "wal", "synchronous": "2", "busy_timeout": "30000"} {
		var got string
		if err := l.w.QueryRowContext(t.Context(), "PRAGMA "+pragma).Scan(&got); err != nil || got != want {
			t.Errorf("%s is %q, %v, want %q", pragma, got, err, want)
		}
	}
}

func TestFirstOpenTogether(t *testing.T) {
	dir := t.TempDir()
	var all sync.WaitGroup
	for i := range 8 {
		all.Go(func() {
			l, err := Open(dir, nil)
			if err != nil {
				t.Error(err)
				return
			}
			defer l.Close()
			if _, err := front.Unseal(l.Store("bucket")).Put(t.Context(), fmt.Sprint(i), request(engine.IfAbsent(), "body")); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	checkTidy(t, dir)
}

func TestClose(t *testing.T) {
	dir := t.TempDir()
	l := open(t, dir, nil)
	s := front.Unseal(l.Store("bucket"))
	mustPut(t, s, "key", engine.IfAbsent(), "body")
	_, r, err := s.Get(t.Context(), "key", engine.ReadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()

	// A call in progress completes.
	closed := make(chan error, 1)
	body := at{bytes: []byte("last"), before: func(int64) error {
		go func() { closed <- l.Close() }()
		return nil
	}}
	if _, err := s.Put(t.Context(), "last", engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.ReaderAt(body, 4)}); err != nil {
		t.Error(err)
	}
	if err := <-closed; err != nil {
		t.Error(err)
	}
	mustClose(t, l)

	_, put := s.Put(t.Context(), "key", request(engine.IfAbsent(), "body"))
	_, head := s.Head(t.Context(), "key", engine.HeadOptions{})
	_, _, get := s.Get(t.Context(), "key", engine.ReadOptions{})
	_, issue := l.Issue(t.Context(), "scope")
	_, _, create := l.CreateScope(t.Context(), "scope")
	_, tags := s.Tags(t.Context(), "key", "")
	_, begin := s.CreateUpload(t.Context(), "key", engine.UploadRequest{})
	up := engine.Upload{Key: "key", ID: "id"}
	_, part := s.UploadPart(t.Context(), up, 1, engine.Bytes(nil))
	_, copied := s.CopyPart(t.Context(), up, 1, engine.CopySource{Key: "key", ETag: "etag"})
	_, complete := s.CompleteUpload(t.Context(), up, engine.CompleteRequest{Condition: engine.IfAbsent()})
	abort := s.AbortUpload(t.Context(), up)
	var list, uploads error
	for _, list = range s.List(t.Context(), engine.ListOptions{}) {
	}
	for _, uploads = range s.Uploads(t.Context(), "") {
	}
	for _, err := range []error{put, head, get, issue, create, tags, begin, part, copied, complete, abort, list, uploads} {
		if !errors.Is(err, errClosed) {
			t.Errorf("got %v, want %v", err, errClosed)
		}
	}
	b := make([]byte, 10)
	if n, err := r.Read(b); string(b[:n]) != "body" || err != nil {
		t.Errorf("the open body gives %q, %v", b[:n], err)
	}
	checkTidy(t, dir)
	if _, got := mustRead(t, front.Unseal(open(t, dir, nil).Store("bucket")), "last"); got != "last" {
		t.Errorf("body is %q", got)
	}
}

// A write to a full disk changes nothing and names its cure. With room again, it succeeds.
func TestFullDisk(t *testing.T) {
	l, err := Open(t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	room := func(pages string) {
		if _, err := l.w.ExecContext(t.Context(), "PRAGMA max_page_count = "+pages); err != nil {
			t.Fatal(err)
		}
	}
	s := front.Unseal(l.Store("bucket"))
	req := engine.PutRequest{Condition: engine.IfAbsent(), Headers: engine.Headers{Metadata: map[string]string{"m": strings.Repeat("x", 64<<10)}}}
	room("1") // SQLite keeps the pages that it has
	if _, err := s.Put(t.Context(), "k", req); !errors.Is(err, engine.ErrRejected) || !strings.Contains(err.Error(), "the disk under "+l.dir+" is full: free some space") {
		t.Errorf("put: %v", err)
	}
	if _, err := s.Head(t.Context(), "k", engine.HeadOptions{}); !errors.Is(err, engine.ErrNotFound) {
		t.Errorf("head: %v", err)
	}
	room("1000000")
	if _, err := s.Put(t.Context(), "k", req); err != nil {
		t.Error(err)
	}
}
