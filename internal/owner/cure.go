package owner

import (
	"cmp"
	"strings"

	"github.com/s3fence/s3fence/internal/base/dynamo"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// makeNumbered is the fix for a named numbered scope that has no usable fence.
var makeNumbered = engine.Fix("to create the scope, or to rebuild its fence, use init --numbered with a --number above every one used so far " +
	"(see docs/troubleshooting.md#its-scope-has-no-fence)")

// Scope returns the owner's scope, or nil for a nil Owner.
func (o *Owner) Scope() *Scope {
	if o == nil {
		return nil
	}
	return o.scope
}

// CureOutside returns the fix for a write to the URL outside, which is under none of the prefixes in owns. s may be nil.
func (s *Scope) CureOutside(owns []string, outside string) engine.Cure {
	for _, url := range owns { // a client with virtual-hosted addressing sends only the key, whose first segment looks like a bucket
		top := scopename.Top(url)
		if whole := top + strings.TrimPrefix(outside, "s3://"); url != top && scopename.Top(outside) != top && strings.HasPrefix(whole, url) {
			return engine.Fix("if the bucket's name is missing, the URL should be " + whole + " (an S3 client must use path-style addressing)")
		}
	}
	parent, _, _ := strings.CutLast(outside, "/")
	parent += "/"
	if parent != scopename.Top(outside) && scope.Ownable(parent) != nil {
		return scope.Unownable
	}
	if s != nil && s.prefix.file {
		return engine.Fix("this scope owns only one file, so correct the key, or give each file its own scope")
	}
	return engine.Cure{Kind: engine.CureCorrectKey}
}

// NamedPolicy returns the fix for a Go program that is denied in a named scope, where the manual's policy for a URL
// would be denied too. owns has at least one of the scope's prefixes. table and kmsKey are those that were denied, if any.
func (s *Scope) NamedPolicy(owns []string, table, kmsKey string) engine.Cure {
	args := []string{"--role", "writer", "--scope", s.Name}
	for _, url := range owns {
		args = append(args, "--exclusive", url)
	}
	if s.Site.Home != "" && s3text.IsURL(owns[0]) && s.Site.Home != scopename.Top(owns[0]) {
		args = append(args, "--root", s.Site.Home)
	}
	if s.Numbered() {
		args = append(args, "--numbered")
	} else {
		args = append(args, "--issuer", dynamo.Scheme+cmp.Or(table, s.Site.OpenedTable().Given, "TABLE"))
	}
	if kmsKey != "" {
		args = append(args, "--kms-key", kmsKey)
	}
	for i, arg := range args {
		args[i] = s3text.ShellWord(arg)
	}
	return engine.Fix("to print the policy that the role needs, with an --exclusive for each prefix of the scope, run: s3fence policy " + strings.Join(args, " "))
}
