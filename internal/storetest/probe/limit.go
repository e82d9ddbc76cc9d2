package probe

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// LimitTimeLimited is the capability to reject a request with an [engine.Limit] once it has expired.
const LimitTimeLimited = "time-limited"

// The properties that LimitTimeLimited requires. All must hold.
const (
	limitExpired  = "limit-expired"
	limitSigned   = "limit-signed"
	limitETagForm = "limit-etag-forms"
	limitDate     = "limit-date"
	limitSilent   = "limit-silent-body"
)

// limitsInTime are the properties that a very slow store can't show. It then counts as having no time limits.
var limitsInTime = []string{limitExpired, limitSigned, limitDate, limitSilent}

const (
	// lasts is the duration of the probe's time limits.
	lasts = 30 * time.Second
	// early is how long before the store's date a time limit begins.
	early = 5 * time.Second
	// longAgo is when the time limit of an expired request began.
	longAgo = 2 * lasts
	// apart is the maximum skew between the clocks of a store's nodes, and between its
	// dates and the clock that it uses to expire requests.
	apart = 15 * time.Second
)

// limitProperties are the time-limited properties that need no waiting. They run before
// the slower checks, so that the wait for a stalled body overlaps with those.
func (p *probe) limitProperties() []property {
	return []property{
		{name: limitExpired, why: "a paused writer's request must not be accepted when it arrives late",
			wanted: "refused as expired, by PUT and Complete, even with its date altered", check: p.limitExpired},
		{name: limitSigned, why: "the fence is in headers, and the signature in the query",
			wanted: "conditions and metadata hold; a request changed in transit is refused", check: p.limitSigned},
		{name: limitETagForm, why: "a worker computes the ETag of its write before it sends it",
			wanted: "MD5; for one part, the MD5 of the MD5 with -1", check: p.limitETagForms},
	}
}

// lateLimitProperties are the time-limited properties that involve waiting.
func (p *probe) lateLimitProperties() []property {
	return []property{
		{name: limitDate, why: "limits are taken from the store's clock",
			wanted: "in responses to HEAD and PUT; it advances and controls expiry", check: p.limitDate},
		{name: limitSilent, why: "a writer that stalls while sending must not finish its write much later",
			wanted: fmt.Sprintf("dropped within %d s, object as before", int(maxSilence.Seconds())), s3: true, check: p.limitSilent},
	}
}

// timeLimited records whether the store has all the properties that time limits need, and which
// ones failed. The check of a stalled body applies only to a store that is reached over S3.
func (r *Report) timeLimited(overS3 bool) {
	both := []string{limitExpired, limitSigned, limitDate}
	if overS3 {
		both = append(both, limitSilent)
	}
	r.TimeLimited, r.TimeLimitedFailed = r.hold(append(both, limitETagForm)...)
	r.LimitedWrites, r.LimitedWritesFailed = r.hold(append(both, limitCreate, limitDelete)...)
}

// hold reports whether all these properties passed, and lists those that failed.
func (r *Report) hold(properties ...string) (all bool, failed []string) {
	passed := 0
	for _, c := range r.Checks {
		switch {
		case !slices.Contains(properties, c.Property), c.Verdict == Skipped, c.Verdict == Info:
		case c.Verdict == Pass:
			passed++
		default:
			failed = append(failed, c.Property)
		}
	}
	return passed == len(properties), failed
}

// noTimeLimits is the finding that the store's time limits can't be relied on.
func noTimeLimits(format string, args ...any) finding {
	return limited(LimitTimeLimited, format, args...)
}

func (p *probe) limitExpired(ctx context.Context) (finding, error) {
	for _, way := range p.limitedWays() {
		key, w, err := p.create(ctx, "expired")
		if err != nil {
			return finding{}, err
		}
		if f, err := p.failsLate(ctx, trial{"", way, p.Store, key, w, engine.IfMatch(w.etag), key, longAgo}); err != nil || f.verdict != "" {
			return f, err
		}
	}
	if p.S3 != nil && p.client == nil {
		return found(Pass, "refused; not tried with its date altered"), nil
	}
	return found(Pass, "refused"), nil
}

// failsLate sends a request whose time limit has expired: as it is, and altered to look valid.
func (p *probe) failsLate(ctx context.Context, t trial) (finding, error) {
	t.what = "past its expiry"
	if f, err := p.fails(ctx, t, engine.ErrExpired); err != nil || f.verdict != "" {
		return f, err
	}
	for what, alter := range map[string]func(*http.Request){
		"past its expiry, with a later date":   postdated(longAgo - early),
		"past its expiry, with a later expiry": query("X-Amz-Expires", "600"),
	} {
		t.what = what
		t.s = p.altered(alter)
		if t.s == nil {
			continue
		}
		if f, err := p.fails(ctx, t, nil); err != nil || f.verdict != "" {
			return f, err
		}
	}
	return finding{}, nil
}

func (p *probe) limitSigned(ctx context.Context) (finding, error) {
	for _, way := range p.limitedWays() {
		clock, _, err := p.create(ctx, "clock")
		if err != nil {
			return finding{}, err
		}
		f, err := p.signedWay(ctx, way, clock)
		if err != nil || f.verdict != "" {
			return f, err
		}
	}
	return found(Pass, "as with a signature in the headers"), nil
}

// signedWay tries one kind of request within its time limit. clock is a key with an object.
func (p *probe) signedWay(ctx context.Context, way limitedWay, clock string) (finding, error) {
	t := trial{"with If-None-Match", way, p.Store, p.key("signed"), written{}, engine.IfAbsent(), clock, early}
	old, f, err := p.holds(ctx, t)
	if err != nil || f.verdict != "" {
		return f, err
	}
	t.what = "with If-Match"
	t.c = engine.IfMatch(old.etag)
	w, f, err := p.holds(ctx, t)
	if err != nil || f.verdict != "" {
		return f, err
	}
	for _, no := range []struct {
		what  string
		c     engine.Condition
		alter func(*http.Request)
	}{
		{"with If-None-Match over an object", engine.IfAbsent(), nil},
		{"with If-Match of an older ETag", engine.IfMatch(old.etag), nil},
		{"with If-Match changed in transit", engine.IfMatch(old.etag), header("If-Match", w.etag)},
		{"with metadata changed in transit", engine.IfMatch(w.etag), header("X-Amz-Meta-"+tagKey, "another")},
		{"with metadata lost in transit", engine.IfMatch(w.etag), header("X-Amz-Meta-"+tagKey, "")},
	} {
		t := trial{no.what, way, p.Store, t.key, w, no.c, clock, early}
		if no.alter != nil {
			if t.s = p.altered(no.alter); t.s == nil || (way.name != "PUT" && no.c.ETag() == w.etag) {
				continue // Complete has no metadata
			}
		}
		if f, err := p.fails(ctx, t, nil); err != nil || f.verdict != "" {
			return f, err
		}
	}
	return finding{}, nil
}

// limitETagForms checks that the ETag of a body can be computed in advance, as a worker does for a PUT. A writer of 0.18.0
// also predicts the ETag of an upload with one part, and only the failure of this check stops it where that is wrong.
func (p *probe) limitETagForms(ctx context.Context) (finding, error) {
	sum := md5.Sum(p.content("forms").body)
	ofOne := md5.Sum(sum[:])
	want := map[string]string{"PUT": hex.EncodeToString(sum[:]), "Complete": hex.EncodeToString(ofOne[:]) + "-1"}
	for _, way := range p.limitedWays() {
		write := func() (string, error) {
			w := p.content("forms")
			send, err := way.begin(ctx, p.Store, p.key("forms"), &w)
			if err == nil {
				err = step("create an object", send(engine.IfAbsent()))
			}
			return w.etag, err
		}
		etag, err := write()
		if err != nil {
			return finding{}, err
		}
		if s3text.Unquote(etag) == want[way.name] {
			continue
		}
		twin, err := write()
		if err != nil {
			return finding{}, err
		}
		if !s3text.SameETag(twin, etag) {
			return found(Info, "unique with the current bucket settings, so it need not be predicted"), nil
		}
		return noTimeLimits("%s: %s, which repeats and is not %s", way.name, etag, want[way.name]), nil
	}
	return found(Pass, "as predicted"), nil
}

// limitDate compares the store's dates with each other, and with the clock that it uses
// to expire requests.
func (p *probe) limitDate(ctx context.Context) (finding, error) {
	key, w, err := p.create(ctx, "date")
	if err != nil {
		return finding{}, err
	}
	now, err := p.now(ctx, key)
	switch {
	case err != nil:
		return finding{}, err
	case now.IsZero():
		return noTimeLimits("%v", errNoDate), nil
	case p.undated:
		return noTimeLimits("no Date in the response to PUT"), nil
	}
	// Try a request that has just expired, and one that is still valid.
	const margin = 5 * time.Second
	put := p.limitedWays()[0]
	t := trial{fmt.Sprintf("that expired %s ago by the Date", margin), put, p.Store, key, w, engine.IfMatch(w.etag), key, lasts + margin}
	if f, err := p.fails(ctx, t, engine.ErrExpired); err != nil || f.verdict != "" {
		return f, err
	}
	t.what = fmt.Sprintf("that has %s left by the Date", apart)
	t.ago = lasts - apart
	if _, f, err := p.holds(ctx, t); err != nil || f.verdict != "" {
		return f, err
	}
	// The local clock is used only to check that the store's clock advances.
	const interval = 2200 * time.Millisecond
	if err := pool.Sleep(ctx, interval-time.Since(p.firstAt)); err != nil {
		return finding{}, err
	}
	last, err := p.now(ctx, key)
	if err != nil {
		return finding{}, err
	}
	went := last.Sub(p.firstDate)
	real := time.Since(p.firstAt)
	switch {
	case last.IsZero():
		return noTimeLimits("%v", errNoDate), nil
	case went <= 0:
		return noTimeLimits("it does not advance: %s, and after %.1f s %s", clockTime(p.firstDate), real.Seconds(), clockTime(last)), nil
	case (went - real).Abs() > apart:
		return noTimeLimits("it advanced by %s in %.1f s", went, real.Seconds()), nil
	}
	return found(Pass, "it advances and controls expiry"), nil
}

func clockTime(t time.Time) string { return t.UTC().Format(time.TimeOnly) }
