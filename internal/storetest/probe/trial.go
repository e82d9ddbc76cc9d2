package probe

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"

	"github.com/s3fence/s3fence/internal/engine"
)

// A limitedWay is a kind of request that can carry a time limit.
type limitedWay struct {
	name string
	// begin prepares the write of w, and returns a function that sends the request that commits it.
	begin func(ctx context.Context, s engine.Store, key string, w *written) (send func(engine.Condition) error, err error)
}

func (p *probe) limitedWays() []limitedWay {
	ways := []limitedWay{{"PUT", func(ctx context.Context, s engine.Store, key string, w *written) (func(engine.Condition) error, error) {
		return func(c engine.Condition) error {
			res, err := s.Put(ctx, key, w.request(c))
			w.etag = res.ETag
			p.undated = p.undated || (err == nil && res.Date.IsZero())
			return err
		}, nil
	}}}
	if p.S3 == nil {
		return ways
	}
	return append(ways, limitedWay{"Complete", func(ctx context.Context, s engine.Store, key string, w *written) (func(engine.Condition) error, error) {
		up, err := s.CreateUpload(ctx, key, engine.UploadRequest{Headers: engine.Headers{Metadata: w.meta}})
		if err != nil {
			return nil, step("begin a multipart upload", err)
		}
		part, err := s.UploadPart(ctx, up, 1, engine.Bytes(w.body))
		if err != nil {
			return nil, step("upload a part", err)
		}
		return func(c engine.Condition) error {
			res, err := s.CompleteUpload(ctx, up, engine.CompleteRequest{Condition: c, Parts: []engine.Part{part}})
			w.etag = res.ETag
			return err
		}, nil
	}})
}

// now returns the store's date, from a HEAD of the object at key.
func (p *probe) now(ctx context.Context, key string) (time.Time, error) {
	begin := time.Now()
	obj, err := p.Store.Head(ctx, key, engine.HeadOptions{})
	if err != nil {
		return time.Time{}, step("observe the object", err)
	}
	if time.Since(begin) > maxDelay {
		return time.Time{}, errDelayed
	}
	if p.firstDate.IsZero() {
		p.firstDate = obj.Date
		p.firstAt = time.Now()
	}
	return obj.Date, nil
}

var errNoDate = errors.New("no Date in the response to HEAD")

// within returns a time limit that starts at the store's date minus ago.
func (p *probe) within(ctx context.Context, key string, ago time.Duration) (engine.Limit, error) {
	d, err := p.now(ctx, key)
	if err == nil && d.IsZero() {
		err = errNoDate
	}
	return engine.Limit{From: d.Add(-ago), For: lasts}, err
}

// An altered request is changed after it was signed.
type altered struct {
	aws.HTTPClient
	alter func(*http.Request)
}

// Do implements aws.HTTPClient.
func (a altered) Do(r *http.Request) (*http.Response, error) {
	if r.URL.Query().Has("X-Amz-Expires") {
		a.alter(r)
	}
	return a.HTTPClient.Do(r)
}

// altered returns the store through a client whose time-limited requests are
// changed in transit, or nil if the client is not the SDK's own.
func (p *probe) altered(alter func(*http.Request)) engine.Store {
	if p.client == nil {
		return nil
	}
	o := p.client.Options()
	o.HTTPClient = altered{o.HTTPClient, alter}
	return p.over(s3.New(o))
}

func query(name, value string) func(*http.Request) {
	return func(r *http.Request) {
		q := r.URL.Query()
		q.Set(name, value)
		r.URL.RawQuery = q.Encode()
	}
}

// postdated moves the start of a request's time limit forward by d.
func postdated(d time.Duration) func(*http.Request) {
	const name, layout = "X-Amz-Date", "20060102T150405Z"
	return func(r *http.Request) {
		from, _ := time.Parse(layout, r.URL.Query().Get(name)) // our signer wrote it
		query(name, from.Add(d).Format(layout))(r)
	}
}

// header sets a header, or removes it if value is empty.
func header(name, value string) func(*http.Request) {
	return func(r *http.Request) {
		if value == "" {
			r.Header.Del(name)
		} else {
			r.Header.Set(name, value)
		}
	}
}

// answered reports whether err is the store's response to a time-limited request.
func answered(err error) bool {
	if inconclusive(err) {
		return false
	}
	status, _ := statusOf(err)
	return status >= 400 || slices.ContainsFunc([]error{
		engine.ErrExpired, engine.ErrNotYetValid, engine.ErrPreconditionFailed, engine.ErrNotFound, engine.ErrConflict,
		engine.ErrDenied, engine.ErrUnsupported, engine.ErrRejected,
	}, func(e error) bool { return errors.Is(err, e) })
}

// truncated reports whether err is a response whose body could not be read.
func truncated(err error) bool {
	return errors.As(err, new(*smithy.DeserializationError)) &&
		(errors.Is(err, io.ErrUnexpectedEOF) || errors.As(err, new(*net.OpError)))
}

// A trial is a time-limited write, to an object that holds w.
type trial struct {
	what string
	way  limitedWay
	s    engine.Store
	key  string
	w    written
	// c is sent with a time limit that began ago before the date of a HEAD of clock.
	c     engine.Condition
	clock string
	ago   time.Duration
}

// prepare returns a function that sends w. It reads the store's date last, so that the time limit is
// the intended one however long other requests have taken. If the request is then delayed, the
// store may reject it for that reason alone, which is no evidence.
func (p *probe) prepare(ctx context.Context, t trial, w *written) (func() error, error) {
	send, err := t.way.begin(ctx, t.s, t.key, w)
	if err != nil {
		return nil, err
	}
	begin := time.Now()
	l, err := p.within(ctx, t.clock, t.ago)
	return func() error {
		err := send(t.c.Within(l))
		if time.Since(begin) > maxDelay && (errors.Is(err, engine.ErrExpired) || (denied(err) && truncated(err))) {
			return errDelayed
		}
		return p.unexpected404(err)
	}, err
}

// unprepared judges a trial that could not be prepared.
func unprepared(err error) (finding, error) {
	if errors.Is(err, errNoDate) {
		return noTimeLimits("%v", err), nil
	}
	return finding{}, err
}

// fails sends a write that must be rejected, then checks the object. If as is not nil,
// the error must match it. A finding without a verdict means success.
func (p *probe) fails(ctx context.Context, t trial, as error) (finding, error) {
	late := p.content("%s-late", p.name(t.what))
	send, err := p.prepare(ctx, t, &late)
	if err != nil {
		return unprepared(err)
	}
	err = send()
	// A store that rejects a request before reading all of it may reset the connection,
	// which loses the reason.
	for tries := 1; as != nil && truncated(err); tries++ {
		if tries == 3 {
			return finding{}, err
		}
		err = send()
	}
	what := t.way.name + " " + t.what
	switch {
	case err == nil:
		return noTimeLimits("%s: accepted: 200", what), nil
	case !answered(err):
		return finding{}, err
	case errors.Is(err, engine.ErrUnsupported):
		return noTimeLimits("%s: %v", what, err), nil
	case errors.Is(err, errPersistent404):
		return noTimeLimits("%s: returned %s", what, words(err)), nil
	case as != nil && !errors.Is(err, as):
		return noTimeLimits("%s: refused with %s, which does not give that reason", what, words(err)), nil
	}
	diff, err := p.compare(ctx, t.key, t.w)
	if err != nil || diff == "" {
		return finding{}, err
	}
	return noTimeLimits("%s: refused, and yet %s", what, diff), nil
}

// holds sends a write that must be accepted, and returns it.
func (p *probe) holds(ctx context.Context, t trial) (written, finding, error) {
	w := p.content("%s", p.name(t.what))
	send, err := p.prepare(ctx, t, &w)
	if err != nil {
		f, err := unprepared(err)
		return w, f, err
	}
	err = send()
	what := t.way.name + " " + t.what
	switch _, code := statusOf(err); {
	case err != nil && !answered(err):
		return w, finding{}, err
	case code == "SignatureDoesNotMatch":
		return w, noTimeLimits("%s: %s; the secret key is wrong, or a proxy changes such requests", what, words(err)), nil
	case errors.Is(err, engine.ErrDenied):
		return w, noTimeLimits("%s: %s; the store, or a policy (s3:authType, s3:signatureAge), refuses signatures in the query", what, words(err)), nil
	case err != nil:
		return w, noTimeLimits("%s: returned %s", what, words(err)), nil
	}
	diff, err := p.compare(ctx, t.key, w)
	if err != nil || diff == "" {
		return w, finding{}, err
	}
	return w, noTimeLimits("%s: accepted, but %s", what, diff), nil
}

// name makes each write's bytes unique.
func (p *probe) name(what string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.serial++
	return fmt.Sprintf("%s-%d", strings.ReplaceAll(what, " ", "-"), p.serial)
}
