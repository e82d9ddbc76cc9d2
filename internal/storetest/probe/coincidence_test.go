package probe

import (
	"bytes"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// A 404 hides no defect, even if it replaces the one response that would show it.
func Test404IsNoProof(t *testing.T) {
	completions := func(first, last int64, texts ...string) func(*http.Request) bool {
		return matching(first, last, "POST", append(texts, "uploadId")...)
	}
	withIfMatch := func(match func(*http.Request) bool) func(*http.Request) bool {
		return func(r *http.Request) bool { return r.Header.Get("If-Match") != "" && match(r) }
	}
	// In each try of the check, the first two presigned PUTs are valid, and the fourth has an old ETag.
	stalePuts := func() func(*http.Request) bool {
		first, second := matching(4, 4, "PUT", "/signed-", "X-Amz-Expires"), matching(8, 8, "PUT", "/signed-", "X-Amz-Expires")
		return func(r *http.Request) bool { return slices.Contains([]bool{first(r), second(r)}, true) }
	}
	for name, tt := range map[string]struct {
		defect defect
		fault  string
		match  func(*http.Request) bool
	}{
		"a completion over an object":         {completionCreates, "NoSuchUpload", completions(1, 1)},
		"every completion":                    {completionCreates, "NoSuchUpload", completions(1, forever)},
		"every completion, for its key":       {completionCreates, "404", completions(1, forever)},
		"a completion with an old ETag":       {completionIgnoresETag, "NoSuchUpload", completions(1, 1)},
		"the same, twice for its key":         {completionIgnoresETag, "404", completions(1, 2)},
		"a completion of a missing key":       {completionIfMatchCreates, "404", completions(1, 1, "/missing-")},
		"every such completion's upload":      {completionIfMatchCreates, "NoSuchUpload", completions(1, forever, "/missing-")},
		"a presigned completion":              {presignedCompletionIgnores, "NoSuchUpload", completions(3, 3, "X-Amz-Expires")},
		"two presigned PUTs":                  {presignedIgnores, "404", stalePuts()},
		"a copied part":                       {copySourceIgnored, "NoSuchUpload", matching(1, 1, "PUT", "UploadPartCopy")},
		"every copied part":                   {copySourceIgnored, "404", matching(1, forever, "PUT", "UploadPartCopy")},
		"a PUT to a missing key":              {ifMatchCreates, "404", matching(1, 1, "PUT", "/missing-")},
		"every PUT from then on, for a while": {ifMatchCreates, "404", fromThen(matching(1, 1, "PUT", "/missing-"), "PUT")},
		"the read of a rejected create":       {refusedCreates, "404", matching(2, 2, "HEAD", "/late-")},
		"the read of a path":                  {keysArePaths, "404", matching(1, 1, "HEAD", "/../")},
		"every fast upload":                   {decidesBeforeBody, "404", withIfMatch(func(r *http.Request) bool { return r.ContentLength < 1<<10 })},
	} {
		t.Run(name, func(t *testing.T) {
			fault := where(tt.match, faults[tt.fault])
			if got := simulate(t, tt.defect, withoutDeletes(fault), defects[tt.defect].check); wrong(tt.defect, got, got) {
				t.Error(got)
			}
		})
	}
}

// fromThen matches the requests with this method for one second, from the first that start matches.
func fromThen(start func(*http.Request) bool, method string) func(*http.Request) bool {
	var until time.Time
	return func(r *http.Request) bool {
		if r.Method == method && start(r) {
			until = time.Now().Add(time.Second)
		}
		return r.Method == method && time.Now().Before(until)
	}
}

// withoutDeletes denies deletes, so that the check of If-Match has only one missing key.
func withoutDeletes(f fault) fault {
	return func(r *http.Request, serve handler) (*http.Response, error) {
		if r.Method == http.MethodDelete {
			return reject(r, http.StatusForbidden, "AccessDenied")
		}
		return f(r, serve)
	}
}

// A proxy's 404 does not make MinIO look like another store, whose writes may pass its readers.
func Test404DoesNotHideMinIO(t *testing.T) {
	got := simulate(t, safe, where(matching(2, 2, "HEAD", "/absent"), faults["404"]), writesPassReaders)
	if got.err != nil || got.profile.WritesPassReaders {
		t.Error(got)
	}
}

// One lost upload changes nothing for a safe store. A store that loses all uploads can still take small objects.
func TestSafeStoreThatLosesUploads(t *testing.T) {
	checks := []string{limitExpired, limitSigned, "multipart-if-match", "multipart-metadata", "multipart-after-change"}
	var completions int64
	counts := func(r *http.Request) bool {
		if r.Method == http.MethodPost && namesUpload(r) {
			completions++
		}
		return false
	}
	clean := simulate(t, safe, where(counts, nil), checks...)
	for n := int64(1); n <= completions; n++ {
		if got := simulate(t, safe, where(matching(n, n, "POST", "uploadId"), faults["NoSuchUpload"]), checks...); wrong(safe, clean, got) {
			t.Errorf("completion %d: %v", n, got)
		}
	}
	got := simulate(t, safe, where(matching(1, forever, "POST", "uploadId"), faults["NoSuchUpload"]))
	if got.err != nil || got.Verdict != Pass || !hasLimit(LimitMultipartIfMatch)(got.profile) || !hasLimit(LimitMultipartIfNoneMatch)(got.profile) {
		t.Error(got)
	}
}

// restarts returns a proxy that ends all stalled requests at these times after its first request.
func restarts(times ...time.Duration) fault {
	begin := sync.OnceValue(time.Now)
	return func(r *http.Request, serve handler) (*http.Response, error) {
		now := time.Since(begin())
		if i := slices.IndexFunc(times, func(at time.Duration) bool { return at > now }); i >= 0 && r.ContentLength == silentSize {
			defer time.AfterFunc(times[i]-now, func() { _ = r.Body.Close() }).Stop()
		}
		return serve(r)
	}
}

func TestRestartsOfAProxyAreNoTimeout(t *testing.T) {
	const s = time.Second
	for _, times := range [][]time.Duration{
		{70 * s, 120 * s}, {50 * s, 100 * s}, {55 * s, 105 * s}, {20 * s, 40 * s}, {70 * s, 120 * s, 180 * s}, {10 * s, 20 * s},
	} {
		if got := simulate(t, waitsForever, restarts(times...), limitSilent); wrong(waitsForever, got, got) {
			t.Errorf("restarts after %v: %v", times, got)
		}
		if got := simulate(t, safe, restarts(times...), limitSilent); got.err != nil || got.Checks[0].Verdict != Pass {
			t.Errorf("a safe store, with restarts after %v: %v", times, got)
		}
	}
}

// A store may look for stalled requests only at intervals, so that their periods differ.
func TestStoreThatDropsStalledRequestsAtIntervals(t *testing.T) {
	for _, interval := range []time.Duration{time.Second, 10 * time.Second, 29 * time.Second, time.Minute} {
		sweeps := func(r *http.Request, _ handler) (*http.Response, error) {
			_, _ = receive(r, time.Until(time.Now().Add(idleTimeout+interval).Truncate(interval)))
			return nil, errReset
		}
		got := simulate(t, safe, where(matching(1, forever, "PUT", "/silent-", "X-Amz-Expires"), sweeps), limitSilent)
		if got.err != nil || got.Checks[0].Verdict != Pass {
			t.Errorf("every %v: %v", interval, got)
		}
	}
}

// A pause of either upload keeps the two from overlapping in the store.
func TestPauseDuringOverlappedUploads(t *testing.T) {
	const check = "overlapped-uploads"
	// A proxy's socket receives the body while the proxy is paused.
	paused := func(r *http.Request, serve handler) (*http.Response, error) {
		body, _ := receive(r, idleTimeout)
		r.Body = io.NopCloser(bytes.NewReader(body))
		return delays(time.Second)(r, serve)
	}
	for upload, n := range map[string]int64{"slow": 2, "fast": 3} { // the first PUT creates the object
		if got := simulate(t, decidesBeforeBody, where(matching(n, n, "PUT"), paused), check); got.Verdict != Fail {
			t.Errorf("the %s upload: %v", upload, got)
		}
	}

	// A safe store may lock the key when an upload begins, as MinIO does.
	var lock chan struct{}
	locks := func(r *http.Request, serve handler) (*http.Response, error) {
		if lock == nil {
			lock = make(chan struct{}, 1)
		}
		lock <- struct{}{}
		defer func() { <-lock }()
		return serve(r)
	}
	if got := simulate(t, decidesBeforeBody, locks, check); got.Verdict != Pass || !strings.Contains(got.Checks[0].Got, "the fast one waited") {
		t.Errorf("with a lock: %v", got)
	}
}

// A store may drop each stalled request after another period.
func TestStoreWhoseTimeoutVaries(t *testing.T) {
	period := idleTimeout
	varies := func(r *http.Request, _ handler) (*http.Response, error) {
		period += 3 * time.Second
		_, _ = receive(r, period)
		return nil, errReset
	}
	got := simulate(t, safe, where(matching(1, forever, "PUT", "/silent-", "X-Amz-Expires"), varies), limitSilent)
	if got.err != nil || got.Checks[0].Verdict != Pass {
		t.Error(got)
	}
}
