package engine

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// An unaskedStore panics at any request.
type unaskedStore struct{ stub }

func (unaskedStore) URL(key string) string { return "s3://b/" + key }

var permitOwner = partialToken(IssuerID{1}, "job", 5, "s3://b/")

// withPermit runs f in fake time. permitOwner has entered at second 0, and may sign until second 30.
func withPermit(t *testing.T, f func(t *testing.T, h *holder)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		h, err := New(unaskedStore{}, nil).holderOf(permitOwner.Home(), permitOwner.Scope())
		if err != nil {
			t.Fatal(err)
		}
		h.owner = permitOwner
		h.noteFence(&ExclusiveScope{Issuer: permitOwner.Issuer(), Number: 5, Date: permitDate(0)})
		h.grant(permitDate(30), permitDate(30), 10*time.Second)
		f(t, h)
	})
}

// permitDate returns a date of the store, in seconds from the start of fake time.
func permitDate(seconds int) time.Time { return time.Date(2000, 1, 1, 0, 0, seconds, 0, time.UTC) }

var errDown = errors.New("down")

// An answeringStore answers HEAD and Settings with its errors in turn, then with success.
type answeringStore struct {
	stub
	errs  []error
	asked int
}

func (s *answeringStore) next() (err error) {
	if s.asked++; s.asked <= len(s.errs) {
		err = s.errs[s.asked-1]
	}
	return err
}

func (s *answeringStore) URL(key string) string { return "s3://here/" + key }

func (s *answeringStore) Head(context.Context, string, HeadOptions) (Object, error) {
	if err := s.next(); err != nil {
		return Object{DeleteMarker: true}, err
	}
	return Object{ETag: "1"}, nil
}

func (s *answeringStore) Settings(context.Context) (Settings, error) {
	return Settings{DefaultSSE: "aws:kms", Requests: 2}, s.next()
}

// A stubStore answers Put and Head with functions.
type stubStore struct {
	answeringStore
	put  func(context.Context, PutRequest) error
	head func(key string) (Object, error)
}

func (s *stubStore) Put(ctx context.Context, _ string, r PutRequest) (PutResult, error) {
	return PutResult{ETag: "new"}, s.put(ctx, r)
}

func (s *stubStore) Head(_ context.Context, key string, _ HeadOptions) (Object, error) {
	return s.head(key)
}

// begun is a write of "k" under the number 5.
func begun(s Store, o *Options) *write {
	w := New(s, o).newWrite(Token{}, "k", writeSpec{}, Body{}, PutOptions{})
	w.res.Record = Record{Issuer: IssuerID{1}, Scope: "s", Number: 5, Sequence: 1, State: Live}
	w.protocol = unguarded{}
	return w
}

// unguarded is a protocol that only sends, for the tests of senders.
type unguarded struct{ protocol }

func (unguarded) commit(ctx context.Context, v verdict, _ bool, do committer) (PutResult, error) {
	return do(ctx, v.condition())
}

func (unguarded) checkFencedOut() error { return nil }

func (unguarded) admitsOlderWriters() bool { return false }

// openWith gives g the shared scope "s", whose fence admits every number and whose counter is verified.
func openWith(g *Guard, table WorkerTable) *SharedScope {
	h, _ := g.holderOf(g.Home(), "s")
	fence := &ExclusiveScope{Scope: "s", Issuer: IssuerID{1}, Number: 1, Workers: true, Owns: []string{g.store.URL("")}, Date: time.Now()}
	h.noteFence(fence)
	s := &SharedScope{g: g, holder: h, table: table, opened: fence, verifying: newJointCall()}
	s.verified.Store(&verification{floor: 1, at: time.Now()})
	g.shared.Store("s", s)
	return s
}

// begunInScope is [begun] in that scope.
func begunInScope(s Store) *itemWrite {
	w := &itemWrite{write: begun(s, nil), table: NewMemTable(IssuerID{1})}
	w.protocol = w
	w.tok = partialToken(IssuerID{1}, "s", 5, "")
	w.scope = openWith(w.g, w.table)
	return w
}

// A swappingStore confirms every swap, with a response that is dated at second 7.
type swappingStore struct{ unaskedStore }

func (swappingStore) Put(context.Context, string, PutRequest) (PutResult, error) {
	return PutResult{ETag: `"new"`, Date: permitDate(7)}, nil
}

// A stub is mems3.Stub, which this package can't import.
type stub struct {
	InProcess
	unimplemented
}

type unimplemented struct{ Store }
