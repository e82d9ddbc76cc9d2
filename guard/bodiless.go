package guard

import "context"

// A bodiless sender changes an existing object with one request that stores no record: a
// delete, or a change of its tags or its ACL.
type bodiless struct {
	do func(ctx context.Context, w *write, c Condition) (PutResult, error)
}

func (*bodiless) form(*write, sighting) form { return form{} }

func (*bodiless) etags(context.Context, *write, sighting) ([]string, error) { return nil, nil }

func (*bodiless) sent(*write) form { return form{} }

func (*bodiless) rehearse(context.Context, *write, verdict, sighting) error { return nil }

func (*bodiless) prepare(context.Context, *write, verdict, sighting, func(context.Context) error) (prepared, error) {
	return ready, nil
}

func (b *bodiless) send(ctx context.Context, w *write, v verdict, _ sighting) (PutResult, error) {
	if v.action == create { // there is nothing to delete
		return PutResult{}, nil
	}
	return w.permitted(ctx, IfMatch(v.etag), false, func(ctx context.Context, c Condition) (PutResult, error) {
		w.requests++
		res, err := b.do(ctx, w, c)
		w.g.log.DebugContext(ctx, w.kind.verb, "url", w.res.URL, "fence", w.res.Record.Fence(), "error", err)
		return res, err
	})
}

func (*bodiless) close(context.Context, *write) {}

// remove sends a real DELETE, with a condition only where the store is known to honour it.
func remove(ctx context.Context, w *write, c Condition) (PutResult, error) {
	req := DeleteRequest{Limit: c.Limit()}
	if p := w.g.profile.known.Load(); p != nil && p.ConditionalDelete {
		req.ETag = c.ETag()
	}
	return w.g.store.(LimitedDeleter).DeleteWithin(ctx, w.key, req)
}
