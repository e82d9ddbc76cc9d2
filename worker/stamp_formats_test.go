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
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/worker"
)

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
	profile := func(context.Context) (guard.Profile, error) { return guard.Profile{Pass: true, TimeLimited: true}, nil }
	g := guard.New(local.Store("bucket"), &guard.Options{Profile: profile})
	w := worker.New(g, local, "scope", quiet)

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
		_, err := g.Store().Put(t.Context(), c.key, guard.PutRequest{Condition: guard.IfAbsent(), Body: guard.Bytes([]byte("old"))})
		check(t, err)
		job := begin(t, w, c.key)
		_, err = job.Put(t.Context(), c.key, guard.Bytes(c.encode(job.Stamp())), &guard.PutOptions{Adopt: true})
		if c.hidden {
			if !errors.Is(err, guard.ErrRepeatableETag) {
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
