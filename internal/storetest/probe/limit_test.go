package probe_test

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/storetest/probe"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// These stores support everything except time-limited replacement. Each fails the
// property that it breaks, still passes overall, and has only that limit.
func TestTimeLimitedLiars(t *testing.T) {
	off := func(d time.Duration) func() time.Time {
		return func() time.Time { return time.Now().Add(d).UTC().Truncate(time.Second) }
	}
	for name, tt := range map[string]struct {
		lies  lies
		fails []string
		got   string
	}{
		"takes late requests":      {lies{lateTaken: true}, []string{"limit-expired", "limit-date"}, "PUT past its expiry: accepted: 200"},
		"writes late requests":     {lies{lateWritten: true}, []string{"limit-expired", "limit-date"}, "refused, and yet its bytes differ"},
		"ignores their conditions": {lies{limitIgnores: true}, []string{"limit-expired", "limit-signed", "limit-date"}, "with If-None-Match over an object: accepted: 200"},
		"drops their metadata":     {lies{limitDrops: true}, []string{"limit-signed", "limit-date"}, "accepted, but HEAD gives the metadata"},
		"no date":                  {lies{date: func() time.Time { return time.Time{} }}, []string{"limit-expired", "limit-signed", "limit-date"}, "no Date in the response to HEAD"},
		"no date from PUT":         {lies{undated: true}, []string{"limit-date"}, "no Date in the response to PUT"},
		"a date that stands still": {lies{date: sync.OnceValue(off(0))}, []string{"limit-date"}, "it does not advance"},
		"a date that is behind":    {lies{date: off(-time.Minute)}, []string{"limit-signed", "limit-date"}, "returned request expired"},
		"a date that is ahead":     {lies{date: off(20 * time.Second)}, []string{"limit-signed", "limit-date"}, "accepted: 200"},
		"ETags of its own":         {lies{sums: true}, []string{"limit-etag-forms"}, "which repeats and is not"},
	} {
		bubble(t, name, func(t *testing.T) {
			l := newLiar(tt.lies)
			r, err := probe.Run(t.Context(), probe.Target{Store: l, Remove: l.remove}, &probe.Options{Quick: true})
			if err != nil {
				t.Fatal(err)
			}
			defer func() {
				if t.Failed() {
					show(t, r)
				}
			}()
			if r.TimeLimited || !slices.Equal(r.TimeLimitedFailed, tt.fails) {
				t.Errorf("time-limited %t, failed are %v, not %v", r.TimeLimited, r.TimeLimitedFailed, tt.fails)
			}
			if r.Verdict != probe.Pass || r.LimitedWrites == (len(r.LimitedWritesFailed) > 0) || !slices.Equal(slices.DeleteFunc(r.Limits, func(l string) bool { return l == probe.LimitScopes }), []string{probe.LimitTimeLimited}) {
				t.Errorf("%s with the limits %v", r.Verdict, r.Limits)
			}
			if !slices.ContainsFunc(r.Checks, func(c probe.Check) bool {
				return slices.Contains(tt.fails, c.Property) && strings.Contains(c.Got, tt.got)
			}) {
				t.Errorf("nothing got %q", tt.got)
			}
			if len(l.objects) > 0 {
				t.Errorf("%d objects are left", len(l.objects))
			}
		})
	}
}

// A refusal that loses its body in transit does not count against the store.
func TestTruncatedRefusal(t *testing.T) {
	tier.Second(t)
	o := serverstest.S3Client(serverstest.SharedMinIO(t)).Options()
	var cut atomic.Bool
	next := o.HTTPClient
	o.HTTPClient = smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
		resp, err := next.Do(r)
		if err == nil && resp.StatusCode == http.StatusForbidden && !cut.Swap(true) {
			err = resp.Body.Close()
			resp.Body = io.NopCloser(iotest.ErrReader(io.ErrUnexpectedEOF))
		}
		return resp, err
	})
	client := s3.New(o)
	if c := got(run(t, client, bucket(t, client), &probe.Options{Quick: true}), "limit-expired"); c.Verdict != probe.Pass || !cut.Load() {
		t.Errorf("%s: %s; cut: %t", c.Verdict, c.Got, cut.Load())
	}
}

// A store that refuses only late replacements allows those, and no exclusive scopes.
func TestExclusiveLiars(t *testing.T) {
	for name, tt := range map[string]struct {
		lies          lies
		fails, limits []string
	}{
		"honest":             {},
		"takes late creates": {lies{lateCreates: true}, []string{"limit-create"}, []string{probe.LimitScopes}},
		"takes late deletes": {lies{lateDeletes: true}, []string{"limit-delete"}, []string{probe.LimitScopes}},
	} {
		bubble(t, name, func(t *testing.T) {
			l := newLiar(tt.lies)
			r, err := probe.Run(t.Context(), probe.Target{Store: l, Remove: l.remove}, &probe.Options{Quick: true})
			if err != nil || r.Verdict != probe.Pass || !r.TimeLimited || !slices.Equal(r.Limits, tt.limits) ||
				r.LimitedWrites != (tt.fails == nil) || !slices.Equal(r.LimitedWritesFailed, tt.fails) || len(l.objects) > 0 {
				show(t, r)
				t.Errorf("limited writes %t, failed are %v: %v", r.LimitedWrites, r.LimitedWritesFailed, err)
			}
		})
	}
}
