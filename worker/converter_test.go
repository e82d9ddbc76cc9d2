package worker_test

import (
	"context"
	"fmt"
	"io"
	"maps"
	"strings"
	"testing"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/worker"
)

func TestS3ClearsASealedETag(t *testing.T) {
	md5 := strings.Repeat("0f", 16)
	sealed := strings.Repeat(md5, 3)
	w, _, _ := open(t)
	for _, tt := range []struct{ source, etag, want string }{
		{"minio:s3", sealed, ""},
		{"minio:s3", md5, md5},
		{"minio:s3", md5 + "-10000", md5 + "-10000"},
		{"aws:s3", sealed, sealed},
	} {
		e := events.S3Event{Records: []events.S3EventRecord{s3Record(func(r *events.S3EventRecord) {
			r.EventSource = tt.source
			r.S3.Object.ETag = tt.etag
		})}}
		got := "no call"
		check(t, w.S3(func(_ context.Context, _ *worker.Job, r events.S3EventRecord) error {
			got = r.S3.Object.ETag
			return nil
		})(t.Context(), e))
		if kept := e.Records[0].S3.Object.ETag; got != tt.want || kept != tt.etag {
			t.Errorf("%s, %s: the handler got %q, want %q; the caller's event has %q", tt.source, tt.etag, got, tt.want, kept)
		}
	}
}

// contentWrites are the methods of a job that take PutOptions.
var contentWrites = map[string]func(ctx context.Context, j *worker.Job, key, body string, o *guard.PutOptions) (guard.Result, error){
	"Put": func(ctx context.Context, j *worker.Job, key, body string, o *guard.PutOptions) (guard.Result, error) {
		return j.Put(ctx, key, engine.Bytes([]byte(body)), o)
	},
	"PutStream": func(ctx context.Context, j *worker.Job, key, body string, o *guard.PutOptions) (guard.Result, error) {
		return j.PutStream(ctx, key, io.MultiReader(strings.NewReader(body)), o)
	},
	"Update": func(ctx context.Context, j *worker.Job, key, body string, o *guard.PutOptions) (guard.Result, error) {
		return j.Update(ctx, key, func([]byte) ([]byte, error) { return []byte(body), nil }, o)
	},
}

func TestIdenticalOutputsNeverWait(t *testing.T) {
	for method, write := range contentWrites {
		w, warnings := withoutKMS(t)
		for key, bodies := range map[string][]string{
			"marker/": {"", "", "", ""}, "empty": {"", "", "", ""}, "same": {"A", "A", "A", "A"}, "in turns": {"A", "B", "A", "B", "A"},
		} {
			for n, body := range bodies {
				res, err := write(t.Context(), begin(t, w, fmt.Sprint(key, n)), key, body, nil)
				if err != nil || (n > 0 && res.Outcome != engine.Replaced) || warnings.Len() > 0 {
					t.Errorf("%s %d of %s: %q, %v\n%s", method, n, key, res.Outcome, err, warnings)
				}
			}
		}
	}
}

func TestWritesTakeTheMetadataOfAGuardedInput(t *testing.T) {
	w, g, _ := open(t)
	input := map[string]string{"author": "ada", engine.RecordKey: "r1", "Fence-Token": "r1", "fence-recent": "of the input", "fence-position": "1"}
	for method, write := range contentWrites {
		given := maps.Clone(input)
		_, err := write(t.Context(), begin(t, w, "A"), method, "data", &guard.PutOptions{Headers: engine.Headers{Metadata: given}})
		check(t, err)
		info, err := g.Stat(t.Context(), method)
		check(t, err)
		for name, value := range input {
			if copied := info.Metadata[name] == value; copied != (name == "author") {
				t.Errorf("%s has stored %s: %q", method, name, info.Metadata[name])
			}
		}
		if !maps.Equal(given, input) {
			t.Errorf("%s has changed the caller's metadata to %v", method, given)
		}
	}
}
