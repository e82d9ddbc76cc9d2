package worker_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/cryptotest"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/worker"
)

// smallLedger has so much metadata that only about 25 replacements fit into the ledger.
func smallLedger() *guard.PutOptions {
	return &guard.PutOptions{Headers: engine.Headers{Metadata: map[string]string{"m": strings.Repeat("x", 1750)}}}
}

// fillLedger replaces key with stamped bytes until its ledger has overflowed.
func fillLedger(t *testing.T, w *worker.Worker, key string) {
	t.Helper()
	for n := range 40 {
		job := begin(t, w, fmt.Sprint("filler ", n))
		if _, err := job.Put(t.Context(), key, engine.Bytes([]byte("OK "+job.Stamp())), smallLedger()); err != nil {
			t.Fatal(err)
		}
	}
}

func wantCures(t *testing.T, text string) {
	t.Helper()
	for _, cure := range []string{"job.Stamp()", "docs/reference/named-workers.md#moving-to-a-url-scope"} {
		if !strings.Contains(text, cure) {
			t.Errorf("%q is missing from %q", cure, text)
		}
	}
}

func TestStampedEventsNeverFail(t *testing.T) {
	w, warnings := withoutKMS(t)
	fillLedger(t, w, "k")
	job := begin(t, w, "A")
	put(t, job, "k", "OK "+job.Stamp(), nil, engine.Replaced)
	again := begin(t, w, "A")
	put(t, again, "k", "OK "+again.Stamp(), nil, worker.Kept)
	if warnings.Len() > 0 {
		t.Errorf("it has warned: %s", warnings)
	}

	_, err := begin(t, w, "B").Put(t.Context(), "k", engine.Bytes([]byte("new, with the stamp of an earlier job: "+job.Stamp())), nil)
	if !errors.Is(err, engine.ErrRepeatableETag) {
		t.Fatalf("got %v, want a refusal", err)
	}
	wantCures(t, err.Error())
}

// A job's stamp is new to a key once for each content.
func TestStampedBytesTwiceInOneJob(t *testing.T) {
	cryptotest.SetGlobalRandom(t, 1) // with other stamps, two ETags may share their entry in the ledger
	w, warnings := withoutKMS(t)
	job := begin(t, w, "A")
	put(t, job, "k", "busy "+job.Stamp(), &guard.PutOptions{Sequence: 1}, engine.Created)
	put(t, job, "k", "busy "+job.Stamp(), &guard.PutOptions{Sequence: 2}, engine.Replaced)
	if _, err := job.Put(t.Context(), "k", engine.Bytes([]byte("busy "+job.Stamp())), &guard.PutOptions{Sequence: 3}); !errors.Is(err, engine.ErrRepeatableETag) {
		t.Errorf("the third time: %v", err)
	}
	put(t, job, "k", "done "+job.Stamp(), &guard.PutOptions{Sequence: 3}, engine.Replaced)
	if warnings.Len() > 0 {
		t.Errorf("it has warned: %s", warnings)
	}
}

// Anybody may copy a published file, so its bytes are no longer new to other keys.
func TestPublishedBytesAreNotNew(t *testing.T) {
	w, _ := withoutKMS(t)
	job, err := w.Begin(t.Context(), "publisher")
	check(t, err)
	newest, err := engine.NewToken(job.Token().Issuer(), "scope", 1000)
	check(t, err)
	job = w.BeginWith(newest, "publisher")
	body := engine.Bytes([]byte("OK " + job.Stamp()))
	open := func() (engine.Body, func() error, error) { return body, nil, nil }
	_, err = job.Publish(t.Context(), "set", []publish.File{{Name: "file", Open: open}}, nil)
	check(t, err)
	fillLedger(t, w, "k")
	if _, err := job.Put(t.Context(), "k", body, nil); !errors.Is(err, engine.ErrRepeatableETag) {
		t.Errorf("got %v, want a refusal", err)
	}
}

// An overtaken record is handled again, with another stamp. Its first token is refused once more, and its
// fresh one writes at once.
func TestStampOfAnOvertakenRecord(t *testing.T) {
	w, _ := withoutKMS(t)
	stamps := make(map[string]bool)
	handler := w.Kafka(nil, func(ctx context.Context, job *worker.Job, r events.KafkaRecord) error {
		stamps[job.Stamp()] = true
		_, err := job.Put(ctx, r.Key, engine.Bytes([]byte("OK "+job.Stamp())), nil)
		return err
	})
	deliver := func(key string, offset int64) {
		t.Helper()
		records := map[string][]events.KafkaRecord{"orders-0": {{Topic: "orders", Key: key, Offset: offset}}}
		check(t, handler(t.Context(), events.KafkaEvent{EventSourceARN: "arn:cluster", Records: records}))
	}
	deliver("elsewhere", 2) // takes the lowest token
	fillLedger(t, w, "k")
	deliver("k", 1)
	deliver("k", 2)
	if len(stamps) != 4 {
		t.Errorf("four calls of the handler had %d stamps", len(stamps))
	}
}

func TestWorkerWarnsBeforeAnEventFails(t *testing.T) {
	for name, body := range map[string]func(n int) string{
		"equal bytes":       func(int) string { return "OK" },
		"many replacements": func(n int) string { return fmt.Sprint(n) },
	} {
		t.Run(name, func(t *testing.T) {
			w, warnings := withoutKMS(t)
			var err error
			for n := 0; err == nil; n++ {
				before := warnings.String()
				_, err = begin(t, w, fmt.Sprint(n)).Put(t.Context(), "k", engine.Bytes([]byte(body(n))), smallLedger())
				if err != nil && strings.Count(before, "\n") != 1 {
					t.Errorf("event %d failed after these warnings, and not after one: %s", n, before)
				}
			}
			wantCures(t, warnings.String())
			wantCures(t, err.Error())
		})
	}
}

func TestWorkerDoesNotWarnUnderKMS(t *testing.T) {
	w, warnings := withoutKMS(t)
	opts := smallLedger()
	opts.SSE = "aws:kms"
	for n := range 40 {
		_, err := begin(t, w, fmt.Sprint(n)).Put(t.Context(), "k", engine.Bytes([]byte("OK")), opts)
		check(t, err)
	}
	if warnings.Len() > 0 {
		t.Errorf("it has warned: %s", warnings)
	}
}

func TestWaitNamesTheCures(t *testing.T) {
	w, _ := withoutKMS(t)
	fillLedger(t, w, "k")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	why := ""
	wait := func(w engine.Waiting) {
		why = w.Why
		cancel()
	}
	if _, err := begin(t, w, "A").Put(ctx, "k", engine.Bytes([]byte("OK")), &guard.PutOptions{Wait: wait}); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want an interrupted wait", err)
	}
	wantCures(t, why)
}

func TestStampIsTheJobsOwn(t *testing.T) {
	w, _ := withoutKMS(t)
	job := begin(t, w, "A")
	if _, err := job.Put(t.Context(), "k", engine.Bytes(nil), &guard.PutOptions{Stamp: new(engine.Stamp)}); !errors.Is(err, engine.ErrInvalid) {
		t.Errorf("put: %v", err)
	}
	if _, err := job.Publish(t.Context(), "set", nil, &publish.Options{Stamp: new(engine.Stamp)}); !errors.Is(err, engine.ErrInvalid) || !strings.Contains(err.Error(), "stamp") {
		t.Errorf("publish: %v", err)
	}
}

// Put finds a stamp in each place that the manual names, and DuckDB reads the same rows as without it.
// A stamp in compressed data is not found, and one that is appended ruins the file. DuckDB also
// refuses a gzip header with a comment.
func TestStampInFileFormats(t *testing.T) {
	program := installed.Client(t, "duckdb")
	dir := t.TempDir()
	duckDB := func(sql string) (string, error) {
		cmd := exec.CommandContext(t.Context(), program, "-list", "-noheader", "-c", "SET autoinstall_known_extensions = false; "+sql)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		return string(bytes.TrimSpace(out)), err
	}
	asJSON := func(stamp string) []byte { return fmt.Appendf(nil, `{"total": 42, "stamp": %q}`, stamp) }
	asGzip := func(data []byte, header gzip.Header) []byte {
		var b bytes.Buffer
		zw := gzip.NewWriter(&b)
		zw.Header = header
		zw.Write(data)
		check(t, zw.Close())
		return b.Bytes()
	}
	asParquet := func(stamp string) []byte {
		_, err := duckDB("COPY (SELECT 42 AS total) TO 'made.parquet' (COMPRESSION zstd, KV_METADATA {stamp: '" + stamp + "'})")
		check(t, err)
		data, err := os.ReadFile(filepath.Join(dir, "made.parquet"))
		check(t, err)
		return data
	}
	csv := []byte("total\n42\n")
	padding := bytes.Repeat([]byte(" "), 1000) // gzip does not compress a short text

	local, err := localstack.Open(t.TempDir(), &localstack.Options{MD5ETags: true})
	check(t, err)
	defer local.Close()
	profile := func(context.Context) (engine.Profile, error) {
		return engine.Profile{Pass: true, TimeLimited: true}, nil
	}
	g := engine.New(front.Unseal(local.Store("bucket")), &engine.Options{Profile: profile})
	w := newWorker(g, local, "scope", quiet)

	for _, c := range []struct {
		key            string
		encode         func(stamp string) []byte
		hidden, ruined bool
	}{
		{key: "field.json", encode: asJSON},
		{key: "name.csv.gz", encode: func(s string) []byte { return asGzip(csv, gzip.Header{Name: s}) }},
		{key: "metadata.parquet", encode: asParquet},
		{key: "compressed.json.gz", encode: func(s string) []byte { return asGzip(append(asJSON(s), padding...), gzip.Header{}) }, hidden: true},
		{key: "comment.csv.gz", encode: func(s string) []byte { return asGzip(csv, gzip.Header{Comment: s}) }, ruined: true},
		{key: "appended.json", encode: func(s string) []byte { return append(asJSON(""), s...) }, ruined: true},
		{key: "appended.csv.gz", encode: func(s string) []byte { return append(asGzip(csv, gzip.Header{}), s...) }, ruined: true},
		{key: "appended.parquet", encode: func(s string) []byte { return append(asParquet(""), s...) }, ruined: true},
	} {
		// Only stamped bytes can replace an object that was just written without the guard.
		_, err := g.Store().Put(t.Context(), c.key, engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes([]byte("old"))})
		check(t, err)
		job := begin(t, w, c.key)
		_, err = job.Put(t.Context(), c.key, engine.Bytes(c.encode(job.Stamp())), &guard.PutOptions{Adopt: true})
		if c.hidden {
			if !errors.Is(err, engine.ErrRepeatableETag) {
				t.Errorf("%s: %v, want a refusal", c.key, err)
			}
			continue
		}
		check(t, err)
		check(t, os.WriteFile(filepath.Join(dir, c.key), []byte(read(t, g, c.key)), 0o600))
		rows, err := duckDB("SELECT total FROM '" + c.key + "'")
		if ruined := err != nil || rows != "42"; ruined != c.ruined {
			t.Errorf("%s: DuckDB reads %q, %v", c.key, rows, err)
		}
	}
}
