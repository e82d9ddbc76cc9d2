package engine_test

import (
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// Earlier releases saved the limit multipart after a transient error, so it only gets a warning.
func TestUntestedMultipartWarnsOnce(t *testing.T) {
	for limit, want := range map[string]int{"multipart": 1, "metadata-2kb": 0} {
		var log strings.Builder
		g := sharing(mems3.New(), engine.Options{
			Logger:  slog.New(slog.NewTextHandler(&log, nil)),
			Profile: passingWith(engine.Profile{Limits: []string{limit}}),
		})
		for _, key := range []string{"a", "b"} {
			mustPut(t, g, 1, key, strings.Repeat("x", 10<<20+1), &engine.PutOptions{PartSize: 5 << 20})
		}
		if strings.Count(log.String(), "repeat the store test") != want {
			t.Errorf("with the limit %s: %q", limit, &log)
		}
	}
}

// The store test that the warning asks for does not lock out the writers at the store's other endpoints.
func TestUntestedMultipartKeepsEndpoints(t *testing.T) {
	store := mems3.New()
	old := testProfile()
	old.Limits = []string{"multipart"}
	old.AlsoEndpoints = []string{"other:9000"}
	repeated := testProfile()
	repeated.Limits = nil
	for i, p := range []engine.Profile{old, repeated} {
		if _, err := newGuard(store).SaveProfile(t.Context(), profileToken(t, int64(i+1)), "", p); err != nil {
			t.Fatal(err)
		}
	}
	p, err := engine.StoredProfile(store, "", "other:9000", "mem")(t.Context())
	if err != nil || slices.Contains(p.Limits, "multipart") {
		t.Errorf("%+v, %v", p, err)
	}
}
