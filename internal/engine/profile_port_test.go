package engine_test

import (
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

func TestProfileAtADefaultPort(t *testing.T) {
	for _, tt := range []struct {
		a, b string
		same bool
	}{
		{"store", "store:443", true},
		{"store", "Store:80", true},
		{"[::1]", "[::1]:443", true},
		{"store", "store:8443", false},
		{"store:80", "store:443", false},
	} {
		for _, names := range [][2]string{{tt.a, tt.b}, {tt.b, tt.a}} {
			p := testProfile()
			p.Endpoint = names[0]
			if err := p.Check(names[1], p.Bucket); (err == nil) != tt.same {
				t.Errorf("saved at %s, and used at %s: %v", names[0], names[1], err)
			}
		}
	}
}

func TestBothSpellingsOfAPortAreOneEndpoint(t *testing.T) {
	s := mems3.New()
	for i, endpoint := range []string{"store", "store:443"} {
		p := testProfile()
		p.Endpoint = endpoint
		p.LimitedWrites = i == 0 // a quick run does not test that
		if _, err := newGuard(s).SaveProfile(t.Context(), profileToken(t, int64(i+1)), "", p); err != nil {
			t.Fatal(err)
		}
	}
	p, err := engine.ParseProfile([]byte(s.Body(engine.RootKey("", "profile.json"))))
	if err != nil || len(p.AlsoEndpoints) > 0 || p.Check("store", p.Bucket) != nil || !p.LimitedWrites {
		t.Errorf("%+v, %v", p, err)
	}
}
