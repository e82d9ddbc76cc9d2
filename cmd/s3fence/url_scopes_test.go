package main

import (
	"errors"
	"io"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// ownAt owns a folder if url ends in a slash, and otherwise a file.
func (l *scopeSimulation) ownAt(url string) (*s3fence.Owner, error) {
	return s3fence.Own(l.Context(), nil, url, &s3fence.Options{Embedded: l.local, File: !strings.HasSuffix(url, "/"), Logger: slog.New(slog.DiscardHandler)})
}

// ownAndPut writes a key of the bucket data as the owner of url.
func (l *scopeSimulation) ownAndPut(url, key string) error {
	o, err := l.ownAt(url)
	if err != nil {
		return err
	}
	_, err = o.Client().PutObject(o.Context(), &s3.PutObjectInput{Bucket: new("data"), Key: &key, Body: strings.NewReader("the owner's")})
	return errors.Join(err, o.Close())
}

// work stores what a worker of the unconverted scope events has written to keys of the bucket data.
func (l *scopeSimulation) work(bySource bool, keys ...string) {
	l.counters = "" // the embedded issuer stands for DynamoDB
	old := l.unconverted("events")
	for _, key := range keys {
		r := old.next()
		if bySource {
			r = old.byPosition()
		}
		old.write(r, key, "the worker's")
	}
}

// replaceWorker does what the manual says for a URL under which scope events has written.
func (l *scopeSimulation) replaceWorker(url, key string) {
	l.exits(0, "leave --yes --scope events --root s3://data/ "+url[:strings.LastIndex(url, "/")+1])
	l.exits(0, "init --scope "+url)
	if code, said := l.try(mishap{}, "put --scope "+url+" - s3://data/"+key); code != 0 {
		l.obey(said)
	}
}

func TestOwnerMeetsOutputOfAWorker(t *testing.T) {
	for url, key := range map[string]string{"s3://data/out/": "out/a.csv", "s3://data/out/a.csv": "out/a.csv", "s3://data/a.csv": "a.csv"} {
		for kind, bySource := range map[string]bool{"counted": false, "by source": true} {
			inHistory(t, kind+" command "+url, func(l *scopeSimulation) {
				l.work(bySource, key)
				put := "put --scope " + url + " - s3://data/" + key
				l.exits(14, put, "#was-written-in-scope")
				l.replaceWorker(url, key)
				l.exits(0, put)
			})
			inHistory(t, kind+" Go "+url, func(l *scopeSimulation) {
				l.work(bySource, key)
				err := l.ownAndPut(url, key)
				if !errors.Is(err, engine.ErrScopeMismatch) || !strings.Contains(err.Error(), "#was-written-in-scope") {
					l.Fatal(err)
				}
				l.replaceWorker(url, key)
				l.must(l.ownAndPut(url, key))
				l.exits(0, "status s3://data")
			})
		}
	}
	const leave = "leave --yes --scope events --root s3://data/ s3://data/out/"
	inHistory(t, "one leave frees all files", func(l *scopeSimulation) {
		l.work(false, "out/a.csv", "other/b.csv")
		l.exits(0, leave)
		l.must(l.ownAndPut("s3://data/other/b.csv", "other/b.csv"))
	})
	inHistory(t, "in a scope that was there first", func(l *scopeSimulation) {
		l.must(l.ownAndPut("s3://data/out/", "out/first"))
		l.work(false, "out/a.csv")
		const cure = "the object to your scope permanently"
		l.exits(14, "put --scope s3://data/out/ - s3://data/out/a.csv", cure)
		if err := l.ownAndPut("s3://data/out/", "out/a.csv"); err == nil || !strings.Contains(err.Error(), cure) {
			l.Fatal(err)
		}
		l.exits(0, leave)
		l.must(l.ownAndPut("s3://data/out/", "out/a.csv"))
	})
}

func TestCommandsReachAFileWithAStar(t *testing.T) {
	const key = "out/a*.csv"
	const url = "s3://data/" + key
	inHistory(t, "once it has a scope", func(l *scopeSimulation) {
		for _, command := range []string{"init --scope ", "status --scope ", "claim --scope ", "leave --yes -r "} {
			l.exits(2, command+url, "no wildcards")
		}
		l.must(l.ownAndPut(url, key))
		l.exits(0, "put --scope "+url+" - "+url, "token 2")
		l.exits(0, "status --scope "+url)
		l.exits(0, "lease show "+url)
		l.wipe("data", "scopes/")
		l.exits(13, "put --scope "+url+" - "+url)
		l.exits(0, "token reconcile --yes --scope "+url)
		l.must(l.ownAndPut(url, key))
		l.exits(0, "leave --yes "+url)
		l.exits(0, "init --scope "+url)
		l.must(l.ownAndPut(url, key))
		l.exits(0, "leave --yes -r "+url)
	})
}

// For each key, two first owners race to add a byte to a file that a plain client wrote.
func TestOwnFilesOnMinIO(t *testing.T) {
	t.Parallel()
	m := serverstest.MinIO(t, &servers.MinIOOptions{NoKMS: true, NoScanner: true})
	plain := serverstest.S3Client(m)
	if _, err := plain.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: new("events")}); err != nil {
		t.Fatal(err)
	}
	proven.At(t, m, "events", m.URL)
	read := func(c *s3.Client, key string) (string, error) {
		out, err := c.GetObject(t.Context(), &s3.GetObjectInput{Bucket: new("events"), Key: &key})
		if err != nil {
			return "", err
		}
		defer out.Body.Close()
		b, err := io.ReadAll(out.Body)
		return string(b), err
	}
	add := func(key string) error {
		o, err := s3fence.Own(t.Context(), plain, "s3://events/"+key, &s3fence.Options{File: true, Wait: time.Hour, TTL: time.Hour, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			return err
		}
		text, err := read(o.Client(), key)
		if err == nil {
			_, err = o.Client().PutObject(o.Context(), &s3.PutObjectInput{Bucket: new("events"), Key: &key, Body: strings.NewReader(text + "!")})
		}
		return errors.Join(err, o.Close())
	}
	keys := []string{"top", "out/a", "out/a.json", "out/a ", "out/größe 100%?#+&*.csv", "out/Icon\r", "out/" + strings.Repeat("n", 255), strings.Repeat(strings.Repeat("d", 200)+"/", 4) + "a"}
	var owners sync.WaitGroup
	for _, key := range keys {
		if err := putEvent(t.Context(), plain, key); err != nil {
			t.Errorf("%q, without the guard: %v", key, err)
		}
		for range 2 {
			owners.Go(func() {
				if err := add(key); err != nil {
					t.Errorf("%q: %v", key, err)
				}
			})
		}
	}
	owners.Wait()
	for _, key := range keys {
		if text, err := read(plain, key); text != "done!!" {
			t.Errorf("%q has %q: %v", key, text, err)
		}
	}
}
