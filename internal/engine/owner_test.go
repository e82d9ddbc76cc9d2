package engine_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/s3fence/s3fence/internal/engine"
)

const jobOwnersKey = ".s3fence/claims/job.json"

func TestOwnersKeepsTheLast100(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		for n := range int64(105) {
			time.Sleep(time.Minute)
			e.claimAs(fmt.Sprint("u", n+1), e.token(n+1))
		}
		owners := e.owners("job")
		want := engine.Owner{Issuer: jobIssuerID, Number: 105, User: "u105", Host: "web1", Label: "job of u105", Start: time.Now().UTC()}
		if len(owners) != 100 || owners[0] != want || owners[99].User != "u6" {
			e.Fatalf("%d owners, from %v to %v", len(owners), owners[0], owners[len(owners)-1])
		}
	})
}

func TestOwnersOfRacingClaims(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		// The second owner claims and is recorded between the first one's read and write.
		var first sync.Once
		e.store.Before = func(op, key string) error {
			if race := false; op == "put" && strings.Contains(key, "/claims/") {
				if first.Do(func() { race = true }); race {
					e.claimAs("bob", e.token(2))
				}
			}
			return nil
		}
		e.claimAs("ann", e.token(1))
		if o := e.owners("job"); len(o) != 2 || o[0].User != "bob" || o[1].User != "ann" {
			e.Fatalf("owners: %v", o)
		}
	})
}

func TestJoiningAndDryRunsRecordNoOwner(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.claimAs("ann", e.token(1))
		e.claimAs("worker", e.token(1))
		_, err := e.as("bob").Claim(e.Context(), e.token(2), &engine.ClaimOptions{DryRun: true})
		e.is(err, nil)
		if o := e.owners("job"); len(o) != 1 || o[0].User != "ann" {
			e.Fatalf("owners: %v", o)
		}
	})
}

func TestStaleRefusalsNameTheOwner(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.claimAs("bob", e.token(2))
		_, err := e.guard(nil).Claim(e.Context(), e.token(3), nil) // which records nobody
		e.is(err, nil)
		reads := 0
		e.store.Before = func(_, key string) error {
			if strings.Contains(key, "/claims/") {
				reads++
			}
			return nil
		}
		refused := func(g *engine.Guard, user string) {
			e.Helper()
			reads = 0
			_, claimErr := g.Claim(e.Context(), e.token(1), nil)
			errs := []error{claimErr}
			for i := range 20 {
				_, err := g.Put(e.Context(), e.token(1), fmt.Sprint("out/", i), engine.Bytes(nil), nil)
				errs = append(errs, err)
			}
			for _, err := range errs {
				e.is(err, engine.ErrStale)
				r, _ := errors.AsType[*engine.Refusal](err)
				if named := r.Owner != nil && strings.Contains(err.Error(), " by "+user+"@web1 since 2000-"); named != (user != "") {
					e.Fatalf("want owner %q: %v", user, err)
				}
			}
			if reads > 2 { // with and without the token's home
				e.Fatalf("%d reads of the owners", reads)
			}
		}
		refused(e.as("ann"), "")
		e.claimAs("cy", e.token(4))
		refused(e.as("ann"), "cy")
	})
}

func TestOwnersAreAdvisory(t *testing.T) {
	for name, fault := range map[string]error{"denied": engine.ErrDenied, "no answer": errNoAnswer} {
		t.Run(name, func(t *testing.T) {
			withExclusiveFixture(t, func(e *exclusiveFixture) {
				e.store.Before = func(_, key string) error {
					if strings.Contains(key, "/claims/") {
						return fault
					}
					return nil
				}
				begun := time.Now()
				e.claimAs("bob", e.token(2))
				_, err := e.as("ann").Claim(e.Context(), e.token(1), nil)
				if e.is(err, engine.ErrStale); errors.Is(err, fault) || time.Since(begun) > 10*time.Second {
					e.Fatalf("after %v: %v", time.Since(begun), err)
				}
			})
		})
	}
}

func TestDamagedOwners(t *testing.T) {
	for text, replaced := range map[string]bool{"": true, "{": true, `{"owners":[]}`: true, `{"s3fence_claims":2}`: false} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			_, err := e.store.Put(e.Context(), jobOwnersKey, engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes([]byte(text))})
			e.is(err, nil)
			if _, err := e.guard(nil).Owners(e.Context(), "", "job"); err == nil {
				e.Errorf("%q was read", text)
			}
			e.claimAs("ann", e.token(1))
			if _, now := e.plain(jobOwnersKey); strings.Contains(now, "ann") != replaced {
				e.Errorf("%q became %q", text, now)
			}
		})
	}
}

func TestOwnersTextsAreBounded(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		_, err := e.guard(&engine.Options{Owner: engine.Owner{Label: "\xff" + strings.Repeat("é", 1000)}}).Claim(e.Context(), e.token(1), nil)
		e.is(err, nil)
		if _, text := e.plain(jobOwnersKey); len(text) > 2*engine.MaxOwnerLabel {
			e.Errorf("%d bytes are stored", len(text))
		}
		if label := e.owners("job")[0].Label; len(label) != engine.MaxOwnerLabel-2 || !utf8.ValidString(label) {
			e.Errorf("label %q", label)
		}
	})
}

func TestWatchClaim(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.claimAs("ann", e.token(1))
		ctx, cancel := context.WithTimeout(e.Context(), time.Hour)
		defer cancel()
		e.is(e.as("ann").WatchClaim(ctx, e.token(1), time.Minute), context.DeadlineExceeded)
		e.is(e.as("ann").WatchClaim(ctx, e.token(1), 0), engine.ErrInvalid)

		e.claimAs("bob", e.token(2))
		begun := time.Now()
		e.store.Before = func(_, _ string) error {
			if time.Since(begun) < 2*time.Minute {
				return engine.ErrDenied
			}
			return nil
		}
		err := e.as("ann").WatchClaim(e.Context(), e.token(1), time.Minute)
		if e.is(err, engine.ErrStale); time.Since(begun) != 2*time.Minute || !strings.Contains(err.Error(), "claimed with 2 by bob@web1") {
			e.Fatalf("after %v: %v", time.Since(begun), err)
		}
	})
}

func TestWatchClaimNamesAnOwnerThatIsRecordedLate(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.claimAs("ann", e.token(1))
		begun := time.Now()
		e.store.Before = func(_, key string) error {
			if strings.Contains(key, "/claims/") && time.Since(begun) == 0 { // only bob's first request
				time.Sleep(3 * time.Second)
			}
			return nil
		}
		ended := make(chan error)
		go func() { ended <- e.as("ann").WatchClaim(e.Context(), e.token(1), 2500*time.Millisecond) }()
		e.claimAs("bob", e.token(2))
		if err := <-ended; !strings.Contains(err.Error(), "claimed with 2 by bob@web1") {
			e.Fatal(err)
		}
	})
}

func TestNumberedScopeRecordsOnlyTheLabel(t *testing.T) {
	withoutScopes(t, "beside an entry with a name", func(e *exclusiveFixture) {
		g := e.as("ann")
		_, err := g.MakeNumbered(e.Context(), "job", memHome+"out/")
		e.is(err, nil)
		named := `{"s3fence_claims":1,"scope":"job","owners":[{"issuer":"` + engine.NumberedIssuer().String() + `","token":1,"user":"bob","host":"web1"}]}`
		e.store.Overwrite(jobOwnersKey, named, nil)
		_, _, err = g.ClaimNumber(e.Context(), "job", engine.Number{Run: 7}, nil)
		e.is(err, nil)
		if list := e.store.Body(jobOwnersKey); strings.Contains(list, `"user"`) || strings.Contains(list, `"host"`) {
			e.Errorf("the list is %s", list)
		}
		if owners := e.owners("job"); len(owners) != 2 || owners[0].Label != "job of ann" {
			e.Errorf("the owners are %v", owners)
		}
		e.is(g.Release(e.Context()), nil)
	})
}
