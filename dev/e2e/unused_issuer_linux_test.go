package e2e

import (
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

func TestUnusedIssuer(t *testing.T) {
	t.Parallel()
	p := aPointerUser(t, serverstest.SharedMinIO(t), serverstest.SharedDynalite(t))
	const ignored = "the given issuer is ignored"
	const issuer = "dynamodb://missing"
	exported := p.exporting("S3FENCE_ISSUER", issuer)

	// The rerun of an old day works, with its counter in the bucket.
	p.do(0, "", "put", "")
	for _, args := range [][]string{
		p.args("put", "missing"),
		p.args("token issue", "missing"),
		{"run", p.scope, "--issuer", issuer, "--", "true"},
	} {
		if said := p.run(t, 0, "", args...); strings.Count(said, ignored) != 1 {
			t.Errorf("%q said:\n%s", args, said)
		}
	}
	lacks(t, exported.do(0, "", "put", ""), ignored)

	// A refusal creates no scope and uses no number.
	const refused = "a numbered scope has no counter.*leave out the issuer"
	site := p.in("site/")
	site.do(2, refused, "put --number 7", "missing")
	site.do(2, refused, "init --numbered", "missing")
	site.do(1, "no scope owns", "lease show", "")
	site.do(0, "", "put --number 1", "")
	site.do(2, refused, "init", "missing")
	p.run(t, 2, refused, "run", site.scope, "--number", "2", "--issuer", issuer, "--", "true")
	exported.in("site/").do(0, "", "init --numbered", "")
	exported.in("site/").do(0, "", "put --number 2", "")
}
