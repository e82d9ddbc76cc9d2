package hint

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/site"
)

// A statusClient has no objects, and responds to a request for a counter with its status.
type statusClient int

func (c statusClient) Do(r *http.Request) (*http.Response, error) {
	if !strings.Contains(r.URL.Path, "/counters/") {
		c = http.StatusNotFound
	}
	return &http.Response{StatusCode: int(c), Header: http.Header{}, Body: http.NoBody}, nil
}

// Creating a scope tests the bucket of its counter, so that is the one fix if both are missing.
func TestUntestedIssuerWithoutTheCounter(t *testing.T) {
	for status, lacksCounter := range map[statusClient]bool{http.StatusNotFound: true, http.StatusForbidden: false} {
		at := site.Site{Counters: "s3://remote", Options: engine.Options{Logger: slog.New(slog.DiscardHandler)}}
		at.Bucket = func(_ context.Context, name string) (site.Bucket, error) {
			return site.Remote(s3.New(s3.Options{Region: "us-east-1", BaseEndpoint: new("http://127.0.0.1"), HTTPClient: status}), name, nil)
		}
		at = site.New(at)
		_, err := (&owner.Scope{Name: "job", Site: at}).Take(t.Context(), nil, owner.Options{})
		cmd := Command{Lookups: &Lookups{Site: at}}
		_, missing := cmd.missingCounter(err)
		creates := missing != nil && slices.ContainsFunc(missing.Cures, func(c engine.Cure) bool { return c.Kind == engine.CureMakeScope })
		if said := cmd.withIssuerFacts(err).Error(); creates != lacksCounter || strings.Contains(said, "; and for scope job, ") != lacksCounter {
			t.Errorf("%d: %s: %+v", status, said, missing)
		}
	}
}
