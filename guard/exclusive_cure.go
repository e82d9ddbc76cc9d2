package guard

import "github.com/s3fence/s3fence/internal/base/scopename"

// reclaimKey tells the owner of a key how to replace another scope's object, which has the record r.
func reclaimKey(r Record) string {
	const leave = "; only if it is the output of a worker that is no longer needed, stop the worker and leave scope "
	adopt := "to get the key back, stop that scope's writes to it, and adopt the object from issuer " + r.Issuer.String()
	if _, ofURL := scopename.Bucket(r.Scope); ofURL || r.Issuer.Numbered() {
		return adopt
	}
	if parent := ParentScope(r.Scope); parent != "" { // such an object never becomes an orphan
		return adopt + leave + parent + " first"
	}
	return adopt + leave + r.Scope + " instead"
}
