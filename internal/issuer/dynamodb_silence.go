package issuer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb"

	"github.com/s3fence/s3fence/internal/engine"
)

const (
	// firstSilence is the idle timeout of a call's first attempt. It doubles after each attempt that
	// times out, up to longestSilence, so that a slow server or DNS resolver is not mistaken for an
	// unreachable one.
	firstSilence   = 5 * time.Second
	longestSilence = time.Minute
	// maxAnswer bounds the body of a response, in bytes. A page has only 1 MB of items.
	maxAnswer = 32 << 20
)

// endSilence is an option for every call to DynamoDB. It adds an idle timeout, which the client
// retries like a failed connection.
//
// An attempt that timed out may have been applied, or may be applied later. Every request allows
// for that: it skips a number, or changes nothing the second time, or has a condition that then
// fails.
func endSilence(o *dynamodb.Options) {
	silence := firstSilence
	if o.Retryer != nil && o.Retryer.MaxAttempts() == 1 { // no retry with a longer timeout would follow
		silence = longestSilence
	}
	o.HTTPClient = &idleTimeoutClient{next: o.HTTPClient, silence: silence}
}

// An idleTimeoutClient applies the idle timeout to the successive attempts of one call.
type idleTimeoutClient struct {
	next    dynamodb.HTTPClient
	silence time.Duration
}

// Do implements dynamodb.HTTPClient. It reads the whole response, because the SDK would mistake a
// truncated body for a malformed one, and would not retry.
func (c *idleTimeoutClient) Do(r *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(r.Context())
	defer cancel(nil)
	timer := time.AfterFunc(c.silence, func() { cancel(engine.ErrSilent) })
	defer timer.Stop()
	resp, err := c.next.Do(r.WithContext(ctx))
	if err == nil {
		err = bufferBody(resp, func() { timer.Reset(c.silence) })
	}
	if err == nil {
		return resp, nil
	}
	if errors.Is(context.Cause(ctx), engine.ErrSilent) {
		err = fmt.Errorf("%s: %w for %v", r.URL.Host, engine.ErrSilent, c.silence)
		c.silence = min(2*c.silence, longestSilence)
	}
	return nil, err
}

// bufferBody replaces the body of resp with a copy in memory. It calls progress before each read.
func bufferBody(resp *http.Response, progress func()) error {
	defer resp.Body.Close()
	body, err := io.ReadAll(progressReader{io.LimitReader(resp.Body, maxAnswer), progress})
	resp.Body = io.NopCloser(bytes.NewReader(body))
	return err
}

type progressReader struct {
	reader   io.Reader
	progress func()
}

// Read implements io.Reader.
func (r progressReader) Read(p []byte) (int, error) {
	r.progress()
	return r.reader.Read(p)
}
