package sdkcall

import (
	"context"
	"encoding/base64"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// A changeKind says what a client has done to our metadata values.
type changeKind int

const (
	inBase64   changeKind = iota
	lengthened            // as most other encodings do, apart from URL escaping
	otherChange
	changeKinds
)

// A history is what is known about one kind of change that a client makes.
type history struct {
	asked  atomic.Bool // the client has answered
	needed atomic.Bool // it has read changed values, and has failed to read ours
	busy   atomic.Bool // a question has waited in vain
}

// A change is what a client has done to the metadata of one write.
type change struct {
	kind           changeKind
	history        *history
	client         s3.HeadObjectAPIClient
	ours           protected
	changed, plain http.Header // all the write's metadata, with the client's values and with ours
}

func (pr *Protector) changeIn(sent http.Header, ours protected, client s3.HeadObjectAPIClient) *change {
	c := &change{client: client, ours: ours, changed: make(http.Header)}
	for name, values := range sent {
		if name = http.CanonicalHeaderKey(name); strings.HasPrefix(name, metadataHeader) {
			c.changed[name] = append(c.changed[name], values...)
		}
	}
	c.plain = c.changed.Clone()
	for name, value := range ours.metadata {
		c.plain.Set(metadataHeader+name, value)
	}
	c.kind = kindOfChange(ours.metadata, c.changed)
	c.history = &pr.histories[c.kind]
	return c
}

func kindOfChange(ours map[string]string, h http.Header) changeKind {
	standard := strings.NewReplacer("-", "+", "_", "/", "=", "")
	isBase64 := true
	isLonger := false
	for name, value := range ours {
		now := h.Get(metadataHeader + name)
		unescaped, _ := url.QueryUnescape(now)
		isBase64 = isBase64 && standard.Replace(now) == base64.RawStdEncoding.EncodeToString([]byte(value))
		isLonger = isLonger || (len(now) > len(value) && unescaped != value)
	}
	switch {
	case isBase64:
		return inBase64
	case isLonger:
		return lengthened
	}
	return otherChange
}

// A verdict says which metadata values a write must send. Other clients can't read changed ones, so those are a last resort.
type verdict int

const (
	unknown verdict = iota
	sendOurs
	sendChanged
)

// duringWrite returns the verdict on c while its write is in progress. It does not wait for a busy client
// that has answered before.
func (c *change) duringWrite(ctx context.Context) verdict {
	h := c.history
	timedOut := false
	if !h.busy.Load() || !h.asked.Load() {
		v, ok := ask(ctx, c.question)
		if v != unknown {
			return v
		}
		timedOut = !ok
		h.busy.CompareAndSwap(false, timedOut)
	}
	// Until a busy client has answered, it probably decodes what looks encoded. A question sets needed before asked,
	// so they are read in the other order.
	mayBeNeeded := (timedOut && !h.asked.Load() && c.kind != otherChange) || h.needed.Load()
	switch {
	case !mayBeNeeded:
		return sendOurs
	case c.kind == inBase64:
		return sendChanged
	}
	return unknown // the values may be another object's
}

// question asks the client whether it can read only the changed values. A client that encodes values may also copy
// another object's, so it must read those of each write. It fails to read ours only once, because a circuit breaker
// would count each failure.
func (c *change) question(ctx context.Context) verdict {
	reads, answered := c.readsBack(ctx, c.changed)
	if !answered {
		return unknown
	}
	if reads && !c.history.needed.Load() {
		readsPlain, answered := c.readsBack(ctx, c.plain)
		if !answered {
			return sendChanged
		}
		c.history.needed.CompareAndSwap(false, !readsPlain)
	}
	c.history.asked.Store(true)
	if reads && c.history.needed.Load() {
		return sendChanged
	}
	return sendOurs
}

// readsBack reports whether the client would read our metadata from an object with the headers stored. It passes a
// made-up response through the client, and sends no request. answered is false if the client did not take that response.
func (c *change) readsBack(ctx context.Context, stored http.Header) (reads, answered bool) {
	var responded atomic.Bool
	out, err := c.client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: new(c.ours.bucket), Key: new(c.ours.key)}, func(o *s3.Options) {
		o.Retryer = aws.NopRetryer{}
		o.HTTPClient = smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
			responded.Store(true)
			// It has no ETag or size, because a client may check or act on any that is made up.
			return &http.Response{StatusCode: http.StatusOK, Header: stored, Body: http.NoBody, Request: r}, nil
		})
	})
	if !responded.Load() || ctx.Err() != nil {
		return false, false
	}
	if err != nil {
		return false, true
	}
	for name, value := range c.ours.metadata {
		if stored.Get(metadataHeader+name) != "" && out.Metadata[name] != value {
			return false, true
		}
	}
	return true, true
}

// A clientOf is the client with these options. Most calls never need it, so it is created on use.
type clientOf s3.Options

// HeadObject implements s3.HeadObjectAPIClient.
func (c clientOf) HeadObject(ctx context.Context, in *s3.HeadObjectInput, opts ...func(*s3.Options)) (*s3.HeadObjectOutput, error) {
	return s3.New(s3.Options(c)).HeadObject(ctx, in, opts...)
}
