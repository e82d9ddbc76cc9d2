package guard_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/internal/mems3"
)

func testProfile() guard.Profile {
	return guard.Profile{
		Endpoint: "127.0.0.1:9000", Bucket: "mem", Pass: true, Limits: []string{"multipart-if-match"},
		ETagKinds:   map[string]guard.ETagKind{"none": guard.ETagRepeatable, "aws:kms": guard.ETagUnique},
		TimeLimited: true,
		Probe:       1, Quick: true, Proven: time.Date(2026, 12, 2, 3, 4, 5, 0, time.UTC), WriteID: guard.WriteID{15: 7},
	}
}

func profileToken(t *testing.T, n int64) guard.Token {
	t.Helper()
	tok, err := guard.NewToken(guard.IssuerID{1}, guard.ProfileScope, n)
	if err != nil {
		t.Fatal(err)
	}
	return tok
}

func TestProfileText(t *testing.T) {
	want := testProfile()
	text, err := want.MarshalText()
	if err != nil {
		t.Fatal(err)
	}
	got, err := guard.ParseProfile(text)
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, %v", got, err)
	}
	for n := range len(text) - 2 { // the last are a brace and a newline
		if p, err := guard.ParseProfile(text[:n]); err == nil {
			t.Fatalf("the first %d bytes parse, as %+v", n, p)
		}
	}
	for old, with := range map[string]string{
		`"s3fence_profile": 2`:     `"s3fence_profile": 3`,
		`"verdict": "pass"`:        `"verdict": "perhaps"`,
		`"endpoint": "127`:         `"endpoint": "", "was": "127`,
		`"bucket": "mem"`:          `"bucket": ""`,
		`"probe": 1`:               `"probe": 0`,
		`00000007"`:                `7"`,
		`"proven": "2026-12-02T03`: `"proven": "today`,
	} {
		if p, err := guard.ParseProfile(bytes.Replace(text, []byte(old), []byte(with), 1)); err == nil {
			t.Errorf("with %s it parses, as %+v", with, p)
		}
	}
	want.TimeLimited = false // writers that predate limits may read only such a profile
	if text, err := want.MarshalText(); err != nil || !bytes.Contains(text, []byte(`"s3fence_profile": 1`)) {
		t.Errorf("%v: %s", err, text)
	}
	old := bytes.Replace(text, []byte(`"time_limited": true,`), nil, 1)
	if p, err := guard.ParseProfile(old); err != nil || p.TimeLimited || p.WhyUnlimited() != "not proven" {
		t.Errorf("without time_limited: %+v, %v, %q", p, err, p.WhyUnlimited())
	}
	both := bytes.Replace(text, []byte(`"time_limited": true,`), []byte(`"time_limited": true, "time_limited_failed": ["limit-date"],`), 1)
	if p, err := guard.ParseProfile(both); err != nil || p.TimeLimited || p.WhyUnlimited() != "it fails limit-date" {
		t.Errorf("with time_limited and what failed: %+v, %v, %q", p, err, p.WhyUnlimited())
	}
	if why := got.WhyUnlimited(); why != "" {
		t.Errorf("time-limited, and not: %s", why)
	}
	more := bytes.Replace(text, []byte(`"probe": 1`), []byte(`"probe": 1, "new": true`), 1)
	if _, err := guard.ParseProfile(more); err != nil {
		t.Errorf("a new field: %v", err)
	}
}

// A guard with a profile source writes only to a store that it vouches for, and queries it once.
func TestProfileGate(t *testing.T) {
	for name, tt := range map[string]struct {
		p    func(*guard.Profile)
		says string
	}{
		"missing":          {nil, "nobody has tested"},
		"passes":           {func(*guard.Profile) {}, ""},
		"fails":            {func(p *guard.Profile) { p.Pass, p.Failed = false, []string{"head-not-torn"} }, "head-not-torn"},
		"another bucket":   {func(p *guard.Profile) { p.Bucket = "other" }, "for the bucket other"},
		"another endpoint": {func(p *guard.Profile) { p.Endpoint = "minio:9000" }, "made at the endpoint minio:9000"},
	} {
		t.Run(name, func(t *testing.T) {
			s := mems3.New()
			if tt.p != nil {
				p := testProfile()
				tt.p(&p)
				if _, err := newGuard(s).SaveProfile(t.Context(), profileToken(t, 1), "root", p); err != nil {
					t.Fatal(err)
				}
			}
			asked := 0
			stored := guard.StoredProfile(s, "root", "127.0.0.1:9000", "mem")
			g := guard.New(s, &guard.Options{Profile: func(ctx context.Context) (guard.Profile, error) {
				asked++
				return stored(ctx)
			}})
			if asked != 0 {
				t.Error("asked before the first write")
			}
			_, err := g.Put(t.Context(), token(t, 5), "k", guard.Bytes([]byte("a")), nil)
			if tt.says == "" {
				if err != nil {
					t.Fatal(err)
				}
				mustPut(t, g, 6, "k2", "b", nil)
				if asked != 1 {
					t.Errorf("asked %d times", asked)
				}
				return
			}
			r := wantRefusal(t, err, guard.ErrStoreUnsafe)
			if !strings.Contains(r.Error(), tt.says) || r.URL != "s3://mem/k" || r.Offered.Number != 5 {
				t.Errorf("%v", r)
			}
			want := []guard.Cure{{Kind: guard.CureProve, URL: "s3://mem", Root: "s3://mem/root"}, {Kind: guard.CureVouch, URL: "s3://mem"}}
			if name == "fails" { // nobody should vouch for it
				want = []guard.Cure{{Kind: guard.CureOtherStore, URL: "s3://mem", Root: "s3://mem/root"}}
			}
			if !slices.Equal(r.Cures, want) {
				t.Errorf("cures: %+v, want %+v", r.Cures, want)
			}
			if got := s.Body("k"); got != "(absent)" {
				t.Errorf("the object holds %q", got)
			}
			_, err = g.Claim(t.Context(), token(t, 5), nil)
			r = wantRefusal(t, err, guard.ErrStoreUnsafe)
			if fence := guard.ScopeFenceKey("", r.Offered.Scope); r.Key != fence || s.Body(fence) != "(absent)" {
				t.Errorf("claim: %+v; the scope fence holds %q", r, s.Body(fence))
			}
		})
	}
}

// Somebody proves the store while a guard is running: the next write proceeds.
func TestProfileComesLater(t *testing.T) {
	s := mems3.New()
	g := guard.New(s, &guard.Options{Profile: guard.StoredProfile(s, "", "127.0.0.1:9000", "mem")})
	_, err := g.Put(t.Context(), token(t, 1), "k", guard.Bytes(nil), nil)
	if r := wantRefusal(t, err, guard.ErrStoreUnsafe); r.Cures[0] != (guard.Cure{Kind: guard.CureProve, URL: "s3://mem"}) {
		t.Errorf("cures: %q", r.Cures)
	}
	if _, err := g.SaveProfile(t.Context(), profileToken(t, 1), "", testProfile()); err != nil {
		t.Fatal(err)
	}
	mustPut(t, g, 2, "k", "a", nil)
}

// A profile that can't be read is not a refusal, and nothing was written.
func TestProfileUnreadable(t *testing.T) {
	s := mems3.New()
	asked := 0
	g := guard.New(s, &guard.Options{
		Backoff: func(int) time.Duration { return 0 },
		Profile: func(context.Context) (guard.Profile, error) {
			if asked++; asked < 3 {
				return guard.Profile{}, errLost
			}
			return testProfile(), nil
		},
	})
	mustPut(t, g, 1, "k", "a", nil) // the error was transient
	g = guard.New(s, &guard.Options{
		Backoff: func(int) time.Duration { return 0 },
		Profile: func(context.Context) (guard.Profile, error) { return guard.Profile{}, errLost },
	})
	_, err := g.Put(t.Context(), token(t, 2), "k", guard.Bytes(nil), nil)
	if !errors.Is(err, errLost) || guard.ReasonOf(err) != "" {
		t.Errorf("%v", err)
	}
}

// A profile is saved over an older one on a store of MD5 ETags, with no
// settings, no profile, and no warning: its bytes are unique.
func TestSaveProfile(t *testing.T) {
	s := mems3.New()
	var logged bytes.Buffer
	g := guard.New(s, &guard.Options{
		Logger:  slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: slog.LevelWarn})),
		Profile: func(context.Context) (guard.Profile, error) { t.Error("asked"); return guard.Profile{}, nil },
	})
	texts := map[string]bool{}
	for n := int64(1); n <= 3; n++ {
		res, err := g.SaveProfile(t.Context(), profileToken(t, n), "", testProfile())
		if err != nil || res.ETagKind != guard.ETagUnique {
			t.Fatalf("%+v, %v", res, err)
		}
		texts[s.Body(".s3fence/profile.json")] = true
	}
	if len(texts) != 3 || logged.Len() > 0 {
		t.Errorf("%d texts, logged %s", len(texts), &logged)
	}
	_, err := g.SaveProfile(t.Context(), profileToken(t, 2), "", testProfile())
	wantRefusal(t, err, guard.ErrStale)
}

// A failed run does not hide a passing one: the newest verdict counts, and the newest of the
// other kind stays beside it.
func TestSaveProfilePrevious(t *testing.T) {
	s := mems3.New()
	g := newGuard(s)
	n := int64(0)
	save := func(pass bool, probe int) guard.Profile {
		t.Helper()
		p := testProfile()
		p.Pass, p.Failed, p.Probe = pass, nil, probe
		if !pass {
			p.Failed, p.TimeLimited = []string{"create-race"}, false
		}
		n++
		if _, err := g.SaveProfile(t.Context(), profileToken(t, n), "", p); err != nil {
			t.Fatal(err)
		}
		got, err := guard.StoredProfile(s, "", "127.0.0.1:9000", "mem")(t.Context())
		if (err == nil) != pass || got.Pass != pass || got.Probe != probe {
			t.Errorf("the newest does not count: %+v, %v", got, err)
		}
		return got
	}
	if p := save(true, 1); p.Previous != nil {
		t.Errorf("before the first there was %+v", p.Previous)
	}
	if p := save(true, 2); p.Previous != nil {
		t.Errorf("before two that pass there was %+v", p.Previous)
	}
	for probe := 3; probe <= 4; probe++ {
		if p := save(false, probe).Previous; p == nil || !p.Pass || p.Probe != 2 || p.Previous != nil || p.WriteID == (guard.WriteID{}) {
			t.Errorf("before run %d it was %+v", probe, p)
		}
	}
	if p := save(true, 5).Previous; p == nil || p.Pass || p.Probe != 4 || !slices.Equal(p.Failed, []string{"create-race"}) || p.Previous != nil {
		t.Errorf("before the last it was %+v", p)
	}
	other := testProfile()
	other.Endpoint = "minio:9000"
	other.ETagKinds["none"] = guard.ETagUnique // more than was found at the other endpoint
	if _, err := g.SaveProfile(t.Context(), profileToken(t, n+1), "", other); err != nil {
		t.Fatal(err)
	}
	if strings.Contains(s.Body(".s3fence/profile.json"), "previous") {
		t.Error("a verdict on another endpoint is kept")
	}
}

// An unreadable profile can't be preserved, so it is not replaced.
func TestSaveProfileUnreadable(t *testing.T) {
	mem := mems3.New()
	g := guard.New(unreadable{mem}, &guard.Options{Backoff: func(int) time.Duration { return 0 }})
	if _, err := g.SaveProfile(t.Context(), profileToken(t, 1), "", testProfile()); err != nil {
		t.Errorf("over none: %v", err)
	}
	before := mem.Body(".s3fence/profile.json")
	if _, err := g.SaveProfile(t.Context(), profileToken(t, 2), "", testProfile()); !errors.Is(err, errLost) {
		t.Errorf("%v", err)
	}
	if mem.Body(".s3fence/profile.json") != before {
		t.Error("a profile was saved")
	}
}

// In two concurrent saves, the second keeps what the first one wrote in between.
func TestSaveProfileAtOnce(t *testing.T) {
	mem := mems3.New()
	save := func(s guard.Store, n int64, pass bool) {
		t.Helper()
		p := testProfile()
		p.Probe = int(n)
		if p.Pass = pass; !pass {
			p.Failed, p.TimeLimited = []string{"create-race"}, false
		}
		if _, err := guard.New(s, nil).SaveProfile(t.Context(), profileToken(t, n), "", p); err != nil {
			t.Fatal(err)
		}
	}
	save(mem, 1, true)
	save(&overtaken{Store: mem, by: func() { save(mem, 2, false) }}, 3, true)
	p, err := guard.ParseProfile([]byte(mem.Body(".s3fence/profile.json")))
	if err != nil || !p.Pass || p.Probe != 3 || p.Previous == nil || p.Previous.Probe != 2 || p.Previous.Pass {
		t.Errorf("%+v, before it %+v, %v", p, p.Previous, err)
	}
}

// An overtaken store lets another write land before its first PUT.
type overtaken struct {
	guard.Store
	by func()
}

func (o *overtaken) Put(ctx context.Context, key string, r guard.PutRequest) (guard.PutResult, error) {
	if o.by != nil {
		by := o.by
		o.by = nil
		by()
	}
	return o.Store.Put(ctx, key, r)
}

// An unreadable store answers no GET.
type unreadable struct{ guard.Store }

func (unreadable) Get(context.Context, string, guard.ReadOptions) (guard.Object, io.ReadCloser, error) {
	return guard.Object{}, nil, errLost
}

// TestProfileOfTwoNames: proving a store under a second name keeps the first if the new
// findings held there too.
func TestProfileOfTwoNames(t *testing.T) {
	const first, second = "127.0.0.1:9000", "Balancer:443"
	for name, tt := range map[string]struct {
		old, p func(*guard.Profile)
		keeps  bool
	}{
		"the same":          {nil, nil, true},
		"less":              {nil, func(p *guard.Profile) { p.TimeLimited, p.ETagKinds = false, nil }, true},
		"one more limit":    {nil, func(p *guard.Profile) { p.Limits = append(p.Limits, "versions") }, true},
		"fails now":         {nil, func(p *guard.Profile) { p.Pass, p.Failed = false, []string{"x"} }, true},
		"failed before":     {func(p *guard.Profile) { p.Pass, p.Failed = false, []string{"x"} }, nil, false},
		"more time-limited": {func(p *guard.Profile) { p.TimeLimited = false }, nil, false},
		"unique ETags":      {nil, func(p *guard.Profile) { p.UniqueETags = true }, false},
		"unique with KMS":   {func(p *guard.Profile) { p.ETagKinds = map[string]guard.ETagKind{"aws:kms": guard.ETagRepeatable} }, nil, false},
		"a limit less":      {nil, func(p *guard.Profile) { p.Limits = nil }, false},
		"another bucket":    {func(p *guard.Profile) { p.Bucket = "other" }, nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := mems3.New()
			save := func(n int64, endpoint string, change func(*guard.Profile)) guard.Profile {
				p := testProfile()
				p.Endpoint = endpoint
				if change != nil {
					change(&p)
				}
				if _, err := newGuard(s).SaveProfile(t.Context(), profileToken(t, n), "", p); err != nil {
					t.Fatal(err)
				}
				saved, err := guard.ParseProfile([]byte(s.Body(guard.RootKey("", "profile.json"))))
				if err != nil {
					t.Fatal(err)
				}
				return saved
			}
			save(1, first, tt.old)
			p := save(2, second, tt.p)
			if err := p.Check("balancer:443", "mem"); (err == nil) != p.Pass {
				t.Errorf("at the name that was proven: %v", err)
			}
			err := p.Check(first, "mem")
			if keeps := err == nil || strings.Contains(err.Error(), "it fails: x"); keeps != tt.keeps {
				t.Errorf("at the name before: %v", err)
			}
			err = p.Check("elsewhere", "mem")
			if r := wantRefusal(t, err, guard.ErrStoreUnsafe); tt.keeps && !strings.Contains(r.Detail, "at the endpoint Balancer:443 and 127.0.0.1:9000, but this one is elsewhere") {
				t.Errorf("elsewhere: %v", err)
			}
			// Saving again does not duplicate a name.
			if again := save(3, second, tt.p); p.Pass && !slices.Equal(again.AlsoEndpoints, p.AlsoEndpoints) {
				t.Errorf("again: %q, before %q", again.AlsoEndpoints, p.AlsoEndpoints)
			}
		})
	}
}

// A store test keeps neither the time limits, nor the endpoint, nor the verdict of an assumed profile.
func TestSaveProfileOverAnAssumedOne(t *testing.T) {
	for name, edit := range map[string]func(*guard.Profile){
		"a quick test":     func(*guard.Profile) {},
		"another endpoint": func(p *guard.Profile) { p.Endpoint = "minio:9000" },
		"a failure":        func(p *guard.Profile) { p.Pass = false },
	} {
		t.Run(name, func(t *testing.T) {
			assumed := testProfile()
			assumed.LimitedWrites = true
			assumed.Proven = time.Time{}
			tested := testProfile()
			tested.TimeLimited = false
			edit(&tested)
			s := mems3.New()
			for i, p := range []guard.Profile{assumed, tested} {
				if _, err := newGuard(s).SaveProfile(t.Context(), profileToken(t, int64(i+1)), "", p); err != nil {
					t.Fatal(err)
				}
			}
			got, err := guard.ParseProfile([]byte(s.Body(".s3fence/profile.json")))
			got.WriteID = tested.WriteID
			if err != nil || !reflect.DeepEqual(got, tested) {
				t.Errorf("saved %+v, %v, want %+v", got, err, tested)
			}
		})
	}
}
