package main

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/bubble"
	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// A claimedScope is a URL scope in the bucket of a [bucketJob] that has had an owner.
type claimedScope struct {
	bucketJob
	minio       *servers.Server
	prefix, url string
}

// claimedScopes starts MinIO, and returns a function that runs a subtest in a bubble, with a scope of its own.
func claimedScopes(t *testing.T) func(name string, test func(s claimedScope)) {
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
	return func(name string, test func(claimedScope)) {
		t.Run(name, func(t *testing.T) {
			outside := bubble.Outside(t)
			now := time.Now()
			synctest.Test(t, func(t *testing.T) {
				defer time.Sleep(time.Minute) // a bubble must end empty
				time.Sleep(time.Until(now))   // MinIO checks the date of a signature
				prefix := strings.ReplaceAll(name, " ", "-") + "/"
				s := claimedScope{bucketJob{t, client, bubble.Client{Outside: outside}}, m, prefix, "s3://trips/" + prefix}
				s.succeeds("claim", "--scope", s.url)
				test(s)
			})
		})
	}
}

// plant writes an object under the scope's prefix without s3fence.
func (s claimedScope) plant(name, text, tags string) {
	in := &s3.PutObjectInput{Bucket: new("trips"), Key: new(s.prefix + name), Body: strings.NewReader(text), Tagging: &tags}
	if _, err := s.delayed().PutObject(s.Context(), in); err != nil {
		s.Error(err)
	}
}

// holds checks the content and the tags of an object under the scope's prefix.
func (s claimedScope) holds(name, text, tags string) {
	s.Helper()
	if got := s.succeeds("cat", s.url+name); got != text {
		s.Errorf("%s holds %q, want %q", name, got, text)
	}
	out, err := s.delayed().GetObjectTagging(s.Context(), &s3.GetObjectTaggingInput{Bucket: new("trips"), Key: new(s.prefix + name)})
	if err != nil || len(out.TagSet) != 1 || *out.TagSet[0].Key+"="+*out.TagSet[0].Value != tags {
		s.Errorf("%s lacks the tags %s: %v", name, tags, err)
	}
}

// refusesUnwritten checks that a command ends with the exit code of want, and writes not even a counter.
func (s claimedScope) refusesUnwritten(want error, args ...string) {
	s.Helper()
	s.via.Arrives = func(r *http.Request) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead && !strings.Contains(r.URL.Path, "/staging/") {
			s.Errorf("%q: %s %s", args, r.Method, r.URL.Path)
		}
	}
	if _, code := s.run(args...); code != cli.ExitCode(want) {
		s.Errorf("%q: exit code %d", args, code)
	}
}

// treeOfFiles returns a directory with an empty file for each name.
func treeOfFiles(t *testing.T, names ...string) string {
	dir := t.TempDir()
	for _, name := range names {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// With -v, this test lists the requests of each round trip.
func TestRoundTripsOfCopyAndMove(t *testing.T) {
	inScope := claimedScopes(t)
	for _, c := range []struct {
		command         string
		most, withToken int
	}{{"cp", 9, 10}, {"mv", 11, 12}} {
		inScope(c.command+" of 4 KiB", func(s claimedScope) {
			text := strings.Repeat("x", 4<<10)
			check := func(most int, flags ...string) {
				s.Helper()
				s.plant("from", text, "k=v")
				if _, n := s.trips(append([]string{c.command, s.url + "from", s.url + "to"}, flags...)...); n > most {
					s.Errorf("%d round trips, want at most %d", n, most)
				}
				s.holds("to", text, "k=v")
			}
			check(c.most, "--scope", s.url) // creates the copy
			check(c.most, "--scope", s.url) // replaces it
			check(c.withToken, "--token", s.succeeds("token", "issue", "--scope", s.url))
		})
		inScope(c.command+" of a source that changes before the claim", func(s claimedScope) {
			s.plant("from", "old", "k=old")
			previous := s
			var once sync.Once
			s.via.Arrives = func(r *http.Request) {
				if r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/scopes/") {
					once.Do(func() { previous.plant("from", "new", "k=new") })
				}
			}
			s.succeeds(c.command, "--scope", s.url, s.url+"from", s.url+"to")
			s.holds("to", "new", "k=new")
		})
		inScope(c.command+" that a newer owner overtakes", func(s claimedScope) {
			s.plant("from", "text", "k=v")
			newer := s
			var once sync.Once
			s.via.Arrives = func(r *http.Request) {
				if r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/scopes/") {
					once.Do(func() { newer.succeeds("claim", "--scope", s.url) })
				}
				if isUpload(r) || r.Method == http.MethodDelete {
					s.Error("the older owner has written")
				}
			}
			if _, code := s.run(c.command, "--scope", s.url, s.url+"from", s.url+"to"); code != cli.ExitCode(engine.ErrStale) {
				s.Errorf("exit code %d", code)
			}
		})
		inScope(c.command+" that is refused takes no token", func(s claimedScope) {
			s.plant("from", "text", "k=v")
			s.plant("prefix/below", "text", "k=v")
			s.refusesUnwritten(engine.ErrNotFound, c.command, "--scope", s.url, s.url+"missing", s.url+"to")
			s.refusesUnwritten(engine.ErrInvalid, c.command, "--scope", s.url, s.url+"from", s.url+"prefix")
			s.refusesUnwritten(engine.ErrScopeMismatch, c.command, "--scope", s.url, s.url+"from", "s3://trips/outside")
		})
	}
}

func TestRoundTripsOfPutIntoAnEmptyPrefix(t *testing.T) {
	inScope := claimedScopes(t)
	var names []string
	for i := range 20 {
		names = append(names, fmt.Sprintf("d%d/a", i), fmt.Sprintf("d%d/b", i))
	}
	dir := treeOfFiles(t, names...)
	inScope("an empty prefix", func(s claimedScope) {
		var listings, heads atomic.Int64
		var first sync.Once
		before := 0
		begun := time.Now()
		s.via.Arrives = func(r *http.Request) {
			switch {
			case r.URL.Query().Has("prefix"):
				listings.Add(1)
			case r.Method == http.MethodHead && strings.Contains(r.URL.Path, "/"+s.prefix):
				heads.Add(1)
			case isUpload(r):
				first.Do(func() { before = int(time.Since(begun)/bubble.RoundTrip) - 1 })
			}
		}
		s.succeeds("put", "-r", "--scope", s.url, dir, s.url)
		if before > 5 || listings.Load() != 1 || heads.Load() != 0 {
			s.Errorf("%d round trips before the first PUT, %d listings and %d HEADs, want 5, 1 and 0", before, listings.Load(), heads.Load())
		}
	})
	inScope("a prefix that is not empty", func(s claimedScope) {
		s.plant("d7/a/below", "text", "k=v")
		s.refusesUnwritten(engine.ErrInvalid, "put", "-r", "--scope", s.url, dir, s.url)
	})
	inScope("a prefix that an object hides", func(s claimedScope) {
		s.plant("tree/d7/a/below", "text", "k=v")
		s.plant("tree", "text", "k=v")
		s.refusesUnwritten(engine.ErrInvalid, "put", "-r", "--scope", s.url, dir, s.url+"tree/")
	})
	inScope("a prefix in which a delete marker hides keys", func(s claimedScope) { // last, since versioning can't be turned off
		_, err := s.delayed().PutBucketVersioning(s.Context(), &s3.PutBucketVersioningInput{
			Bucket: new("trips"), VersioningConfiguration: &types.VersioningConfiguration{Status: types.BucketVersioningStatusEnabled},
		})
		if err != nil {
			s.Fatal(err)
		}
		s.plant("d7/a/below", "text", "k=v")
		s.plant("d7", "text", "k=v")
		if _, err := s.delayed().DeleteObject(s.Context(), &s3.DeleteObjectInput{Bucket: new("trips"), Key: new(s.prefix + "d7")}); err != nil {
			s.Fatal(err)
		}
		s.refusesUnwritten(engine.ErrInvalid, "put", "-r", "--scope", s.url, treeOfFiles(s.T, "d7/a"), s.url)
	})
}
