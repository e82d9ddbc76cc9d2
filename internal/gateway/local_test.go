package gateway_test

import (
	"context"
	"fmt"
	"io"
	"math"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/gateway"
)

// A rewrittenStore replaces an object just before it is read, as long as it has rewrites left.
type rewrittenStore struct {
	engine.Store
	rewrites atomic.Int64
}

func (s *rewrittenStore) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	if left := s.rewrites.Add(-1); left >= 0 {
		body := engine.Bytes(fmt.Append(nil, "rewrite ", left))
		if _, err := s.Put(ctx, key, engine.PutRequest{Condition: engine.IfMatch(o.ETag), Body: body}); err != nil {
			return engine.Object{}, nil, err
		}
	}
	return s.Store.Get(ctx, key, o)
}

func TestReadOfAnObjectThatIsBeingReplaced(t *testing.T) {
	w := localFixture(t)
	s := &rewrittenStore{Store: w.store}
	w.forward = gateway.FromStore(s)
	o := w.owner(t)
	w.plain(t, "k", "first")
	first, err := w.store.Head(t.Context(), "k", engine.HeadOptions{})
	must(t, err)
	for _, c := range []struct {
		rewrites int64
		headers  []string
		status   int
		ending   string
	}{
		{1, []string{"If-Match", first.ETag}, http.StatusPreconditionFailed, "</Error>"},
		{3, nil, http.StatusOK, "rewrite 0"},
		{3, []string{"Range", "bytes=-3"}, http.StatusPartialContent, "e 0"},
		{math.MaxInt64, nil, http.StatusServiceUnavailable, "</Error>"},
	} {
		s.rewrites.Store(c.rewrites)
		if status, body := o.ask(t, http.MethodGet, "/k", "", c.headers...); status != c.status || !strings.HasSuffix(body, c.ending) {
			t.Errorf("%+v: %d %s", c, status, body)
		}
	}
}

// The embedded store has no settings, so it must accept no change of one.
func TestEmbeddedStoreAcceptsNoChangeOfASetting(t *testing.T) {
	w := localFixture(t)
	o := w.owner(t, func(o *gateway.Options) { o.AllowBucketChanges = true })
	must(t, o.writes("k"))
	var requests []string
	for setting := range strings.FieldsSeq(`versioning policy acl lifecycle encryption object-lock cors tagging website logging notification
		replication requestPayment accelerate ownershipControls publicAccessBlock location`) {
		requests = append(requests, "PUT ?"+setting, "DELETE ?"+setting)
	}
	requests = append(requests, "DELETE /", "PUT /k?tagging", "DELETE /k?tagging", "PUT /k?acl", "PUT /k?legal-hold", "PUT /k?retention", "POST /k?restore")
	for _, request := range requests {
		method, path, _ := strings.Cut(request, " ")
		if status, body := o.ask(t, method, path, ""); status != http.StatusNotImplemented {
			t.Errorf("%s: %d %s", request, status, body)
		}
	}
	if status, body := o.ask(t, http.MethodGet, "?versioning", ""); status != http.StatusOK {
		t.Errorf("the read of the versioning: %d %s", status, body)
	}
}
