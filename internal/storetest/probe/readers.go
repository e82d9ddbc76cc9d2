package probe

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/engine"
)

const writesPassReaders = "writes-pass-readers"

const (
	// downloadSize exceeds what the socket buffers at both ends can hold of an unread download.
	downloadSize = 16 << 20
	// blockedWriteTimeout is how long a write may take during that download.
	blockedWriteTimeout = 3 * time.Second
)

// writeDuringDownload finds out whether a reader keeps a write to its key waiting. Every result but
// Pass only lengthens the wait after a crash, so no failure here ends the run.
func (p *probe) writeDuringDownload(ctx context.Context) (finding, error) {
	if _, failed := p.report.hold(limitExpired, limitSigned); len(failed) > 0 {
		return found(Skipped, "not tried, since it requires %s", failed[0]), nil
	}
	minio, err := p.isMinIO(ctx)
	if p.repeats(err) {
		return finding{}, err
	}
	if err != nil {
		return found(Skipped, "could not be tried: %s", words(err)), ctx.Err()
	}
	if minio {
		return waitsForReaders("MinIO keeps a write waiting during a download"), nil
	}
	if p.stays {
		return found(Skipped, "not tried, since its 16 MiB would stay under retention"), nil
	}
	f, err := p.overtakeDownload(ctx)
	if err != nil && ctx.Err() == nil && !p.repeats(err) {
		return found(Skipped, "could not be tried: %s", words(err)), nil
	}
	return f, err
}

func waitsForReaders(how string) finding {
	return found(Info, "%s, so after a crash the next owner waits 13 minutes, not 3", how)
}

// isMinIO reports whether the store's responses look like MinIO's. A trial download is not reliable
// for MinIO: a proxy may buffer the whole object, and so hide the lock that other readers hold. It
// fails if the store itself does not respond.
func (p *probe) isMinIO(ctx context.Context) (bool, error) {
	if p.client == nil {
		return false, nil
	}
	minio := false
	err := p.confirm404(ctx, func() error { // a proxy's own 404 does not have MinIO's header
		_, err := p.client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &p.Bucket, Key: new(p.root + "absent")}, once)
		if answer, ok := errors.AsType[*smithyhttp.ResponseError](err); ok && answer.Response.Header.Get("x-minio-error-code") != "" {
			minio = true
			return nil
		}
		return err
	})
	if status, _ := statusOf(err); status == http.StatusNotFound || status == http.StatusForbidden {
		return false, nil
	}
	return minio, err
}

// overtakeDownload replaces an object while its download is stalled. A store that locks the key
// lets the write through too, once it has dropped the download. So the write passes only if the
// download can still be finished afterwards, however long all this has taken.
func (p *probe) overtakeDownload(ctx context.Context) (finding, error) {
	key := p.key("download")
	large := p.content("download-first")
	large.body = append(large.body, make([]byte, downloadSize)...)
	if err := p.put(ctx, key, engine.IfAbsent(), &large); err != nil {
		return finding{}, err
	}
	_, download, err := p.Store.Get(ctx, key, engine.ReadOptions{})
	if err != nil {
		return finding{}, err
	}
	defer download.Close()

	// The download is ended rather than the write, which could otherwise be applied after
	// the clean-up.
	timer := time.AfterFunc(blockedWriteTimeout, func() { _ = download.Close() })
	next := p.content("download-second")
	err = p.put(ctx, key, engine.IfMatch(large.etag), &next)
	if !timer.Stop() {
		return waitsForReaders("a write was kept waiting during a download"), nil
	}
	if err != nil {
		return finding{}, err
	}
	got, err := io.ReadAll(io.LimitReader(download, int64(len(large.body))))
	if err != nil || !bytes.Equal(got, large.body) {
		return waitsForReaders("a write was applied, but the download did not survive it"), nil
	}
	return found(Pass, "a write was applied during a download"), nil
}
