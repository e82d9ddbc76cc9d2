package site_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/s3fence/s3fence/internal/base/dynamo"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/store/pointer"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
	"github.com/s3fence/s3fence/internal/testhelp/stubtable"
)

const (
	memHome    = "s3://mem/"
	otherTable = "arn:aws:dynamodb:eu-central-1:111122223333:table/other"
)

var (
	urlScope   = scopename.Of(memHome + "reports/")
	counterKey = engine.ScopeKey("", "counters", urlScope)
)

// A pointerFixture is a bucket and a table, in which urlScope has no counter yet.
type pointerFixture struct {
	*testing.T
	bucket *mems3.Store
	table  stubtable.Table
	// endpoint is that of the bucket, and openErr the error of opening it.
	endpoint string
	openErr  error
	// gets counts the bucket's GET requests. Those with the operation denied fail.
	gets   int
	denied string
}

func newPointerFixture(t *testing.T) *pointerFixture {
	f := &pointerFixture{T: t, bucket: mems3.New(), endpoint: "store.test"}
	f.bucket.Before = func(op, _ string) error {
		if op == "get" {
			f.gets++
		}
		if op == f.denied {
			return engine.ErrDenied
		}
		return nil
	}
	return f
}

func (f *pointerFixture) is(err, want error) {
	f.Helper()
	if !errors.Is(err, want) {
		f.Fatalf("got %v, want %v", err, want)
	}
}

// configured returns a new process's site, before it selects a scope.
func (f *pointerFixture) configured() site.Site {
	return site.New(site.Site{
		Bucket: func(context.Context, string) (site.Bucket, error) {
			if f.openErr != nil {
				return site.Bucket{}, f.openErr
			}
			return site.Bucket{Store: f.bucket, Endpoint: f.endpoint}, nil
		},
		Table: f.table.Open, Options: engine.Options{Logger: slog.New(slog.DiscardHandler)},
	})
}

// site returns a new process's site of urlScope.
func (f *pointerFixture) site() site.Site { return f.configured().For(urlScope) }

// inBucket creates a counter in the bucket that has issued 7.
func (f *pointerFixture) inBucket(scope string) {
	f.Helper()
	_, err := issuer.NewS3(f.bucket, "").Reconcile(f.Context(), scope, issuer.ReconcileOptions{Create: true, Issuer: engine.IssuerID{1}, Home: memHome, AtLeast: 7})
	f.is(err, nil)
}

// inTable creates the counter in the table, and returns the stored pointer.
func (f *pointerFixture) inTable() *pointer.Pointer {
	f.Helper()
	if created, err := f.site().CreateInTable(f.Context()); !created || err != nil {
		f.Fatal(created, err)
	}
	return f.read(f.site())
}

// point lets another process store a pointer.
func (f *pointerFixture) point(to pointer.Pointer, over *pointer.Pointer) {
	f.Helper()
	if stored, err := f.site().Point(f.Context(), to, over); !stored || err != nil {
		f.Fatal(stored, err)
	}
}

func (f *pointerFixture) read(at site.Site) *pointer.Pointer {
	f.Helper()
	p, err := at.ReadPointer(f.Context())
	f.is(err, nil)
	return p
}

func (f *pointerFixture) issuer(at site.Site) issuer.ExclusiveIssuer {
	f.Helper()
	iss, err := at.Issuer(f.Context())
	f.is(err, nil)
	return iss
}

// costs checks how often step reads the bucket and the table.
func (f *pointerFixture) costs(gets, items int, step func()) {
	f.Helper()
	f.gets, f.table.Reads = 0, 0
	if step(); f.gets != gets || f.table.Reads != items {
		f.Errorf("%d reads of the bucket and %d of the table, want %d and %d", f.gets, f.table.Reads, gets, items)
	}
}

func TestReadPointerKeepsOnlyAPointerOrAnIntactCounter(t *testing.T) {
	for name, c := range map[string]struct {
		create           func(*pointerFixture)
		points, inBucket bool
		getsAgain        int
	}{
		"nothing":   {create: func(*pointerFixture) {}, getsAgain: 1},
		"a pointer": {create: func(f *pointerFixture) { f.inTable() }, points: true},
		"a counter": {create: func(f *pointerFixture) { f.inBucket(urlScope) }, inBucket: true},
		"a damaged counter": {getsAgain: 1, create: func(f *pointerFixture) {
			f.bucket.Overwrite(counterKey, fmt.Sprintf(`{"s3fence_counter":2,"scope":%q,"home":%q,"issuer":"?"}`, urlScope, memHome), nil)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newPointerFixture(t)
			c.create(f)
			at := f.site()
			for _, gets := range []int{1, c.getsAgain} {
				f.costs(gets, 0, func() {
					if p := f.read(at); (p != nil) != c.points || at.KnownPointer() != p || at.CountsInBucket() != c.inBucket {
						t.Errorf("read %v, known %v, in the bucket: %v", p, at.KnownPointer(), at.CountsInBucket())
					}
				})
			}
			at.ForgetPointers()
			f.costs(1, 0, func() { f.read(at) })
		})
	}
}

func TestUnreadablePointerIsAnError(t *testing.T) {
	f := newPointerFixture(t)
	f.denied = "get"
	_, err := f.site().ReadPointer(t.Context())
	f.is(err, engine.ErrDenied)
	f.openErr = io.EOF
	_, err = f.site().ReadPointer(t.Context())
	f.is(err, io.EOF)
}

func TestPrefetchCounterReadsOnlyABucket(t *testing.T) {
	prefetch := func(at site.Site, scope string) func() { return func() { at.PrefetchCounter(t.Context(), scope) } }
	f := newPointerFixture(t)
	f.inBucket(urlScope)
	at := f.site()
	f.costs(1, 0, prefetch(at, urlScope))
	f.costs(1, 0, prefetch(at, urlScope))

	f = newPointerFixture(t)
	f.inTable()
	at = f.site()
	f.costs(1, 0, prefetch(at, urlScope))
	f.costs(0, 0, prefetch(at, urlScope))

	f.inBucket("job")
	at = f.configured()
	f.costs(0, 0, prefetch(at, "job"))
	at.Counters = memHome
	f.costs(1, 0, prefetch(at, "job"))

	at = f.configured()
	at.Counters, f.openErr = memHome, io.EOF
	f.costs(0, 0, prefetch(at, "job"))
}

func TestChosenIssuerMustAgreeWithThePointer(t *testing.T) {
	f := newPointerFixture(t)
	f.inTable()
	for chosen, want := range map[string]error{
		"": nil, dynamo.Scheme + stubtable.ARN: nil, dynamo.Scheme + stubtable.Name: nil, dynamo.Scheme + "other": usage.Err, memHome: usage.Err,
	} {
		at := f.site()
		at.Chosen = chosen
		if iss, err := at.Issuer(t.Context()); !errors.Is(err, want) || (dynamo.Of(iss).ARN == stubtable.ARN) != (want == nil) {
			t.Errorf("%q: got %v, %v", chosen, dynamo.Of(iss), err)
		}
	}
}

// An issuer remembers the numbers that it has seen, and so detects a rollback.
func TestIssuerIsKeptUntilThePointerChanges(t *testing.T) {
	f := newPointerFixture(t)
	p := f.inTable()
	at := f.site()
	if opened := at.OpenedTable(); opened != (dynamo.Table{}) {
		t.Errorf("%v is open before its first use", opened)
	}
	first := f.issuer(at)
	at.ForgetPointers()
	f.openErr = io.EOF // only following the pointer again would open the bucket
	if f.issuer(at) != first || at.OpenedTable().ARN != stubtable.ARN {
		t.Error("the same pointer has got another issuer")
	}
	f.openErr = nil
	f.point(pointer.Pointer{Table: p.Table, Issuer: pointer.NewID()}, p)
	at.ForgetPointers()
	if f.issuer(at) == first {
		t.Error("a new pointer has got the old issuer")
	}
}

func TestPointerThatCannotBeFollowed(t *testing.T) {
	for name, c := range map[string]struct {
		table, endpoint string
		want            error
		words           string
	}{
		"in a copy of the bucket": {stubtable.ARN, "copy.test", engine.ErrOtherEndpoint, "was created at another endpoint"},
		"to another table":        {otherTable, "store.test", usage.Err, "keeps its counter in dynamodb://" + otherTable},
		"of the embedded store":   {"", "store.test", usage.Err, "was created in the embedded store"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newPointerFixture(t)
			f.point(pointer.Pointer{Table: c.table, Issuer: pointer.NewID(), Workers: true}, nil)
			f.endpoint = c.endpoint
			_, err := f.site().Issuer(t.Context())
			if f.is(err, c.want); !strings.Contains(err.Error(), c.words) {
				t.Errorf("%q lacks %q", err, c.words)
			}
			_, _, _, err = f.configured().Peek(t.Context(), urlScope)
			f.is(err, c.want)
		})
	}
}

func TestPointerWithoutATableNamesTheEmbeddedIssuer(t *testing.T) {
	f := newPointerFixture(t)
	f.point(pointer.Pointer{Issuer: pointer.NewID(), Workers: true}, nil)
	embedded := issuer.NewS3(mems3.New(), "")
	at := f.site()
	at.Embedded = true
	at.Table = func(context.Context) (issuer.ExclusiveIssuer, error) { return embedded, nil }
	if got := f.issuer(at); got != embedded {
		t.Errorf("got a %T", got)
	}
}

func TestPeekFindsTheCounterInEitherPlace(t *testing.T) {
	peek := func(f *pointerFixture, id engine.IssuerID, arn string) {
		t.Helper()
		iss, got, last, err := f.configured().Peek(t.Context(), urlScope)
		if err != nil || iss == nil || dynamo.Of(iss).ARN != arn || got != id || last != 7 {
			t.Errorf("got a %T with the id %v at %d: %v", iss, got, last, err)
		}
	}
	f := newPointerFixture(t)
	f.inBucket(urlScope)
	peek(f, engine.IssuerID{1}, "")

	f = newPointerFixture(t)
	id := f.inTable().Issuer
	_, err := f.issuer(f.site()).Reconcile(t.Context(), urlScope, issuer.ReconcileOptions{Issuer: id, AtLeast: 7})
	f.is(err, nil)
	peek(f, id, stubtable.ARN)

	f.openErr = io.EOF
	_, _, _, err = f.configured().Peek(t.Context(), urlScope)
	f.is(err, io.EOF)
}

func TestCreateInTableCreatesOneItemAndItsPointer(t *testing.T) {
	f := newPointerFixture(t)
	p := f.inTable()
	at := f.site()
	if home, err := f.issuer(at).Home(t.Context(), urlScope); err != nil || home != memHome || !pointer.IsID(p.Issuer) {
		t.Errorf("the item of %#v has the home %q: %v", p, home, err)
	}
	if created, err := at.CreateInTable(t.Context()); created || err != nil || f.table.Len() != 1 {
		t.Errorf("with a known pointer: got %v, %v, and %d items", created, err, f.table.Len())
	}
}

// Each file of a bucket may get a scope, and DynamoDB throttles DescribeTable.
func TestCreateInTableDescribesTheTableOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newPointerFixture(t)
		at := f.configured()
		for _, prefix := range []string{"a/", "b/"} {
			_, err := at.For(scopename.Of(memHome + prefix)).CreateInTable(t.Context())
			f.is(err, nil)
		}
		if f.table.Describes != 1 {
			t.Errorf("the table was described %d times", f.table.Describes)
		}
	})
}

func TestCreateInTableLeavesNoPointerWithoutAnItem(t *testing.T) {
	f := newPointerFixture(t)
	f.table.UpdateErr = engine.ErrDenied
	at := f.site()
	_, err := at.CreateInTable(t.Context())
	f.is(err, engine.ErrDenied)

	at = f.site()
	at.Table = func(context.Context) (issuer.ExclusiveIssuer, error) { return nil, io.EOF }
	_, err = at.CreateInTable(t.Context())
	if f.is(err, io.EOF); f.bucket.Puts != 0 {
		t.Errorf("%d writes to the bucket", f.bucket.Puts)
	}
}

func TestPointReportsWhetherTheKeyHasThePointer(t *testing.T) {
	ours := pointer.Pointer{Table: stubtable.ARN, Issuer: engine.IssuerID{1}}
	for name, c := range map[string]struct {
		rival *pointer.Pointer // replaces the pointer that was read
		want  bool
		gets  int
	}{
		"no rival":              {want: true},
		"its own earlier write": {rival: &ours, want: true, gets: 1},
		"another table":         {rival: &pointer.Pointer{Table: otherTable, Issuer: ours.Issuer}, gets: 1},
		"another id":            {rival: &pointer.Pointer{Table: ours.Table, Issuer: engine.IssuerID{2}}, gets: 1},
	} {
		t.Run(name, func(t *testing.T) {
			f := newPointerFixture(t)
			f.inTable()
			at := f.site()
			old, winner := f.read(at), ours
			if c.rival != nil {
				winner = *c.rival
				f.point(winner, old)
			}
			f.costs(c.gets, 0, func() {
				if got, err := at.Point(t.Context(), ours, old); got != c.want || err != nil {
					t.Errorf("got %v, %v", got, err)
				}
			})
			for _, p := range []*pointer.Pointer{at.KnownPointer(), f.read(f.site())} {
				if p.Table != winner.Table || p.Issuer != winner.Issuer || p.Store != pointer.Fingerprint(f.endpoint) {
					t.Errorf("the pointer is %#v, want %#v", p, winner)
				}
			}
		})
	}
}

func TestPointAtAKeyThatHasACounter(t *testing.T) {
	for name, c := range map[string]struct {
		denied        string
		openErr, want error
	}{
		"the counter stays":          {},
		"the write is denied":        {denied: "put", want: engine.ErrDenied},
		"the read is denied":         {denied: "get", want: engine.ErrDenied},
		"the bucket can't be opened": {openErr: io.EOF, want: io.EOF},
	} {
		f := newPointerFixture(t)
		f.inBucket(urlScope)
		f.denied, f.openErr = c.denied, c.openErr
		if got, err := f.site().Point(t.Context(), pointer.Pointer{Table: stubtable.ARN, Issuer: pointer.NewID()}, nil); got || !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, %v", name, got, err)
		}
	}
}
