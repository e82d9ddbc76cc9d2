package audit_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/internal/audit"
	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
	"github.com/s3fence/s3fence/internal/testhelp/sharedscope"
	"github.com/s3fence/s3fence/internal/testhelp/unconverted"
)

func newGuard(m *mems3.Store) *engine.Guard { return engine.New(m, nil) }

func token(t testing.TB, id engine.IssuerID, scope string, n int64) engine.Token {
	t.Helper()
	tok, err := engine.NewToken(id, scope, n)
	if err != nil {
		t.Fatal(err)
	}
	return tok
}

// mustPut writes as a scope did that owns no prefix, so that the key's versions are all that the bucket has.
func mustPut(t testing.TB, m *mems3.Store, key string, n int64) {
	t.Helper()
	unconverted.Put(t, m, key, "guarded", unconverted.Record(issuer, scope, n))
}

func kinds(fs []audit.Finding) string {
	var ks []string
	for _, f := range fs {
		ks = append(ks, fmt.Sprintf("%s %s", f.Severity, f.Kind))
	}
	return strings.Join(ks, ", ")
}

// Each kind of tampering produces its own finding and no other.
func TestKinds(t *testing.T) {
	with := func(change func(*engine.Record)) func(*mems3.Store) {
		return func(m *mems3.Store) {
			r := record(60)
			change(&r)
			plant(m, "k", r)
		}
	}
	for name, tt := range map[string]struct {
		plant  func(m *mems3.Store)
		want   string
		detail string
		newest string // if only the newest versions are visible; "" means want
	}{
		"nothing": {plant: func(*mems3.Store) {}},
		"never fenced": {
			plant:  func(m *mems3.Store) { m.Overwrite("other", "x", nil) },
			want:   "violation unfenced",
			detail: "it carries no fence record: any write may replace it",
		},
		"written over": {
			plant:  func(m *mems3.Store) { m.Overwrite("k", "x", nil); m.Overwrite("k", "y", nil) },
			want:   "violation unfenced",
			detail: "it was overwritten without s3fence, and the number is lost: token 49 (scope nightly/report) (2 versions, to 3)",
		},
		"record edited": {
			plant: func(m *mems3.Store) {
				m.Overwrite("k", "x", map[string]string{engine.RecordKey: record(60).String()[1:]})
			},
			want:   "violation corrupt-record",
			detail: `corrupt fence record: does not begin with "r1:"`,
		},
		"ledger edited": {
			plant: func(m *mems3.Store) {
				m.Overwrite("k", "x", map[string]string{engine.RecordKey: record(60).String(), rules.RecentKey: "l1:00000000::::00000000"})
			},
		},
		"went down": {
			plant:  func(m *mems3.Store) { plant(m, "k", record(47)) },
			want:   "violation number-went-down",
			detail: "the number went down: 47 was written after 49 (scope nightly/report)",
			newest: "none",
		},
		"sequence went down": {
			plant: func(m *mems3.Store) {
				r := record(60)
				r.Sequence = 3
				plant(m, "k", r)
				r.Sequence = 2
				plant(m, "k", r)
			},
			want:   "violation number-went-down",
			detail: "the number went down: 60.2 was written after 60.3 (scope nightly/report)",
			newest: "none",
		},
		"same number": {
			plant:  func(m *mems3.Store) { plant(m, "k", record(49)) },
			want:   "violation same-number",
			newest: "none",
		},
		"copied": {
			plant: func(m *mems3.Store) {
				ws := m.Written("k")
				m.Overwrite("k", "guarded", ws[len(ws)-1].Metadata)
			},
			want:   "warning same-number",
			detail: "the write with token 49 (scope nightly/report) appears twice: it was copied without s3fence",
			newest: "none",
		},
		"another issuer": {
			plant:  with(func(r *engine.Record) { r.Issuer = second }),
			want:   "warning mixed-issuer",
			newest: "none",
		},
		"an issuer comes back": {
			plant: func(m *mems3.Store) {
				with(func(r *engine.Record) { r.Issuer = second })(m)
				plant(m, "k", record(61))
			},
			want:   "warning mixed-issuer, violation mixed-issuer",
			newest: "none",
		},
		"another scope": {
			plant:  with(func(r *engine.Record) { r.Issuer, r.Scope = second, "other" }),
			want:   "warning mixed-scope",
			newest: "none",
		},
		"a scope comes back": {
			plant: func(m *mems3.Store) {
				with(func(r *engine.Record) { r.Issuer, r.Scope = second, "other" })(m)
				plant(m, "k", record(61))
			},
			want:   "warning mixed-scope, violation mixed-scope",
			newest: "none",
		},
		"deleted": {
			plant:  func(m *mems3.Store) { m.Remove("k") },
			want:   "violation fence-lost",
			detail: "it was deleted without s3fence, and the number with it: token 49 (scope nightly/report)",
			newest: "none",
		},
		"deleted twice": {
			plant:  func(m *mems3.Store) { m.Remove("k"); m.Remove("k") },
			want:   "violation fence-lost",
			detail: "it was deleted without s3fence, and the number with it: token 49 (scope nightly/report); 2 delete markers cover it",
			newest: "none",
		},
		"deleted and written again": {
			plant:  func(m *mems3.Store) { m.Remove("k"); plant(m, "k", record(60)) },
			want:   "warning fence-lost",
			newest: "none",
		},
		"deleted and set back": {
			plant:  func(m *mems3.Store) { m.Remove("k"); plant(m, "k", record(3)) },
			want:   "warning fence-lost, violation number-went-down",
			newest: "none",
		},
		"written over and deleted": {
			plant:  func(m *mems3.Store) { m.Overwrite("k", "x", nil); m.Remove("k") },
			want:   "violation fence-lost, warning unfenced",
			newest: "none",
		},
		"went down under an overwriting": {
			plant: func(m *mems3.Store) { m.Overwrite("k", "x", nil); plant(m, "k", record(48)) },
			want:  "warning unfenced, violation number-went-down", newest: "none",
		},
		"never fenced and deleted": {
			plant:  func(m *mems3.Store) { m.Overwrite("other", "x", nil); m.Remove("other") },
			want:   "info unfenced",
			newest: "none",
		},
		"another scope's fence": {
			plant:  func(m *mems3.Store) { plant(m, ".s3fence/scopes/other.json", record(60)) },
			want:   "violation mixed-scope",
			detail: "it should be the fence of another scope, but belongs to scope nightly/report",
		},
		"an unfenced scope fence":     {plant: func(m *mems3.Store) { m.Overwrite("p/.s3fence/scopes/other.json", "x", nil) }, want: "violation unfenced"},
		"an unfenced profile":         {plant: func(m *mems3.Store) { m.Overwrite(".s3fence/profile.json", "x", nil) }, want: "violation unfenced"},
		"own, without a record":       {plant: func(m *mems3.Store) { m.Overwrite("p/.s3fence/notes", "x", nil) }, want: "info unfenced"},
		"left by doctor":              {plant: func(m *mems3.Store) { plant(m, ".s3fence/probe-1/x", record(1)) }, want: "info unfenced"},
		"not own, though it looks so": {plant: func(m *mems3.Store) { m.Overwrite("x.s3fence/notes", "x", nil) }, want: "violation unfenced"},
	} {
		for _, lists := range []bool{true, false} {
			for _, v := range []engine.Versioning{engine.VersioningOn, engine.VersioningOff} {
				m := bucket(v)
				m.ListsMetadata = lists
				mustPut(t, m, "k", 48)
				mustPut(t, m, "k", 49)
				tt.plant(m)
				sum, fs := run(t, m, audit.Options{})
				want := tt.want
				if v == engine.VersioningOff {
					if tt.newest == "none" {
						want = ""
					} else if tt.newest != "" {
						want = tt.newest
					}
				}
				if got := kinds(fs); got != want {
					t.Errorf("%s (lists %t, versioning %d): found %q, want %q", name, lists, v, got, want)
					continue
				}
				if tt.detail != "" && v == engine.VersioningOn && fs[0].Detail != tt.detail {
					t.Errorf("%s: %q", name, fs[0].Detail)
				}
				if lists && sum.Heads != 0 || !lists && sum.Heads == 0 && sum.Versions > 0 || sum.WithVersions != (v == engine.VersioningOn) {
					t.Errorf("%s: %+v", name, sum)
				}
				total := int64(0)
				for _, n := range sum.Findings {
					total += n
				}
				if total != int64(len(fs)) || sum.Violations+sum.Warnings+sum.Infos != total {
					t.Errorf("%s: %+v with %d findings", name, sum, len(fs))
				}
			}
		}
	}
}

// The fields of a finding.
func TestFinding(t *testing.T) {
	m := bucket(engine.VersioningOn)
	mustPut(t, m, "k", 49)
	plant(m, "k", record(47))
	_, fs := run(t, m, audit.Options{})
	f := fs[0]
	if len(fs) != 1 || f.VersionID != "2" || *f.Record != record(47) || f.Other.Number != 49 || f.Key != "k" {
		t.Errorf("%+v", f)
	}
	if want := "violation: number-went-down: s3://mem/k (version 2): the number went down: 47 was written after 49 (scope nightly/report)"; f.String() != want {
		t.Errorf("%s", f)
	}
}

func TestAdopted(t *testing.T) {
	m := bucket(engine.VersioningOn)
	m.Overwrite("k", "theirs", nil)
	g := newGuard(m)
	if _, err := g.MakeExclusive(t.Context(), scope, engine.ExclusiveOptions{Issuer: issuer, Owns: []string{m.URL("")}}); err != nil {
		t.Fatal(err)
	}
	tok, _ := token(t, issuer, scope, 5).Exclusive(g.Home())
	_, err := g.Adopt(t.Context(), tok, "k", nil)
	if err := errors.Join(err, g.Release(t.Context())); err != nil {
		t.Fatal(err)
	}
	o := audit.Options{Prefix: "k"}
	if _, fs := run(t, m, o); kinds(fs) != "info unfenced" || fs[0].Detail != "it is from before the key was adopted" {
		t.Errorf("adopted: %v", fs)
	}
	unconverted.Put(t, m, "k", "theirs", unconverted.Record(second, scope, 2))
	if _, fs := run(t, m, o); kinds(fs) != "warning mixed-issuer, info unfenced" {
		t.Errorf("adopted from another issuer: %v", fs)
	}
}

// counters hold each scope's issuer and last issued number.
type counters map[string]*struct {
	id    engine.IssuerID
	n     int64
	asked int
}

func (c counters) counter(_ context.Context, scope string) (engine.IssuerID, int64, error) {
	s := c[scope]
	if s == nil {
		return engine.IssuerID{}, 0, fmt.Errorf("%w: no such scope", engine.ErrIssuerRefuses)
	}
	s.asked++
	return s.id, s.n, nil
}

func newCounters() counters {
	c := make(counters)
	c[scope] = &struct {
		id    engine.IssuerID
		n     int64
		asked int
	}{id: issuer}
	return c
}

func TestCounter(t *testing.T) {
	m := bucket(engine.VersioningOn)
	for n := range int64(3) {
		mustPut(t, m, "a", 10*n+10)
		mustPut(t, m, "b", 10*n+11)
	}
	c := newCounters()
	c[scope].n = 31
	o := audit.Options{Counter: c.counter}
	if _, fs := run(t, m, o); len(fs) != 0 || c[scope].asked != 1 {
		t.Errorf("found %v after %d readings", fs, c[scope].asked)
	}

	// The counter moves while the audit runs.
	c[scope].n, c[scope].asked = 30, 0
	o.Counter = func(ctx context.Context, scope string) (engine.IssuerID, int64, error) {
		id, n, err := c.counter(ctx, scope)
		c[scope].n = 31
		return id, n, err
	}
	if _, fs := run(t, m, o); len(fs) != 0 || c[scope].asked != 2 {
		t.Errorf("found %v after %d readings", fs, c[scope].asked)
	}

	// The counter was rolled back. Each key is reported once.
	c[scope].n = 15
	o.Counter = c.counter
	_, fs := run(t, m, o)
	if kinds(fs) != "violation above-counter, violation above-counter" || fs[1].Record.Number != 31 ||
		fs[1].Detail != "token 31 is higher than the counter of scope nightly/report ever issued: it is at 15" {
		t.Errorf("found %v", fs)
	}

	// The counter was recreated.
	c[scope].id = second
	if _, fs = run(t, m, o); kinds(fs) != "warning mixed-issuer, warning mixed-issuer" || fs[0].Record.Number != 30 {
		t.Errorf("found %v", fs)
	}

	// There is no counter.
	delete(c, scope)
	if _, fs = run(t, m, o); kinds(fs) != "warning no-counter" {
		t.Errorf("found %v", fs)
	}

	o.Counter = func(ctx context.Context, _ string) (engine.IssuerID, int64, error) {
		return engine.IssuerID{}, 0, ctx.Err()
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := audit.Run(ctx, m, &o, nil); !errors.Is(err, context.Canceled) {
		t.Errorf("canceled: %v", err)
	}
}

func TestScopeFence(t *testing.T) {
	m := bucket(engine.VersioningOff)
	g := newGuard(m)
	mustPut(t, m, "data/k", 48)
	o := audit.Options{Prefix: "data/", Fence: g.Claimed}
	if _, fs := run(t, m, o); len(fs) != 0 {
		t.Errorf("no claim: %v", fs)
	}
	unconverted.Claim(t, m, record(48))
	mustPut(t, m, "data/l", 52) // such a scope needed no claim
	if _, fs := run(t, m, o); len(fs) != 0 {
		t.Errorf("claimed: %v", fs)
	}
	m.Overwrite(engine.ScopeFenceKey("", scope), "x", nil)
	if _, fs := run(t, m, o); kinds(fs) != "violation unfenced" || fs[0].Key != engine.ScopeFenceKey("", scope) {
		t.Errorf("overwritten: %v", fs)
	}
	if _, fs := run(t, m, audit.Options{Fence: g.Claimed}); kinds(fs) != "violation unfenced" {
		t.Errorf("overwritten, and walked: %v", fs)
	}
}

func TestTombstone(t *testing.T) {
	m := bucket(engine.VersioningOn)
	mustPut(t, m, "k", 48)
	unconverted.Tombstone(t, m, "k", record(49))
	if _, fs := run(t, m, audit.Options{}); kinds(fs) != "info tombstone" {
		t.Errorf("found %v", fs)
	}
	mustPut(t, m, "k", 50)
	if _, fs := run(t, m, audit.Options{}); len(fs) != 0 {
		t.Errorf("written again: %v", fs)
	}
}

func TestUploads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := bucket(engine.VersioningOff)
		begin := func(key string) {
			if _, err := m.CreateUpload(t.Context(), key, engine.UploadRequest{}); err != nil {
				t.Fatal(err)
			}
		}
		begin("p/old")
		time.Sleep(time.Hour)
		begin("p/young")
		begin("q/other")
		time.Sleep(23 * time.Hour)
		o := audit.Options{Prefix: "p/", StartAfter: "z"}
		sum, fs := run(t, m, o)
		if kinds(fs) != "warning leftover-upload" || fs[0].Key != "p/old" || fs[0].UploadID == "" || sum.Uploads != 2 {
			t.Errorf("found %v, %+v", fs, sum)
		}
		o.OlderThan = time.Hour
		if _, fs = run(t, m, o); kinds(fs) != "warning leftover-upload, warning leftover-upload" || fs[1].Aborted {
			t.Errorf("found %v", fs)
		}
		o.OlderThan, o.AbortUploads = 24*time.Hour, true
		if sum, fs = run(t, m, o); sum.Aborted != 1 || !fs[0].Aborted {
			t.Errorf("found %v, %+v", fs, sum)
		}
		begin("p/now")
		o.OlderThan = -1
		if sum, _ = run(t, m, o); sum.Aborted != 2 {
			t.Errorf("%+v", sum)
		}
		left := 0
		for up := range m.Uploads(t.Context(), "") {
			left++
			if up.Key != "q/other" {
				t.Errorf("left: %s", up.Key)
			}
		}
		if left != 1 {
			t.Errorf("%d left", left)
		}
		o.Prefix, o.NoUploads = "", true
		if sum, fs = run(t, m, o); len(fs) != 0 || sum.Uploads != 0 {
			t.Errorf("left out: %v, %+v", fs, sum)
		}
	})
}

// An audit resumes where it stopped, and the two parts add up to a full audit.
func TestResume(t *testing.T) {
	m := bucket(engine.VersioningOn)
	for i := range 50 {
		for n := range int64(1 + i%3) {
			mustPut(t, m, fmt.Sprintf("k%02d", i), n+1)
		}
		if i%5 == 0 {
			m.Overwrite(fmt.Sprintf("k%02d", i), "x", nil)
		}
	}
	whole, all := run(t, m, audit.Options{})
	enough := errors.New("enough")
	for stop := range all {
		var first []audit.Finding
		sum, err := audit.Run(t.Context(), m, nil, func(f audit.Finding) error {
			if len(first) == stop {
				return enough
			}
			first = append(first, f)
			return nil
		})
		if !errors.Is(err, enough) || sum.Complete || sum.LastKey >= all[stop].Key {
			t.Fatalf("%v, %+v", err, sum)
		}
		rest, then := run(t, m, audit.Options{StartAfter: sum.LastKey})
		if sum.Objects+rest.Objects != whole.Objects || rest.LastKey != whole.LastKey {
			t.Errorf("%d and %d objects of %d", sum.Objects, rest.Objects, whole.Objects)
		}
		if !slices.EqualFunc(append(first, then...), all, func(a, b audit.Finding) bool { return a.String() == b.String() }) {
			t.Errorf("%v, then %v", first, then)
		}
	}
}

// A transient error causes no missing or duplicate findings.
func TestErrorsThatPass(t *testing.T) {
	for _, v := range []engine.Versioning{engine.VersioningOn, engine.VersioningOff, engine.VersioningUnknown} {
		m := bucket(v)
		for i := range 8 {
			key := fmt.Sprintf("k%d", i)
			for n := range int64(4) {
				mustPut(t, m, key, n+1)
			}
			m.Overwrite(key, "x", nil)
		}
		want, all := run(t, m, audit.Options{})
		flaky := &flakyStore{Store: m, each: 3, grow: 1}
		var requests atomic.Int64 // HEADs run beside the listing
		m.Before = func(op, _ string) error {
			if n := requests.Add(1); op == "head" && n%3 == 0 {
				return errors.New("connection reset by peer")
			}
			return nil
		}
		got, fs := run(t, flaky, audit.Options{})
		if got.Objects != want.Objects || got.Versions != want.Versions || kinds(fs) != kinds(all) || flaky.failed == 0 {
			t.Errorf("%d: %+v after %d errors, want %+v", v, got, flaky.failed, want)
		}
		m.Before = nil
		flaky.each, flaky.grow = 1, 0
		if sum, err := audit.Run(t.Context(), flaky, &audit.Options{Backoff: func(int) time.Duration { return 0 }}, nil); !errors.Is(err, errFlaky) || sum.LastKey != "" {
			t.Errorf("%v, %+v", err, sum)
		}
	}
}

func TestThrottled(t *testing.T) {
	for failures, want := range map[int64]error{40: nil, 60: engine.ErrThrottled} {
		m := bucket(engine.VersioningOff)
		mustPut(t, m, "k", 1)
		var requests atomic.Int64
		m.Before = func(op, _ string) error {
			if op == "list" && requests.Add(1) <= failures {
				return engine.ErrThrottled
			}
			return nil
		}
		if _, err := audit.Run(t.Context(), m, &audit.Options{Backoff: func(int) time.Duration { return 0 }}, nil); !errors.Is(err, want) {
			t.Errorf("throttled %d times: %v", failures, err)
		}
	}
}

var errFlaky = errors.New("503")

// A flakyStore ends each listing with an error after a few entries.
type flakyStore struct {
	engine.Store
	each, grow, failed int
}

func (f *flakyStore) List(ctx context.Context, o engine.ListOptions) iter.Seq2[engine.Listed, error] {
	return func(yield func(engine.Listed, error) bool) {
		n := 0
		for l, err := range f.Store.List(ctx, o) {
			if n++; n%f.each == 0 {
				f.each += f.grow // otherwise a longer history would never make progress
				f.failed++
				yield(engine.Listed{}, errFlaky)
				return
			}
			if !yield(l, err) {
				return
			}
		}
	}
}

// inBubble runs f on a simulated clock.
func inBubble(t *testing.T, f func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, f)
}

// A hugeStore lists objects without storing them.
type hugeStore struct {
	mems3.Stub
	keys, versions int
	record         func(key, version int) string
}

func (hugeStore) Settings(context.Context) (engine.Settings, error) {
	return engine.Settings{Versioning: engine.VersioningOn}, nil
}

func (hugeStore) URL(key string) string { return "s3://huge/" + key }

func (h hugeStore) List(_ context.Context, _ engine.ListOptions) iter.Seq2[engine.Listed, error] {
	return func(yield func(engine.Listed, error) bool) {
		for k := range h.keys {
			for v := range h.versions {
				l := engine.Listed{Key: fmt.Sprintf("key-%09d", k), Version: engine.Version{
					ID: fmt.Sprintf("version-%09d", h.versions-v), Latest: v == 0, LastModified: time.Unix(int64(h.versions-v), 0),
				}}
				l.Metadata = map[string]string{engine.RecordKey: h.record(k, h.versions-v)}
				if !yield(l, nil) {
					return
				}
			}
		}
	}
}

func (h hugeStore) Uploads(context.Context, string) iter.Seq2[engine.Upload, error] {
	return func(yield func(engine.Upload, error) bool) {
		for k := range h.keys {
			if !yield(engine.Upload{Key: fmt.Sprintf("up-%09d", k), ID: "u", Initiated: time.Unix(1, 0)}, nil) {
				return
			}
		}
	}
}

// Memory use does not grow with the number of objects, versions, findings or scopes. The same
// holds for the page.
func TestConstantMemory(t *testing.T) {
	live := func() uint64 {
		runtime.GC()
		runtime.GC() // what earlier tests left in a sync.Pool survives the first
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return m.HeapAlloc
	}
	good := func(_, v int) string { return record(int64(v)).String() }
	scopes := func(k, v int) string {
		r := record(int64(v))
		r.Scope = fmt.Sprintf("scope-%d", k)
		return r.String()
	}
	bad := func(k, v int) string {
		r := record(int64(1 + (v*7)%100))
		r.WriteID = engine.WriteID{byte(v), byte(v >> 8)}
		r.Issuer[0] = byte(v % 3)
		return r.String()
	}
	for name, tt := range map[string]struct {
		few, many hugeStore
	}{
		"many objects":            {hugeStore{keys: 3_000, versions: 1, record: good}, hugeStore{keys: 30_000, versions: 1, record: good}},
		"many versions of one":    {hugeStore{keys: 1, versions: 3_000, record: good}, hugeStore{keys: 1, versions: 30_000, record: good}},
		"many findings":           {hugeStore{keys: 1_500, versions: 2, record: bad}, hugeStore{keys: 15_000, versions: 2, record: bad}},
		"many findings at one":    {hugeStore{keys: 1, versions: 3_000, record: bad}, hugeStore{keys: 1, versions: 30_000, record: bad}},
		"many scopes":             {hugeStore{keys: 6_000, versions: 1, record: scopes}, hugeStore{keys: 60_000, versions: 1, record: scopes}},
		"unfenced, many versions": {hugeStore{keys: 1, versions: 3_000, record: func(int, int) string { return "" }}, hugeStore{keys: 1, versions: 30_000, record: func(int, int) string { return "" }}},
	} {
		if testing.Short() && name != "many objects" {
			continue
		}
		held := func(s hugeStore) int64 {
			before := live()
			p := audit.NewPage("s3://huge", &audit.PageOptions{MaxKeys: 100})
			var most uint64
			calls := 0
			var mu sync.Mutex // counters are read concurrently
			measure := func() {
				mu.Lock()
				defer mu.Unlock()
				if calls++; calls%(s.keys*s.versions/3) == 0 {
					most = max(most, live())
				}
			}
			o := &audit.Options{
				History: p.Add,
				Counter: func(context.Context, string) (engine.IssuerID, int64, error) {
					measure()
					return issuer, 1 << 40, nil
				},
				Progress: func(int64, int64) { measure() },
			}
			sum, err := audit.Run(t.Context(), s, o, func(f audit.Finding) error {
				measure()
				p.Found(f)
				return nil
			})
			if err != nil || sum.Versions != int64(s.keys*s.versions) {
				t.Fatalf("%v, %+v", err, sum)
			}
			most = max(most, live())
			if err := p.Write(io.Discard, sum); err != nil {
				t.Fatal(err)
			}
			return int64(most) - int64(before)
		}
		few, many := held(tt.few), held(tt.many)
		t.Logf("%s: %d KiB, and with ten times as many %d KiB", name, few>>10, many>>10)
		// Holding just the keys of 27,000 more would exceed this limit.
		if many > max(few, 0)+1<<20 {
			t.Errorf("%s: %d KiB, and with ten times as many %d KiB", name, few>>10, many>>10)
		}
	}
}

// If the versioning status can't be read, versions are checked if possible. Otherwise the
// summary says so.
func TestVersionsUnknown(t *testing.T) {
	m := bucket(engine.VersioningOn)
	mustPut(t, m, "k", 49)
	plant(m, "k", record(47))
	m.Bucket.Versioning = engine.VersioningUnknown
	if sum, fs := run(t, m, audit.Options{}); kinds(fs) != "violation number-went-down" || !sum.WithVersions || sum.Note != "" {
		t.Errorf("%v, %+v", fs, sum)
	}
	for _, err := range []error{engine.ErrDenied, engine.ErrUnsupported} {
		if sum, fs := run(t, noVersions{m, err}, audit.Options{}); len(fs) != 0 || sum.WithVersions || !strings.Contains(sum.Note, err.Error()) || sum.Objects != 1 {
			t.Errorf("%v, %+v", fs, sum)
		}
	}
	m.Bucket.Versioning = engine.VersioningOn
	if _, err := audit.Run(t.Context(), noVersions{m, engine.ErrDenied}, nil, nil); !errors.Is(err, engine.ErrDenied) {
		t.Errorf("where they are known to be kept: %v", err)
	}
	if sum, fs := run(t, noVersions{m, engine.ErrDenied}, audit.Options{NewestOnly: true}); len(fs) != 0 || sum.WithVersions {
		t.Errorf("the newest only: %v, %+v", fs, sum)
	}
}

// noVersions is a store that lists no versions.
type noVersions struct {
	engine.Store
	err error
}

func (s noVersions) List(ctx context.Context, o engine.ListOptions) iter.Seq2[engine.Listed, error] {
	if !o.Versions {
		return s.Store.List(ctx, o)
	}
	return func(yield func(engine.Listed, error) bool) { yield(engine.Listed{}, fmt.Errorf("list: %w", s.err)) }
}

// An unreadable version is reported and does not end the audit. Denied access does end it.
func TestUnreadable(t *testing.T) {
	m := bucket(engine.VersioningOff)
	mustPut(t, m, "a", 1)
	mustPut(t, m, "b", 1)
	mustPut(t, m, "c", 1)
	answer := engine.ErrRejected
	m.Before = func(op, key string) error {
		if op == "head" && key == "b" {
			return answer
		}
		return nil
	}
	if sum, fs := run(t, m, audit.Options{}); kinds(fs) != "warning unreadable" || sum.Objects != 3 {
		t.Errorf("%v, %+v", fs, sum)
	}
	answer = engine.ErrDenied
	if sum, err := audit.Run(t.Context(), m, nil, nil); !errors.Is(err, engine.ErrDenied) || !strings.Contains(err.Error(), "s3://mem/b") || sum.LastKey != "a" && sum.LastKey != "" {
		t.Errorf("%v, %+v", err, sum)
	}
}

// Objects that are deleted during the audit produce no findings.
func TestGone(t *testing.T) {
	m := bucket(engine.VersioningOff)
	mustPut(t, m, "a", 1)
	mustPut(t, m, "b", 1)
	m.Before = func(op, key string) error {
		if op == "head" && key == "a" {
			m.Remove("a")
		}
		return nil
	}
	if sum, fs := run(t, m, audit.Options{}); len(fs) != 0 || sum.Objects != 1 || sum.LastKey != "b" {
		t.Errorf("%v, %+v", fs, sum)
	}
}

// Only objects that were never fenced are excused by their age.
func TestSince(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := bucket(engine.VersioningOn)
		m.Overwrite("a-old", "x", nil)
		mustPut(t, m, "b-overwritten", 1)
		m.Overwrite("b-overwritten", "x", nil)
		m.Overwrite("c-changed", "x", nil)
		time.Sleep(time.Hour)
		since := time.Now()
		m.Overwrite("c-changed", "y", nil)
		if _, fs := run(t, m, audit.Options{Since: since}); kinds(fs) != "info unfenced, violation unfenced, violation unfenced" {
			t.Errorf("found %v", fs)
		}
		if sum, _ := run(t, m, audit.Options{}); sum.Violations != 3 {
			t.Errorf("by default: %+v", sum)
		}
	})
}

func TestLeftScope(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := bucket(engine.VersioningOn)
		g := newGuard(m)
		mustPut(t, m, "deleted", 1)
		mustPut(t, m, "overwritten", 1)
		unconverted.Tombstone(t, m, "tombstone", record(1))
		m.Remove("deleted")
		m.Overwrite("overwritten", "x", nil)
		o := audit.Options{Fence: g.Claimed, Counter: func(context.Context, string) (engine.IssuerID, int64, error) {
			return engine.IssuerID{}, 0, engine.ErrIssuerRefuses
		}}
		if _, fs := run(t, m, o); kinds(fs) != "violation fence-lost, warning no-counter, violation unfenced, info tombstone" {
			t.Errorf("before: %v", fs)
		}
		if _, err := g.Leave(t.Context(), "", scope, issuer); err != nil {
			t.Fatal(err)
		}
		if _, fs := run(t, m, o); kinds(fs) != "info unfenced, warning tombstone" {
			t.Errorf("after: %v", fs)
		}
	})
}

func TestScopesWithoutACounter(t *testing.T) {
	m := bucket(engine.VersioningOn)
	mustPut(t, m, "counted", 1)
	for _, run := range []int64{100, 41} {
		tok, _ := engine.Number{Run: run, Attempt: 2}.Token("site", "")
		plant(m, "numbered", engine.Record{Issuer: tok.Issuer(), Scope: "site", Number: tok.Number(), Sequence: 1, State: engine.Live})
	}
	m.Overwrite(engine.ScopeKey("", "claims", "site"), "{}", nil)
	_, fs := run(t, m, audit.Options{Counter: func(_ context.Context, name string) (engine.IssuerID, int64, error) {
		if name != scope {
			t.Errorf("it asked for the counter of %s", name)
		}
		return engine.IssuerID{}, 0, errors.ErrUnsupported
	}})
	if len(fs) != 1 || fs[0].Detail != "the number went down: 41.2 was written after 100.2 (scope site)" {
		t.Errorf("found %v", fs)
	}
}

// Published sets produce no findings, and files that gc removed are not a lost fence. A
// deleted manifest is.
func TestPublished(t *testing.T) {
	for versioning, want := range map[engine.Versioning]string{
		engine.VersioningOff: "", engine.VersioningOn: "info fence-lost, info fence-lost",
	} {
		t.Run(fmt.Sprint("versioning=", versioning), func(t *testing.T) {
			m := bucket(versioning)
			g := engine.New(m, &engine.Options{Issuer: sharedscope.New(t, m, issuer, scope).Of})
			for n := range int64(3) {
				files := []publish.File{{Name: "a", Open: func() (engine.Body, func() error, error) {
					return engine.Bytes(nil), func() error { return nil }, nil
				}}}
				if _, err := publish.New(front.Guard(g)).Publish(t.Context(), token(t, issuer, scope, n+1), "ds", files, nil); err != nil {
					t.Fatal(err)
				}
			}
			_, fs := run(t, m, audit.Options{})
			if kinds(fs) != "" {
				t.Errorf("found %s: %v", kinds(fs), fs)
			}
			for f, err := range publish.New(front.Guard(g)).Garbage(t.Context(), "ds", &publish.GarbageOptions{Keep: -1}) {
				if err == nil {
					_, err = publish.New(front.Guard(g)).Discard(t.Context(), f)
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			_, fs = run(t, m, audit.Options{})
			if kinds(fs) != want {
				t.Errorf("found %s, want %s: %v", kinds(fs), want, fs)
			}
			for _, f := range fs {
				if !strings.HasPrefix(f.Detail, "a file of a published set was removed, as publish gc does: token ") {
					t.Errorf("%s", f)
				}
			}
			if _, fs = run(t, m, audit.Options{Exclusive: fencesOf(m)}); len(fs) > 0 {
				t.Errorf("with the scope's fence: %v", fs)
			}
			if versioning == engine.VersioningOff {
				return
			}
			// Deleting a file with another write's record, or the manifest, is still a violation.
			plant(m, "ds/data/00000000000000000001-00000000000000000000000000000001/x", record(2))
			m.Remove("ds/data/00000000000000000001-00000000000000000000000000000001/x")
			m.Remove("ds/manifest.json")
			if _, fs = run(t, m, audit.Options{}); kinds(fs) != "violation fence-lost, "+want+", violation fence-lost" {
				t.Errorf("found %s: %v", kinds(fs), fs)
			}
		})
	}
}
