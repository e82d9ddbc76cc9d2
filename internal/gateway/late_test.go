package gateway_test

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
)

// A bodyKeeper is an HTTP client that keeps the body of the last response.
type bodyKeeper struct{ body []byte }

func (k *bodyKeeper) Do(r *http.Request) (*http.Response, error) {
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	k.body, err = io.ReadAll(resp.Body)
	resp.Body = io.NopCloser(bytes.NewReader(k.body))
	return resp, err
}

// A program and an observer can tell a late write from one whose own condition did not hold.
func TestLateness(t *testing.T) {
	w := localFixture(t)
	o := w.owner(t)
	fails := func(in s3.PutObjectInput, reason engine.Reason) {
		t.Helper()
		var last bodyKeeper
		in.Bucket, in.Key, in.Body = o.bucket, new("k"), strings.NewReader("again")
		_, err := o.PutObject(t.Context(), &in, func(o *s3.Options) { o.HTTPClient = &last })
		refused(t, err, "PreconditionFailed", "")
		_, got, _ := strings.Cut(string(last.body), "<Reason>")
		got, _, _ = strings.Cut(got, "</Reason>")
		o.mu.Lock()
		defer o.mu.Unlock()
		if stale := o.events[len(o.events)-1].Stale; got != string(reason) || errors.Is(stale, engine.ErrStale) != (reason == engine.ErrStale) {
			t.Errorf("want the reason %q: Stale is %v, and the response %s", reason, stale, last.body)
		}
	}
	must(t, o.send("", "first", s3.PutObjectInput{}))
	fails(s3.PutObjectInput{IfNoneMatch: new("*")}, "")
	must(t, w.owner(t).send("", "newer", s3.PutObjectInput{}))
	fails(s3.PutObjectInput{}, engine.ErrStale)
	must(t, o.gateway.Stop(t.Context(), engine.ErrLeaseLost))
	fails(s3.PutObjectInput{}, engine.ErrLeaseLost)
}

// TestStaleProgram: a program of an older owner can't write any more, in any way.
func TestStaleProgram(t *testing.T) {
	onEachStore(t, func(t *testing.T, w *gatewayFixture) {
		old := w.owner(t)
		if _, err := old.put("k", "old"); err != nil {
			t.Fatal(err)
		}
		old.holds("k", "old")
		newer := w.owner(t)
		if _, err := newer.put("k", "newer"); err != nil {
			t.Fatal(err)
		}
		_, err := old.put("k", "late")
		refused(t, err, "PreconditionFailed", "with 2")
		_, err = old.put("k", strings.Repeat("late", 3<<20))
		refused(t, err, "PreconditionFailed", "with 2")
		_, err = old.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: old.bucket, Key: aws.String("k")})
		refused(t, err, "PreconditionFailed", "with 2")
		_, err = old.CreateMultipartUpload(t.Context(), &s3.CreateMultipartUploadInput{Bucket: old.bucket, Key: aws.String("k")})
		refused(t, err, "PreconditionFailed", "with 2")
		_, err = old.CopyObject(t.Context(), &s3.CopyObjectInput{Bucket: old.bucket, Key: aws.String("k"), CopySource: aws.String(w.bucket + "/k"), MetadataDirective: "REPLACE"})
		refused(t, err, "PreconditionFailed", "with 2")
		_, err = old.deleteAll("k")
		refused(t, err, "PreconditionFailed", "with 2")
		newer.holds("k", "newer")
	})
}

// TestLateUpload: an upload that an older owner's program began in time, and completes late.
func TestLateUpload(t *testing.T) {
	onEachStore(t, func(t *testing.T, w *gatewayFixture) {
		old := w.owner(t)
		up := old.begin("k")
		part := up.part(1, strings.Repeat("a", 5<<20))
		last := up.part(2, "z")
		newer := w.owner(t)
		if _, err := newer.put("k", "newer"); err != nil {
			t.Fatal(err)
		}
		_, err := up.complete(part, last)
		refused(t, err, "PreconditionFailed", "with 2")
		newer.holds("k", "newer")
		if err := up.abort(); err != nil {
			refused(t, err, "NoSuchUpload", "")
		}
	})
}

// TestEveryLateWriteIsTold: the program finds the reason in its response, and the caller in its Event.
func TestEveryLateWriteIsTold(t *testing.T) {
	w := localFixture(t)
	o := w.owner(t)
	must(t, o.writes("k"))
	up := o.begin("up")
	part := up.part(1, "part")
	must(t, o.guard.Release(t.Context()))
	w.owner(t)
	var last bodyKeeper
	o.Client = s3.New(o.Options(), func(c *s3.Options) { c.HTTPClient = &last })
	// A part changes no object, so it is refused only once a read of the fence has shown the newer owner.
	refused(t, o.writes("first"), "PreconditionFailed", "stale")
	for name, write := range map[string]func() error{
		"put":     func() error { return o.writes("new") },
		"stream":  func() error { return ok(o.put("new", strings.Repeat("x", 9<<20))) },
		"copy":    func() error { return o.copy("k", "new") },
		"delete":  func() error { return o.writes("-k") },
		"deletes": func() error { return ok(o.deleteAll("k")) },
		"begin":   func() error { return o.inOnePart("new", "part") },
		"part": func() error {
			return ok(o.UploadPart(t.Context(), &s3.UploadPartInput{Bucket: o.bucket, Key: &up.key, UploadId: &up.id, PartNumber: part.PartNumber}))
		},
		"complete": func() error { return ok(up.complete(part)) },
	} {
		refused(t, write(), "PreconditionFailed", "stale")
		o.mu.Lock()
		if e := o.events[len(o.events)-1]; !errors.Is(e.Stale, engine.ErrStale) || e.Status != http.StatusPreconditionFailed || !strings.Contains(string(last.body), "<Reason>stale<") {
			t.Errorf("%s: %+v, with the response %s", name, e, last.body)
		}
		o.mu.Unlock()
	}
	if n := w.uploads(t); n > 0 {
		t.Errorf("%d uploads are left", n)
	}
}

// uploads counts the unfinished uploads in the store.
func (w *gatewayFixture) uploads(t *testing.T) (n int) {
	t.Helper()
	for _, err := range w.store.Uploads(t.Context(), "") {
		must(t, err)
		n++
	}
	return n
}

// TestLateUploadsAreAborted: a late program is ended, or retries, but does not clean up. The uploads
// of a gateway that merely ends stay, since another gateway of the token may complete them.
func TestLateUploadsAreAborted(t *testing.T) {
	for name, tt := range map[string]struct {
		end  func(*gatewayFixture, *owner) error
		left int
	}{
		"refused": {func(w *gatewayFixture, o *owner) error {
			w.owner(t)
			refused(t, o.writes("k"), "PreconditionFailed", "stale")
			return nil
		}, 0},
		"deposed":    {func(_ *gatewayFixture, o *owner) error { return o.gateway.Stop(t.Context(), engine.ErrStale) }, 0},
		"lease lost": {func(_ *gatewayFixture, o *owner) error { return o.gateway.Stop(t.Context(), engine.ErrLeaseLost) }, 0},
		"ended":      {func(_ *gatewayFixture, o *owner) error { return o.gateway.Stop(t.Context(), errors.New("done")) }, 2},
	} {
		t.Run(name, func(t *testing.T) {
			w := localFixture(t)
			o := w.owner(t)
			o.begin("a").part(1, "part")
			o.begin("b")
			must(t, tt.end(w, o))
			if n := w.uploads(t); n != tt.left {
				t.Errorf("%d uploads are left, want %d", n, tt.left)
			}
		})
	}
}

// A gateway that starts with a fenced-out token has no session, and tells its programs why.
func TestStoppedWithoutAScope(t *testing.T) {
	w := localFixture(t)
	w.plain(t, "k", "data")
	o := w.reader(t)
	refused(t, o.writes("k"), "AccessDenied", "no fencing token")
	must(t, o.gateway.Stop(t.Context(), engine.ErrLeaseLost))
	for _, key := range []string{"k", "-k"} {
		refused(t, o.writes(key), "PreconditionFailed", "lease lost")
	}
	o.holds("k", "data")
}
