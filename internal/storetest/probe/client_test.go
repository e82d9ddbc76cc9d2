package probe

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/s3store"
)

// withClient runs the named checks of a first use with a program's own client, and also returns the log.
func withClient(t *testing.T, s *simulated, option func(*s3.Options), checks ...string) (o outcome, logged string) {
	var log strings.Builder
	synctest.Test(t, func(t *testing.T) {
		client := s3.New(s.target().S3.(*s3.Client).Options(), option)
		p := newProbe(Target{Store: front.Unseal(s3store.New(client, "bucket", nil)), S3: client, Bucket: "bucket"}, &Options{Quick: true, TimeLimited: true})
		p.opts.Logger = slog.New(slog.NewTextHandler(&log, nil))
		props := slices.DeleteFunc(p.properties(), func(p property) bool { return !slices.Contains(checks, p.name) })
		o.Report, o.err = p.execute(t.Context(), props)
	})
	o.profile = o.Profile("here", "bucket")
	return o, log.String()
}

// A transport that signs requests again must not make the store look as if it had no time limits.
func TestTransportThatSignsAgain(t *testing.T) {
	signsAgain := func(o *s3.Options) {
		next := o.HTTPClient
		o.HTTPClient = smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
			r = r.Clone(r.Context())
			r.Header.Set("Authorization", "AWS4-HMAC-SHA256 Credential=key")
			return next.Do(r)
		})
	}
	limited := func(r *http.Request) bool { return r.URL.Query().Has("X-Amz-Expires") }
	for name, tt := range map[string]struct {
		store fault
	}{
		"the store rejects two signatures": {store: where(limited, fails(http.StatusBadRequest, "InvalidArgument"))},
		"the store uses the header": {store: func(r *http.Request, serve handler) (*http.Response, error) {
			q := r.URL.Query()
			q.Del("X-Amz-Expires")
			r.URL = new(*r.URL)
			r.URL.RawQuery = q.Encode()
			return serve(r)
		}},
		"the store uses the query": {},
	} {
		t.Run(name, func(t *testing.T) {
			got, _ := withClient(t, &simulated{fault: tt.store}, signsAgain,
				limitExpired, limitSigned, limitETagForm, limitCreate, limitDelete, limitDate, limitSilent)
			blamed := slices.Concat(got.Limits, got.TimeLimitedFailed, got.LimitedWritesFailed)
			if got.Verdict != Pass || len(blamed) > 0 || got.TimeLimited || got.LimitedWrites ||
				!strings.Contains(got.String(), "transport signs requests again") {
				t.Error(got)
			}
		})
	}
}

// Middleware that assigns metadata causes no limit, even if a request is repeated.
func TestMiddlewareThatAssignsMetadata(t *testing.T) {
	assigns := s3.WithAPIOptions(func(stack *middleware.Stack) error {
		return stack.Initialize.Add(middleware.InitializeMiddlewareFunc("team", func(
			ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler,
		) (middleware.InitializeOutput, middleware.Metadata, error) {
			if p, ok := in.Parameters.(*s3.CreateMultipartUploadInput); ok {
				p.Metadata = map[string]string{"team": "a"}
			}
			return next.HandleInitialize(ctx, in)
		}), middleware.Before)
	})
	for name, f := range map[string]fault{"no fault": nil, "503": where(matching(1, 1, "POST", "uploads"), faults["503"])} {
		t.Run(name, func(t *testing.T) {
			if got, _ := withClient(t, &simulated{fault: f}, assigns, "multipart-metadata"); got.err != nil || got.Checks[0].Verdict != Pass {
				t.Error(got)
			}
		})
	}
}

// A timeout that the store test can't turn off gets a warning, and does not stop the first use of a safe store.
func TestTimeoutInsideAWrapper(t *testing.T) {
	for timeout, warnings := range map[time.Duration]int{idleTimeout / 2: 1, 2 * idleTimeout: 0} {
		s := &simulated{fault: func(r *http.Request, serve handler) (*http.Response, error) {
			resp, err := serve(r)
			return resp, cmp.Or(r.Context().Err(), err) // as net/http does
		}}
		got, log := withClient(t, s, func(o *s3.Options) {
			o.HTTPClient = smithyhttp.ClientDoFunc((&http.Client{Transport: s, Timeout: timeout}).Do)
		}, limitSilent)
		if got.err != nil || got.Checks[0].Verdict != Pass || strings.Count(log, "repeat the store test") != warnings {
			t.Errorf("timeout %s: %v\nlogged %q", timeout, got, log)
		}
	}
}
