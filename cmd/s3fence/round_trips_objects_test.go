package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// A slowBucket is the bucket s3://mem, which behaves as on AWS and has latency. It is in memory because a permit would
// expire on a real server's clock, and so add round trips on a slow machine.
type slowBucket struct {
	*testing.T
	store *mems3.Store
}

func withSlowBucket(t *testing.T, test func(b slowBucket)) {
	t.Setenv("GOMEMLIMIT", "off")
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Minute) // a bubble must end empty
		store := mems3.New()
		store.ConditionalDeletes = true
		store.Before = func(string, string) error {
			time.Sleep(meteredLatency)
			return nil
		}
		test(slowBucket{t, store})
	})
}

// trips runs a command, whose output must contain says, and returns its sequential round trips.
func (b slowBucket) trips(says string, args ...string) int {
	b.Helper()
	time.Sleep(time.Minute) // a claim may wait for the second after the previous one
	var out, errs strings.Builder
	a := newApp(strings.NewReader(""), &out, &errs, nil)
	a.adapt = func(s *site.Site) {
		s.Bucket = func(context.Context, string) (site.Bucket, error) {
			return site.Bucket{Store: b.store, Endpoint: site.AWS}, nil
		}
	}
	begun := time.Now()
	if code := a.main(b.Context(), append(args, "--issuer=s3://mem")); code != 0 || !strings.Contains(out.String(), says) {
		b.Fatalf("%q: exit code %d\n%.500s%.500s", args, code, &out, &errs)
	}
	return int(time.Since(begun) / meteredLatency)
}

func (b slowBucket) atMost(most int, says string, args ...string) {
	b.Helper()
	trips := b.trips(says, args...)
	b.Logf("%d round trips: %q", trips, args)
	if trips > most {
		b.Errorf("want at most %d", most)
	}
}

// oneAtATime checks that a command for n objects keeps to a given concurrency.
func (b slowBucket) oneAtATime(n int, args ...string) {
	b.Helper()
	if trips := b.trips("", append(args, "--concurrency=1")...); trips < n {
		b.Errorf("%q: %d objects, one at a time, take %d round trips", args, n, trips)
	}
}

// plant writes n objects without s3fence.
func (b slowBucket) plant(prefix string, n int) {
	for i := range n {
		b.store.Overwrite(fmt.Sprint(prefix, i), "content", nil)
	}
}

// smallFiles returns a directory with n files.
func smallFiles(t *testing.T, n int) string {
	dir := t.TempDir()
	for i := range n {
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), []byte("content"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestRoundTripsOfRecursiveDelete(t *testing.T) {
	withSlowBucket(t, func(b slowBucket) {
		const url = "s3://mem/old/"
		b.trips("", "claim", "--scope", url)
		b.plant("old/", 1000)
		b.atMost(35, "deleted 1000,", "rm", "-r", "--scope", url, url)
		b.plant("old/", 100)
		b.oneAtATime(100, "rm", "-r", "--scope", url, url)
	})
}

func TestRoundTripsOfAdopting(t *testing.T) {
	withSlowBucket(t, func(b slowBucket) {
		const url = "s3://mem/old/"
		b.trips("", "claim", "--scope", url)
		b.plant("old/many/", 1000)
		b.atMost(60, "adopted 1000,", "adopt", "-r", "--scope", url, url+"many/")
		b.plant("old/few/", 100)
		b.oneAtATime(100, "adopt", "-r", "--scope", url, url+"few/")
	})
}

func TestRoundTripsOfPublishing(t *testing.T) {
	withSlowBucket(t, func(b slowBucket) {
		const dataset = "s3://mem/set"
		const scope = "--scope=" + dataset + "/"
		replace := []string{"publish", scope, smallFiles(b.T, 1), dataset}
		gc := []string{"publish", "gc", "--keep=0", dataset}
		b.trips("", replace...)
		b.atMost(20, "", "publish", scope, smallFiles(b.T, 1000), dataset)
		b.atMost(10, "", "publish", "get", dataset, b.TempDir())
		b.trips("", replace...)
		b.atMost(25, "1001", gc...)

		b.oneAtATime(100, "publish", scope, smallFiles(b.T, 100), dataset)
		b.oneAtATime(100, "publish", "get", dataset, b.TempDir())
		b.trips("", replace...)
		b.oneAtATime(100, gc...)
	})
}
