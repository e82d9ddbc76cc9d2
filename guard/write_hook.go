package guard

import (
	"context"
	"maps"

	"github.com/s3fence/s3fence/internal/writehook"
)

// attachHook gives the write the hook of its context, if there is one, and adds the hook's metadata.
func (w *write) attachHook(ctx context.Context) {
	w.hook = writehook.For(ctx, w.key)
	if w.hook == nil {
		return
	}
	metadata := make(map[string]string)
	maps.Copy(metadata, w.opts.Metadata)
	metadata[w.hook.Name] = w.hook.Value
	size, _ := metadataSize(metadata, Record{Scope: w.tok.scope})
	if size+len(metadataPrefix)+len(RecentKey)+minLedger > MaxMetadata {
		w.hook.Log.WarnContext(ctx, "the metadata leaves no room for "+w.hook.Name+", so only tokens order the writes of this key: use less metadata", "url", w.res.URL)
		return
	}
	w.opts.Metadata = metadata
}

// askHook returns v, or a refusal if v would replace an object that the hook wants kept. The write's
// condition is on the same observation, so no other object can be replaced without the hook's consent.
func (w *write) askHook(v verdict, seen observation) verdict {
	if w.hook == nil || w.hook.Allows(seen.object.Metadata) || !v.wouldWrite() {
		return v
	}
	return verdict{action: refuse, reason: ErrStale, held: v.held}
}
