package realservers

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"os/exec"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/storesuite"
)

var kms = &engine.PutOptions{SSE: "aws:kms"}

// The paused-writer story with tokens from dynalite and objects on MinIO.
func TestPausedWriter(t *testing.T) {
	m, d := serverstest.SharedMinIO(t), serverstest.SharedDynalite(t)
	iss := openIssuer(t, d, newTable(t, d))
	for sdk, open := range sdks {
		t.Run(sdk, func(t *testing.T) {
			store := open(t, m, newBucket(t, m))
			toks := shareIn(t, store, iss).take(t, 2)
			paused := storesuite.Pause(store)
			end := make(chan error, 1)
			go func() {
				_, err := guardOn(paused, nil).Put(t.Context(), toks[0], "report.csv", engine.Bytes([]byte("old")), kms)
				end <- err
			}()
			<-paused.Reached()
			g := guardOn(store, nil)
			if res, err := g.Put(t.Context(), toks[1], "report.csv", engine.Bytes([]byte("new")), kms); err != nil || res.Outcome != engine.Created {
				t.Fatalf("%+v, %v", res, err)
			}
			paused.Release()
			var r *engine.Refusal
			if err := <-end; !errors.As(err, &r) || r.Reason != engine.ErrStale || r.Held.Number != 2 || r.MayHaveApplied {
				t.Errorf("the late writer got %v", err)
			}
			if got := read(t, g, "report.csv"); string(got) != "new" {
				t.Errorf("the object holds %q", got)
			}
		})
	}
}

func read(t *testing.T, g *engine.Guard, key string) []byte {
	t.Helper()
	_, r, err := g.Get(t.Context(), key, nil)
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	_, err = b.ReadFrom(r)
	if err = errors.Join(err, r.Close()); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// Without KMS, a small object is created and replaced, and a request for KMS fails with a known outcome.
func TestMinIOWithoutKMS(t *testing.T) {
	m := serverstest.SharedMinIONoKMS(t)
	for sdk, open := range sdks {
		t.Run(sdk, func(t *testing.T) {
			store := open(t, m, newBucket(t, m))
			toks := share(t, store).take(t, 3)
			if res, err := guardOn(store, nil).Put(t.Context(), toks[0], "k", engine.Bytes([]byte("one")), nil); err != nil || res.Outcome != engine.Created {
				t.Fatalf("%+v, %v", res, err)
			}
			if res, err := guardOn(store, nil).Put(t.Context(), toks[1], "k", engine.Bytes([]byte("two")), nil); err != nil || res.Outcome != engine.Replaced {
				t.Fatalf("%+v, %v", res, err)
			}
			_, err := guardOn(store, nil).Put(t.Context(), toks[2], "k", engine.Bytes([]byte("three")), kms)
			if err == nil || errors.Is(err, engine.ErrOutcomeUnknown) {
				t.Errorf("replace under KMS: %v", err)
			}
			t.Logf("KMS asked for where there is none: %v", err)
			if got := read(t, guardOn(store, nil), "k"); string(got) != "two" {
				t.Errorf("the object holds %q", got)
			}
		})
	}
}

// A guarded object is an ordinary object to another program: boto3 reads its bytes exactly, and
// its metadata is a record that parses.
func TestBoto3ReadsIt(t *testing.T) {
	m := serverstest.SharedMinIO(t)
	bucket := newBucket(t, m)
	body := make([]byte, 1<<20+7)
	if _, err := rand.Read(body); err != nil {
		t.Fatal(err)
	}
	g := guardOn(sdks["aws"](t, m, bucket), nil)
	toks := share(t, g.Store()).take(t, 1)
	res, err := g.Put(t.Context(), toks[0], "päth/to +%2F.bin", engine.Bytes(body), &engine.PutOptions{
		SSE:     "aws:kms",
		Headers: engine.Headers{ContentType: "application/x-test", Metadata: map[string]string{"who": "me"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	const program = `
import boto3, hashlib, json, sys
endpoint, access, secret, region, bucket, key = sys.argv[1:]
s3 = boto3.client("s3", endpoint_url=endpoint, aws_access_key_id=access, aws_secret_access_key=secret, region_name=region)
o = s3.get_object(Bucket=bucket, Key=key)
print(json.dumps({"sha256": hashlib.sha256(o["Body"].read()).hexdigest(), "metadata": o["Metadata"], "type": o["ContentType"], "etag": o["ETag"].strip('"')}))
`
	python := installed.Boto3(t)
	cmd := exec.CommandContext(t.Context(), python, "-c", program, m.URL, m.AccessKey, m.SecretKey, m.Region, bucket, res.Key)
	out, err := cmd.Output()
	if err != nil {
		var exit *exec.ExitError
		if errors.As(err, &exit) {
			t.Logf("%s", exit.Stderr)
		}
		t.Fatalf("boto3: %v", err)
	}
	var got struct {
		SHA256, Type, ETag string
		Metadata           map[string]string
	}
	if err := json.Unmarshal(out, &got); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if got.SHA256 != sha256Hex(body) || got.Type != "application/x-test" || got.Metadata["who"] != "me" || got.ETag != res.ETag {
		t.Errorf("boto3 reads %+v", got)
	}
	if r, err := engine.ParseRecord(got.Metadata[engine.RecordKey]); err != nil || r != res.Record {
		t.Errorf("record %v, %v; wrote %v", r, err, res.Record)
	}
}
