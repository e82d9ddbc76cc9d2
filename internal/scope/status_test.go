package scope_test

import (
	"context"
	"fmt"
	"iter"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/localstack"
)

func TestStatusListsBothSides(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.exclusive("claimed", "s3://data/")
		f.write("claimed", "claimed/a")
		f.writeOld("a-worker", "key")
		f.exclusive("far", "s3://other/root/")
		f.exclusive("near", "s3://data/")
		f.newCounter(engine.ProfileScope)
		_, err := f.guard().MakeNumbered(f.Context(), "site", "s3://data/site/")
		f.is(err, nil)
		lease, err := issuer.Acquire(f.Context(), f.Issuer, "claimed", issuer.LeaseOptions{Owner: "cron"})
		f.is(err, nil)
		defer lease.Release(f.Context())

		all := f.shows(inData, "claimed", "near", "site", "a-worker unconverted") // far is in another bucket
		if st := all[0]; st.Counter.Number != 2 || st.Fence.Claim.Number != 1 || st.Lease.Owner != "cron" || st.Owners[0].User != "cron" {
			t.Errorf("%+v", st)
		}
		all = f.shows(scope.StatusOptions{}, "a-worker", "claimed", "far", "near")
		if far := all[2].Fence; far.Exclusive == nil || far.URL != "s3://other/root/.s3fence/scopes/far.json" {
			t.Errorf("%+v", far)
		}
		f.shows(scope.StatusOptions{URL: "s3://data", Scope: "missing"}, "error: not-found")

		f.wrap = func(s engine.Store) engine.Store { return noList{s} }
		f.shows(inData, "unlisted: access-denied", "a-worker", "claimed", "near")
		f.Issuer = noLister{f.Issuer}
		f.shows(scope.StatusOptions{URL: "s3://data", Scope: "claimed"}, "claimed")
		f.wrap = nil
		f.shows(inData, "claimed", "near", "site", "unlisted: unsupported", "a-worker unconverted")
		f.Issuer = nil
		f.shows(inData, "claimed", "near", "site")
	})
}

func TestStatusFindsProblems(t *testing.T) {
	inFixture(t, func(f *fixture) {
		for _, scope := range []string{"behind", "gone", "left", "renewed"} {
			f.claimOld(scope)
		}
		f.exclusive("lost", "s3://data/")
		f.newCounter("unused")
		f.saveProfile()
		_, err := f.Leave(f.Context(), "left", "s3://data", scope.LeaveOptions{})
		f.is(err, nil)
		f.is(f.local.Remove(f.Context(), "data", engine.ScopeFenceKey("", "lost")), nil)
		f.restore("behind", "left", "lost", "unused", engine.ProfileScope)
		f.newCounter("renewed")
		want := []string{"behind issuer-refuses", "gone issuer-refuses", "left", "renewed issuer-mismatch", "lost fence-lost", "s3fence/profile issuer-refuses", "unused"}
		f.shows(inData, want...)
		f.shows(inData, want...) // it has repaired nothing

		f.Issuer = moved{f.Issuer.(*localstack.Local)}
		f.shows(scope.StatusOptions{Scope: "unused"}, "unused issuer-refuses")
	})
}

// More scopes than are read at once come in order, each once, and the caller may stop anywhere.
func TestStatusOfManyScopes(t *testing.T) {
	inFixture(t, func(f *fixture) {
		var claimed, others []string
		for i := range 40 {
			if scope := fmt.Sprintf("job%02d", i); i%2 == 0 {
				f.claimOld(scope)
				claimed = append(claimed, scope+" unconverted")
			} else {
				f.newCounter(scope)
				others = append(others, scope)
			}
		}
		f.shows(inData, append(claimed, others...)...)
		for _, last := range []string{"job00", "job38", "job01"} {
			for st := range f.Status(f.Context(), inData) {
				if st.Scope == last {
					break
				}
			}
		}
	})
}

// listsOnlyState is a bucket of which only s3fence's own objects may be listed.
type listsOnlyState struct{ engine.Store }

func (s listsOnlyState) List(ctx context.Context, o engine.ListOptions) iter.Seq2[engine.Listed, error] {
	if !engine.IsOwn(o.Prefix) {
		return noList{}.List(ctx, o)
	}
	return s.Store.List(ctx, o)
}

func TestStatusIsNotAboutAnotherTeam(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.exclusive("ours", "s3://data/")
		f.exclusive("theirs", "s3://other/")
		denied := "s3://other/"
		f.wrap = func(s engine.Store) engine.Store {
			return afterGet{s, func(url string) error {
				if strings.HasPrefix(url, denied) {
					return engine.ErrDenied
				}
				return nil
			}}
		}
		if all := f.shows(inData, "ours"); all[0].Foreign {
			t.Errorf("%+v", all)
		}
		f.shows(scope.StatusOptions{URL: "s3://data", Scope: "theirs"}, "theirs access-denied")
		denied = "s3://"
		f.shows(inData, "ours access-denied")

		// Without a sample of the objects, nothing shows that the scope has not written here.
		denied = "s3://other/"
		deny := f.wrap
		f.wrap = func(s engine.Store) engine.Store { return listsOnlyState{deny(s)} }
		if all := f.shows(inData, "ours", "theirs"); all[0].Foreign || !all[1].Foreign {
			t.Errorf("%+v", all)
		}
	})
}

func TestStatusFindsAnObjectAboveItsFence(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.exclusive("job", "s3://data/")
		tok := f.write("job", "job/a")
		r := engine.Record{Issuer: tok.Issuer(), Scope: "job", Number: 9, Sequence: 1, WriteID: engine.WriteID{1}, State: engine.Live}
		_, err := front.Unseal(f.local.Store("data")).Put(f.Context(), "job/b", engine.PutRequest{
			Condition: engine.IfAbsent(), Body: engine.Bytes(nil), Headers: engine.Headers{Metadata: map[string]string{engine.RecordKey: r.String()}},
		})
		f.is(err, nil)
		f.shows(inData, "job fence-lost")
	})
}

// The scope was never claimed, so only its objects show that.
func TestStatusFindsACounterBelowAnObject(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.writeOld("workers", "out/a")
		f.restore("workers")
		f.shows(inData, "workers issuer-refuses")
	})
}
