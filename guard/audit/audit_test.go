package audit_test

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/audit"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/issuer"
)

// A bucket has a URL scope, and a named scope whose fence is in another bucket. Both have deleted an object, which
// would be a violation outside their prefixes.
func TestRunKnowsExclusiveScopes(t *testing.T) {
	local, remove := embedded()
	defer remove()
	ctx := t.Context()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	store := local.Store("bucket")
	work := func(s *guard.Session, prefix string) {
		must(s.Put(ctx, prefix+"kept", guard.Bytes(nil), nil))
		must(s.Put(ctx, prefix+"gone", guard.Bytes(nil), nil))
		must(s.Delete(ctx, prefix+"gone", nil))
	}
	owner, err := s3fence.Own(ctx, nil, "s3://bucket/url/", &s3fence.Options{Embedded: local, Logger: slog.New(slog.DiscardHandler)})
	must(nil, err)
	work(owner.Session(), "url/")
	must(nil, owner.Finish(nil))

	g := guard.New(store, &guard.Options{Root: "team", RootStore: local.Store("state")})
	must(issuer.InitExclusive(ctx, g, local, "named", issuer.ExclusiveOptions{Owns: []string{"s3://bucket/named/"}}))
	session, err := g.OpenSession(ctx, local, "named", nil)
	must(nil, err)
	work(session, "named/")
	must(nil, g.Release(ctx))

	findings := func(opts *audit.Options) (all []audit.Finding, err error) {
		_, err = audit.Run(ctx, store, opts, func(f audit.Finding) error {
			if f.Severity != "info" {
				all = append(all, f)
			}
			return nil
		})
		return all, err
	}
	opts := &audit.Options{Root: "team", RootStore: local.Store("state")}
	for _, opts.Issuer = range []issuer.ExclusiveIssuer{nil, local} {
		if found, err := findings(opts); len(found) > 0 || err != nil {
			t.Errorf("with the issuer %T: %+v, %v", opts.Issuer, found, err)
		}
	}
	if found, err := findings(&audit.Options{Issuer: local}); !errors.Is(err, guard.ErrInvalid) && len(found) == 0 {
		t.Errorf("without the bucket of a fence: %v", err)
	}

	must(front.Unseal(store).Put(ctx, "url/bypass", engine.PutRequest{Condition: engine.IfAbsent(), Body: guard.Bytes(nil)}))
	found, err := findings(opts)
	if len(found) != 1 || found[0].Kind != "unfenced" || strings.Contains(found[0].Detail, scopename.Reserved) || err != nil {
		t.Errorf("after a write that bypassed s3fence: %+v, %v", found, err)
	}
}
