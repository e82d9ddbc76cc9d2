package engine_test

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// Each write that lists a key's versions repeats a listing that has failed, unless that is final.
func TestListingOfVersionsIsRetried(t *testing.T) {
	for name, c := range map[string]struct {
		expired, recovers bool
		ifDenied          engine.Reason
	}{
		"an unfenced object": {},
		"a recovery":         {recovers: true},
		"an expired key":     {expired: true, ifDenied: engine.ErrFenceLost},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := justExpired(t)
			if !c.expired {
				s.Overwrite("k", "plain", nil)
			}
			writeAfter := func(failure error) (err error) {
				var once sync.Once
				s.Before = func(op, _ string) (err error) {
					if op == "list" {
						once.Do(func() { err = failure })
					}
					return err
				}
				if c.recovers {
					_, err = limitedGuard(s).Adopt(t.Context(), token(t, 6), "k", &engine.AdoptOptions{Recover: true, SSE: "aws:kms"})
					return err
				}
				return tryPut(t, limitedGuard(s), 6, "k", "new", &engine.PutOptions{Adopt: true, SSE: "aws:kms"})
			}
			if err := writeAfter(engine.ErrDenied); !errors.Is(err, engine.ErrDenied) || engine.ReasonOf(err) != c.ifDenied {
				t.Errorf("%s, after a denial: %v", name, err)
			}
			if err := writeAfter(errLost); err != nil {
				t.Errorf("%s, after a lost answer: %v", name, err)
			}
		})
	}
}

// What a write makes of an object that was deleted, set back or overwritten without the guard.
func TestVersionsOfATamperedKey(t *testing.T) {
	version := func(id string, err error) func(*tampered) {
		return func(s *tampered) {
			s.head = func(o engine.HeadOptions, _ *engine.Object) error {
				if o.VersionID == id {
					return err
				}
				return nil
			}
		}
	}
	before := func(hook func(string, string) error) func(*tampered) { return func(s *tampered) { s.Before = hook } }
	flat := func(s *tampered) { s.Bucket.Versioning = engine.VersioningOff }
	for _, tt := range []struct {
		// versions are oldest first: records, "plain" for none, "bad" for a corrupt one, "-" for a delete.
		versions, remembered string
		op                   string // put, overwrite (a put that adopts) or recover
		number               int64
		want, held           string
		requests             int
		store                func(*tampered)
	}{
		{"", "5", "put", 4, "fence-lost", "5", 0, flat},
		{"", "5", "put", 5, "fence-lost", "5", 0, flat},
		{"", "5", "put", 6, "created", "", 0, flat},
		{"", "x9", "put", 5, "created", "", 0, flat},
		{"3", "5", "put", 5, "fence-lost", "5", 0, flat},
		{"3", "5", "put", 6, "replaced", "", 0, flat},
		{"3", "5", "put", 6, "fence-lost", "5", 0, nil},
		{"3", "5", "put", 6, "failed", "", 0, func(s *tampered) { flat(s); s.settings = func() error { return errLost } }},
		{"x3", "x9", "put", 4, "issuer-mismatch", "x3", 0, nil},
		{"x3", "5", "put", 4, "issuer-mismatch", "x3", 0, nil},
		{"plain", "5", "put", 4, "unfenced", "", 1, nil},
		{"7 5 -", "", "put", 4, "fence-lost", "5", 3, nil},
		{"7 5 -", "", "put", 4, "fence-lost", "7", 0, version("2", engine.ErrNotFound)},
		{"7 5 -", "", "put", 4, "fence-lost", "", 0, version("2", engine.ErrDenied)},
		{"5 -", "", "put", 4, "fence-lost", "5", 0, before(once("list", 1, errLost))},
		{"5 -", "", "put", 4, "failed", "", 0, before(always("list", errLost))},
		{"bad -", "", "put", 4, "fence-lost", "", 0, nil},
		{"5", "", "overwrite", 6, "replaced", "", 2, nil},
		{"plain", "", "overwrite", 6, "replaced", "", 2, flat},
		{"7 5 plain", "", "overwrite", 6, "stale", "7", 0, nil},
		{"5 plain", "", "overwrite", 6, "access-denied", "", 0, before(always("list", engine.ErrDenied))},
		{"5 -", "", "overwrite", 6, "created", "", 4, nil},
		{"5 -", "", "overwrite", 5, "replayed", "5", 0, nil},
		{"7 - 5 plain -", "", "overwrite", 6, "stale", "7", 0, nil},
		{"5 -", "7", "overwrite", 6, "stale", "7", 0, nil},
		{"", "7", "overwrite", 6, "fence-lost", "7", 0, flat},
		{"x9 5 -", "", "overwrite", 6, "created", "", 0, nil},
		{"5 x1 -", "5", "overwrite", 6, "issuer-mismatch", "x1", 0, nil},
		{"bad 5 -", "", "overwrite", 6, "fence-lost", "", 0, nil},
		{"7 5 -", "", "overwrite", 6, "fence-lost", "", 0, version("1", engine.ErrDenied)},
		{"3", "5", "recover", 6, "adopted", "", 0, flat},
		{"3", "", "recover", 6, "access-denied", "", 0, before(always("list", engine.ErrDenied))},
		{"plain", "5", "recover", 4, "stale", "5", 0, nil},
		{"4 3", "5", "recover", 4, "stale", "5", 0, nil},
		{"7 3", "5", "recover", 6, "stale", "7", 0, nil},
		{"5b 3", "5", "recover", 4, "stale", "5", 0, nil},
		{"x9 plain", "5", "recover", 4, "stale", "5", 0, nil},
		{"5 x9 plain", "", "recover", 4, "stale", "5", 0, nil},
		{"x9 5 plain", "", "recover", 4, "stale", "5", 0, nil},
		{"5b 5 plain", "", "recover", 4, "stale", "5", 0, nil},
		{"y1 x9 plain", "", "recover", 4, "issuer-mismatch", "x9", 0, nil},
		{"7 5 -", "", "recover", 6, "stale", "7", 0, nil},
		{"5 -", "", "recover", 6, "adopted", "", 0, func(s *tampered) {
			s.head = func(_ engine.HeadOptions, o *engine.Object) error { o.VersionID = ""; return nil }
		}},
	} {
		s := &tampered{Store: mems3.New()}
		if s.Bucket.Versioning = engine.VersioningOn; tt.store != nil {
			tt.store(s)
		}
		for word := range strings.FieldsSeq(tt.versions) {
			switch word {
			case "-":
				s.Remove("k")
			case "plain":
				s.Overwrite("k", word, nil)
			case "bad":
				s.Overwrite("k", word, map[string]string{engine.RecordKey: word})
			default:
				s.Overwrite("k", word, map[string]string{engine.RecordKey: recordOf(t, word).String()})
			}
		}
		memory := &mapMemory{m: map[string]engine.Remembered{}}
		if tt.remembered != "" {
			memory.m["k"] = engine.Remembered{Record: recordOf(t, tt.remembered)}
		}
		g, tok := remembering(s, memory), token(t, tt.number)
		var res engine.Result
		var err error
		if tt.op == "recover" {
			res, err = g.Adopt(t.Context(), tok, "k", &engine.AdoptOptions{Recover: true, SSE: "aws:kms"})
		} else {
			res, err = g.Put(t.Context(), tok, "k", engine.Bytes(nil), &engine.PutOptions{SSE: "aws:kms", Adopt: tt.op == "overwrite"})
		}
		var held, want string
		if r, ok := errors.AsType[*engine.Refusal](err); ok && r.Held != nil {
			held = r.Held.String()
		}
		if tt.held != "" {
			want = recordOf(t, tt.held).String()
		}
		if told(res, err) != tt.want || held != want || tt.requests != 0 && res.Requests != tt.requests {
			t.Errorf("%+v: %s in %d requests, %v", tt, told(res, err), res.Requests, err)
		}
	}
}

func TestVersionsOfOneKey(t *testing.T) {
	m := mems3.New()
	m.Bucket.Versioning = engine.VersioningOn
	for _, key := range []string{"k", "k", "k2"} {
		m.Overwrite(key, key, nil)
	}
	list := func(key string, most int) (got string) {
		for v, err := range engine.Versions(t.Context(), m, key) {
			got += fmt.Sprint(v.ID, errors.Is(err, engine.ErrRejected), " ")
			if most--; most == 0 {
				break
			}
		}
		return got
	}
	if all, first, invalid := list("k", 9), list("k", 1), list("", 9); all != "2false 1false " || first != "2false " || invalid != "true " {
		t.Errorf("all: %s; the first: %s; of no key: %s", all, first, invalid)
	}
	m.Before = always("list", engine.ErrRejected)
	if got := list("k", 9); got != "true " {
		t.Errorf("a listing that fails: %s", got)
	}
}

// The version with the write id is no longer the object, and its content is not compared.
func TestReusedWriteIDAfterAPlainOverwrite(t *testing.T) {
	m := mems3.New()
	m.Bucket.Versioning = engine.VersioningOn
	o := &engine.PutOptions{WriteID: testWriteID, Adopt: true}
	mustPut(t, limitedGuard(m), 5, "k", "first", o)
	m.Overwrite("k", "plain", nil)
	wantRefusal(t, tryPut(t, limitedGuard(m), 5, "k", "other", o), engine.ErrReplayed)
	wantRefusal(t, errorOf(limitedGuard(m).Adopt(t.Context(), token(t, 5), "k", &engine.AdoptOptions{WriteID: testWriteID})), engine.ErrReplayed)
}
