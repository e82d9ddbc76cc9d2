package engine_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

func brokenJobFence(reason engine.Reason, how string) engine.Refusal {
	return engine.Refusal{Reason: reason, Detail: how, Cures: []engine.Cure{{Kind: engine.CureRebuildFence, Scope: "job", URL: jobFenceURL}}}
}

func TestDamagedExclusiveFenceSaysWhatIsWrong(t *testing.T) {
	type fields = map[string]any
	edited := brokenJobFence(engine.ErrCorruptRecord, "was edited")
	for name, tt := range map[string]struct {
		set        fields
		failsCheck bool
		want       engine.Refusal
	}{
		"a newer format":         {set: fields{"s3fence_scope": 3}, want: engine.Refusal{Reason: engine.ErrCorruptRecord, Detail: "newer version", Cures: []engine.Cure{engine.NewerVersion}}},
		"a newer format by hand": {set: fields{"s3fence_scope": 3}, failsCheck: true, want: edited},
		"no format":              {set: fields{"s3fence_scope": nil}, want: edited},
		"no number":              {set: fields{"token": "x"}, want: edited},
		"shared":                 {set: fields{"s3fence_scope": 1}, want: brokenJobFence(engine.ErrCorruptRecord, "before the scope's conversion")},
		"shared, with no number": {set: fields{"s3fence_scope": 1, "token": "x"}, want: edited},
		"another scope's":        {set: fields{"scope": "other"}, want: brokenJobFence(engine.ErrCorruptRecord, `scope "other"`)},
		"no issuer":              {set: fields{"issuer": "x"}, want: brokenJobFence(engine.ErrCorruptRecord, "issuer id")},
		"a wait of over an hour": {set: fields{"quiet": fakeDate(3601)}, want: brokenJobFence(engine.ErrCorruptRecord, "dated ahead")},
		"a permit of an hour":    {set: fields{"shared_until": fakeDate(3600)}, want: brokenJobFence(engine.ErrCorruptRecord, "dated ahead")},
		"a wait of an hour":      {set: fields{"quiet": fakeDate(3600)}},
	} {
		t.Run(name, func(t *testing.T) {
			withExclusiveFixture(t, func(e *exclusiveFixture) {
				e.editFence(func(f fields) {
					for name, value := range tt.set {
						f[name] = value
					}
				})
				if tt.failsCheck {
					e.store.SetMetadata(jobFenceKey, "fence-exclusive", "00000000")
				}
				if err := e.permitProcess(engine.Options{}).read(); tt.want.Reason == "" {
					e.is(err, nil)
				} else {
					e.refusedAtFence(err, tt.want)
				}
			})
		})
	}
}

// The restored fence has lost the permit, so the owner may not use up what is left of it.
func TestOwnerStopsWhenItsFenceGoesBack(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		p := e.permitProcess(engine.Options{})
		e.is(p.claim(1), nil)
		obj, text := e.plain(jobFenceKey)
		e.is(p.write(2), nil)
		e.overwrite(jobFenceKey, text, obj.Metadata)
		e.refusedAtFence(p.read(), brokenJobFence(engine.ErrFenceLost, "went back from 2 to 1"))
		e.is(p.write(2), engine.ErrFenceLost)
		p.sent("0s write(30s)", "write")
	})
}

// A terseStore leaves a header out of its answers to one method.
type terseStore struct {
	*mems3.Store
	lacks string
}

func (s terseStore) omit(method string, date *time.Time, etag *string) {
	switch s.lacks {
	case method + " Date":
		*date = time.Time{}
	case method + " ETag":
		*etag = ""
	}
}

func (s terseStore) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	obj, r, err := s.Store.Get(ctx, key, o)
	s.omit("GET", &obj.Date, &obj.ETag)
	return obj, r, err
}

func (s terseStore) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	res, err := s.Store.Put(ctx, key, req)
	s.omit("PUT", &res.Date, &res.ETag)
	return res, err
}

func TestPermitsNeedDatesAndETags(t *testing.T) {
	for _, lacks := range []string{"GET Date", "GET ETag", "PUT Date", "PUT ETag"} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			_, err := engine.New(terseStore{e.store, lacks}, nil).Claim(e.Context(), e.token(1), nil)
			e.refusedAtFence(err, engine.Refusal{Reason: engine.ErrStoreUnsafe, Detail: "a Date or an ETag"})
		})
	}
}

func TestRequestsForTheFenceAreRepeated(t *testing.T) {
	for name, tt := range map[string]struct {
		op    string
		times int
		fault error
		sent  string
	}{
		"a read without an answer": {"read", 2, errNoAnswer, "0s read, 0.1s read, 0.3s read swap"},
		"a body that breaks off":   {"body", 1, io.ErrUnexpectedEOF, "0s read, 0.1s read swap"},
		"a store without a quorum": {"read", 1, engine.ErrNotFound, "0s read, 0.2s read swap"},
		"a swap that came late":    {"swap", 1, engine.ErrExpired, "0s read swap, 0.1s read swap"},
		"a reading that was old":   {"swap", 1, engine.ErrPreconditionFailed, "0s read swap read swap"},
		"lost races": {"swap", 6, engine.ErrConflict,
			"0s read swap read swap, 0.2s read swap, 0.5s read swap, 0.9s read swap, 1.4s read swap, 1.9s read swap"},
	} {
		t.Run(name, func(t *testing.T) {
			withExclusiveFixture(t, func(e *exclusiveFixture) {
				p := e.permitProcess(engine.Options{})
				p.fault(tt.op, tt.times, 0, tt.fault)
				e.is(p.claim(1), nil)
				p.sent(tt.sent)
			})
		})
	}
}

func TestRaceForTheFenceEnds(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		p := e.permitProcess(engine.Options{})
		p.fault("swap", everyRequest, 0, engine.ErrConflict)
		_, err := p.g.Claim(p.within(100*time.Millisecond), e.token(1), nil)
		e.is(err, context.DeadlineExceeded)
		p.sent("0s read swap read swap")
		err = p.claim(1)
		if e.is(err, engine.ErrConflict); len(p.requests("swap")) != 50 || !strings.Contains(err.Error(), "gave up after 50") {
			e.Fatal(err)
		}
	})
}

// A release makes room in the fence, so it backs off less than a claim.
func TestReleaseGoesFirstInARace(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		p := e.permitProcess(engine.Options{})
		e.is(p.write(1), nil)
		p.requests()
		p.fault("swap", 4, 0, engine.ErrConflict)
		e.is(p.release(), nil)
		p.sent("0s swap swap, 0.2s swap, 0.5s swap, 0.8s swap", "swap")
	})
}

// Without a random id and nonce, two processes could be taken for one. A reading needs no new id.
func TestNoSwapWithoutRandomBytes(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		p, exhausted := e.permitProcess(engine.Options{}), errors.New("no entropy")
		p.fault("rand", 1, 0, exhausted)
		e.is(p.read(), exhausted)
		e.is(p.read(), nil)
		p.fault("rand", everyRequest, 0, exhausted)
		e.is(p.read(), nil)
		e.is(p.claim(1), exhausted)
		p.sent("0s read read")
	})
}

// A Guard without a root follows a token to its home. One with a root has only that.
func TestHomeOfAnExclusiveScope(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		const home = "s3://mem/team/"
		_, err := e.guard(&engine.Options{Root: "team"}).MakeExclusive(e.Context(), "theirs", engine.ExclusiveOptions{Issuer: jobIssuerID, Owns: []string{home + "out"}})
		e.is(err, nil)
		f, err := e.guard(nil).ExclusiveScope(e.Context(), home, "theirs")
		if e.is(err, nil); f.URL != "s3://mem/"+engine.ScopeFenceKey("team", "theirs") {
			e.Fatal(f.URL)
		}
		for own, o := range map[string]*engine.Options{"s3://mem/other/": {Root: "other"}, "s3://mem/": {RootStore: e.store}} {
			_, err = e.guard(o).ExclusiveScope(e.Context(), home, "theirs")
			e.refusedAtFence(err, engine.Refusal{
				Reason: engine.ErrScopeMismatch, URL: own, Detail: home, Cures: []engine.Cure{{Kind: engine.CureScopeRoot, Scope: "theirs", Root: home}},
			})
		}
	})
}

// Only a scope that nobody has known as exclusive may turn out not to be.
func TestWhetherAScopeIsExclusive(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		ctx, p := e.Context(), e.permitProcess(engine.Options{})
		shared, _ := engine.NewToken(jobIssuerID, "shared", 7)
		plantUnconverted(e.store, shared)
		for _, scope := range []string{"unused", "shared"} {
			if f, err := p.g.ExclusiveScope(ctx, "", scope); f != nil || err != nil {
				e.Fatal(scope, f, err)
			}
		}
		if r, err := p.g.Claimed(ctx, "shared"); err != nil || r == nil || r.Number != 7 {
			e.Fatal(r, err)
		}
		p.fault("body", 1, 0, engine.ErrDenied)
		_, err := p.g.ExclusiveScope(ctx, "", "job")
		e.is(err, engine.ErrDenied)

		e.is(p.read(), nil)
		e.store.Remove(jobFenceKey)
		_, err = p.g.ExclusiveScope(ctx, "", "job")
		e.refusedAtFence(err, brokenJobFence(engine.ErrFenceLost, "is missing"))
		e.refusedAtFence(e.permitProcess(engine.Options{}).read(), brokenJobFence(engine.ErrFenceLost, "is missing"))
	})
}

func TestSharedTokenIsToldThatTheScopeIsExclusive(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		shared, _ := engine.NewToken(jobIssuerID, "job", 7)
		_, err := e.guard(&engine.Options{Issuer: engine.NewMemTable(jobIssuerID).Of}).Put(e.Context(), shared, "out/k", engine.Bytes(nil), nil)
		e.refusedAtFence(err, engine.Refusal{
			Reason: engine.ErrMalformedToken, Key: "out/k", URL: "scope job", Detail: "scope job is exclusive", Cures: []engine.Cure{{Kind: engine.CureTakeToken, Scope: "job"}},
		})
	})
}

// Parts look at the fence only to end a fenced-out upload early. So they share a reading, and a store
// that does not answer holds them up for five seconds at most.
func TestPartsShareAReadingOfTheFence(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		p := e.permitProcess(engine.Options{})
		upload, _ := e.begunParts(p.g, "out/k", 0)
		e.is(p.release(), nil)
		p.requests()
		part := func(ctx context.Context) error {
			_, err := upload.SendPart(ctx, 1, strings.NewReader("x"), 1)
			return err
		}
		time.Sleep(10 * time.Second)
		p.fault("read", 1, 3*time.Second, nil)
		first := p.start(func() error { return part(e.Context()) })
		e.takes(time.Second, time.Second, func() { e.is(part(p.within(time.Second)), context.DeadlineExceeded) })
		e.is(errors.Join(part(e.Context()), first()), nil)
		p.sent("10s read")

		time.Sleep(10 * time.Second)
		p.fault("read", 1, time.Minute, nil)
		first = p.start(func() error { return part(e.Context()) })
		e.takes(0, 0, func() { e.is(errors.Join(p.read(), part(e.Context())), nil) })
		e.takes(5*time.Second, 5*time.Second, func() { e.is(first(), nil) })
	})
}

func TestBrokenFenceSentinel(t *testing.T) {
	withoutScopes(t, "missing, then damaged", func(e *exclusiveFixture) {
		_, err := e.guard(nil).ExclusiveScope(e.Context(), "s3://mem/", "job")
		e.is(err, engine.ErrBrokenFence)
		e.plantDamagedScope("job")
		_, err = e.guard(nil).ExclusiveScope(e.Context(), "s3://mem/", "job")
		e.is(err, engine.ErrBrokenFence)
	})
}
