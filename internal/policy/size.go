package policy

import (
	"fmt"
	"slices"
)

// AWS's size limits: for a managed policy, excluding white space, and for a bucket or
// table policy, including it.
const (
	maxManaged  = 6144
	maxResource = 20 << 10
)

// maxSession is MinIO's limit for a session policy. Its other policies may be larger.
const maxSession = 2048

// bare returns d without its Sids, which are only labels.
func (d Document) bare() Document {
	d.statements = slices.Clone(d.statements)
	for i := range d.statements {
		d.statements[i].sid = ""
	}
	return d
}

// fitSession returns d without its Sids if it fits a session policy only then.
func (d Document) fitSession() Document {
	if len(d.compact()) > maxSession && len(d.bare().compact()) <= maxSession {
		return d.bare()
	}
	return d
}

// fit returns a role's policy in a form that AWS accepts as managed policies. One that is too large loses its Sids.
// If that is not enough, its denials become a second policy.
func (d Document) fit() (docs []Document, notes []string) {
	if d.checkSize() == nil {
		return []Document{d}, nil
	}
	bare := d.bare()
	allowed := Document{Name: d.Name}
	denied := Document{Name: d.Name + "-denials"}
	for _, s := range d.statements {
		if s.effect == allow {
			allowed.statements = append(allowed.statements, s)
		} else {
			denied.statements = append(denied.statements, s)
		}
	}
	if bare.checkSize() == nil || len(denied.statements) == 0 {
		return []Document{bare}, nil
	}
	return []Document{allowed, denied}, []string{
		fmt.Sprintf("one managed policy is too small for this role, so it has two, %s and %s: attach both", allowed.Name, denied.Name),
	}
}

func (d Document) checkSize() error {
	long := len(d.JSON())
	limit := maxResource
	what := "a bucket or table policy"
	if d.On == "" {
		// White space in a key counts, though AWS does not say so.
		long = len(d.compact())
		limit = maxManaged
		what = "a managed policy"
	}
	if long > limit {
		return fmt.Errorf("the %s policy has %d characters, but %s allows at most %d: "+
			"name fewer scopes and ARNs, a shorter prefix, or the scopes' common prefix with an asterisk", d.Name, long, what, limit)
	}
	return nil
}
