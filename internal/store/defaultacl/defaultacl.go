// Package defaultacl tells whether a store adds an ACL to a write that has none.
package defaultacl

// A Setting is embedded in a store, so that [IsUnset] can read it without an exported method.
type Setting struct{ acl string }

// New returns the Setting of a store that adds acl, which may be "".
func New(acl string) Setting { return Setting{acl} }

func (s Setting) addsNoACL() bool { return s.acl == "" }

// IsUnset reports whether store is known to add no ACL.
func IsUnset(store any) bool {
	s, ok := store.(interface{ addsNoACL() bool })
	return ok && s.addsNoACL()
}
