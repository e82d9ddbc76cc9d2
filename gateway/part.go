package gateway

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/s3fence/s3fence/guard"
)

func (q *request) partNumber() (int, error) {
	n, err := strconv.Atoi(q.query.Get("partNumber"))
	if err != nil || n < 1 || n > guard.MaxParts {
		return 0, refused(http.StatusBadRequest, "InvalidArgument", "the part number must be from 1 to %d", guard.MaxParts)
	}
	return n, nil
}

func (g *Gateway) uploadPart(w *writer, q *request) error {
	n, err := q.partNumber()
	if err != nil {
		return err
	}
	p, err := g.parts(q)
	if err != nil {
		return err
	}
	body, err := g.body(q)
	if err != nil {
		return err
	}
	if body.Size() > guard.MaxSinglePart {
		return refused(http.StatusBadRequest, "EntityTooLarge", "the part is larger than %d bytes", int64(guard.MaxSinglePart))
	}
	// A part that is too large to hold in memory streams through a small buffer.
	release, err := g.hold(q.Context(), min(max(body.Size(), 1), wholeBody))
	if err != nil {
		return err
	}
	defer release()
	ctx, end, err := g.begin(q.Context())
	if err != nil {
		return err
	}
	defer end()
	if body.SHA256() != nil && g.storeChecks(ctx, q.bucket) {
		body.LeaveSHA256()
	}
	part, err := sendPart(ctx, p, n, body, body.Size())
	if err != nil {
		return g.withStopError(ctx, err)
	}
	g.received.put(q.partName(part), received(body))
	w.Header().Set("ETag", quoted(part.ETag))
	for algorithm, sum := range body.Checksums() {
		w.Header().Set("x-amz-checksum-"+strings.ToLower(algorithm), sum)
	}
	w.WriteHeader(http.StatusOK)
	return nil
}

type xmlCopiedPart struct {
	XMLName      xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ CopyPartResult"`
	LastModified string
	ETag         string
}

func (g *Gateway) uploadPartCopy(w *writer, q *request) error {
	n, err := q.partNumber()
	if err != nil {
		return err
	}
	p, err := g.parts(q)
	if err != nil {
		return err
	}
	src, err := g.source(q)
	if err != nil {
		return err
	}
	from := guard.CopySource{Key: src.key, VersionID: src.version, ETag: src.object.ETag}
	size := src.object.Size
	if text := q.Header.Get(copySource + "-Range"); text != "" {
		first, last, ok := strings.Cut(strings.TrimPrefix(text, "bytes="), "-")
		a, errA := strconv.ParseInt(first, 10, 64)
		b, errB := strconv.ParseInt(last, 10, 64)
		if !ok || errA != nil || errB != nil || a < 0 || b < a || b >= src.object.Size {
			return refused(http.StatusBadRequest, "InvalidArgument", "x-amz-copy-source-range is not a valid range of the source, which has %d bytes", src.object.Size)
		}
		from.Offset, from.Size = a, b-a+1
		size = from.Size
	}
	ctx, end, err := g.begin(q.Context())
	if err != nil {
		return err
	}
	return w.slowly(g, q, func() (any, error) {
		defer end()
		var part guard.Part
		var err error
		if src.name == q.bucket {
			part, err = p.CopyPart(ctx, n, from)
		} else {
			part, err = g.partFrom(ctx, p, n, src, from, size)
		}
		if err != nil {
			return nil, g.withStopError(ctx, err)
		}
		g.received.put(q.partName(part), receivedPart{size: size})
		return xmlCopiedPart{LastModified: time.Now().UTC().Format(timeFormat), ETag: quoted(part.ETag)}, nil
	})
}

// partFrom copies a part from another bucket.
func (g *Gateway) partFrom(ctx context.Context, p *guard.Parts, n int, src *source, from guard.CopySource, size int64) (guard.Part, error) {
	_, r, err := src.bucket.Guard.Store().Get(ctx, from.Key, guard.ReadOptions{VersionID: from.VersionID, ETag: from.ETag, Offset: from.Offset, Size: from.Size})
	if err != nil {
		return guard.Part{}, err
	}
	defer r.Close()
	release, err := g.hold(ctx, min(max(size, 1), wholeBody))
	if err != nil {
		return guard.Part{}, err
	}
	defer release()
	return sendPart(ctx, p, n, r, size)
}

// sendPart sends a part. A bucket with Object Lock needs its digest first, so there a part that
// is too large for memory goes through a temporary file.
func sendPart(ctx context.Context, p *guard.Parts, n int, r io.Reader, size int64) (guard.Part, error) {
	part, err := p.SendPart(ctx, n, r, size)
	if size <= wholeBody || !errors.Is(err, guard.ErrUnsupported) {
		return part, err
	}
	f, ferr := os.CreateTemp("", "s3fence-part-")
	if ferr != nil {
		return part, fmt.Errorf("keep the part in a temporary file: %w", ferr)
	}
	_ = os.Remove(f.Name()) // where an open file can be removed, a crash leaves nothing behind
	defer func() { _, _ = f.Close(), os.Remove(f.Name()) }()
	switch copied, ferr := io.Copy(f, r); {
	case ferr != nil:
		return part, unread(ferr)
	case copied != size: // the store had read some, and refused it for another reason
		return part, err
	}
	return p.SendPart(ctx, n, hashed{io.NewSectionReader(f, 0, size), guard.HashOf(r)}, size)
}
