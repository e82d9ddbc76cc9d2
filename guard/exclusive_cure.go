package guard

import "github.com/s3fence/s3fence/internal/scopename"

// pastWorker returns the fix that takes over an object with the record r, if a worker may have written it.
func pastWorker(r Record) string {
	const cure = "only if it is the output of a worker that is no longer needed, stop the worker and leave scope "
	if _, ofURL := scopename.Bucket(r.Scope); ofURL || r.Issuer.Numbered() {
		return ""
	}
	if parent := ParentScope(r.Scope); parent != "" { // such an object never becomes an orphan
		return cure + parent + ", and then adopt the object from issuer " + r.Issuer.String()
	}
	return cure + r.Scope
}
