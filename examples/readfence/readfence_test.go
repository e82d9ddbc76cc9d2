// Package readfence has a Python script that reads what s3fence wrote, with none of its
// code, and its tests.
package readfence

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/sharedscope"
	"github.com/s3fence/s3fence/s3store"
)

func TestMain(m *testing.M) { os.Exit(serverstest.Main(m)) }

// The script agrees with the test vectors.
func TestVectors(t *testing.T) {
	python := installed.OnPath(t, "python3")
	out, err := exec.CommandContext(t.Context(), python, "readfence.py", "--vectors", "../../docs/vectors.json").CombinedOutput()
	if err != nil || !strings.HasPrefix(string(out), "ok ") {
		t.Errorf("%v: %s", err, out)
	}
}

// It reads the record of an object on MinIO.
func TestReadOnMinIO(t *testing.T) {
	m := serverstest.SharedMinIONoKMS(t)
	python := installed.Boto3(t)
	bucket := serverstest.Name(t)
	c := serverstest.S3Client(m)
	if _, err := c.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &bucket}); err != nil {
		t.Fatal(err)
	}
	store := front.Unseal(s3store.New(c, bucket, nil))
	id := engine.IssuerID{1}
	g := engine.New(store, &engine.Options{Profile: front.EngineProfile(s3store.AWSProfile(bucket)), Issuer: sharedscope.New(t, store, id, "read/it").Of})
	tok, err := engine.NewToken(id, "read/it", 8)
	if err == nil {
		_, err = g.Put(t.Context(), tok, "k", engine.Bytes([]byte("a")), nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	run := func() (string, error) {
		cmd := exec.CommandContext(t.Context(), python, "readfence.py", bucket, "k")
		cmd.Env = append(os.Environ(), "AWS_ENDPOINT_URL_S3="+m.URL, "AWS_ACCESS_KEY_ID="+m.AccessKey, "AWS_SECRET_ACCESS_KEY="+m.SecretKey, "AWS_REGION="+m.Region, "PYTHONWARNINGS=ignore")
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	read := func(want string) {
		t.Helper()
		if out, err := run(); err != nil || !strings.Contains(out, want) {
			t.Errorf("%v: %s, want %s", err, out, want)
		}
	}
	read(`"scope": "read/it", "token": 8, "sequence": 1, `)
	read(`"state": "live"}`)
	// An edited object.
	got, err := c.HeadObject(t.Context(), &s3.HeadObjectInput{Bucket: &bucket, Key: new("k")})
	if err != nil {
		t.Fatal(err)
	}
	text := strings.Replace(got.Metadata[engine.RecordKey], ":l:", ":d:", 1)
	if _, err := c.PutObject(t.Context(), &s3.PutObjectInput{Bucket: &bucket, Key: new("k"), Body: strings.NewReader("x"), Metadata: map[string]string{engine.RecordKey: text}}); err != nil {
		t.Fatal(err)
	}
	if out, err := run(); err == nil || !strings.Contains(out, "truncated or edited") {
		t.Errorf("%v: %s", err, out)
	}
}
