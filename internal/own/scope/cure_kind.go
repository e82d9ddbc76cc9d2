package scope

import (
	"cmp"

	"github.com/s3fence/s3fence/internal/base/scopename"
)

// Convert returns the step that makes a shared scope the owner of folder, for a user who has forgotten --exclusive.
// root is the root of the scope's writers. Both may be empty.
func Convert(name, folder, root string) Step {
	if folder == "" || folder == scopename.Top(folder) { // a whole bucket is for the user to name
		folder = cmp.Or(folder, "s3://BUCKET/") + "PREFIX/"
	}
	return Step{
		"only if scope " + name + " was meant to be exclusive, stop its writers and convert it permanently, with their root and each prefix that they write",
		append(namedInit(name, folder), "--root", cmp.Or(root, scopename.Top(folder))),
	}
}

// NeedsNumber describes a writer that has looked for the counter of a numbered scope, whose fence is under root.
func NeedsNumber(name, root string) *Mistake {
	return &Mistake{
		"scope " + name + " is numbered, and needs no counter",
		Step{"only in the pipeline that uses this scope, give the build's number as N", []string{"--number", "N", "--root", root}},
	}
}
