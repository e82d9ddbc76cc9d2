package engine

// The write id of an adoption in an unconverted scope ends in one of these marks: see legacy_fence.go. If the caller
// chose the write id, its marked form is in the metadata rules.AdoptedKey.
const (
	adoptedMark   = "adopted."
	recoveredMark = "recover." // the key was written under this counter before
)

func marked(id WriteID, mark string) WriteID {
	copy(id[len(id)-len(mark):], mark)
	return id
}

// noteAdoption records in r whether the record that it holds is an adoption's.
func (w *write) noteAdoption(r *Refusal) {
	if r.Held == nil {
		return
	}
	has := func(mark string) bool {
		id := marked(r.Held.WriteID, mark)
		return id == r.Held.WriteID || id.String() == w.seenAdopted
	}
	r.Recovered = has(recoveredMark)
	r.Adopted = r.Recovered || has(adoptedMark)
}
