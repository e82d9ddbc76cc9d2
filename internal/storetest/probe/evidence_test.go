package probe

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
)

var (
	faultSeed  = flag.Uint64("faults.seed", 1, "the first seed of TestOneFault")
	faultSeeds = flag.Uint64("faults.seeds", 1, "how many seeds TestOneFault tries for each store")
	faultEvery = flag.Bool("faults.every", false, "run TestFaultAtEveryRequest")
)

type fault = func(r *http.Request, serve handler) (*http.Response, error)

// fails returns a fault that keeps a request from the store. Status 0 breaks the connection.
func fails(status int, code string) fault {
	return func(r *http.Request, _ handler) (*http.Response, error) {
		_, _ = receive(r, time.Second)
		if status == 0 {
			return nil, errReset
		}
		return reject(r, status, code)
	}
}

// applied returns a fault that replaces the store's response with f's.
func applied(f fault) fault {
	return func(r *http.Request, serve handler) (*http.Response, error) {
		if resp, err := serve(r); err == nil {
			_ = resp.Body.Close()
		}
		r.ContentLength = 0
		return f(r, nil)
	}
}

// delays returns a fault that keeps a request from the store for d.
func delays(d time.Duration) fault {
	return func(r *http.Request, serve handler) (*http.Response, error) {
		time.Sleep(d)
		return serve(r)
	}
}

// delaysResponse returns a fault that holds the store's response back for d.
func delaysResponse(d time.Duration) fault {
	return func(r *http.Request, serve handler) (*http.Response, error) {
		defer time.Sleep(d)
		return serve(r)
	}
}

func namesUpload(r *http.Request) bool { return r.URL.Query().Has("uploadId") }

const stall = 26 * time.Second

var faults = map[string]fault{
	"503":              fails(http.StatusServiceUnavailable, "SlowDown"),
	"500":              fails(http.StatusInternalServerError, "InternalError"),
	"408":              fails(http.StatusRequestTimeout, ""),
	"409":              fails(http.StatusConflict, "OperationAborted"),
	"429":              fails(http.StatusTooManyRequests, "TooManyRequests"),
	"RequestTimeout":   fails(http.StatusBadRequest, "RequestTimeout"),
	"reset":            fails(0, ""),
	"applied, 503":     applied(fails(http.StatusServiceUnavailable, "SlowDown")),
	"applied, reset":   applied(fails(0, "")),
	"404":              fails(http.StatusNotFound, "NoSuchKey"),
	"NoSuchUpload":     where(namesUpload, fails(http.StatusNotFound, "NoSuchUpload")),
	"paused request":   delays(time.Second),
	"paused response":  delaysResponse(time.Second),
	"stalled request":  delays(stall),
	"stalled response": delaysResponse(stall),
}

// where injects f into the requests that match.
func where(match func(*http.Request) bool, f fault) fault {
	return func(r *http.Request, serve handler) (*http.Response, error) {
		if match(r) {
			return f(r, serve)
		}
		return serve(r)
	}
}

// matching matches the requests with this method whose URL contains all texts, from the first-th to the last-th.
func matching(first, last int64, method string, texts ...string) func(*http.Request) bool {
	var seen atomic.Int64
	return func(r *http.Request) bool {
		if !strings.HasPrefix(r.Method, method) || slices.ContainsFunc(texts, func(s string) bool { return !strings.Contains(r.URL.String(), s) }) {
			return false
		}
		n := seen.Add(1)
		return first <= n && n <= last
	}
}

const forever = 1 << 62

// An outcome is the result of the store test on a simulated store.
type outcome struct {
	Report
	profile  engine.Profile
	err      error
	requests int64
}

func (o outcome) String() string {
	s := fmt.Sprintf("verdict %q, error %v, profile %+v", o.Verdict, o.err, o.profile)
	for _, c := range o.Checks {
		s += fmt.Sprintf("\n%s %s: %s", c.Verdict, c.Property, c.Got)
	}
	return s
}

// simulate runs the store test of a first use, or only the named checks.
func simulate(t *testing.T, d defect, f fault, checks ...string) (o outcome) {
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int64
		s := &simulated{defect: d, fault: func(r *http.Request, serve handler) (*http.Response, error) {
			requests.Add(1)
			if f == nil {
				return serve(r)
			}
			return f(r, serve)
		}}
		p := newProbe(s.target(), &Options{Quick: true, TimeLimited: true, Overwrites: 5})
		props := slices.DeleteFunc(p.properties(), func(p property) bool { return checks != nil && !slices.Contains(checks, p.name) })
		o.Report, o.err = p.execute(t.Context(), props)
		o.requests = requests.Load()
	})
	o.profile = o.Profile("here", "bucket")
	o.profile.Proven = time.Time{}
	return o
}

// defects has, for each defect, the check that must find it, and whether a profile that passes accounts for it.
var defects = map[defect]struct {
	check     string
	accounted func(engine.Profile) bool
}{
	waitsForever:               {limitSilent, lacksTimeLimits(limitSilent)},
	presignedIgnores:           {limitSigned, lacksTimeLimits(limitSigned)},
	presignedUnverified:        {limitExpired, lacksTimeLimits(limitExpired)},
	lateAccepted:               {limitDate, lacksTimeLimits(limitDate)},
	lateCreates:                {limitCreate, hasLimit(LimitScopes)},
	lateDeletes:                {limitDelete, hasLimit(LimitScopes)},
	createsNotAtomic:           {"create-race", never},
	replacesNotAtomic:          {"replace-race", never},
	decidesBeforeBody:          {"overlapped-uploads", never},
	ifMatchCreates:             {"if-match-missing-refused", never},
	staleReads:                 {"read-after-write", never},
	tornHeads:                  {"head-not-torn", never},
	keysArePaths:               {keysAsGiven, func(p engine.Profile) bool { return p.KeysArePaths }},
	completionCreates:          {"multipart-if-none-match", hasLimit(LimitMultipartIfNoneMatch)},
	completionIfMatchCreates:   {"multipart-if-match", hasLimit(LimitMultipartIfMatch)},
	completionIgnoresETag:      {"multipart-if-match", hasLimit(LimitMultipartIfMatch)},
	presignedCompletionIgnores: {limitSigned, lacksTimeLimits(limitSigned)},
	refusedCreates:             {limitCreate, hasLimit(LimitScopes)},
	completionReplaces:         {"multipart-if-match", hasLimit(LimitMultipartIfMatch)},
	completionNotAtomic:        {"multipart-put-race", hasLimit(LimitMultipartRace)},
	completionLosesRecord:      {"multipart-metadata", hasLimit(LimitMultipartMetadata)},
	copySourceIgnored:          {LimitCopySource, hasLimit(LimitCopySource)},
	kmsRepeats:                 {"etag-kind-aws-kms", func(p engine.Profile) bool { return p.ETagKinds["aws:kms"] == engine.ETagRepeatable }},
	deleteIgnores:              {"conditional-delete", func(p engine.Profile) bool { return !p.ConditionalDelete }},
}

func never(engine.Profile) bool { return false }

func hasLimit(limit string) func(engine.Profile) bool {
	return func(p engine.Profile) bool { return slices.Contains(p.Limits, limit) }
}

func lacksTimeLimits(check string) func(engine.Profile) bool {
	return func(p engine.Profile) bool { return slices.Contains(p.LimitedWritesFailed, check) }
}

// wrong reports whether a run with a transient fault has trusted a defect, or has changed a safe store's profile.
func wrong(d defect, clean, got outcome) bool {
	if d == safe {
		return got.err != nil || !reflect.DeepEqual(got.profile, clean.profile)
	}
	return got.Verdict == "" || (got.profile.Pass && !defects[d].accounted(got.profile))
}

// One transient fault at a random request hides no defect, and changes nothing for a safe store. Each seed
// tries the whole store test, and then the defect's own check, whose requests matter most.
func TestOneFault(t *testing.T) {
	kinds := slices.Sorted(maps.Keys(faults))
	for i, d := range append(slices.Sorted(maps.Keys(defects)), safe) {
		t.Run(string(d), func(t *testing.T) {
			t.Parallel()
			scopes := [][]string{nil, {defects[d].check}}
			if d == safe {
				scopes = scopes[:1]
			}
			for _, checks := range scopes {
				clean := simulate(t, d, nil, checks...)
				complete := clean.TimeLimited && clean.LimitedWrites && clean.ConditionalDelete && len(clean.Limits) == 0
				if wrong(d, clean, clean) || (d == safe && !complete) {
					t.Fatalf("without a fault: %v", clean)
				}
				for seed := *faultSeed; seed < *faultSeed+*faultSeeds; seed++ {
					random := rand.New(rand.NewPCG(seed, uint64(i)))
					tried := kinds
					if checks == nil && d != safe {
						tried = []string{kinds[random.IntN(len(kinds))]}
					}
					for _, kind := range tried {
						n := 1 + random.Int64N(clean.requests)
						if got := simulate(t, d, where(matching(n, n, ""), faults[kind]), checks...); wrong(d, clean, got) {
							t.Errorf("-faults.seed %d: %s at request %d: %v", seed, kind, n, got)
						}
					}
				}
			}
		})
	}
}

// Each fault at each request: of every check on a safe store, and of the check that must find a defect.
func TestFaultAtEveryRequest(t *testing.T) {
	if !*faultEvery {
		t.Skip("a long run: ./test long faults")
	}
	sweep := func(d defect, check string) {
		t.Run(string(d)+"/"+check, func(t *testing.T) {
			t.Parallel()
			clean := simulate(t, d, nil, check)
			for kind, f := range faults {
				for n := int64(1); n <= clean.requests; n++ {
					if got := simulate(t, d, where(matching(n, n, ""), f), check); wrong(d, clean, got) {
						t.Errorf("%s at request %d: %v", kind, n, got)
					}
				}
			}
			t.Logf("%d requests", clean.requests)
		})
	}
	for _, prop := range new(probe).properties() {
		sweep(safe, prop.name)
	}
	for d, found := range defects {
		sweep(d, found.check)
	}
}

// allButOne matches all writes to keys with inKey but the first of each moment.
func allButOne(inKey string) func(*http.Request) bool {
	var last atomic.Int64
	return func(r *http.Request) bool {
		now := time.Now().UnixNano()
		return r.Method == http.MethodPut && strings.Contains(r.URL.Path, inKey) && last.Swap(now) == now
	}
}

// These faults hit the very requests that show a defect.
func TestFaultsThatHideADefect(t *testing.T) {
	// The first two presigned PUTs are valid, and the fourth has an old ETag.
	stale := func(times int64) func(*http.Request) bool {
		return matching(4, 3+times, "PUT", "/signed-", "X-Amz-Expires")
	}
	silent := func(times int64) func(*http.Request) bool {
		return matching(1, times, "PUT", "/silent-", "X-Amz-Expires")
	}
	restart := func(r *http.Request, _ handler) (*http.Response, error) {
		_, _ = receive(r, time.Minute-time.Duration(time.Now().Second())*time.Second)
		return nil, errReset
	}
	throttledAtOnce := func(r *http.Request, _ handler) (*http.Response, error) {
		_, _ = receive(r, roundTrip)
		return reject(r, http.StatusServiceUnavailable, "SlowDown")
	}
	for name, tt := range map[string]struct {
		defect defect
		fault  fault
	}{
		"a stalled body gets 503":      {waitsForever, where(silent(1), faults["503"])},
		"a stalled body is reset":      {waitsForever, where(silent(1), faults["reset"])},
		"a restart ends both bodies":   {waitsForever, where(silent(2), restart)},
		"both bodies are throttled":    {waitsForever, where(silent(2), throttledAtOnce)},
		"a stale PUT gets 408":         {presignedIgnores, where(stale(1), faults["408"])},
		"a stale PUT times out":        {presignedIgnores, where(stale(1), faults["RequestTimeout"])},
		"a stale PUT gets 409":         {presignedIgnores, where(stale(1), faults["409"])},
		"a stale PUT stalls":           {presignedIgnores, where(stale(1), faults["stalled request"])},
		"a stale PUT gets four 503s":   {presignedIgnores, where(stale(4), faults["503"])},
		"a stale PUT gets four 500s":   {presignedIgnores, where(stale(4), faults["500"])},
		"409 before the paths":         {keysArePaths, where(matching(1, 1, "PUT", "/paths-"), faults["409"])},
		"409s before the paths":        {keysArePaths, where(matching(1, 8, "PUT", "/paths-"), faults["409"])},
		"409 before a completion":      {completionReplaces, where(matching(1, 1, "POST", "uploads"), faults["409"])},
		"409s before a completion":     {completionReplaces, where(matching(1, 8, "POST", "uploads"), faults["409"])},
		"KMS gets four 503s":           {kmsRepeats, where(matching(1, 4, "PUT", "/kind-"), faults["503"])},
		"500s to the controls as well": {kmsRepeats, where(matching(1, 20, "PUT"), faults["500"])},
	} {
		t.Run(name, func(t *testing.T) {
			if got := simulate(t, tt.defect, tt.fault, defects[tt.defect].check); wrong(tt.defect, got, got) || hasLimit("multipart")(got.profile) {
				t.Error(got)
			}
		})
	}
}

// A check that stays inconclusive leaves no verdict, unless it has a safe fallback or another check fails.
func TestLastingFaults(t *testing.T) {
	always := func(kind, method string, texts ...string) fault {
		return where(matching(1, forever, method, texts...), faults[kind])
	}
	const kms = "etag-kind-aws-kms"
	for name, tt := range map[string]struct {
		defect  defect
		fault   fault
		checks  []string
		verdict Verdict
		limits  []string
	}{
		"503 to all racers but one": {replacesNotAtomic, where(allButOne("/replace-"), faults["503"]), []string{"replace-race"}, "", nil},
		"503 to KMS":                {kmsRepeats, always("503", "PUT", "/kind-"), []string{kms}, Pass, nil},
		"500 to every write":        {kmsRepeats, always("500", "PUT"), []string{kms}, "", nil},
		"409 before the paths":      {keysArePaths, always("409", "PUT", "/paths-"), []string{keysAsGiven}, "", nil},
		"408 to presigned PUTs":     {presignedIgnores, always("408", "PUT", "X-Amz-Expires"), []string{limitExpired}, "", nil},
		"503 to uploads":            {safe, always("503", "POST", "uploads"), []string{"multipart-if-match"}, "", nil},
		"409 to uploads":            {safe, always("409", "POST", "uploads"), []string{"multipart-if-match"}, "", nil},
		"a later check fails":       {ifMatchCreates, always("503", "PUT", "/signed-"), []string{limitSigned, "if-match-missing-refused"}, Fail, nil},
		"500 to KMS alone":          {safe, always("500", "PUT", "/kind-"), []string{kms}, Pass, nil},
		"500 to a setting":          {safe, always("500", "GET", "replication"), []string{"bucket-replication"}, Pass, nil},
		"503 to copies":             {safe, always("503", "PUT", "CopyObject"), []string{"conditional-copy"}, Pass, nil},
		"503 to copied parts":       {safe, always("503", "PUT", "UploadPartCopy"), []string{LimitCopySource}, Pass, []string{LimitCopySource}},
		"no uploads": {
			safe, where(matching(1, forever, "POST", "uploads"), fails(http.StatusNotImplemented, "NotImplemented")),
			[]string{limitExpired, "multipart-if-match", "multipart-twice", "multipart-put-race"}, Pass, []string{LimitMultipartIfMatch, LimitMultipartRace},
		},
	} {
		t.Run(name, func(t *testing.T) {
			got := simulate(t, tt.defect, tt.fault, tt.checks...)
			if got.Verdict != tt.verdict || !slices.Equal(got.Limits, tt.limits) || strings.Contains(fmt.Sprint(got.err), "must be repeated") != (tt.verdict == "") {
				t.Error(got)
			}
		})
	}
}

// A safe store gets its usual profile under steady throttling, latency, or a limit on the writes to a key.
func TestSafeStoreUnderLoad(t *testing.T) {
	every := func(n int64) func(*http.Request) bool {
		var seen atomic.Int64
		return func(*http.Request) bool { return seen.Add(1)%n == 0 }
	}
	written := make(chan map[string]time.Time, 1)
	written <- map[string]time.Time{}
	withinASecond := func(r *http.Request) bool {
		if r.Method == http.MethodGet || r.Method == http.MethodHead || r.URL.Query().Has("uploads") || r.URL.Query().Has("partNumber") {
			return false
		}
		last := <-written
		defer func() { written <- last }()
		if time.Since(last[r.URL.Path]) < time.Second {
			return true
		}
		last[r.URL.Path] = time.Now()
		return false
	}
	clean := simulate(t, safe, nil)
	for name, f := range map[string]fault{
		"503 to one request in 150": where(every(150), faults["503"]),
		"503 to one request in 25":  where(every(25), faults["503"]),
		"429 to one request in 25":  where(every(25), faults["429"]),
		"one write per second": where(withinASecond, func(r *http.Request, _ handler) (*http.Response, error) {
			return reject(r, http.StatusTooManyRequests, "")
		}),
		"two seconds of latency": func(r *http.Request, serve handler) (*http.Response, error) {
			time.Sleep(2 * time.Second)
			return serve(r)
		},
	} {
		t.Run(name, func(t *testing.T) {
			if got := simulate(t, safe, f); wrong(safe, clean, got) {
				t.Error(got)
			}
		})
	}
}

// A store that is too slow to show its time limits can still be used without them.
func TestVerySlowStore(t *testing.T) {
	got := simulate(t, safe, func(r *http.Request, serve handler) (*http.Response, error) {
		time.Sleep(6 * time.Second)
		return serve(r)
	})
	if got.err != nil || got.Verdict != Pass || !slices.Contains(got.Limits, LimitTimeLimited) || got.profile.LimitedWrites {
		t.Error(got)
	}
}

// A full run's read-after-write has 150 requests, so a repeat of the whole check would meet the next 503.
func TestThrottledReadAfterWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var seen atomic.Int64
		s := &simulated{defect: safe, fault: where(func(*http.Request) bool { return seen.Add(1)%150 == 0 }, faults["503"])}
		p := newProbe(s.target(), nil)
		if f, err := p.despiteOutage(t.Context(), p.readAfterWrite); err != nil || f.got != "the newest, in each of 50 writes" {
			t.Errorf("%+v, %v", f, err)
		}
	})
}

// A large race can outlast SeaweedFS's idle timeout, although the small ones were quick.
func TestRacesStaySmallOnSeaweedFS(t *testing.T) {
	for server, want := range map[string]string{"SeaweedFS 30GB 4.18": "88 rounds of 4 writers", "MinIO": "22 rounds of 4 to 16 writers"} {
		synctest.Test(t, func(t *testing.T) {
			s := &simulated{defect: safe, fault: func(r *http.Request, serve handler) (*http.Response, error) {
				res, err := serve(r)
				if err == nil {
					res.Header.Set("Server", server)
				}
				return res, err
			}}
			p := newProbe(s.target(), nil)
			if f, err := p.createRace(t.Context()); err != nil || f.verdict != Pass || !strings.HasSuffix(f.got, want) {
				t.Errorf("%s: %+v, %v", server, f, err)
			}
		})
	}
}

// A write that was rejected but applied fails the store, even if the run ends before refused-unchanged.
func TestChangeBeforeTheRunEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newProbe((&simulated{}).target(), nil)
		r, err := p.execute(t.Context(), []property{{check: func(context.Context) (finding, error) {
			p.changed = []string{"its bytes differ"}
			return finding{}, engine.ErrDenied
		}}})
		if err == nil || !slices.Equal(r.Profile("here", "bucket").Failed, []string{refusedUnchanged}) {
			t.Errorf("%+v, %v", r, err)
		}
	})
}

// The client's own timeout does not pass for the store's.
func TestSilentBodyWithClientTimeout(t *testing.T) {
	for d, want := range map[defect]Verdict{safe: Pass, waitsForever: Limit} {
		synctest.Test(t, func(t *testing.T) {
			s := &simulated{defect: d}
			p := newProbe(s.target(), nil)
			o := p.client.Options()
			o.HTTPClient = &http.Client{Transport: s, Timeout: 20 * time.Second}
			p.client = s3.New(o)
			p.startSilent(t.Context())
			defer p.stopSilent()
			if f, err := p.limitSilent(t.Context()); err != nil || f.verdict != want {
				t.Errorf("%s: %+v, %v", d, f, err)
			}
		})
	}
}
