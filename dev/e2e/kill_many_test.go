package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/s3store"
)

// kill -9 during put -r of small files and one multipart file. Each object is complete or
// absent. --resume uploads the rest without rewriting finished files, so every object ends
// up with one version.
func TestKillMany(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIO(t)
	const bucket, token = "kill-many", "f1:8c1d0f2ab64e97d3:nightly/report:00000000000000000048:422d5fde"
	g := shareBucket(t, m, bucket)
	client := serverstest.S3Client(m)
	if _, err := client.PutBucketVersioning(t.Context(), &s3.PutBucketVersioningInput{
		Bucket: aws.String(bucket), VersioningConfiguration: &types.VersioningConfiguration{Status: types.BucketVersioningStatusEnabled},
	}); err != nil {
		t.Fatal(err)
	}
	store := front.Unseal(s3store.New(client, bucket, nil))

	rng := rand.New(rand.NewPCG(*killSeed, 1))
	random := rand.NewChaCha8([32]byte{2})
	dir := t.TempDir()
	files := map[string][]byte{}
	for i := range 41 {
		name, size := fmt.Sprintf("d%d/f%02d", i%5, i), 100+i
		if i == 20 {
			size = 17 << 20
		}
		files[name] = make([]byte, size)
		_, _ = random.Read(files[name])
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, files[name], 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	// there counts the objects; each must be whole.
	there := func(prefix string) (n int) {
		t.Helper()
		for name, want := range files {
			var got bytes.Buffer
			_, r, err := g.Get(t.Context(), prefix+name, nil)
			if errors.Is(err, engine.ErrNotFound) {
				continue
			}
			if err == nil {
				_, err = got.ReadFrom(r)
				err = errors.Join(err, r.Close())
			}
			if err != nil || !bytes.Equal(got.Bytes(), want) {
				t.Errorf("%s%s: %d bytes, %v", prefix, name, got.Len(), err)
			}
			n++
		}
		return n
	}

	inTheMiddle := 0
	enough := func() bool { return inTheMiddle >= *killRounds/2 }
	for round := range roundsUntil(enough) {
		prefix := fmt.Sprintf("r%d/", round)
		args := []string{
			"put", "-r", "-q", "--token", token, "--concurrency", "8",
			"--resume", filepath.Join(t.TempDir(), "state"), dir, "s3://" + bucket + "/" + prefix,
		}
		p, err := faultproxy.New(m.URL)
		if err != nil {
			t.Fatal(err)
		}
		// Each file takes a read and a PUT, and the large file takes seven requests. One
		// request or its response is held, so that the process is killed at that point.
		held := p.Hold(faultproxy.Rule{
			Nth:   1 + rng.IntN(2*len(files)),
			Fault: faultproxy.Fault{Kind: []faultproxy.Kind{faultproxy.Hold, faultproxy.HoldAnswer}[rng.IntN(2)]},
		})
		arrive := killAt(t, m, p, held, rng, args)
		if rng.IntN(2) == 0 {
			arrive()
		}
		if n := there(prefix); n > 0 && n < len(files) {
			inTheMiddle++
		}

		out, err := program(t, m, append(args, "--json")...).CombinedOutput()
		if err != nil {
			t.Errorf("round %d: again: %v: %s", round, err, out)
		}
		arrive()
		if err := p.Close(); err != nil {
			t.Error(err)
		}
		if n := there(prefix); n != len(files) {
			t.Errorf("round %d: %d of %d objects: %s", round, n, len(files), out)
		}
		versions := map[string]int{}
		for l, err := range store.List(t.Context(), engine.ListOptions{Prefix: prefix, Versions: true}) {
			if err != nil {
				t.Fatal(err)
			}
			versions[strings.TrimPrefix(l.Key, prefix)]++
		}
		for name := range files {
			if versions[name] != 1 {
				t.Errorf("round %d: %s was written %d times", round, name, versions[name])
			}
		}
		if len(versions) != len(files) {
			t.Errorf("round %d: %d keys", round, len(versions))
		}
	}
	if !enough() {
		t.Errorf("only %d runs were killed in the middle", inTheMiddle)
	}
	if out, err := program(t, m, "audit", "--abort-uploads", "--older-than", "0", "s3://"+bucket+"/r").CombinedOutput(); err != nil {
		t.Errorf("audit: %v: %s", err, out)
	}
	nothingLeft(t, m, bucket)
}
