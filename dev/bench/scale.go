package main

import (
	"bufio"
	"context"
	"crypto/md5"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"sort"
	"strings"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
)

// scale returns the workload that lists a prefix of many keys in several ways.
func scale(u upload, name string, keys int) workload {
	own := func(command ...string) func(upload) []string {
		return func(u upload) []string {
			return append(append([]string{u.cli}, command...), u.url("s3://")+"/")
		}
	}
	return workload{
		name: name, title: fmt.Sprintf("%d keys in a computed listing", keys), mode: "list", tree: name, objects: keys, floor: rawLoop,
		contestants: append([]contestant{
			{name: rawLoop, argv: library("raw")},
			{name: mirror, argv: syncCommand},
			{name: "s3fence ls", argv: own("ls", "-r")},
			{name: "s3fence audit", argv: own("audit", "--issuer", "s3://bench")},
			{name: served, argv: library("raw"), gateway: true},
		}, listers(u)...),
		goals: []goal{
			peakBelow(mirror, 150), peakBelow("s3fence ls", 150), peakBelow("s3fence audit", 150), peakBelow(served, 150),
		},
	}
}

// listers are the other programs that list a prefix.
func listers(u upload) []contestant {
	var all []contestant
	for _, c := range []struct {
		path, name string
		argv       func(u upload) []string
	}{
		{u.mc, "mc ls", func(u upload) []string { return []string{u.mc, "ls", "-r", u.url("bench/") + "/"} }},
		{u.rclone, "rclone ls", func(u upload) []string { return []string{u.rclone, "ls", u.url("bench:") + "/"} }},
		{u.s5cmd, "s5cmd ls", func(u upload) []string { return []string{u.s5cmd, "ls", u.url("s3://") + "/*"} }},
	} {
		if c.path != "" {
			all = append(all, contestant{name: c.name, argv: c.argv, peer: true})
		}
	}
	return all
}

// listedPrefix is the folder of a listing's keys, and listedBytes the content of each object.
const listedPrefix, listedBytes = "listed", "the same in every file\n"

// A listing is a bucket that computes its answers, so it needs no filling, and takes the
// same short time for every page. Like MinIO, it lists metadata on request.
type listing struct {
	keys   int
	record string
	sent   atomic.Int64 // entries
	store  http.Handler // a real one, for s3fence's own objects
}

func (l *listing) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	switch {
	case strings.Contains(r.URL.Path, engine.OwnPrefix):
		l.store.ServeHTTP(w, r)
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		w.WriteHeader(http.StatusForbidden)
	case q.Has("list-type"):
		l.page(w, q.Get("prefix"), max(q.Get("start-after"), q.Get("continuation-token")), q.Has("metadata"))
	case q.Has("versioning"):
		_, _ = fmt.Fprint(w, "<VersioningConfiguration/>")
	case q.Has("location"):
		_, _ = fmt.Fprint(w, "<LocationConstraint/>")
	case q.Has("uploads"):
		_, _ = fmt.Fprint(w, "<ListMultipartUploadsResult><Bucket>bench</Bucket></ListMultipartUploadsResult>")
	default:
		w.WriteHeader(http.StatusNotFound)
	}
}

func (l *listing) page(to http.ResponseWriter, prefix, after string, metadata bool) {
	key := func(i int) string { return listedPrefix + "/" + fileName(i) }
	i := sort.Search(l.keys, func(i int) bool { return key(i) > after && key(i) >= prefix })
	more := func() bool { return i < l.keys && strings.HasPrefix(key(i), prefix) }
	rest := fmt.Sprintf("<LastModified>2026-01-01T00:00:00.000Z</LastModified><ETag>&#34;%x&#34;</ETag><Size>%d</Size><StorageClass>STANDARD</StorageClass>",
		md5.Sum([]byte(listedBytes)), len(listedBytes))
	if metadata {
		rest += "<UserMetadata><X-Amz-Meta-Fence-Token>" + l.record + "</X-Amz-Meta-Fence-Token><content-type>text/plain</content-type></UserMetadata>"
	}
	w := bufio.NewWriterSize(to, 64<<10)
	defer func() { _ = w.Flush() }()
	_, _ = fmt.Fprint(w, "<ListBucketResult><Name>bench</Name>")
	for end := i + 1000; i < end && more(); i++ {
		_, _ = fmt.Fprint(w, "<Contents><Key>", key(i), "</Key>", rest, "</Contents>")
		l.sent.Add(1)
	}
	if more() {
		_, _ = fmt.Fprint(w, "<IsTruncated>true</IsTruncated><NextContinuationToken>", key(i-1), "</NextContinuationToken>")
	}
	_, _ = fmt.Fprint(w, "</ListBucketResult>")
}

// overListing measures a contestant on a listing of its own, and checks that it has read all of it.
func (r *runner) overListing(ctx context.Context, w *workload, c contestant) (*measurement, error) {
	record := engine.Record{Issuer: r.issuer, Scope: exclusiveScope, Number: 1, Sequence: 1, WriteID: engine.WriteID{1}, State: engine.Live}
	store, err := url.Parse(r.server.URL)
	if err != nil {
		return nil, err
	}
	l := &listing{keys: w.objects, record: record.String(), store: httputil.NewSingleHostReverseProxy(store)}
	server := httptest.NewServer(l)
	defer server.Close()
	endpoint := server.URL
	if r.delay > 0 {
		far, stop, err := delayed(endpoint, r.delay)
		if err != nil {
			return nil, err
		}
		defer func() { _ = stop() }()
		endpoint = far
	}
	if err := r.prove(ctx, endpoint); err != nil {
		return nil, err
	}
	m, err := r.once(ctx, w, c, "", endpoint, nil)
	if n := l.sent.Load(); err == nil && n < int64(l.keys) {
		err = fmt.Errorf("it listed only %d keys", n)
	}
	return m, err
}

// makeListedTree creates the files that a listing mirrors.
func makeListedTree(dir string, files int) error {
	for i := range files {
		path := filepath.Join(dir, fileName(i))
		if i%perFolder == 0 {
			if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
				return err
			}
		}
		if err := os.WriteFile(path, []byte(listedBytes), 0o600); err != nil {
			return err
		}
	}
	return nil
}

// list reads the listing of the worker's prefix to its end.
func (w *worker) list(ctx context.Context) error {
	for pages := s3.NewListObjectsV2Paginator(w.client, &s3.ListObjectsV2Input{Bucket: &w.bucket, Prefix: new(w.key + "/")}); pages.HasMorePages(); {
		if _, err := pages.NextPage(ctx); err != nil {
			return err
		}
	}
	return nil
}
