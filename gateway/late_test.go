package gateway_test

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/guard"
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
	for _, noClaim := range []bool{false, true} {
		w := localWorld(t)
		w.guard.FenceMaxAge, w.session.NoClaim = guard.EveryWrite, noClaim
		o := w.owner(t)
		fails := func(in s3.PutObjectInput, reason guard.Reason) {
			t.Helper()
			var last bodyKeeper
			in.Bucket, in.Key, in.Body = o.bucket, new("k"), strings.NewReader("again")
			_, err := o.PutObject(t.Context(), &in, func(o *s3.Options) { o.HTTPClient = &last })
			refused(t, err, "PreconditionFailed", "")
			_, got, _ := strings.Cut(string(last.body), "<Reason>")
			got, _, _ = strings.Cut(got, "</Reason>")
			o.mu.Lock()
			defer o.mu.Unlock()
			if stale := o.events[len(o.events)-1].Stale; got != string(reason) || errors.Is(stale, guard.ErrStale) != (reason == guard.ErrStale) {
				t.Errorf("want the reason %q: Stale is %v, and the response %s", reason, stale, last.body)
			}
		}
		must(t, o.send("", "first", s3.PutObjectInput{}))
		fails(s3.PutObjectInput{IfNoneMatch: new("*")}, "")
		must(t, w.owner(t).send("", "newer", s3.PutObjectInput{}))
		fails(s3.PutObjectInput{}, guard.ErrStale)
		must(t, o.gateway.Stop(t.Context(), guard.ErrLeaseLost))
		fails(s3.PutObjectInput{}, guard.ErrLeaseLost)
	}
}
