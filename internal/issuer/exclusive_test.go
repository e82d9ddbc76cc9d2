package issuer_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/issuersuite"
	"github.com/s3fence/s3fence/localstack"
)

func TestExclusiveConformance(t *testing.T) {
	t.Parallel()
	l := openLocal(t, nil)
	for name, open := range map[string]func(*testing.T) issuersuite.Issuer{
		"embedded": func(*testing.T) issuersuite.Issuer { return l },
		"S3":       func(*testing.T) issuersuite.Issuer { return issuer.NewS3(front.Unseal(l.Store("counters")), "team") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			issuersuite.RunExclusive(t, issuersuite.Harness{Open: open})
		})
	}
}

// usedScope returns an unconverted scope that has left objects and tombstones in two buckets.
func usedScope(t *testing.T) (*localstack.Local, issuer.ExclusiveOptions) {
	t.Helper()
	l := openLocal(t, nil)
	oldTokens(t, l, "job", 0)
	oldTokens(t, l, "other", 0)
	for _, o := range []struct {
		scope, bucket, key string
		deleted            bool
	}{
		{"job", "one", "out/live", false}, {"job", "one", "out/gone", true}, {"job", "one", "outside/gone", true},
		{"other", "one", "out/foreign", true}, {"job", "two", "gone", true}, {"job", "one", "out", true},
	} {
		tok, err := l.Issue(t.Context(), o.scope)
		if err != nil {
			t.Fatal(err)
		}
		if store := front.Unseal(l.Store(o.bucket + "-bucket")); o.deleted {
			putTombstone(t, store, o.key, tok)
		} else {
			putOldObject(t, store, o.key, tok)
		}
	}
	return l, issuer.ExclusiveOptions{
		Owns:    []string{"s3://one-bucket/out", "s3://two-bucket"},
		Confirm: func(context.Context) error { return nil },
		Guard: func(context.Context, string) (*engine.Guard, error) {
			return front.Engine(guard.New(l.Store("two-bucket"), &guard.Options{RootStore: l.Store("one-bucket")})), nil
		},
	}
}

func initExclusive(ctx context.Context, l *localstack.Local, iss issuer.ExclusiveIssuer, o issuer.ExclusiveOptions) (issuer.Initialized, error) {
	return issuer.InitExclusive(ctx, engine.New(front.Unseal(l.Store("one-bucket")), nil), iss, "job", o)
}

// wantSwept checks what a plain reader finds, and that the next owner need not wait.
func wantSwept(t *testing.T, l *localstack.Local) {
	t.Helper()
	var keys []string
	for _, bucket := range []string{"one-bucket", "two-bucket"} {
		for o, err := range front.Unseal(l.Store(bucket)).List(t.Context(), engine.ListOptions{}) {
			if err != nil {
				t.Fatal(err)
			}
			keys = append(keys, o.Key)
		}
	}
	const sign = ".s3fence/prefixes/two-bucket/fouva2ec4qjo-iafpa6v5wez2.json"
	if want := []string{".s3fence/scopes/job.json", "out/foreign", "out/live", "outside/gone", sign, ".s3fence/scopes/job.json"}; !slices.Equal(keys, want) {
		t.Errorf("the buckets hold %q, want %q", keys, want)
	}
	begun := time.Now()
	if _, err := engine.New(front.Unseal(l.Store("one-bucket")), nil).OpenSession(t.Context(), l, "job", nil); err != nil || time.Since(begun) > 0 {
		t.Errorf("the next owner: %v after %v", err, time.Since(begun))
	}
}

func TestInitExclusiveConverts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, o := usedScope(t)
		unconfirmed, unreachable := o, o
		unconfirmed.Confirm, unreachable.Guard = nil, nil
		for _, bad := range []issuer.ExclusiveOptions{unconfirmed, unreachable, {Confirm: o.Confirm}} {
			if _, err := initExclusive(t.Context(), l, l, bad); !errors.Is(err, engine.ErrInvalid) {
				t.Errorf("%+v: %v", bad, err)
			}
		}
		if claim, err := engine.New(front.Unseal(l.Store("one-bucket")), nil).Claimed(t.Context(), "job"); claim != nil || err != nil {
			t.Fatalf("a refused call left the fence %v, %v", claim, err)
		}
		begun := time.Now()
		r, err := initExclusive(t.Context(), l, l, o)
		if err != nil || !r.Converted || r.Created || r.Tombstones != 3 || time.Since(begun) < 285*time.Second {
			t.Fatalf("got %+v, %v after %v", r, err, time.Since(begun))
		}
		wantSwept(t, l)

		_, last, _ := l.Peek(t.Context(), "job")
		r, err = initExclusive(t.Context(), l, l, unconfirmed)
		if _, now, _ := l.Peek(t.Context(), "job"); err != nil || r.Converted || r.Tombstones != 0 || now != last {
			t.Errorf("repeated: %+v, %v; the counter went from %d to %d", r, err, last, now)
		}
	})
}

// unreconciling fails to change the counter.
type unreconciling struct{ issuer.ExclusiveIssuer }

var errDown = errors.New("down")

func (unreconciling) Reconcile(context.Context, string, issuer.ReconcileOptions) (issuer.Reconciled, error) {
	return issuer.Reconciled{}, errDown
}

// A conversion is interrupted after the fence, and again while it waits.
func TestInitExclusiveResumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, o := usedScope(t)
		if _, err := initExclusive(t.Context(), l, unreconciling{l}, o); !errors.Is(err, errDown) {
			t.Fatal(err)
		}
		tok, err := l.Issue(t.Context(), "job")
		if err != nil {
			t.Fatal(err)
		}
		g := engine.New(front.Unseal(l.Store("one-bucket")), &engine.Options{Issuer: func(context.Context, string) (engine.Issuer, error) { return l, nil }})
		if _, err := g.Put(t.Context(), tok, "out/new", engine.Bytes(nil), nil); !errors.Is(err, engine.ErrMalformedToken) {
			t.Errorf("a write in between: %v", err)
		}
		o.Confirm = func(context.Context) error { return fmt.Errorf("asked again: %w", errDown) }
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := initExclusive(ctx, l, l, o); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatal(err)
		}
		if r, err := initExclusive(t.Context(), l, l, o); err != nil || r.Tombstones != 3 {
			t.Fatalf("got %+v, %v", r, err)
		}
		wantSwept(t, l)
	})
}

// A counter that is below the fence would issue the owner's number again.
func TestInitExclusiveRefusesACounterThatWentBack(t *testing.T) {
	l, o := usedScope(t)
	id, last, err := l.Peek(t.Context(), "job")
	if err != nil {
		t.Fatal(err)
	}
	tok, _ := engine.NewToken(id, "job", last+1)
	putOldClaim(t, front.Unseal(l.Store("one-bucket")), tok)
	if _, err := initExclusive(t.Context(), l, l, o); !errors.Is(err, engine.ErrIssuerRefuses) {
		t.Error(err)
	}
}

// reworded is an issuer of another module, whose first Peek is refused with advice of its own.
type reworded struct {
	issuer.ExclusiveIssuer
	cures   []engine.Cure
	damaged bool
	asked   bool
}

func (r *reworded) Peek(ctx context.Context, scope string) (engine.IssuerID, int64, error) {
	id, last, err := r.ExclusiveIssuer.Peek(ctx, scope)
	if err != nil || !r.asked {
		r.asked = true
		return engine.IssuerID{}, 0, &issuer.Error{Scope: scope, Detail: "reworded", Cures: r.cures}
	}
	return id, last, nil
}

func (r *reworded) Reconcile(ctx context.Context, scope string, o issuer.ReconcileOptions) (issuer.Reconciled, error) {
	if r.damaged {
		return issuer.Reconciled{Before: &issuer.Counter{Number: 7}}, nil
	}
	return r.ExclusiveIssuer.Reconcile(ctx, scope, o)
}

func TestInitExclusiveIgnoresAdvice(t *testing.T) {
	o := issuer.ExclusiveOptions{Owns: []string{"s3://one-bucket/out/"}}
	for _, cures := range [][]engine.Cure{nil, {{Kind: engine.CureOtherIssuer}}, {{Kind: engine.CureMakeScope, Scope: "job"}}} {
		l := openLocal(t, nil)
		_, err := initExclusive(t.Context(), l, &reworded{ExclusiveIssuer: l, cures: cures, damaged: true}, o)
		if e, ok := errors.AsType[*issuer.Error](err); !ok || e.Detail != "reworded" {
			t.Errorf("a damaged counter with the cures %v: got %v", cures, err)
		}
		// The second call is refused a counter that has appeared by the time it asks again.
		for _, isNew := range []bool{true, false} {
			r, err := initExclusive(t.Context(), l, &reworded{ExclusiveIssuer: l, cures: cures}, o)
			if err != nil || r.Created != isNew {
				t.Errorf("with the cures %v: got %+v, %v", cures, r, err)
			}
		}
	}
}

// readOnlyTop denies writes to s3fence's folder at the top of the bucket.
type readOnlyTop struct {
	engine.Store
}

func (s readOnlyTop) Put(ctx context.Context, key string, r engine.PutRequest) (engine.PutResult, error) {
	if strings.HasPrefix(key, engine.OwnPrefix) {
		return engine.PutResult{}, engine.ErrDenied
	}
	return s.Store.Put(ctx, key, r)
}

func TestUnfinishedCreationIssuesNothing(t *testing.T) {
	for _, root := range []string{"", "team"} { // of the second attempt
		l := openLocal(t, nil)
		store, o := front.Unseal(l.Store("data")), issuer.ExclusiveOptions{Owns: []string{"s3://data/out"}}
		_, err := issuer.InitExclusive(t.Context(), engine.New(readOnlyTop{store}, nil), l, "job", o)
		if !errors.Is(err, engine.ErrDenied) {
			t.Fatal(err)
		}
		if home, err := l.Home(t.Context(), "job"); home == "" {
			t.Fatalf("the unfinished scope is a shared one: %v", err)
		}
		g := engine.New(store, &engine.Options{Root: root})
		r, err := issuer.InitExclusive(t.Context(), g, l, "job", o)
		if err != nil || !r.Created || r.Converted || !r.Fence.Quiet.IsZero() {
			t.Fatalf("repeated under %q: %+v, %v", root, r, err)
		}
		if tok, err := g.Issue(t.Context(), l, "job"); err != nil || tok.Home() != g.Home() {
			t.Errorf("got %v, %v", tok, err)
		}
	}
}

// Without a root, the writers of an unconverted scope read a fence in each bucket.
func TestConversionStopsOldTokensInEveryBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, o := usedScope(t)
		ctx := t.Context()
		old, err := l.Issue(ctx, "job")
		if err == nil {
			putOldClaim(t, front.Unseal(l.Store("two-bucket")), old)
			_, err = initExclusive(ctx, l, l, o)
		}
		later := func(_ context.Context, url string) (*engine.Guard, error) {
			bucket, _, _ := strings.Cut(strings.TrimPrefix(url, "s3://"), "/")
			return front.Engine(guard.New(l.Store(bucket), &guard.Options{RootStore: l.Store("one-bucket")})), nil
		}
		if err == nil {
			_, err = initExclusive(ctx, l, l, issuer.ExclusiveOptions{Owns: []string{"s3://three-bucket/out"}, Guard: later})
		}
		if err != nil {
			t.Fatal(err)
		}
		for _, bucket := range []string{"one-bucket", "two-bucket", "three-bucket"} {
			g := engine.New(front.Unseal(l.Store(bucket)), &engine.Options{Issuer: func(context.Context, string) (engine.Issuer, error) { return l, nil }})
			if fence, err := g.Stat(ctx, engine.ScopeFenceKey("", "job")); err != nil || (fence.Record.Issuer == old.Issuer() && !engine.IsExclusiveFence(fence.Metadata)) {
				t.Errorf("the fence in %s admits old tokens: %+v, %v", bucket, fence.Record, err)
			}
			if _, err := g.Put(ctx, old, "out/new", engine.Bytes(nil), nil); !errors.Is(err, engine.ErrMalformedToken) {
				t.Errorf("a create in %s: %v", bucket, err)
			}
			if _, err := g.Claim(ctx, old, nil); err == nil {
				t.Errorf("a claim in %s succeeded", bucket)
			}
		}
	})
}
