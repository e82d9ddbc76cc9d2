package scope

import (
	"cmp"
	"context"
	"strings"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// pastOutput returns the steps by which the URL gets a scope, although another scope has written the object
// of t. A worker's scope owns no prefix, so its objects are the only evidence of it.
func (s *Scope) pastOutput(ctx context.Context, g *guard.Guard, t *guard.Trace) (steps []Step) {
	parent := guard.ParentScope(t.Scope)
	theirs := cmp.Or(parent, t.Scope)
	ofFile := s.asked.file && t.URL+"/" == s.URL
	create := Step{"if that scope has ended, or the object is a copy, make a scope for this URL", s.initArgs(s.asked.numbered)}
	if !t.Issuer.Numbered() && mayBeShared(ctx, g, theirs) {
		folder := s.URL
		if t.URL+"/" == s.URL {
			folder = t.URL[:strings.LastIndex(t.URL, "/")+1]
		}
		if parent == "" { // without a fence, an exclusive scope looks like a worker's
			steps = append(steps, Step{Words: "correct the URL or, if the job belongs in scope " + theirs +
				" and no worker uses it (run and serve would fence out its pending events), name that scope"}, Check(s.URL))
			steps = append(steps, Step{Words: "if scope " + theirs + " is exclusive, it has lost its fence, " +
				"so keep the scope and repair it with token reconcile --scope " + theirs + ", and --exclusive for each of its prefixes"})
			if !s.asked.file && !s.asked.numbered { // an alternative to the commands below, which are to be run in order
				steps = append(steps, Step{Words: "if scope " + theirs + " is shared by mistake, stop its writers and convert it, " +
					"by repeating its init with --exclusive " + s3text.ShellWord(folder) + " --root " + s3text.ShellWord(s.Home)})
			}
		}
		steps = append(steps, Step{
			"only to take over from a worker, stop the worker and all else that writes in scope " + theirs +
				", and end that scope permanently, with the --root and --issuer that they use",
			[]string{"leave", "--scope", theirs, "--root", s.Home, folder},
		})
		if ofFile && parent == "" { // leaving is enough
			create.Words = "or, if the object is only a copy, make a scope for this URL"
		}
	}
	steps = append(steps, create)
	if parent == "" || s.asked.numbered {
		return steps
	}
	// A derived scope has no fence from which a writer could learn that it has ended, so its
	// objects must be adopted.
	adopt := []string{"adopt", "--scope", s.URL, "--from-issuer", t.Issuer.String()}
	if ofFile {
		adopt = append(adopt, t.URL)
	} else {
		adopt = append(adopt, "-r", s.URL)
	}
	return append(steps, Step{"then take over what the worker wrote", adopt})
}

// mayBeShared reports false if a scope is known to be exclusive, or to have been left.
func mayBeShared(ctx context.Context, g *guard.Guard, name string) bool {
	if _, ofURL := Bucket(name); ofURL {
		return false
	}
	state, _ := g.ScopeState(ctx, "", name) // used only to choose a hint
	return state.Exclusive == nil && !guard.IsLeft(state.Claim)
}
