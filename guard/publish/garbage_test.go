package publish_test

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
	"github.com/s3fence/s3fence/internal/testhelp/sharedscope"
)

func oneFile(body engine.Body) []publish.File {
	return []publish.File{{Name: "a", Open: func() (engine.Body, func() error, error) {
		return body, func() error { return nil }, nil
	}}}
}

// Each dataset collects its own garbage, and never the files of one below it.
func TestGarbageOfNestedDatasets(t *testing.T) {
	p := newPublisher(newGuard(t, mems3.New()))
	datasets := []string{"site/data/sales", "site/data", "site/data/data", "site"}
	replaced := map[string]string{}
	for i, dataset := range datasets {
		for _, n := range []int64{1, 2} {
			set, err := p.Publish(t.Context(), token(t, int64(2*i)+n), dataset, oneFile(engine.Bytes(nil)), nil)
			if err != nil {
				t.Fatal(err)
			}
			if n == 1 {
				replaced[dataset] = set.Files[0].Key(dataset)
			}
		}
	}
	for _, dataset := range slices.Backward(datasets) {
		var found []string
		for f, err := range p.Garbage(t.Context(), dataset, &publish.GarbageOptions{Keep: -1}) {
			if err == nil {
				_, err = p.Discard(t.Context(), f)
			}
			if err != nil {
				t.Errorf("%s: %v", dataset, err)
			}
			found = append(found, f.Key)
		}
		if !slices.Equal(found, []string{replaced[dataset]}) {
			t.Errorf("garbage of %s: %q, want %q", dataset, found, replaced[dataset])
		}
	}
	inside := strings.TrimSuffix(replaced["site"], "/a")
	if _, err := p.Publish(t.Context(), token(t, 9), inside, oneFile(engine.Bytes(nil)), nil); !errors.Is(err, engine.ErrInvalid) {
		t.Errorf("a dataset in the folder of a set: %v", err)
	}
}

type unreadable struct{}

func (unreadable) ReadAt([]byte, int64) (int, error) { return 0, errors.New("it was read") }

func TestTooLargeAFileIsNotRead(t *testing.T) {
	_, err := newPublisher(newGuard(t, mems3.New())).Publish(t.Context(), token(t, 1), "d", oneFile(engine.ReaderAt(unreadable{}, 6<<40)), nil)
	if !errors.Is(err, engine.ErrInvalid) {
		t.Error(err)
	}
}

// A new owner counts from 1, and may replace a manifest that was copied or whose scope was left. Its
// files are no garbage while its publish is running, although their number is below the manifest's.
func TestGarbageSparesTheNextOwner(t *testing.T) {
	for name, former := range map[string]struct {
		scope  string
		issuer engine.IssuerID
		owned  bool // it has owned the dataset, and was left
	}{
		"a copy":                {scope: "staging", issuer: testIssuer},
		"a copy of a namesake":  {scope: testScope, issuer: engine.IssuerID{1}},
		"a scope that was left": {scope: "former", issuer: testIssuer, owned: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, m := t.Context(), mems3.New()
				must := func(err error) {
					t.Helper()
					if err != nil {
						t.Fatal(err)
					}
				}
				g := engine.New(m, nil)
				own := func(scope string, issuer engine.IssuerID) {
					_, err := g.MakeExclusive(ctx, scope, engine.ExclusiveOptions{Issuer: issuer, Owns: []string{"s3://mem/site"}})
					must(err)
				}
				tokenOf := func(scope string, issuer engine.IssuerID, n int64, exclusive bool) engine.Token {
					tok, err := engine.NewToken(issuer, scope, n)
					if err == nil && exclusive {
						tok, err = tok.Exclusive("s3://mem/")
					}
					must(err)
					return tok
				}
				elsewhere := mems3.New() // the files stand for a copy from there
				writer := engine.New(m, &engine.Options{RootStore: elsewhere, Issuer: sharedscope.New(t, elsewhere, former.issuer, former.scope).Of})
				if former.owned {
					writer = g
					own(former.scope, former.issuer)
				} else {
					own(testScope, testIssuer)
				}
				var first string
				for n := int64(2); n <= 3; n++ {
					set, err := newPublisher(writer).Publish(ctx, tokenOf(former.scope, former.issuer, n, former.owned), "site", oneFile(engine.Bytes([]byte("old"))), nil)
					must(err)
					first = cmp.Or(first, set.Files[0].Key("site"))
				}
				if former.owned {
					must(g.Release(ctx))
					_, err := g.Claim(ctx, tokenOf(former.scope, former.issuer, math.MaxInt64, true), nil)
					must(err)
					must(g.Release(ctx))
					own(testScope, testIssuer)
				}
				running := strings.Replace(first, "2-", "1-", 1)
				_, err := g.Put(ctx, tokenOf(testScope, testIssuer, 1, true), running, engine.Bytes([]byte("new")), nil)
				must(err)
				must(g.Release(ctx))

				var removed []string
				for f, err := range newPublisher(g).Garbage(ctx, "site", &publish.GarbageOptions{Keep: -1}) {
					must(err)
					_, err = newPublisher(g).Discard(ctx, f)
					must(err)
					removed = append(removed, f.Key)
				}
				if !slices.Equal(removed, []string{first}) || m.Body(running) != "new" {
					t.Errorf("removed %q, want only %s", removed, first)
				}
			})
		})
	}
}
