// Package faulty is for tests that lose, hold or repeat requests on their way to a real server.
package faulty

import (
	"context"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
)

// Proxy starts a fault proxy in front of the server at url. It ends with the test.
func Proxy(t testing.TB, url string) *faultproxy.Proxy {
	t.Helper()
	p, err := faultproxy.New(url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Close() })
	return p
}

// Unlimited returns a store that sends its PUTs without their time limit, so that the answer to a
// late one does not depend on the machine's speed.
func Unlimited(s engine.Store) engine.Store { return ignoringLimits{s} }

type ignoringLimits struct{ engine.Store }

// Put drops the request's time limit.
func (s ignoringLimits) Put(ctx context.Context, key string, r engine.PutRequest) (engine.PutResult, error) {
	r.Condition = r.Condition.Within(engine.Limit{})
	return s.Store.Put(ctx, key, r)
}
