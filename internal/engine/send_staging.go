package engine

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"path"

	"github.com/s3fence/s3fence/internal/base/rules"
)

// stagingKey is where the bytes of the write are kept until they are copied to its key.
func (w *write) stagingKey() string { return w.g.stagingKey(w.res.Record.WriteID) }

// newStagingKey returns a staging key that no other upload has. The write id is not enough: the
// files of a batch share one, and so do two runs of a write whose source has changed.
func (w *write) newStagingKey() string { return w.stagingKey() + "-" + rand.Text() }

func (g *Guard) stagingKey(id WriteID) string {
	root := g.options.Root
	if g.rootGuard != g { // it is in another bucket
		root = ""
	}
	return RootKey(root, rules.StagingPrefix+id.String())
}

// staged returns req for a staging key. The storage class applies only to the copy: an archived
// object can't be copied, and the other cold classes bill for 30 days or more. So do the ACL and the tags,
// which could expose content that is never committed, and need permissions of their own.
func staged(req UploadRequest) UploadRequest {
	req.Headers.StorageClass = ""
	req.Headers.ACL = ""
	req.Tags = nil
	return req
}

// completesAfterChange reports whether the store completes an upload over an object that was
// written since the upload began.
func (w *write) completesAfterChange(ctx context.Context) (bool, error) {
	if p := w.g.profile.known.Load(); p != nil && p.CompletesAfterChange {
		return true, nil
	}
	s, err := w.g.bucketSettings(ctx, &w.call)
	return s.CompletesAfterChange, err
}

// completeStaged turns an upload into the object at its staging key. earlier reports that another call
// had done so, or an attempt whose response was lost. A store that lets a repeated completion succeed
// does not reveal that.
func (c *call) completeStaged(ctx context.Context, up Upload, parts []Part) (earlier bool, err error) {
	for {
		c.requests++
		_, err := c.g.store.CompleteUpload(ctx, up, CompleteRequest{Condition: IfAbsent(), Parts: parts})
		c.g.log.DebugContext(ctx, "complete staged upload", "url", c.g.store.URL(up.Key), "error", err)
		if err == nil || errors.Is(err, ErrPreconditionFailed) || errors.Is(err, ErrNoUpload) {
			return err != nil, nil
		}
		if err := c.pause(ctx, err); err != nil {
			return false, err
		}
	}
}

// unstage deletes the object at a staging key. In a bucket that keeps versions it deletes the version,
// since a plain delete would only put a marker over the bytes.
func (c *call) unstage(ctx context.Context, key string) error {
	if key == c.unstagedLater {
		return nil
	}
	if version := c.stagedVersion(ctx, key); version != "" {
		err := c.deleteVersion(ctx, key, version)
		if !isFinalAnswer(err) {
			return err
		}
		if !c.g.keepsStaged.Swap(true) {
			c.g.log.WarnContext(ctx, "each staged upload stays stored a second time, as an old version that can't be deleted",
				"prefix", c.g.store.URL(path.Dir(key)+"/"), "hint",
				"give the bucket a lifecycle rule that expires such versions, as docs/reference/operations.md#versioned-buckets describes")
		}
	}
	return c.g.Retry(ctx, func(ctx context.Context) error {
		c.requests++
		return c.g.store.Delete(ctx, key)
	})
}

// unstageLater reports whether abortErr says that the completion of a staged upload is still in
// flight. If so, the staged object is deleted after the response. An earlier delete would miss it.
func (g *Guard) unstageLater(up Upload, abortErr error) bool {
	putOff, ok := errors.AsType[*AbortPutOff](abortErr)
	return ok && putOff.Then(func(ctx context.Context) {
		if err := (&call{g: g}).unstage(ctx, up.Key); err != nil {
			g.leftStaged(ctx, up.Key, err)
		}
	})
}

func (c *call) deleteVersion(ctx context.Context, key, version string) error {
	return c.g.Retry(ctx, func(ctx context.Context) error {
		c.requests++
		return c.g.store.DeleteVersion(ctx, key, version)
	})
}

// stagedVersion returns the version of the object at a staging key, or "" if none is known. The version
// "null" does not count, since a plain delete removes it while versioning is suspended.
func (c *call) stagedVersion(ctx context.Context, key string) string {
	obj, err := c.head(ctx, key, HeadOptions{})
	if err != nil || obj.VersionID == "null" {
		return ""
	}
	return obj.VersionID
}

// leftStaged logs that a staged object was not removed. A writer without delete permission
// leaves every staged object to the bucket's lifecycle rule.
func (g *Guard) leftStaged(ctx context.Context, key string, err error) {
	level := slog.LevelWarn
	if errors.Is(err, ErrDenied) {
		level = slog.LevelInfo
	}
	g.log.Log(ctx, level, "a staged object was left behind, for the bucket's lifecycle rule", "url", g.store.URL(key), "error", err)
}
