//go:build unix

package e2e

import (
	"context"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// downloadSlowly reads an object of the shared MinIO at 128 KiB a second, until end is called. end
// returns what had stopped the download before that, if anything.
func downloadSlowly(t *testing.T, bucket, key string) (end func() error) {
	t.Helper()
	// A buffer that may grow would take so much at once that MinIO drops the download as stalled.
	transport := &http.Transport{DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return c, c.(*net.TCPConn).SetReadBuffer(128 << 10)
	}}
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel)
	out, err := serverstest.S3Client(serverstest.SharedMinIO(t)).GetObject(ctx, &s3.GetObjectInput{Bucket: &bucket, Key: &key},
		func(o *s3.Options) { o.HTTPClient = &http.Client{Transport: transport} })
	if err != nil {
		t.Fatal(err)
	}
	stopped := make(chan error, 1)
	go func() {
		defer out.Body.Close()
		for range time.Tick(time.Second) {
			if _, err := io.CopyN(io.Discard, out.Body, 128<<10); err != nil {
				stopped <- err
				return
			}
		}
	}()
	return func() error {
		defer cancel()
		select {
		case err := <-stopped:
			return err
		default:
			return nil
		}
	}
}

// MinIO accepts the PUT of build 2 in time, and keeps it waiting behind a download. Build 2 freezes.
// Build 3 has nothing to change, so it must not end before MinIO has given up on that PUT.
func TestWriteBehindADownload(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	const bucket = "behind-download"
	s := newBusySite(t, bucket)
	size := int64(16 << 20)
	if *outwait {
		size = 128 << 20
	}
	deploy := func(build int, size int64) *running {
		video := filepath.Join(t.TempDir(), "video")
		if err := os.WriteFile(video, make([]byte, size), 0o600); err != nil {
			t.Fatal(err)
		}
		return begin(t, nil, s.env, "sync", "--number", strconv.Itoa(build), filepath.Dir(video), s.url)
	}
	deploy(1, size).end(0)
	endDownload := downloadSlowly(t, bucket, "site/video")
	put := s.proxy.Hold(faultproxy.Rule{Method: http.MethodPut, Key: "site/video"})
	older := deploy(2, 5)
	reached(t, put)
	older.send(syscall.SIGSTOP)
	t.Cleanup(func() { _, _ = older.endsWith() }) // the test's context has killed it
	put.Release()

	newer := deploy(3, size)
	waiting := regexp.MustCompile(`requests of token 2 .*: waiting up to (\w+),`)
	serverstest.Until(t, "build 3 says how long it waits", func() bool { return waiting.MatchString(newer.stderr()) })
	if d, err := time.ParseDuration(waiting.FindStringSubmatch(newer.stderr())[1]); err != nil || d <= 165*time.Second || d > 766*time.Second {
		t.Errorf("it waits %v, %v", d, err)
	}
	if !*outwait {
		newer.send(os.Interrupt)
		newer.end(130)
		return
	}
	if err := newer.Wait(); err != nil {
		t.Fatalf("%v:\n%s", err, newer.stderr())
	}
	if err := endDownload(); err != nil {
		t.Errorf("the download did not last: %v", err)
	}
	serverstest.Until(t, "the PUT has its answer", func() bool { return !onItsWay(s.proxy) })
	requests := s.proxy.Requests()
	held := requests[slices.IndexFunc(requests, func(q faultproxy.Request) bool { return len(q.Faults) > 0 })]
	video, err := s.direct.Head(t.Context(), "site/video", engine.HeadOptions{})
	if err != nil || video.Size != size || held.Upstream == http.StatusOK {
		t.Errorf("the video has %d bytes, %v; MinIO answered the PUT with %d", video.Size, err, held.Upstream)
	}
	t.Logf("MinIO answered the PUT with %d, %v", held.Upstream, held.Err)
}
