package probe_test

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/localstack/faultproxy"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
	"github.com/s3fence/s3fence/s3store/probe"
)

// A store passes under R2's rules, and under those of AWS's Object Lock.
func TestRulesOfServices(t *testing.T) {
	tier.Second(t)
	m := serverstest.SharedMinIO(t)
	for name, tt := range map[string]struct {
		rules   func(*faultproxy.Proxy)
		refusal int
	}{
		"R2": {func(p *faultproxy.Proxy) {
			p.AsR2(30 * time.Millisecond)
			// A slow machine never exceeds that rate, so one write is refused in any case.
			p.Add(faultproxy.Rule{Method: http.MethodPut, Nth: 2, Fault: faultproxy.Fault{Kind: faultproxy.Status, Status: http.StatusTooManyRequests}})
		}, http.StatusTooManyRequests},
		"Object Lock": {(*faultproxy.Proxy).ObjectLockAsAWS, http.StatusBadRequest},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p, err := faultproxy.New(m.URL)
			if err != nil {
				t.Fatal(err)
			}
			defer p.Close()
			tt.rules(p)
			c := s3.New(serverstest.S3Client(serverstest.At(m, p.URL())).Options(), func(o *s3.Options) {
				if name != "R2" {
					o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
				}
			})
			b := bucket(t, c)
			r := run(t, c, b, &probe.Options{Quick: true})
			if r.Verdict != probe.Pass || len(r.Limits) > 0 {
				t.Errorf("%s, with the limits %v", r.Verdict, r.Limits)
			}
			for _, property := range []string{"limit-expired", "limit-delete", "limit-date", "copy-source-if-match", "multipart-if-match", "cleanup"} {
				if c := got(r, property); c.Verdict != probe.Pass {
					t.Errorf("%+v", c)
				}
			}
			if !slices.ContainsFunc(p.Requests(), func(r faultproxy.Request) bool { return r.Status == tt.refusal && r.Upstream == 0 }) {
				t.Errorf("nothing was refused with %d", tt.refusal)
			}
			mustBeEmpty(t, c, b)
		})
	}
}

// A queueing store lets one write per second through, to all keys together.
type queueing struct {
	*liar
	turn chan struct{}
}

func (q queueing) Put(ctx context.Context, key string, req guard.PutRequest) (guard.PutResult, error) {
	q.turn <- struct{}{}
	defer func() { <-q.turn }()
	time.Sleep(time.Second)
	return q.liar.Put(ctx, key, req)
}

// A store that makes writers wait gets fewer writers and rounds, and a verdict within minutes.
func TestSlowStore(t *testing.T) {
	tier.Second(t)
	bubble(t, "full", func(t *testing.T) {
		l := newLiar(lies{})
		r, err := probe.Run(t.Context(), probe.Target{Store: queueing{l, make(chan struct{}, 1)}, Remove: l.remove}, nil)
		if err != nil || r.Verdict != probe.Pass || r.Duration > 4*time.Minute || !strings.Contains(got(r, "replace-race").Got, "4 rounds of 4 writers") {
			show(t, r)
			t.Errorf("%s after %s: %v", r.Verdict, r.Duration, err)
		}
	})
}
