package main

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/testhelp/bubble"
	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/vouched"
	"github.com/s3fence/s3fence/s3store"
)

// A bucketJob runs commands on MinIO from a bubble.
type bucketJob struct {
	*testing.T
	client *s3.Client
	via    bubble.Client
}

func (j bucketJob) delayed() *s3.Client {
	return s3.New(j.client.Options(), func(o *s3.Options) { o.HTTPClient = j.via })
}

func (j bucketJob) store() *s3store.Store { return s3store.New(j.delayed(), "trips", nil) }

// run returns the command's output and its exit code.
func (j bucketJob) run(args ...string) (string, int) {
	var out bytes.Buffer
	a := newApp(strings.NewReader(""), &out, j.Output(), nil)
	a.adapt = func(s *site.Site) {
		s.Bucket = func(_ context.Context, name string) (site.Bucket, error) { return site.Remote(j.delayed(), name, nil) }
	}
	code := a.main(j.Context(), args)
	return strings.TrimSpace(out.String()), code
}

func (j bucketJob) succeeds(args ...string) string {
	j.Helper()
	out, code := j.run(args...)
	if code != 0 {
		j.Fatalf("%q: exit code %d", args, code)
	}
	return out
}

// isUpload reports whether r writes an object that is not one of s3fence's own.
func isUpload(r *http.Request) bool {
	return r.Method == http.MethodPut && !strings.Contains(r.URL.Path, engine.OwnPrefix)
}

// trips runs a command, and counts its sequential round trips: those before its first upload, and all of them.
func (j bucketJob) trips(args ...string) (before, all int) {
	j.Helper()
	begun := time.Now()
	passed := func() int { return int(time.Since(begun) / bubble.RoundTrip) }
	var first sync.Once
	j.via.Arrives = func(r *http.Request) {
		j.Log(passed(), r.Method, r.URL.Path, r.URL.Query().Get("prefix"))
		if isUpload(r) {
			first.Do(func() { before = passed() - 1 })
		}
	}
	j.succeeds(args...)
	return before, passed()
}

// unclaimedToken takes a token for the scope of url, as a program does that calls the issuer itself.
func (j bucketJob) unclaimedToken(url string) string {
	j.Helper()
	tok, err := issuer.NewS3(front.Unseal(j.store()), "").Issue(j.Context(), scopename.Of(url))
	if err != nil {
		j.Fatal(err)
	}
	return tok.String()
}

// With -v, this test lists the requests of each round trip.
func TestRoundTripsOfPutOnMinIO(t *testing.T) {
	m := serverstest.MinIO(t, &servers.MinIOOptions{NoKMS: true, NoScanner: true})
	client := serverstest.S3Client(m)
	if _, err := client.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: new("trips")}); err != nil {
		t.Fatal(err)
	}
	proven.At(t, m, "trips", m.URL)
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": m.AccessKey, "AWS_SECRET_ACCESS_KEY": m.SecretKey, "AWS_REGION": m.Region, "AWS_PROFILE": "",
		"AWS_CONFIG_FILE": "nofile", "AWS_SHARED_CREDENTIALS_FILE": "nofile", "AWS_EC2_METADATA_DISABLED": "true",
		"AWS_ENDPOINT_URL": m.URL, "GOMEMLIMIT": "off",
	} {
		t.Setenv(name, value)
	}
	dir := t.TempDir()
	for i := range 40 { // 20 directories, as in dev/bench
		name := filepath.Join(dir, fmt.Sprint("d", i/2), fmt.Sprint("f", i))
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte("x"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	file := filepath.Join(dir, "d0", "f0")
	inNewScope := func(name string, test func(j bucketJob, url string)) {
		t.Run(name, func(t *testing.T) {
			outside := bubble.Outside(t)
			now := time.Now()
			synctest.Test(t, func(t *testing.T) {
				defer time.Sleep(time.Minute) // a bubble must end empty
				time.Sleep(time.Until(now))   // MinIO checks the date of a signature
				j := bucketJob{t, client, bubble.Client{Outside: outside}}
				url := "s3://trips/" + strings.ReplaceAll(name, " ", "-") + "/"
				j.succeeds("put", "--scope", strings.TrimSuffix(url, "/")+"-other/", file, strings.TrimSuffix(url, "/")+"-other/k")
				if _, err := scope.Use(t.Context(), vouched.Guard(front.Unseal(j.store()), nil), url, scope.UseOptions{}); err != nil {
					t.Fatal(err)
				}
				test(j, url)
			})
		})
	}
	inNewScope("a directory makes the first claim", func(j bucketJob, url string) {
		if n, _ := j.trips("put", "-r", "--token", j.unclaimedToken(url), dir, url); n > 5 {
			j.Errorf("%d round trips before the first PUT, want at most 5", n)
		}
	})
	inNewScope("a newer owner claims before the directory", func(j bucketJob, url string) {
		token := j.unclaimedToken(url)
		newer := j
		var once sync.Once
		j.via.Arrives = func(r *http.Request) {
			if r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/scopes/") {
				once.Do(func() { newer.succeeds("claim", "--scope", url) })
			}
			if isUpload(r) {
				j.Error("the older owner has written")
			}
		}
		if _, code := j.run("put", "-r", "--token", token, dir, url); code != cli.ExitCode(engine.ErrStale) {
			j.Errorf("exit code %d", code)
		}
	})
	inNewScope("a newer owner claims after the directory", func(j bucketJob, url string) {
		token := j.unclaimedToken(url)
		newer := j
		var once sync.Once
		code := 0
		j.via.Arrives = func(r *http.Request) {
			if r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/claims/") {
				once.Do(func() { _, code = newer.run("claim", "--no-wait", "--scope", url) })
			}
		}
		j.run("put", "-r", "--token", token, dir, url) // it may finish under its permit
		if code != cli.ExitCode(engine.ErrLeaseHeld) {
			j.Errorf("the newer owner must wait for the permit, but has exit code %d", code)
		}
		newer.succeeds("claim", "--no-wait", "--scope", url)
	})
	inNewScope("a directory joins the owner", func(j bucketJob, url string) {
		if n, _ := j.trips("put", "-r", "--token", j.succeeds("token", "issue", "--scope", url), dir, url); n > 4 {
			j.Errorf("%d round trips before the first PUT, want at most 4", n)
		}
		if n, _ := j.trips("put", "-r", "--token", j.succeeds("token", "issue", "--scope", url), dir, url); n > 5 {
			j.Errorf("%d round trips before the first replacement, want at most 5", n)
		}
	})
	inNewScope("a tree takes its token", func(j bucketJob, url string) {
		j.succeeds("claim", "--scope", url)
		tree := j.TempDir()
		for i := range 100 {
			if err := os.CopyFS(filepath.Join(tree, fmt.Sprint("d", i)), os.DirFS(filepath.Dir(file))); err != nil {
				j.Fatal(err)
			}
		}
		j.succeeds("put", "--scope", url, file, url) // in an empty prefix, no directory would be listed
		if n, _ := j.trips("put", "-r", "--scope", url, tree, url); n > 8 {
			j.Errorf("%d round trips before the first PUT, want at most 8", n)
		}
	})
	inNewScope("a file takes its token", func(j bucketJob, url string) {
		j.succeeds("claim", "--scope", url)
		if _, n := j.trips("put", "--scope", url, file, url); n > 7 {
			j.Errorf("%d round trips, want at most 7", n)
		}
	})
	inNewScope("a file that would hide a prefix takes no token", func(j bucketJob, url string) {
		j.succeeds("put", "--scope", url, file, url+"f0/below")
		j.via.Arrives = func(r *http.Request) {
			if r.Method == http.MethodPut && !strings.Contains(r.URL.Path, "/staging/") {
				j.Errorf("%s was written", r.URL.Path)
			}
		}
		if _, code := j.run("put", "--scope", url, file, url); code != cli.ExitCode(engine.ErrInvalid) {
			j.Errorf("exit code %d", code)
		}
	})
	inNewScope("a file joins the owner", func(j bucketJob, url string) {
		if _, n := j.trips("put", "--token", j.succeeds("token", "issue", "--scope", url), file, url); n > 6 {
			j.Errorf("%d round trips, want at most 6", n)
		}
	})
}
