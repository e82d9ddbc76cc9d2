package gateway

import (
	"context"
	"encoding/xml"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/s3fence/s3fence/gateway/internal/wire"
	"github.com/s3fence/s3fence/guard"
)

// parts opens the upload that the request names. Any gateway with the same token may have
// begun it.
func (g *Gateway) parts(q *request) (*guard.Parts, error) {
	s, err := g.scope(q.bucket, q.key)
	if err != nil {
		return nil, err
	}
	id, _, _ := strings.Cut(q.query.Get("uploadId"), ".") // a signature may follow, which is not needed
	p, err := q.of.Guard.OpenParts(q.key, id)
	if err != nil {
		return nil, err
	}
	// The program could have changed the id, so it must not allow more than this gateway does.
	// Anybody may look at an upload or abort it.
	allowed := guard.PutOptions{Adopt: g.o.Adopt, AcceptRepeatableETag: g.o.AcceptRepeatableETag}
	if q.op.write && !p.BegunWith(s.Session.Token(), &allowed) {
		return nil, refused(http.StatusNotFound, "NoSuchUpload", "the upload was begun under another token, or through a gateway with other options")
	}
	return p, nil
}

type xmlUpload struct {
	XMLName     xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ InitiateMultipartUploadResult"`
	Bucket, Key string
	UploadID    string `xml:"UploadId"`
}

func (g *Gateway) createUpload(w *writer, q *request) error {
	o, err := q.options(g)
	if err != nil {
		return err
	}
	var p *guard.Parts
	// An upload that goes straight to its key keeps the sequence that it began with, and would
	// lose to any write or delete in between. A staged one takes its sequence when it is completed.
	o.Stage = true
	_, err = g.write(q, q.key, func(ctx context.Context, a attempt) (_ guard.Result, err error) {
		p, err = q.of.Guard.NewParts(ctx, a.tok, q.key, a.of(o))
		return guard.Result{}, err
	})
	if err != nil {
		return err
	}
	id := p.ID()
	g.uploads.add(begunUpload{q.bucket, q.key, id, time.Now()})
	if a := q.Header.Get("X-Amz-Checksum-Algorithm"); a != "" {
		w.Header().Set("x-amz-checksum-algorithm", a)
		if t := q.Header.Get("X-Amz-Checksum-Type"); t != "" {
			w.Header().Set("x-amz-checksum-type", t)
		}
	}
	if o.SSE != "" {
		w.Header().Set("x-amz-server-side-encryption", o.SSE)
	}
	w.xml(http.StatusOK, xmlUpload{Bucket: q.bucket, Key: q.key, UploadID: id}, false)
	return nil
}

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
	part, err := p.SendPart(ctx, n, body, body.Size())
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
	return p.SendPart(ctx, n, r, size)
}

type xmlComplete struct {
	XMLName xml.Name `xml:"CompleteMultipartUpload"`
	Parts   []struct {
		PartNumber int
		ETag       string
	} `xml:"Part"`
}

type xmlCompleted struct {
	XMLName               xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ CompleteMultipartUploadResult"`
	Location, Bucket, Key string
	ETag                  string
}

func (g *Gateway) completeUpload(w *writer, q *request) error {
	p, err := g.parts(q)
	if err != nil {
		return err
	}
	var own guard.PutOptions
	if err := q.conditions(&own); err != nil {
		return err
	}
	body, err := q.signed.Body(q.Request, wire.BodyOptions{OfObject: true})
	if err != nil {
		return err
	}
	b, err := readDocument(g.watched(body, q))
	if err != nil {
		return err
	}
	var doc xmlComplete
	if err := xml.Unmarshal(b, &doc); err != nil || len(doc.Parts) == 0 || len(doc.Parts) > guard.MaxParts {
		return refused(http.StatusBadRequest, "MalformedXML", "the document is not a list of 1 to %d parts", guard.MaxParts)
	}
	parts := make([]guard.Part, len(doc.Parts))
	for i, part := range doc.Parts {
		if part.PartNumber < 1 || part.PartNumber > guard.MaxParts || i > 0 && part.PartNumber <= parts[i-1].Number {
			return refused(http.StatusBadRequest, "InvalidPartOrder", "the parts are not in ascending order")
		}
		parts[i] = guard.Part{Number: part.PartNumber, ETag: strings.Trim(part.ETag, `"`)}
	}
	if err := g.checkWhole(q, parts); err != nil {
		return err
	}
	return w.slowly(g, q, func() (any, error) {
		res, err := g.write(q, q.key, func(ctx context.Context, a attempt) (guard.Result, error) {
			return p.Complete(ctx, parts, a.of(own))
		})
		if err != nil {
			return nil, err
		}
		g.uploads.remove(q.query.Get("uploadId"))
		for _, part := range parts {
			g.received.forget(q.partName(part))
		}
		return xmlCompleted{
			Location: "/" + q.bucket + "/" + q.key, Bucket: q.bucket, Key: q.key, ETag: quoted(res.ETag),
		}, nil
	})
}

func (g *Gateway) abortUpload(w *writer, q *request) error {
	p, err := g.parts(q)
	if err != nil {
		return err
	}
	if err := p.Abort(q.Context()); err != nil {
		return err
	}
	g.uploads.remove(q.query.Get("uploadId"))
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// listParts queries the store, where the upload has a different id and possibly a different key.
func (g *Gateway) listParts(w *writer, q *request) error {
	p, err := g.parts(q)
	if err != nil {
		return err
	}
	id, key := q.query.Get("uploadId"), q.key
	up := p.StoreUpload()
	q.query.Set("uploadId", up.ID)
	q.key = up.Key
	resp, err := g.forward(q, http.MethodGet, nil)
	q.key = key
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return w.answer(resp, false)
	}
	b, err := io.ReadAll(io.LimitReader(resp.Body, maxDocument))
	if err != nil {
		return err
	}
	var doc xmlVersions
	if err := xml.Unmarshal(b, &doc); err != nil {
		return refused(http.StatusBadGateway, "InternalError", "the store's list of parts can't be read")
	}
	out := xmlVersions{XMLName: xml.Name{Local: doc.XMLName.Local}, Space: doc.XMLName.Space}
	for _, e := range doc.Entries {
		e.XMLName.Space = ""
		switch e.XMLName.Local {
		case "Key":
			e.Inner = escaped(key)
		case "UploadId":
			e.Inner = escaped(id)
		}
		out.Entries = append(out.Entries, e)
	}
	w.xml(http.StatusOK, out, false)
	return nil
}

func escaped(s string) string {
	var b strings.Builder
	_ = xml.EscapeText(&b, []byte(s)) // a Builder never fails
	return b.String()
}
