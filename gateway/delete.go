package gateway

import (
	"context"
	"encoding/xml"
	"errors"
	"net/http"
	"sync"

	"github.com/s3fence/s3fence/guard"
)

func (g *Gateway) deleteObject(w *writer, q *request) error {
	var o guard.PutOptions
	if err := q.conditions(&o); err != nil || o.CreateOnly {
		return errors.Join(err, refused(http.StatusNotImplemented, "NotImplemented", "this condition is not supported on a delete"))
	}
	if err := g.delete(q, q.key, o.IfETag); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// delete leaves a tombstone. As in S3, deleting a missing object succeeds.
func (g *Gateway) delete(q *request, key, etag string) error {
	if guard.IsOwn(key) {
		return refused(http.StatusForbidden, "AccessDenied", "keys under %s are reserved for s3fence", guard.OwnPrefix)
	}
	_, err := g.write(q.Context(), q, key, func(ctx context.Context, tok guard.Token, sequence int64, id guard.WriteID, _ func(guard.Waiting)) (guard.Result, error) {
		return g.o.Buckets[q.bucket].Guard.Delete(ctx, tok, key, &guard.DeleteOptions{
			Sequence: sequence, WriteID: id, IfETag: etag, Adopt: g.o.Adopt,
		})
	})
	if errors.Is(err, guard.ErrNotFound) && !errors.Is(err, guard.ErrNoBucket) && etag == "" {
		err = nil
	}
	return err
}

const (
	// maxDeletes is how many keys one DeleteObjects may have.
	maxDeletes = 1000
	// deletesAtOnce is how many keys are deleted concurrently.
	deletesAtOnce = 16
	maxDocument   = 2 << 20
)

type xmlDelete struct {
	XMLName xml.Name `xml:"Delete"`
	Quiet   bool
	Objects []struct {
		Key       string
		VersionID string `xml:"VersionId"`
		ETag      string
	} `xml:"Object"`
}

type xmlDeleted struct {
	XMLName xml.Name         `xml:"http://s3.amazonaws.com/doc/2006-03-01/ DeleteResult"`
	Deleted []xmlDeletedKey  `xml:"Deleted"`
	Errors  []xmlDeleteError `xml:"Error"`
}

type xmlDeletedKey struct {
	Key       string
	VersionID string `xml:"VersionId,omitempty"`
}

type xmlDeleteError struct {
	Key           string
	VersionID     string `xml:"VersionId,omitempty"`
	Code, Message string
}

func (g *Gateway) deleteObjects(w *writer, q *request) error {
	b, err := g.document(q)
	if err != nil {
		return err
	}
	var doc xmlDelete
	if err := xml.Unmarshal(b, &doc); err != nil || len(doc.Objects) == 0 || len(doc.Objects) > maxDeletes {
		return refused(http.StatusBadRequest, "MalformedXML", "the document is not a list of 1 to %d keys to delete", maxDeletes)
	}
	errs := make([]error, len(doc.Objects))
	return w.slowly(g, q, func() (any, error) {
		var wg sync.WaitGroup
		room := make(chan struct{}, deletesAtOnce)
		for i, o := range doc.Objects {
			room <- struct{}{}
			wg.Go(func() {
				defer func() { <-room }()
				if o.VersionID != "" && o.VersionID != "null" {
					errs[i] = refuseVersion(g, w, q)
				} else if errs[i] = guard.CheckKey(o.Key); errs[i] == nil {
					errs[i] = g.delete(q, o.Key, o.ETag)
				}
			})
		}
		wg.Wait()
		var out xmlDeleted
		for i, o := range doc.Objects {
			if errs[i] != nil {
				e := g.explain(q, errs[i])
				out.Errors = append(out.Errors, xmlDeleteError{Key: o.Key, VersionID: o.VersionID, Code: e.code, Message: e.message})
			} else if !doc.Quiet {
				out.Deleted = append(out.Deleted, xmlDeletedKey{Key: o.Key})
			}
		}
		return out, nil
	})
}
