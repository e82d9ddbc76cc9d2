package gateway_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"net/textproto"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/s3fence/s3fence/internal/base/trickle"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/bubble"
	"github.com/s3fence/s3fence/internal/testhelp/installed"
)

// A slowLink holds each body until the channel is closed.
type slowLink struct {
	engine.Store
	until <-chan struct{}
}

func (s *slowLink) wait(ctx context.Context) {
	select {
	case <-s.until:
	case <-ctx.Done():
	}
}

func (s *slowLink) Put(ctx context.Context, key string, r engine.PutRequest) (engine.PutResult, error) {
	if !engine.IsOwn(key) {
		s.wait(ctx)
	}
	return s.Store.Put(ctx, key, r)
}

func (s *slowLink) UploadPart(ctx context.Context, up engine.Upload, n int, b engine.Body) (engine.Part, error) {
	s.wait(ctx)
	return s.Store.UploadPart(ctx, up, n, b)
}

// TestSlowUplink: the gateway takes a body at once, so its client would time out while it waits
// for the response, and send everything again. It hears from the gateway meanwhile.
func TestSlowUplink(t *testing.T) {
	w := localFixture(t)
	link := &slowLink{Store: w.store}
	w.store = link
	o := w.owner(t)
	o.gateway.SetTimes(time.Millisecond, 0)
	up := o.begin("up")
	for name, send := range map[string]func(context.Context) error{
		"put": func(ctx context.Context) error {
			return ok(o.PutObject(ctx, &s3.PutObjectInput{Bucket: o.bucket, Key: new("k"), Body: strings.NewReader("slow")}))
		},
		"part": func(ctx context.Context) error {
			return ok(o.UploadPart(ctx, &s3.UploadPartInput{Bucket: o.bucket, Key: &up.key, UploadId: &up.id, PartNumber: new(int32(1)), Body: strings.NewReader("slow")}))
		},
	} {
		heard, times := make(chan struct{}), 0
		link.until = heard
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute) // a client's
		defer cancel()
		if err := send(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{Got1xxResponse: func(int, textproto.MIMEHeader) error {
			if times++; times == 3 {
				close(heard)
			}
			return nil
		}})); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	o.holds("k", "slow")
}

// TestRequestOutlastsItsClient: a request to the store that is cut off has no answer, and would
// make the next owner wait. So it goes on when the client has gone, or the gateway has stopped.
func TestRequestOutlastsItsClient(t *testing.T) {
	for name, end := range map[string]func(o *owner){
		"disconnected": func(o *owner) { o.server.CloseClientConnections(); o.server.Close() },
		"stopped":      func(o *owner) { _ = o.gateway.Stop(t.Context(), errors.New("closing")) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := localFixture(t).exclusive(t, "")
			m := w.meddle()
			o := w.owner(t)
			sent, answer := make(chan struct{}), make(chan struct{})
			m.around(func(ctx context.Context, put func() error) error {
				err := put()
				close(sent)
				<-answer
				return errors.Join(err, ctx.Err())
			})
			var client sync.WaitGroup
			client.Go(func() { _, _ = o.put("k", "landed") })
			<-sent
			end(o)
			client.Wait()
			close(answer)
			must(t, o.guard.Release(t.Context()))
			w.owner(t).holds("k", "landed") // it refuses to wait
		})
	}
}

// A delayedStore calls delay before the request that is the slow step of a write. The last segment of the
// key names that step: see [slowWrites]. The store rejects the request if delay returns an error.
//
// It drops time limits, since a real store checks them before it reads a slow body.
type delayedStore struct {
	engine.Store
	delay func(ctx context.Context, key string) error
}

func (s *delayedStore) before(ctx context.Context, key string, steps ...string) error {
	if s.delay == nil || engine.IsOwn(key) || !slices.Contains(steps, path.Base(key)) {
		return nil
	}
	return s.delay(ctx, key)
}

func (s *delayedStore) Put(ctx context.Context, key string, r engine.PutRequest) (engine.PutResult, error) {
	if err := s.before(ctx, key, "put", "copy"); err != nil {
		return engine.PutResult{}, err
	}
	r.Condition = r.Condition.Within(engine.Limit{})
	res, err := s.Store.Put(ctx, key, r)
	res.VersionID = "v1"
	return res, err
}

func (s *delayedStore) UploadPart(ctx context.Context, up engine.Upload, n int, b engine.Body) (engine.Part, error) {
	if err := s.before(ctx, up.Key, "part"); err != nil {
		return engine.Part{}, err
	}
	return s.Store.UploadPart(ctx, up, n, b)
}

// StreamPart reads one MiB of a part after each delay.
func (s *delayedStore) StreamPart(ctx context.Context, up engine.Upload, n int, r io.Reader, size int64) (engine.Part, error) {
	var b bytes.Buffer
	for int64(b.Len()) < size {
		if _, err := io.CopyN(&b, r, min(1<<20, size-int64(b.Len()))); err != nil {
			return engine.Part{}, err
		}
		if err := s.before(ctx, up.Key, "part"); err != nil {
			return engine.Part{}, err
		}
	}
	return s.Store.UploadPart(ctx, up, n, engine.Bytes(b.Bytes()))
}

func (*delayedStore) Traits() engine.Traits { return engine.Traits{StreamsParts: true} }

func (s *delayedStore) CopyPart(ctx context.Context, up engine.Upload, n int, src engine.CopySource) (engine.Part, error) {
	if err := s.before(ctx, up.Key, "part-copy"); err != nil {
		return engine.Part{}, err
	}
	return s.Store.CopyPart(ctx, up, n, src)
}

func (s *delayedStore) CompleteUpload(ctx context.Context, up engine.Upload, r engine.CompleteRequest) (engine.PutResult, error) {
	if err := s.before(ctx, up.Key, "complete"); err != nil {
		return engine.PutResult{}, err
	}
	r.Condition = r.Condition.Within(engine.Limit{})
	return s.Store.CompleteUpload(ctx, up, r)
}

func (s *delayedStore) DeleteWithin(ctx context.Context, key string, r engine.DeleteRequest) (engine.PutResult, error) {
	if err := s.before(ctx, key, "delete"); err != nil {
		return engine.PutResult{}, err
	}
	r.Limit = engine.Limit{From: time.Now().Truncate(time.Second), For: time.Minute}
	return s.Store.DeleteWithin(ctx, key, r)
}

// errRefused makes the gateway refuse a write as that of a previous owner. The Guard does not retry it.
var errRefused = errors.Join(engine.ErrLeaseLost, engine.ErrDenied)

// delayedOwner returns an owner that does not listen yet, with the object "source" and the given ones.
func delayedOwner(t *testing.T, keys ...string) (*owner, *delayedStore) {
	t.Helper()
	w := localFixture(t)
	store := &delayedStore{Store: w.store}
	w.store = store
	o := w.exclusive(t, "").unserved(t)
	o.url = bubble.URL
	o.Client = s3.New(o.client(o.key).Options(), func(c *s3.Options) { c.HTTPClient = inProcess{o.gateway} })
	must(t, o.writes(append(keys, "source")...))
	return o, store
}

// slowWrites are the writes during which the gateway keeps a client waiting. Each name is also a key.
var slowWrites = []string{"put", "part", "part-copy", "copy", "complete", "delete"}

// writeWithSDK performs one of [slowWrites] with the AWS SDK.
func writeWithSDK(o *owner, key string) error {
	ctx := o.t.Context()
	switch path.Base(key) {
	case "put":
		return ok(o.put(key, "slow"))
	case "copy":
		return o.copy("source", key)
	case "delete":
		return ok(o.deleteAll(key))
	case "complete":
		up := o.begin(key)
		return ok(up.complete(up.part(1, "slow")))
	case "part":
		return ok(o.UploadPart(ctx, &s3.UploadPartInput{Bucket: o.bucket, Key: &key, UploadId: &o.begin(key).id, PartNumber: new(int32(1)), Body: strings.NewReader("slow")}))
	}
	return ok(o.UploadPartCopy(ctx, &s3.UploadPartCopyInput{Bucket: o.bucket, Key: &key, UploadId: &o.begin(key).id, PartNumber: new(int32(1)), CopySource: new("bucket/source")}))
}

// writeWithMinioGo performs one of [slowWrites] with minio-go, which overlooks a part copy's error in a 200.
func writeWithMinioGo(o *owner, key string) error {
	ctx := o.t.Context()
	c, err := minio.NewCore(strings.TrimPrefix(o.url, "http://"), &minio.Options{
		Creds: credentials.NewStaticV4(o.key.Access, o.key.Secret, ""), Region: "us-east-1", Transport: o.sender.Transport, MaxRetries: 1,
	})
	must(o.t, err)
	switch path.Base(key) {
	case "put":
		return ok(c.Client.PutObject(ctx, "bucket", key, strings.NewReader("slow"), 4, minio.PutObjectOptions{}))
	case "copy":
		return ok(c.Client.CopyObject(ctx, minio.CopyDestOptions{Bucket: "bucket", Object: key}, minio.CopySrcOptions{Bucket: "bucket", Object: "source"}))
	case "delete":
		keys := make(chan minio.ObjectInfo, 1)
		keys <- minio.ObjectInfo{Key: key}
		close(keys)
		for failed := range c.RemoveObjects(ctx, "bucket", keys, minio.RemoveObjectsOptions{}) {
			err = failed.Err
		}
		return err
	case "complete":
		up := o.begin(key)
		parts := []minio.CompletePart{{PartNumber: 1, ETag: *up.part(1, "slow").ETag}}
		return ok(c.CompleteMultipartUpload(ctx, "bucket", key, up.id, parts, minio.PutObjectOptions{}))
	case "part":
		return ok(c.PutObjectPart(ctx, "bucket", key, o.begin(key).id, 1, strings.NewReader("slow"), 4, minio.PutObjectPartOptions{}))
	}
	return ok(c.CopyObjectPart(ctx, "bucket", "source", "bucket", key, o.begin(key).id, 1, 0, -1, nil))
}

// A slowUplink is a gateway on the fake clock, with a slow store and a client that times out.
type slowUplink struct {
	*owner
	store *delayedStore
	// delays counts the slow requests to the store.
	delays atomic.Int64

	mu sync.Mutex
	// continues has the time of each "100 Continue" since start.
	continues []time.Duration
	start     time.Time
}

// uplinkOptions describe a [slowUplink].
type uplinkOptions struct {
	// delay is how long each slow request to the store takes, and timeout is the client's read timeout.
	delay, timeout time.Duration
	// err is the store's response after the delay.
	err error
	// noTrickle serves the gateway as Owner.Client does, or as the command does with TLS.
	noTrickle bool
}

func withSlowUplink(t *testing.T, name string, options uplinkOptions, test func(*testing.T, *slowUplink)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			u := &slowUplink{start: time.Now()}
			u.owner, u.store = delayedOwner(t, "delete")
			u.store.delay = func(ctx context.Context, _ string) error {
				u.delays.Add(1)
				select {
				case <-time.After(options.delay):
					return options.err
				case <-ctx.Done():
					return fmt.Errorf("%w: %w", engine.ErrNotSent, ctx.Err())
				}
			}
			l, dial := bubble.Listen()
			if !options.noTrickle {
				l = trickle.Listener(l)
			}
			server := &http.Server{Handler: u.gateway, ConnContext: trickle.ConnContext}
			go func() { _ = server.Serve(l) }()
			defer time.Sleep(time.Hour) // a bubble must end empty
			defer server.Close()
			transport := &http.Transport{DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
				c, err := dial(ctx, network, address)
				if err != nil {
					return nil, err
				}
				return newClientSocket(c, options.timeout), nil
			}}
			u.sender = &http.Client{Transport: continueRecorder{transport, u}}
			u.Client = s3.New(u.Options(), func(o *s3.Options) {
				o.HTTPClient = u.sender
				o.ContinueHeaderThresholdBytes = -1
			})
			test(t, u)
		})
	})
}

func (u *slowUplink) wantContinues(want ...time.Duration) {
	u.t.Helper()
	u.mu.Lock()
	defer u.mu.Unlock()
	if !slices.Equal(u.continues, want) {
		u.t.Errorf("100 Continue after %v, want %v", u.continues, want)
	}
}

type continueRecorder struct {
	next http.RoundTripper
	u    *slowUplink
}

func (c continueRecorder) RoundTrip(r *http.Request) (*http.Response, error) {
	return c.next.RoundTrip(r.WithContext(httptrace.WithClientTrace(r.Context(), &httptrace.ClientTrace{Got1xxResponse: func(int, textproto.MIMEHeader) error {
		c.u.mu.Lock()
		defer c.u.mu.Unlock()
		c.u.continues = append(c.u.continues, time.Since(c.u.start))
		return nil
	}})))
}

// A clientSocket has a send buffer of about 4 MiB. Its read timeout starts when a write has returned, and
// restarts with each byte that arrives.
type clientSocket struct {
	net.Conn
	timeout time.Duration
	buffer  chan []byte
	closed  chan struct{}
	closing sync.Once
	writing atomic.Bool
}

func newClientSocket(c net.Conn, timeout time.Duration) *clientSocket {
	s := &clientSocket{Conn: c, timeout: timeout, buffer: make(chan []byte, 128), closed: make(chan struct{})}
	go func() {
		for {
			select {
			case b := <-s.buffer:
				_, _ = c.Write(b) // the reader notices a closed connection
			case <-s.closed:
				return
			}
		}
	}()
	return s
}

func (s *clientSocket) Write(p []byte) (int, error) {
	s.writing.Store(true)
	defer s.writing.Store(false)
	_ = s.SetReadDeadline(time.Time{})
	for b := range slices.Chunk(bytes.Clone(p), 32<<10) {
		select {
		case s.buffer <- b:
		case <-s.closed:
			return 0, net.ErrClosed
		}
	}
	return len(p), s.SetReadDeadline(time.Now().Add(s.timeout))
}

func (s *clientSocket) Read(p []byte) (int, error) {
	n, err := s.Conn.Read(p)
	if !s.writing.Load() {
		_ = s.SetReadDeadline(time.Now().Add(s.timeout))
	}
	return n, err
}

func (s *clientSocket) Close() error {
	s.closing.Do(func() { close(s.closed) })
	return s.Conn.Close()
}

// s3fsTimeout is the read timeout of s3fs.
const s3fsTimeout = 15 * time.Second

// A slow write outlasts a read timeout, is sent once, and needs no "100 Continue".
func TestSlowWriteFinishes(t *testing.T) {
	for _, key := range slowWrites {
		withSlowUplink(t, key, uplinkOptions{delay: 45 * time.Second, timeout: s3fsTimeout}, func(t *testing.T, u *slowUplink) {
			must(t, writeWithSDK(u.owner, key))
			if n := u.delays.Load(); n != 1 {
				t.Errorf("sent %d times", n)
			}
			u.wantContinues()
			u.holds("source", u.token.String()) // the connection is still usable
		})
	}
}

func TestContinueIsLastResort(t *testing.T) {
	withSlowUplink(t, "no bytes left", uplinkOptions{delay: 205 * time.Second, timeout: s3fsTimeout}, func(t *testing.T, u *slowUplink) {
		must(t, writeWithSDK(u.owner, "part"))
		u.wantContinues(100*time.Second, 200*time.Second)
	})
	withSlowUplink(t, "no trickle", uplinkOptions{delay: 65 * time.Second, timeout: 30 * time.Second, noTrickle: true}, func(t *testing.T, u *slowUplink) {
		must(t, writeWithSDK(u.owner, "part"))
		u.wantContinues(20*time.Second, 40*time.Second, 60*time.Second)
	})
}

// A large part is passed on as it arrives. Its client finishes sending long before the gateway has read it.
func TestSlowStreamedPart(t *testing.T) {
	part := strings.Repeat("x", 16<<20)
	withSlowUplink(t, "bytes are saved for the end", uplinkOptions{delay: 9100 * time.Millisecond, timeout: s3fsTimeout}, func(_ *testing.T, u *slowUplink) {
		u.begin("part").part(1, part)
		u.wantContinues()
	})
	// The gateway reads the last MiB after 15 delays, and the store has it after 16.
	withSlowUplink(t, "100 Continue follows the body", uplinkOptions{delay: 23 * time.Second, timeout: time.Hour, noTrickle: true}, func(_ *testing.T, u *slowUplink) {
		u.begin("part").part(1, part)
		u.wantContinues(360 * time.Second)
	})
}

func TestSlowCopyKeepsVersionID(t *testing.T) {
	withSlowUplink(t, "19s", uplinkOptions{delay: 19 * time.Second, timeout: s3fsTimeout}, func(t *testing.T, u *slowUplink) {
		out, err := u.CopyObject(t.Context(), &s3.CopyObjectInput{Bucket: u.bucket, Key: new("copy"), CopySource: new("bucket/source")})
		must(t, err)
		if out.VersionId == nil {
			t.Error("no version id")
		}
	})
}

// sendAsCppSDK sends a part with the headers of the AWS SDK for C++. platform ends its User-Agent.
func (u *slowUplink) sendAsCppSDK(t *testing.T, platform string, up *upload, part string) *http.Response {
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPut, u.url+"/bucket/part?partNumber=1&uploadId="+up.id, strings.NewReader(part))
	must(t, err)
	r.Header.Set("User-Agent", "aws-sdk-cpp/1.11.600 "+platform)
	r.Header.Set("Accept", "*/*")
	r.Header.Set("Amz-Sdk-Invocation-Id", "1")
	return u.do(t, r)
}

// WinHTTP sends the same Accept header as libcurl, but does not read trailers.
func TestSlowPartOnWindows(t *testing.T) {
	for _, tt := range []struct {
		platform    string
		wantTrailer bool
	}{
		{"ua/2.1 os/Windows#10.0.22621 md/http#winhttp", false},
		{"ua/2.0 os/Windows#10.0.22621 md/MSVC#1929", false},
		{"Windows/10.0.19041 AMD64 MSVC/1916", false},
		{"ua/2.1 os/Windows#10.0.22621 md/http#curl", true},
		{"ua/2.0 os/Darwin#23.1.0", true},
	} {
		withSlowUplink(t, tt.platform, uplinkOptions{delay: 45 * time.Second, timeout: s3fsTimeout}, func(t *testing.T, u *slowUplink) {
			up := u.begin("part")
			resp := u.sendAsCppSDK(t, tt.platform, up, "slow")
			must(t, ok(io.ReadAll(resp.Body)))
			etag := resp.Header.Get("ETag")
			if tt.wantTrailer {
				etag = resp.Trailer.Get("ETag")
			}
			must(t, ok(up.complete(types.CompletedPart{PartNumber: new(int32(1)), ETag: &etag})))
		})
	}
}

// The SDK for JavaScript 3.700 finds an error only if it ends in the first 3,000 bytes of the body.
func TestErrorAfterMuchPadding(t *testing.T) {
	for name, tt := range map[string]struct {
		delay   time.Duration
		err     error
		wantEnd string // "" for a broken response
	}{
		"early error":                {25 * time.Second, errRefused, "</Error>"},
		"error that ends too late":   {1805 * time.Second, errRefused, ""},
		"error that starts too late": {time.Hour, errRefused, ""},
		"long error":                 {25 * time.Second, fmt.Errorf("%w: %s", errRefused, strings.Repeat("x", 3000)), ""},
		"late success":               {time.Hour, nil, "</CopyPartResult>"},
	} {
		withSlowUplink(t, name, uplinkOptions{delay: tt.delay, timeout: s3fsTimeout, err: tt.err}, func(t *testing.T, u *slowUplink) {
			r, err := http.NewRequestWithContext(t.Context(), http.MethodPut, u.url+"/bucket/part-copy?partNumber=1&uploadId="+u.begin("part-copy").id, nil)
			must(t, err)
			r.Header.Set("X-Amz-Copy-Source", "bucket/source")
			r.Header.Set("Amz-Sdk-Invocation-Id", "1")
			body, err := io.ReadAll(u.do(t, r).Body)
			if (err != nil) != (tt.wantEnd == "") || !strings.HasSuffix(string(body), tt.wantEnd) {
				t.Errorf("got %d bytes and the error %v, want the end %q", len(body), err, tt.wantEnd)
			}
		})
	}
}

// sendAsLibcurl sends a part as the AWS SDK for C++ does on libcurl, and reads the whole response.
func (u *slowUplink) sendAsLibcurl(t *testing.T, up *upload, part string) (*http.Response, error) {
	resp := u.sendAsCppSDK(t, "ua/2.1", up, part)
	body, err := io.ReadAll(resp.Body)
	if took := time.Since(u.start); len(body) < int(took.Seconds()) {
		t.Errorf("%d bytes in %v are below libcurl's minimum speed", len(body), took)
	}
	return resp, err
}

func TestSlowPartOfLibcurl(t *testing.T) {
	options := uplinkOptions{delay: 45 * time.Second, timeout: 3 * time.Second}
	for name, part := range map[string]string{"held": "slow", "streamed": strings.Repeat("x", 10<<20)} {
		withSlowUplink(t, name, options, func(t *testing.T, u *slowUplink) {
			up := u.begin("part")
			resp, err := u.sendAsLibcurl(t, up, part)
			must(t, err)
			must(t, ok(up.complete(types.CompletedPart{PartNumber: new(int32(1)), ETag: new(resp.Trailer.Get("ETag"))})))
			u.holds("part", part)
		})
		withSlowUplink(t, name+", refused", options, func(t *testing.T, u *slowUplink) {
			time.AfterFunc(33*time.Second, func() { _ = u.gateway.Stop(t.Context(), engine.ErrLeaseLost) })
			if resp, err := u.sendAsLibcurl(t, u.begin("part"), part); err == nil || resp.Trailer.Get("ETag") != "" {
				t.Errorf("%v, with the trailers %v", err, resp.Trailer)
			}
		})
	}
}

// A write fails while its client waits: after one byte, and after an early 200 or more bytes.
func TestSlowRefusal(t *testing.T) {
	for client, write := range map[string]func(*owner, string) error{"SDK": writeWithSDK, "minio-go": writeWithMinioGo} {
		for _, key := range slowWrites {
			for _, delay := range []time.Duration{15 * time.Second, 25 * time.Second} {
				options := uplinkOptions{delay: delay, timeout: time.Minute, err: errRefused}
				withSlowUplink(t, fmt.Sprint(client, "/", key, "/", delay), options, func(t *testing.T, u *slowUplink) {
					err := write(u.owner, key)
					if err == nil {
						t.Fatal("the client reports a success")
					}
					if client == "SDK" && key != "delete" {
						refused(t, err, "PreconditionFailed", "lease")
					}
					synctest.Wait()
					u.owner.mu.Lock()
					defer u.owner.mu.Unlock()
					if last := u.events[len(u.events)-1]; last.Status != http.StatusPreconditionFailed || last.Duration != delay {
						t.Errorf("the last event is %+v", last)
					}
				})
			}
		}
	}
}

// A writeCounter signals each write to its connections.
type writeCounter struct {
	net.Listener
	written chan struct{}
}

func (l writeCounter) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return countedConn{c, l.written}, err
}

type countedConn struct {
	net.Conn
	written chan struct{}
}

func (c countedConn) Write(p []byte) (int, error) {
	select {
	case c.written <- struct{}{}:
	default:
	}
	return c.Conn.Write(p)
}

// Each of these scripts performs the writes that its arguments name, and prints the keys for which its
// client reports a success.
const (
	pythonWrites = `
import sys
for key in sys.argv[1:]:
    try:
        write(key, key.split("/")[-1])
        print("succeeded:", key)
    except Exception as e:
        print(key, repr(e))
`
	boto3Writes = `
import boto3, botocore.config
s3 = boto3.client("s3", config=botocore.config.Config(retries={"total_max_attempts": 1}))
def write(key, step):
    at = dict(Bucket="bucket", Key=key)
    if step == "put":
        return s3.put_object(Body=b"slow", **at)
    if step == "copy":
        return s3.copy_object(CopySource="bucket/source", **at)
    if step == "delete":
        return s3.delete_objects(Bucket="bucket", Delete={"Objects": [{"Key": key}]})
    at["UploadId"] = s3.create_multipart_upload(**at)["UploadId"]
    if step == "part-copy":
        return s3.upload_part_copy(PartNumber=1, CopySource="bucket/source", **at)
    etag = s3.upload_part(PartNumber=1, Body=b"slow", **at).get("ETag")
    if step == "complete":
        s3.complete_multipart_upload(MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]}, **at)
` + pythonWrites
	s3fsWrites = `
import s3fs
fs = s3fs.S3FileSystem(config_kwargs={"retries": {"total_max_attempts": 1}})
fs.retries = 1
def write(key, step):
    path = "bucket/" + key
    if step == "put":
        fs.pipe(path, b"slow")
    elif step == "copy":
        fs.cp_file("bucket/source", path)
    elif step == "delete":
        fs.rm(path)
    else:
        with fs.open(path, "wb", block_size=5 << 20) as f:
            f.write(bytes(5 << 20))
` + pythonWrites
	pyarrowWrites = `
import os, pyarrow.fs
def write(key, step):
    fs = pyarrow.fs.S3FileSystem(endpoint_override=os.environ["AWS_ENDPOINT_URL_S3"], connect_timeout=240, request_timeout=240,
                                 allow_delayed_open=step == "put", retry_strategy=pyarrow.fs.AwsStandardS3RetryStrategy(1))
    path = "bucket/" + key
    if step == "copy":
        fs.copy_file("bucket/source", path)
    elif step == "delete":
        fs.delete_dir_contents(os.path.dirname(path))
    else:
        with fs.open_output_stream(path) as f:
            f.write(b"slow")
` + pythonWrites
	jsWrites = `
const { S3 } = require(process.argv[1] + "/node_modules/@aws-sdk/client-s3");
const s3 = new S3({ maxAttempts: 1 });
async function write(Key, step) {
  const at = { Bucket: "bucket", Key };
  if (step === "put") return s3.putObject({ Body: "slow", ...at });
  if (step === "copy") return s3.copyObject({ CopySource: "bucket/source", ...at });
  if (step === "delete") return s3.deleteObjects({ Bucket: "bucket", Delete: { Objects: [{ Key }] } });
  at.UploadId = (await s3.createMultipartUpload(at)).UploadId;
  if (step === "part-copy") return s3.uploadPartCopy({ PartNumber: 1, CopySource: "bucket/source", ...at });
  const { ETag } = await s3.uploadPart({ PartNumber: 1, Body: "slow", ...at });
  if (step === "complete") await s3.completeMultipartUpload({ MultipartUpload: { Parts: [{ PartNumber: 1, ETag }] }, ...at });
}
(async () => {
  for (const key of process.argv.slice(2)) {
    await write(key, key.split("/").pop()).then(() => console.log("succeeded:", key), e => console.log(key, e.message));
  }
})();
`
	// shellWrites needs the functions copy and delete.
	shellWrites = `
for key; do
	${key##*/} $key && echo succeeded: $key
done
`
)

// Real clients wait for each kind of write, which is then accepted or refused, or loses its connection.
// They must report a success for the accepted writes, and for no others.
func TestClientsAfterWaiting(t *testing.T) {
	python := installed.Client(t, "python")
	shell := func(program, functions string) []string {
		return []string{"sh", "-c", functions + shellWrites, installed.Client(t, program)}
	}
	withoutPartCopy := []string{"put", "part", "copy", "complete", "delete"}
	for name, tt := range map[string]struct{ argv, steps []string }{
		"boto3":      {[]string{installed.Boto3(t), "-c", boto3Writes}, slowWrites},
		"s3fs":       {[]string{python, "-c", s3fsWrites}, withoutPartCopy},
		"pyarrow":    {[]string{python, "-c", pyarrowWrites}, withoutPartCopy},
		"JavaScript": {[]string{installed.OnPath(t, "node"), "-e", jsWrites, installed.Client(t, "js")}, slowWrites},
		"mc": {shell("mc", `copy() { "$0" cp g/bucket/source g/bucket/$1; }
			delete() { "$0" rm --recursive --force g/bucket/${1%delete}; }`), []string{"copy", "delete"}},
		"s3cmd": {shell("s3cmd", `delete() {
			"$0" -c /dev/null --host={host} --host-bucket={host} --no-ssl --max-retries=0 rm --recursive s3://bucket/${1%delete}; }`), []string{"delete"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var keys []string
			for _, outcome := range []string{"accepted", "refused", "disconnected"} {
				if name == "s3fs" && outcome == "disconnected" {
					continue // s3fs does not fail on a PUT until its read timeout has passed twice
				}
				for _, step := range tt.steps {
					keys = append(keys, outcome+"/"+step+"/"+step)
				}
			}
			o, store := delayedOwner(t, "accepted/delete/delete", "refused/delete/delete", "disconnected/delete/delete")
			o.gateway.SetTimes(5*time.Millisecond, 0)
			server := httptest.NewUnstartedServer(o.gateway)
			written := make(chan struct{})
			server.Listener = trickle.Listener(writeCounter{server.Listener, written})
			server.Config.ConnContext = trickle.ConnContext
			var waited sync.Map
			store.delay = func(ctx context.Context, key string) error {
				writes := 12 // nine bytes, "100 Continue" and two more bytes
				if strings.HasPrefix(key, "disconnected/") {
					writes = 3
				}
				for range writes {
					select {
					case <-written:
					case <-ctx.Done():
						return ctx.Err()
					}
				}
				waited.Store(key, true)
				if strings.HasPrefix(key, "accepted/") {
					return nil
				}
				if strings.HasPrefix(key, "disconnected/") {
					server.CloseClientConnections()
				}
				return errRefused
			}
			server.Start()
			defer server.Close()
			o.url = server.URL
			p := &program{t, o, t.TempDir()}
			out, _ := p.run(append(tt.argv, keys...)...)
			t.Log(out)
			o.lacks(t, "accepted/delete/delete") // some clients ignore the errors of single keys
			for _, key := range keys {
				if _, ok := waited.Load(key); !ok {
					t.Errorf("%s: the client did not wait", key)
				}
				if got := strings.Contains(out, "succeeded: "+key+"\n"); got != strings.HasPrefix(key, "accepted/") {
					t.Errorf("%s: the client reports success: %t", key, got)
				}
			}
		})
	}
}
