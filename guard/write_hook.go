package guard

import "maps"

// attachHook checks the write's hook, if it has one, and adds the hook's entry to the metadata.
func (w *write) attachHook() error {
	hook := w.opts.Hook
	switch {
	case hook == nil:
		return nil
	case hook.Allows == nil && (hook.Forgets == nil || hook.Name != ""):
		return invalid("the hook has no function Allows: set it")
	case w.tok.home != "":
		return invalid("scope %s is exclusive, and only the writes of a shared scope take a hook: leave it out", w.tok.scope)
	case hook.Allows == nil:
		return nil
	}
	metadata := make(map[string]string)
	maps.Copy(metadata, w.opts.Metadata)
	metadata[hook.Name] = hook.Value
	size, _ := metadataSize(metadata, Record{Scope: w.tok.scope})
	if hook.NoRoom != nil && size+len(metadataPrefix)+len(RecentKey)+minLedger > MaxMetadata {
		hook.NoRoom()
		return nil
	}
	w.opts.Metadata = metadata
	return nil
}

// askHook returns v, or a refusal if v would replace an object that the hook wants kept. The write's
// condition is on the same observation, so no other object can be replaced without the hook's consent.
func (w *write) askHook(v verdict, seen observation) verdict {
	if !w.hookJudges() || w.opts.Hook.Allows(maps.Clone(seen.object.Metadata)) || !v.wouldWrite() {
		return v
	}
	return verdict{action: refuse, reason: ErrStale, held: v.held}
}

// hookJudges reports whether the write has a hook that must see the object's metadata.
func (w *write) hookJudges() bool { return w.opts.Hook != nil && w.opts.Hook.Allows != nil }

// hookMayForget reports whether the write has a hook that narrows what the memory refuses.
func (w *write) hookMayForget() bool { return w.opts.Hook != nil && w.opts.Hook.Forgets != nil }

// isNotAbove reports whether the write has the counter of r, and no higher fencing number.
func (w *write) isNotAbove(r Record) bool {
	return w.res.Record.sameCounter(r) && !r.olderThan(w.res.Record)
}
