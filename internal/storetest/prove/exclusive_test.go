package prove_test

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/storetest/prove"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

func TestExclusiveClaims(t *testing.T) {
	var names []string
	for _, c := range prove.ExclusiveClaims() {
		names = append(names, c.Name)
	}
	for name, tt := range map[string]struct {
		plain, ignoresLimits bool
		broken               []string
	}{
		"as S3":             {},
		"without the guard": {plain: true, broken: names},
		"expiry is ignored": {ignoresLimits: true, broken: []string{"takeover"}},
	} {
		m := mems3.New()
		m.IgnoresLimits = tt.ignoresLimits
		results, err := prove.Run(t.Context(), prove.Target{Store: m, Prefix: "p", Plain: tt.plain}, names...)
		if err != nil || len(results) != len(names) {
			t.Errorf("%s: %d results, %v", name, len(results), err)
		}
		for _, r := range results {
			if want := slices.Contains(tt.broken, r.Claim.Name); want != errors.Is(r.Err, prove.ErrBroken) || !want && r.Err != nil {
				t.Errorf("%s: %s: %v", name, r.Claim.Name, r.Err)
			}
		}
		for l, err := range m.List(t.Context(), engine.ListOptions{}) {
			t.Errorf("%s: left behind: %s, %v", name, l.Key, err)
		}
	}
}

// A store that is not known to reject expired requests can have no scope, so no claim can be checked.
func TestClaimsOfAnUnprovenStore(t *testing.T) {
	unproven := func(context.Context) (engine.Profile, error) {
		return engine.Profile{Pass: true, TimeLimited: true}, nil
	}
	results, err := prove.Run(t.Context(), prove.Target{Store: mems3.New(), Profile: unproven})
	if err != nil || len(results) != allClaims {
		t.Errorf("%d results, %v", len(results), err)
	}
	for _, r := range results {
		if !errors.Is(r.Err, engine.ErrStoreUnsafe) {
			t.Errorf("%s: %v", r.Claim.Name, r.Err)
		}
	}
}
