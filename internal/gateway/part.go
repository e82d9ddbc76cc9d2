package gateway

import (
	"context"
	"encoding/xml"
	"errors"
	"io"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

func (req *request) partNumber() (int, error) {
	n, err := strconv.Atoi(req.query.Get("partNumber"))
	if err != nil || n < 1 || n > engine.MaxParts {
		return 0, s3Error(http.StatusBadRequest, "InvalidArgument", "the part number must be from 1 to %d", engine.MaxParts)
	}
	return n, nil
}

func (g *Gateway) uploadPart(w *writer, req *request) error {
	n, err := req.partNumber()
	if err != nil {
		return err
	}
	p, err := g.parts(req)
	if err != nil {
		return err
	}
	body, err := g.body(req)
	if err != nil {
		return err
	}
	if body.Size() > engine.MaxSinglePart {
		return declined(http.StatusBadRequest, "EntityTooLarge", "the part is larger than %d bytes", int64(engine.MaxSinglePart))
	}
	ctx, end, err := g.begin(req.Context())
	if err != nil {
		return err
	}
	defer end()
	// send uploads the part, and puts the headers of the response into h.
	send := func(h http.Header) error {
		if body.SHA256() != nil && g.storeChecks(ctx, req.bucket) {
			body.LeaveSHA256()
		}
		body.ComputeCRCs()
		part, err := g.sendPart(ctx, req, p, n, body, body.Size())
		if err != nil {
			return g.withStopError(ctx, err)
		}
		g.received.put(req.partName(part), receivedPart{body.Size(), body.AllChecksums()})
		h.Set("ETag", s3text.Quote(part.ETag))
		wrote(h, engine.Result{SSE: part.SSE}, p.SSE)
		for algorithm, sum := range body.Checksums() {
			h.Set("x-amz-checksum-"+strings.ToLower(algorithm), sum)
		}
		return nil
	}
	if req.readsTrailers() {
		// An early 200 is safe for a part: the upload can't be completed without the part's ETag,
		// which is sent only once the store has the part.
		return w.slowly(g, req, func() (any, error) { return xmlSentPart{}, send(w.later) })
	}
	h := make(http.Header)
	stop := body.reassure(g.keepAliveInterval())
	defer stop()
	err = send(h)
	stop()
	if err != nil {
		return err
	}
	maps.Copy(w.Header(), h)
	w.WriteHeader(http.StatusOK)
	return nil
}

// xmlSentPart follows the spaces of an early 200, because the SDK for C++ parses any body as XML.
type xmlSentPart struct {
	XMLName xml.Name `xml:"UploadPartResult"`
}

type xmlCopiedPart struct {
	XMLName      xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ CopyPartResult"`
	LastModified string
	ETag         string
}

func (g *Gateway) uploadPartCopy(w *writer, req *request) error {
	n, err := req.partNumber()
	if err != nil {
		return err
	}
	p, err := g.parts(req)
	if err != nil {
		return err
	}
	src, err := g.source(req)
	if err != nil {
		return err
	}
	obj, err := src.head(req.Context())
	if err := src.found(req, obj, err); err != nil {
		return g.unlessLate(req, req.key, err)
	}
	from := engine.CopySource{Key: src.key, VersionID: src.version, ETag: src.object.ETag}
	size := src.object.Size
	if text := req.Header.Get(copySource + "-Range"); text != "" {
		text, ok := strings.CutPrefix(text, "bytes=")
		first, last, _ := strings.Cut(text, "-")
		a, errA := strconv.ParseInt(first, 10, 64)
		b, errB := strconv.ParseInt(last, 10, 64)
		if !ok || errA != nil || errB != nil || a < 0 || b < a || b >= src.object.Size {
			return s3Error(http.StatusBadRequest, "InvalidArgument",
				"x-amz-copy-source-range is not of the form bytes=FIRST-LAST, or not within the source, which has %d bytes", src.object.Size)
		}
		from.Offset = a
		from.Size = b - a + 1
		size = from.Size
	}
	ctx, end, err := g.begin(req.Context())
	if err != nil {
		return err
	}
	return w.slowly(g, req, func() (any, error) {
		defer end()
		var part engine.Part
		var err error
		if src.name == req.bucket {
			part, err = p.CopyPart(ctx, n, from)
		} else {
			part, err = g.partFrom(ctx, req, p, n, src, from, size)
		}
		if err != nil {
			return nil, g.withStopError(ctx, err)
		}
		g.received.put(req.partName(part), receivedPart{size: size})
		return xmlCopiedPart{LastModified: time.Now().UTC().Format(timeFormat), ETag: s3text.Quote(part.ETag)}, nil
	})
}

// partFrom copies a part from another bucket.
func (g *Gateway) partFrom(ctx context.Context, req *request, p *engine.Parts, n int, src *source, from engine.CopySource, size int64) (engine.Part, error) {
	_, r, err := src.open(ctx, engine.ReadOptions{VersionID: from.VersionID, ETag: from.ETag, Offset: from.Offset, Size: from.Size})
	if err != nil {
		return engine.Part{}, err
	}
	defer r.Close()
	return g.sendPart(ctx, req, p, n, sourceReader{r}, size)
}

// sendPart sends a part. One that is too large for memory is passed on as it arrives, unless the
// bucket has Object Lock and so needs its digest first.
func (g *Gateway) sendPart(ctx context.Context, req *request, p *engine.Parts, n int, r io.Reader, size int64) (engine.Part, error) {
	memory := size
	if req.backend.Guard.Store().Traits().StreamsParts && size > wholeBody {
		memory = 0
	} else if size > smallBody {
		memory = max(size, wholeBody) // the Guard's buffers have that size
	}
	f, release, err := g.room(ctx, memory)
	if err != nil {
		return engine.Part{}, err
	}
	defer release()
	if f == nil && size > smallBody {
		part, err := p.SendPart(ctx, n, r, size)
		unread := errors.Is(err, guard.ErrUnsupported) && storeResponse(err).Status == 0
		if size <= wholeBody || !unread {
			return part, err
		}
		var remove func()
		if f, remove, err = temporaryFile(); err != nil {
			return part, err
		}
		defer remove()
	}
	kept, err := keep(f, r, size)
	if err != nil {
		return engine.Part{}, err
	}
	return p.SendPart(ctx, n, hashed{kept, engine.HashOf(r)}, size)
}
