package report

import (
	"github.com/s3fence/s3fence/internal/store/sdkerr"
	"github.com/s3fence/s3fence/s3store"
)

// Causes remembers why requests have failed, so that status explains a cause such as a wrong secret key only once.
type Causes map[string]bool

// Repeats notes the causes of errs, and reports whether all of them were noted before. A policy's denial is never
// a repetition, because it depends on the key.
func (cs Causes) Repeats(errs ...error) bool {
	all := len(errs) > 0
	for _, err := range errs {
		c := s3store.CauseOf(err)
		if c == nil || sdkerr.IsDenial(err) {
			all = false
			continue
		}
		all = all && cs[c.What]
		cs[c.What] = true
	}
	return all
}
