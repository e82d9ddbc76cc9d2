package engine_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

func TestProfileText(t *testing.T) {
	want := testProfile()
	text, err := want.MarshalText()
	if err != nil {
		t.Fatal(err)
	}
	got, err := engine.ParseProfile(text)
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, %v", got, err)
	}
	for n := range len(text) - 2 { // the last are a brace and a newline
		if p, err := engine.ParseProfile(text[:n]); err == nil {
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
		if p, err := engine.ParseProfile(bytes.Replace(text, []byte(old), []byte(with), 1)); err == nil {
			t.Errorf("with %s it parses, as %+v", with, p)
		}
	}
	want.TimeLimited = false // writers that predate limits may read only such a profile
	if text, err := want.MarshalText(); err != nil || !bytes.Contains(text, []byte(`"s3fence_profile": 1`)) {
		t.Errorf("%v: %s", err, text)
	}
	old := bytes.Replace(text, []byte(`"time_limited": true,`), nil, 1)
	if p, err := engine.ParseProfile(old); err != nil || p.TimeLimited || p.WhyUnlimited() != "not proven" {
		t.Errorf("without time_limited: %+v, %v, %q", p, err, p.WhyUnlimited())
	}
	both := bytes.Replace(text, []byte(`"time_limited": true,`), []byte(`"time_limited": true, "time_limited_failed": ["limit-date"],`), 1)
	if p, err := engine.ParseProfile(both); err != nil || p.TimeLimited || p.WhyUnlimited() != "it fails limit-date" {
		t.Errorf("with time_limited and what failed: %+v, %v, %q", p, err, p.WhyUnlimited())
	}
	if why := got.WhyUnlimited(); why != "" {
		t.Errorf("time-limited, and not: %s", why)
	}
	more := bytes.Replace(text, []byte(`"probe": 1`), []byte(`"probe": 1, "new": true`), 1)
	if _, err := engine.ParseProfile(more); err != nil {
		t.Errorf("a new field: %v", err)
	}
}

// A guard with a profile source writes only to a store that it vouches for, and queries it once.
func TestProfileGate(t *testing.T) {
	for name, tt := range map[string]struct {
		p    func(*engine.Profile)
		says string
	}{
		"missing":          {nil, "has not been tested"},
		"passes":           {func(*engine.Profile) {}, ""},
		"fails":            {func(p *engine.Profile) { p.Pass, p.Failed = false, []string{"head-not-torn"} }, "head-not-torn"},
		"another bucket":   {func(p *engine.Profile) { p.Bucket = "other" }, "for the bucket other"},
		"another endpoint": {func(p *engine.Profile) { p.Endpoint = "minio:9000" }, "made at the endpoint minio:9000"},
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
			stored := engine.StoredProfile(s, "root", "127.0.0.1:9000", "mem")
			g := sharing(s, engine.Options{Profile: func(ctx context.Context) (engine.Profile, error) {
				asked++
				return stored(ctx)
			}})
			if asked != 0 {
				t.Error("asked before the first write")
			}
			_, err := g.Put(t.Context(), token(t, 5), "k", engine.Bytes([]byte("a")), nil)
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
			r := wantRefusal(t, err, engine.ErrStoreUnsafe)
			if !strings.Contains(r.Error(), tt.says) || r.URL != "s3://mem/k" || r.Offered.Number != 5 {
				t.Errorf("%v", r)
			}
			want := []engine.Cure{{Kind: engine.CureProve, URL: "s3://mem", Root: "s3://mem/root"}}
			if name == "fails" { // nobody should vouch for it
				want = []engine.Cure{{Kind: engine.CureOtherStore, URL: "s3://mem", Root: "s3://mem/root"}}
			}
			if !slices.Equal(r.Cures, want) {
				t.Errorf("cures: %+v, want %+v", r.Cures, want)
			}
			if got := s.Body("k"); got != "(absent)" {
				t.Errorf("the object holds %q", got)
			}
			_, err = owning(s, engine.Options{Profile: stored}).Claim(t.Context(), ownerToken(t, 5), nil)
			wantRefusal(t, err, engine.ErrStoreUnsafe)
		})
	}
}

// Somebody proves the store while a guard is running: the next write proceeds.
func TestProfileComesLater(t *testing.T) {
	s := mems3.New()
	g := sharing(s, engine.Options{Profile: engine.StoredProfile(s, "", "127.0.0.1:9000", "mem")})
	_, err := g.Put(t.Context(), token(t, 1), "k", engine.Bytes(nil), nil)
	if r := wantRefusal(t, err, engine.ErrStoreUnsafe); r.Cures[0] != (engine.Cure{Kind: engine.CureProve, URL: "s3://mem"}) {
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
	g := sharing(s, engine.Options{
		Backoff: func(int) time.Duration { return 0 },
		Profile: func(context.Context) (engine.Profile, error) {
			if asked++; asked < 3 {
				return engine.Profile{}, errLost
			}
			return testProfile(), nil
		},
	})
	mustPut(t, g, 1, "k", "a", nil) // the error was transient
	g = sharing(s, engine.Options{
		Backoff: func(int) time.Duration { return 0 },
		Profile: func(context.Context) (engine.Profile, error) { return engine.Profile{}, errLost },
	})
	_, err := g.Put(t.Context(), token(t, 2), "k", engine.Bytes(nil), nil)
	if !errors.Is(err, errLost) || engine.ReasonOf(err) != "" {
		t.Errorf("%v", err)
	}
}

// A profile is saved over an older one on a store of MD5 ETags, with no
// settings, no profile, and no warning: its bytes are unique.
func TestSaveProfile(t *testing.T) {
	s := mems3.New()
	var logged bytes.Buffer
	g := engine.New(s, &engine.Options{
		Logger:  slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: slog.LevelWarn})),
		Profile: func(context.Context) (engine.Profile, error) { t.Error("asked"); return engine.Profile{}, nil },
	})
	texts := map[string]bool{}
	for n := int64(1); n <= 3; n++ {
		res, err := g.SaveProfile(t.Context(), profileToken(t, n), "", testProfile())
		if err != nil || s.Newest(res.Key).Metadata[engine.RecordKey] != res.Record.String() {
			t.Fatalf("%+v, %v", res, err)
		}
		texts[s.Body(".s3fence/profile.json")] = true
	}
	if len(texts) != 3 || logged.Len() > 0 {
		t.Errorf("%d texts, logged %s", len(texts), &logged)
	}
	_, err := g.SaveProfile(t.Context(), profileToken(t, 2), "", testProfile())
	wantRefusal(t, err, engine.ErrStale)
}

// A failed run does not hide a passing one: the newest verdict counts, and the newest of the
// other kind stays beside it.
func TestSaveProfilePrevious(t *testing.T) {
	s := mems3.New()
	g := newGuard(s)
	n := int64(0)
	save := func(pass bool, probe int) engine.Profile {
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
		got, err := engine.StoredProfile(s, "", "127.0.0.1:9000", "mem")(t.Context())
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
		if p := save(false, probe).Previous; p == nil || !p.Pass || p.Probe != 2 || p.Previous != nil || p.WriteID == (engine.WriteID{}) {
			t.Errorf("before run %d it was %+v", probe, p)
		}
	}
	if p := save(true, 5).Previous; p == nil || p.Pass || p.Probe != 4 || !slices.Equal(p.Failed, []string{"create-race"}) || p.Previous != nil {
		t.Errorf("before the last it was %+v", p)
	}
	other := testProfile()
	other.Endpoint = "minio:9000"
	other.ETagKinds["none"] = engine.ETagUnique // more than was found at the other endpoint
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
	g := engine.New(unreadable{mem}, &engine.Options{Backoff: func(int) time.Duration { return 0 }})
	if _, err := newGuard(mem).SaveProfile(t.Context(), profileToken(t, 1), "", testProfile()); err != nil {
		t.Fatal(err)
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
	save := func(s engine.Store, n int64, pass bool) {
		t.Helper()
		p := testProfile()
		p.Probe = int(n)
		if p.Pass = pass; !pass {
			p.Failed, p.TimeLimited = []string{"create-race"}, false
		}
		if _, err := engine.New(s, nil).SaveProfile(t.Context(), profileToken(t, n), "", p); err != nil {
			t.Fatal(err)
		}
	}
	save(mem, 1, true)
	save(&overtaken{Store: mem, by: func() { save(mem, 2, false) }}, 3, true)
	p, err := engine.ParseProfile([]byte(mem.Body(".s3fence/profile.json")))
	if err != nil || !p.Pass || p.Probe != 3 || p.Previous == nil || p.Previous.Probe != 2 || p.Previous.Pass {
		t.Errorf("%+v, before it %+v, %v", p, p.Previous, err)
	}
}

// An overtaken store lets another write land before its first PUT.
type overtaken struct {
	engine.Store
	by func()
}

func (o *overtaken) Put(ctx context.Context, key string, r engine.PutRequest) (engine.PutResult, error) {
	if o.by != nil {
		by := o.by
		o.by = nil
		by()
	}
	return o.Store.Put(ctx, key, r)
}

// An unreadable store answers no GET.
type unreadable struct{ engine.Store }

func (unreadable) Get(context.Context, string, engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	return engine.Object{}, nil, errLost
}

// TestProfileOfTwoNames: proving a store under a second name keeps the first if the new
// findings held there too.
func TestProfileOfTwoNames(t *testing.T) {
	const first, second = "127.0.0.1:9000", "Balancer:443"
	for name, tt := range map[string]struct {
		old, p func(*engine.Profile)
		keeps  bool
	}{
		"the same":          {nil, nil, true},
		"less":              {nil, func(p *engine.Profile) { p.TimeLimited, p.ETagKinds = false, nil }, true},
		"one more limit":    {nil, func(p *engine.Profile) { p.Limits = append(p.Limits, "versions") }, true},
		"fails now":         {nil, func(p *engine.Profile) { p.Pass, p.Failed = false, []string{"x"} }, true},
		"failed before":     {func(p *engine.Profile) { p.Pass, p.Failed = false, []string{"x"} }, nil, false},
		"more time-limited": {func(p *engine.Profile) { p.TimeLimited = false }, nil, false},
		"unique ETags":      {nil, func(p *engine.Profile) { p.UniqueETags = true }, false},
		"unique with KMS":   {func(p *engine.Profile) { p.ETagKinds = map[string]engine.ETagKind{"aws:kms": engine.ETagRepeatable} }, nil, false},
		"a limit less":      {nil, func(p *engine.Profile) { p.Limits = nil }, false},
		"another bucket":    {func(p *engine.Profile) { p.Bucket = "other" }, nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := mems3.New()
			save := func(n int64, endpoint string, change func(*engine.Profile)) engine.Profile {
				p := testProfile()
				p.Endpoint = endpoint
				if change != nil {
					change(&p)
				}
				if _, err := newGuard(s).SaveProfile(t.Context(), profileToken(t, n), "", p); err != nil {
					t.Fatal(err)
				}
				saved, err := engine.ParseProfile([]byte(s.Body(engine.RootKey("", "profile.json"))))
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
			if r := wantRefusal(t, err, engine.ErrStoreUnsafe); tt.keeps && !strings.Contains(r.Detail, "at the endpoint Balancer:443 and 127.0.0.1:9000, but this one is elsewhere") {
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
	for name, edit := range map[string]func(*engine.Profile){
		"a quick test":     func(*engine.Profile) {},
		"another endpoint": func(p *engine.Profile) { p.Endpoint = "minio:9000" },
		"a failure":        func(p *engine.Profile) { p.Pass = false },
	} {
		t.Run(name, func(t *testing.T) {
			assumed := testProfile()
			assumed.LimitedWrites = true
			assumed.Proven = time.Time{}
			tested := testProfile()
			tested.TimeLimited = false
			edit(&tested)
			s := mems3.New()
			for i, p := range []engine.Profile{assumed, tested} {
				if _, err := newGuard(s).SaveProfile(t.Context(), profileToken(t, int64(i+1)), "", p); err != nil {
					t.Fatal(err)
				}
			}
			got, err := engine.ParseProfile([]byte(s.Body(".s3fence/profile.json")))
			got.WriteID = tested.WriteID
			if err != nil || !reflect.DeepEqual(got, tested) {
				t.Errorf("saved %+v, %v, want %+v", got, err, tested)
			}
		})
	}
}

// profileWith returns the text of a passing profile of the bucket mem at the endpoint here, with more fields.
func profileWith(more string) string {
	return fmt.Sprintf(`{"s3fence_profile":1,"endpoint":"here","bucket":"mem","verdict":"pass","probe":1,"write_id":"%s"%s}`, engine.WriteID{1}, more)
}

// Findings survive the text, and so does exactly one earlier profile.
func TestProfileFindingsInItsText(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		plain := engine.Profile{Endpoint: "here", Bucket: "mem", Pass: true, Probe: 1, WriteID: engine.WriteID{1}}
		want := plain
		want.UniqueETags, want.CompletesAfterChange, want.Previous = true, true, &plain
		got, err := engine.ParseProfile([]byte(profileWith(`,"unique_etags":true,"completes_after_change":true,"previous":` + profileWith(`,"previous":`+profileWith("")))))
		e.is(err, nil)
		e.deeplyEqual(got, want)

		got.Previous.Previous = &plain
		text, err := got.MarshalText()
		e.is(err, nil)
		e.deeplyEqual(strings.Count(string(text), "previous"), 1)
		got, err = engine.ParseProfile(text)
		e.is(err, nil)
		e.deeplyEqual(got, want)

		got.Previous.Proven = time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC) // JSON has no such year
		if _, err := got.MarshalText(); err == nil {
			e.Error("the earlier profile was dropped")
		}
	})
}

// What fails is not overlooked, even in a profile that was edited.
func TestProfileEditedByHand(t *testing.T) {
	if p, err := engine.ParseProfile([]byte(profileWith(`,"limited_writes":true,"limited_writes_failed":["limit-delete"]`))); err != nil || p.LimitedWrites {
		t.Errorf("%+v, %v", p, err)
	}
	if p, err := engine.ParseProfile([]byte(profileWith(`,"limits":"multipart-if-match"`))); !errors.As(err, new(*json.UnmarshalTypeError)) {
		t.Errorf("%+v, %v", p, err)
	}
}

// Vouching overrides every refusal and keeps the findings, but does not hide an outage.
func TestVouchedProfileKeepsFindings(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		for answer, want := range map[error]error{nil: nil, &engine.Refusal{Reason: engine.ErrStoreUnsafe}: nil, engine.ErrDenied: nil, errNoAnswer: errNoAnswer} {
			p, err := engine.VouchedProfile(func(context.Context) (engine.Profile, error) { return engine.Profile{TimeLimited: true}, answer })(e.Context())
			e.is(err, want)
			e.deeplyEqual(p, engine.Profile{TimeLimited: true, Pass: want == nil, LimitedWrites: want == nil})
		}
	})
}

// An object that is no profile, or has over 64 KiB, proves nothing. If it has no fence record, it must be undone first.
func TestProfileThatIsDamaged(t *testing.T) {
	const key = ".s3fence/profile.json"
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		read := engine.StoredProfile(e.store, "", "here", "mem")
		e.overwrite(key, fmt.Sprintf("%65536s", profileWith("")), nil)
		_, err := read(e.Context())
		e.is(err, nil)

		cures := []engine.Cure{engine.Undo, {Kind: engine.CureProve, URL: "s3://mem"}}
		e.overwrite(key, fmt.Sprintf("%65537s", profileWith("")), nil)
		_, err = read(e.Context())
		e.refusedWhole(err, engine.Refusal{Reason: engine.ErrStoreUnsafe, URL: "s3://mem", Detail: "overwritten without s3fence", Cures: cures})

		e.overwrite(key, "{", map[string]string{engine.RecordKey: claimRecord(profileToken(e.T, 1)).String()})
		_, err = read(e.Context())
		e.refusedWhole(err, engine.Refusal{Reason: engine.ErrStoreUnsafe, URL: "s3://mem", Detail: "not a store profile", Cures: cures[1:]})
	})
}

// A brokenOffBodies is a store whose answers to GET break off.
type brokenOffBodies struct{ engine.Store }

func (brokenOffBodies) Get(context.Context, string, engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	return engine.Object{}, io.NopCloser(iotest.ErrReader(errNoAnswer)), nil
}

// A reading that does not come to its end is no verdict on the store.
func TestProfileReadingBreaksOff(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		_, err := engine.StoredProfile(brokenOffBodies{e.store}, "root", "here", "mem")(e.Context())
		e.is(err, errNoAnswer)
		ctx, cancel := context.WithTimeout(e.Context(), time.Millisecond)
		defer cancel()
		_, err = engine.StoredProfile(e.store, "root", "here", "mem")(ctx)
		e.is(err, context.DeadlineExceeded)
	})
}

// Under a root, the hint to test the store names that root. Other advice stays as it is.
func TestProfileCuresUnderARoot(t *testing.T) {
	const key = "team/.s3fence/profile.json"
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		read := engine.StoredProfile(e.store, "team", "here", "mem")
		e.overwrite(key, "{", nil)
		_, err := read(e.Context())
		e.deeplyEqual(wantRefusal(e.T, err, engine.ErrStoreUnsafe).Cures, []engine.Cure{
			engine.Undo,
			{Kind: engine.CureProve, URL: "s3://mem", Root: "s3://mem/team"},
		})

		e.store.Before = always("get", &engine.Refusal{Reason: engine.ErrStoreUnsafe, Cures: []engine.Cure{{Kind: engine.CureAudit}}})
		_, err = read(e.Context())
		e.deeplyEqual(wantRefusal(e.T, err, engine.ErrStoreUnsafe).Cures, []engine.Cure{{Kind: engine.CureAudit}})
	})
}

// A profile is never taken for the orphan of another scope, whatever the kind of the token.
func TestProfileIsNotReplacedByAnExclusiveScope(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		saved, err := e.guard(nil).SaveProfile(e.Context(), profileToken(e.T, 1), "", testProfile())
		e.is(err, nil)
		e.store.Before = func(op, key string) error {
			if key != saved.Key {
				e.Errorf("%s %s", op, key)
			}
			return nil
		}
		_, err = e.guard(nil).SaveProfile(e.Context(), e.token(2), "", testProfile())
		e.is(err, engine.ErrScopeMismatch)
	})
}

// A copied bucket has the profile of its source. Vouching keeps the defects that it lists, and
// none of its merits.
func TestVouchedProfileOfAnotherStore(t *testing.T) {
	const findings = `,"unique_etags":true,"time_limited":true,"completes_after_change":true,"conditional_delete":true,` +
		`"writes_pass_readers":true,"limits":["multipart-if-match"],"etag_kinds":{"none":"unique","aws:kms":"repeatable"}`
	defects := engine.Profile{
		Pass: true, LimitedWrites: true, Limits: []string{"multipart-if-match"},
		ETagKinds: map[string]engine.ETagKind{"aws:kms": engine.ETagRepeatable},
	}
	for _, verdict := range []string{"pass", "fail"} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			e.overwrite(".s3fence/profile.json", profileWith(findings+`,"verdict":"`+verdict+`"`), nil)
			vouched := func(endpoint, bucket string) engine.Profile {
				p, err := engine.VouchedProfile(engine.GlanceProfile(e.store, "", endpoint, bucket))(e.Context())
				e.is(err, nil)
				return p
			}
			e.deeplyEqual(vouched("here", "copy"), defects)
			e.deeplyEqual(vouched("there", "mem"), defects)
			if own := vouched("here", "mem"); !own.UniqueETags || !own.TimeLimited || !own.Pass {
				e.Errorf("of its own profile with the verdict %s it kept %+v", verdict, own)
			}
		})
	}
}

// Token 2's request is delayed. Token 3 may not write identical content meanwhile, since the ETag would stay.
func TestVouchedCopyDoesNotTrustETags(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.overwrite(".s3fence/profile.json", profileWith(`,"unique_etags":true`), nil)
		put := func(number int64, text string) error {
			g := sharing(e.store, engine.Options{Profile: engine.VouchedProfile(engine.GlanceProfile(e.store, "", "here", "copy"))})
			return tryPut(e.T, g, number, "k", text, nil)
		}
		e.is(put(1, "same"), nil)
		e.aheadOfFirst("put", "k", func() { e.is(put(3, "same"), engine.ErrLeaseHeld) })
		e.is(put(2, "older"), nil)
	})
}

func TestProfileSentinels(t *testing.T) {
	for name, tt := range map[string]struct {
		profile                 engine.Profile
		unproven, otherEndpoint bool
	}{
		"another endpoint": {engine.Profile{Endpoint: "there", Bucket: "data", Pass: true}, true, true},
		"another bucket":   {engine.Profile{Endpoint: "here", Bucket: "copy", Pass: true}, true, false},
		"failed":           {engine.Profile{Endpoint: "here", Bucket: "data"}, false, false},
	} {
		err := tt.profile.Check("here", "data")
		if engine.ReasonOf(err) != engine.ErrStoreUnsafe || errors.Is(err, engine.ErrUnproven) != tt.unproven || errors.Is(err, engine.ErrOtherEndpoint) != tt.otherEndpoint {
			t.Errorf("%s: got %#v", name, err)
		}
	}
}

func TestProfileChanges(t *testing.T) {
	for name, tt := range map[string]struct {
		now  engine.Profile
		err  error
		want error
	}{
		"it fails":         {now: engine.Profile{Failed: []string{"create-race"}}, want: engine.ErrStoreUnsafe},
		"it is unreadable": {err: engine.ErrDenied, want: engine.ErrDenied},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := mems3.New()
			saved, unreadable := testProfile(), error(nil)
			warm := sharing(m, engine.Options{Profile: func(context.Context) (engine.Profile, error) { return saved, unreadable }})
			mustPut(t, warm, 1, "k", "ok", nil)
			saved, unreadable = tt.now, tt.err
			time.Sleep(time.Minute + time.Second)
			if _, err := warm.Put(t.Context(), token(t, 2), "k", engine.Bytes([]byte("ok")), nil); !errors.Is(err, tt.want) {
				t.Errorf("%s: got %v, want %v", name, err, tt.want)
			}
		})
	}
}

// hidden answers 404 for existing objects, *n times: a MinIO that has lost its quorum does so
// for half a second.
func hidden(op string, n *int) func(string, string) error {
	return func(o, _ string) error {
		if o == op && *n > 0 {
			*n--
			return engine.ErrNotFound
		}
		return nil
	}
}

// TestProfileHidden: the guard retries a missing profile before it considers the store unproven.
func TestProfileHidden(t *testing.T) {
	for _, c := range []struct {
		hidden int
		found  bool
		after  time.Duration
	}{{0, true, 0}, {1, true, 200 * time.Millisecond}, {3, true, 1200 * time.Millisecond}, {4, false, 1200 * time.Millisecond}} {
		synctest.Test(t, func(t *testing.T) {
			s := mems3.New()
			if _, err := newGuard(s).SaveProfile(t.Context(), profileToken(t, 1), "", testProfile()); err != nil {
				t.Fatal(err)
			}
			n, begin := c.hidden, time.Now()
			s.Before = hidden("get", &n)
			_, err := engine.StoredProfile(s, "", "127.0.0.1:9000", "mem")(t.Context())
			if (err == nil) != c.found || !c.found && engine.ReasonOf(err) != engine.ErrStoreUnsafe {
				t.Errorf("hidden %d times: %v", c.hidden, err)
			}
			if took := time.Since(begin); took != c.after {
				t.Errorf("hidden %d times: it took %v, want %v", c.hidden, took, c.after)
			}
			n, begin = c.hidden, time.Now()
			_, err = engine.GlanceProfile(s, "", "127.0.0.1:9000", "mem")(t.Context())
			if (err == nil) != (c.hidden == 0) || time.Since(begin) != 0 {
				t.Errorf("hidden %d times, at a glance: %v after %v", c.hidden, err, time.Since(begin))
			}
		})
	}
}

// TestProfileNoBucket: a missing bucket causes no wait.
func TestProfileNoBucket(t *testing.T) {
	s := mems3.New()
	asked := 0
	s.Before = func(string, string) error {
		asked++
		return engine.ErrNoBucket
	}
	_, err := engine.StoredProfile(s, "", "127.0.0.1:9000", "mem")(t.Context())
	if !errors.Is(err, engine.ErrNoBucket) || asked != 1 {
		t.Errorf("asked %d times: %v", asked, err)
	}
}
