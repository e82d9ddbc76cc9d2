package site_test

import (
	"context"
	"crypto/x509"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/testhelp/bubble"
	"github.com/s3fence/s3fence/internal/testhelp/vouched"
	"github.com/s3fence/s3fence/s3store"
)

func guardOver(client aws.HTTPClient, p *site.RetryBudget) *engine.Guard {
	c := s3.New(s3.Options{
		Region: "us-east-1", BaseEndpoint: new(bubble.URL), UsePathStyle: true, HTTPClient: client,
		Credentials: credentials.NewStaticCredentialsProvider("key", "secret", ""),
	})
	return vouched.Guard(front.Unseal(s3store.New(c, "bucket", &s3store.Options{Patience: p})), &engine.Options{Backoff: func(int) time.Duration { return time.Second }})
}

func TestPatience(t *testing.T) {
	const attempts = 9 * time.Second
	refused := errors.New("connection refused")
	none := func(*site.RetryBudget) {}
	minute := func(p *site.RetryBudget) { p.Until(time.Now().Add(time.Minute)) }
	each := func(p *site.RetryBudget) { p.PerOutage(time.Minute) }
	hurried := func(p *site.RetryBudget) {
		p.Hurry()
		each(p)
	}
	for name, tt := range map[string]struct {
		set          func(*site.RetryBudget)
		fault        error
		lasts, takes time.Duration
		warnings     int
	}{
		"none":                         {none, refused, time.Hour, attempts, 0},
		"a deadline before ten tries":  {func(p *site.RetryBudget) { p.Until(time.Now().Add(time.Second)) }, refused, time.Hour, attempts, 0},
		"a hiccup":                     {minute, refused, 3 * time.Second, 3 * time.Second, 0},
		"an outage":                    {minute, refused, 25 * time.Second, 25 * time.Second, 1},
		"past the deadline":            {minute, refused, time.Hour, time.Minute, 1},
		"too long":                     {each, refused, time.Hour, attempts + time.Minute, 1},
		"hurried":                      {hurried, refused, time.Hour, attempts, 0},
		"a mistyped host":              {none, &net.DNSError{IsNotFound: true}, time.Hour, time.Second, 0},
		"a host that comes back":       {minute, &net.DNSError{IsNotFound: true}, 25 * time.Second, 25 * time.Second, 1},
		"a wrong certificate at first": {minute, x509.UnknownAuthorityError{}, time.Hour, 0, 0},
		"a wrong certificate later":    {each, x509.UnknownAuthorityError{}, 25 * time.Second, 25 * time.Second, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var log strings.Builder
				p := site.NewRetryBudget(slog.New(slog.NewTextHandler(&log, nil)))
				tt.set(p)
				begun := time.Now()
				dial := httptest.NewTestServer(t, http.NotFoundHandler()).Client().Transport.(*http.Transport).DialContext
				g := guardOver(&http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
					if time.Since(begun) < tt.lasts {
						return nil, tt.fault
					}
					return dial(ctx, network, address)
				}}}, p)
				_, err := g.Stat(t.Context(), "key")
				answered := errors.Is(err, engine.ErrNotFound)
				if took := time.Since(begun); took != tt.takes || answered != (tt.lasts == tt.takes) {
					t.Errorf("after %v, want %v: %v", took, tt.takes, err)
				}
				if strings.Count(log.String(), "waiting") != tt.warnings {
					t.Errorf("want %d warnings in %q", tt.warnings, &log)
				}
			})
		})
	}
}

// The first attempts on a silent store take minutes, which are part of the outage.
func TestSilenceCountsAgainstTheBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := slog.New(slog.DiscardHandler)
		p := site.NewRetryBudget(log)
		p.PerOutage(10 * time.Minute)
		silent := httptest.NewTestServer(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
		begun := time.Now()
		_, err := guardOver(site.TimeoutClient{Next: silent.Client(), RetryBudget: p, Log: log}, p).Stat(t.Context(), "key")
		if took := time.Since(begun).Truncate(time.Minute); took != 10*time.Minute || !errors.Is(err, engine.ErrSilent) {
			t.Errorf("after %v: %v", took, err)
		}
	})
}

func TestEachOutageIsWaitedForOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := site.NewRetryBudget(slog.New(slog.DiscardHandler))
		p.PerOutage(10 * time.Minute)
		waits := func(cause error, want time.Duration) {
			t.Helper()
			begun := time.Now()
			for again := true; again; {
				again = p.Pause(t.Context(), cause)
			}
			if got := time.Since(begun); got != want {
				t.Errorf("it waited %v for %v, want %v", got, cause, want)
			}
		}
		waits(engine.ErrDenied, 0)
		waits(engine.ErrNotSent, 10*time.Minute)
		time.Sleep(2 * site.MaxSilence) // the next call uses up its attempts
		waits(engine.ErrNotSent, 0)
		time.Sleep(time.Hour)
		waits(engine.ErrNotSent, 10*time.Minute)
	})
}
