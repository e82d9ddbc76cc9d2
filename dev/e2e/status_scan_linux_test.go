package e2e

import (
	"net/http"
	"slices"
	"testing"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// inOwnTable returns a user whose commands all use a new table.
func inOwnTable(t *testing.T) (p pointerUser, table string) {
	t.Helper()
	p, table = onSharedServers(t)
	return p.exporting("S3FENCE_ISSUER", "dynamodb://"+table), table
}

// scans runs a command as [user.run] does, and reports whether it has scanned a table.
func (p pointerUser) scans(code int, says string, args ...string) bool {
	p.t.Helper()
	p.toDynamoDB.ClearRequests()
	p.run(p.t, code, says, args...)
	return slices.ContainsFunc(p.toDynamoDB.Requests(), func(r faultproxy.Request) bool { return r.Op == "Scan" })
}

// A Scan also reads the items of the workers' keys and events, of which a table may have millions.
func TestCommandsForOneJobScanNoTable(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	p, _ := inOwnTable(t)
	p.do(0, "created", initWorkers, "")
	p.do(0, "", "put", "")
	p.run(t, 0, "", "init", "--scope", "named", "--exclusive", p.url+"named/")
	p.run(t, 0, "", "init", "--no-proof", "--scope", "rooted", "--exclusive", p.url+"rooted/", "--root", p.url+"state/")
	p.in("reports/").do(0, "created", "init", "")
	for _, scope := range []string{p.url + "reports/", p.url + "sales/day=1/", "named"} {
		p.run(t, 0, "", "run", "--scope", scope, "--", "true")
	}
	for _, tt := range []struct {
		code int
		says string
		args []string
	}{
		{0, "\n1 scope ", []string{"status", p.url + "reports/"}},
		{0, "\n1 scope ", []string{"status", p.url + "reports/daily/"}},
		{0, "\n1 scope ", []string{"status", p.url + "sales/"}},
		{0, ": shared", []string{"status", p.scope}},
		{0, "succeeded", []string{"status", "--max-age", "26h", p.url + "reports/"}},
		{0, "succeeded", []string{"status", "--max-age", "26h", p.url + "sales/"}},
		{0, "succeeded", []string{"status", "--max-age", "26h", p.url + "named/"}},
		{1, "no success is recorded", []string{"status", "--max-age", "26h", p.url + "sales/day=2/"}},
		{0, "rooted: exclusive\n  counter ", []string{"status", "--no-proof", p.url + "rooted/"}},
		{0, "", []string{"status", "--scope", p.url + "reports/"}},
		{0, "", []string{"audit", p.scope}},
		{0, "", []string{"lease", "show", p.url + "reports/"}},
		{0, "", []string{"token", "reconcile", "--dryrun", "--scope", p.scope}},
		{0, "", []string{"leave", "--dryrun", "-r", p.url + "sales/"}},
	} {
		if p.scans(tt.code, tt.says, tt.args...) {
			t.Errorf("%q has scanned the table", tt.args)
		}
	}

	site, _ := inOwnTable(t)
	site.in("").do(0, "created", "init", "")
	site.run(t, 0, "", "run", site.url, "--", "true")
	if site.scans(0, "succeeded", "status", "--max-age", "26h", site.url) {
		t.Error("the status of a job that owns its bucket has scanned the table")
	}
}

// The healthy scope beside the damaged one must not hide it.
func TestStatusOfAPrefixFindsDamagedNamedScopes(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	fence := engine.ScopeFenceKey("", "named")
	for name, tt := range map[string]struct {
		root, says string
		lost       []string
	}{
		"its fence":                    {"", "fence lost", []string{fence}},
		"its fence and objects":        {"", "fence lost", []string{fence, "jobs/named/"}},
		"its fence and owners":         {"", "fence lost", []string{fence, engine.ScopeKey("", "claims", "named")}},
		"its sign":                     {"state/", "second owner", []string{engine.RootKey("", scopename.SignFolder)}},
		"its fence under another root": {"state/", "fence lost", []string{"state/" + fence, "jobs/named/"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p, _ := inOwnTable(t)
			p.run(t, 0, "", "run", p.url+"jobs/healthy/", "--", "true")
			p.run(t, 0, "", "init", "--no-proof", "--scope", "named", "--exclusive", p.url+"jobs/named/", "--root", p.url+tt.root)
			p.run(t, 0, "", "put", "--no-proof", "--scope", "named", "-", p.url+"jobs/named/k")
			p.run(t, 0, "\n2 scopes ", "status", "--no-proof", p.url+"jobs/")
			for _, prefix := range tt.lost {
				p.remove(prefix)
			}
			const problem = `(?s)named: .*problem .*`
			p.run(t, 1, problem+tt.says, "status", "--no-proof", p.url+"jobs/")
			p.run(t, 1, problem+tt.says, "status", "--no-proof", "--max-age", "26h", p.url+"jobs/")
		})
	}
}

// Only the table knows a scope that has lost its fence before its first run.
func TestStatusScansIfTheBucketShowsNoScope(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	p, _ := inOwnTable(t)
	p.run(t, 0, "", "init", "--scope", "named", "--exclusive", p.url+"jobs/named/")
	p.remove(engine.ScopeFenceKey("", "named"))
	p.run(t, 1, "scope named has no fence", "status", p.url+"jobs/named/")
	p.run(t, 1, "no success is recorded", "status", "--max-age", "26h", p.url+"jobs/named/")

	p.run(t, 0, "", "run", p.url+"jobs/healthy/", "--", "true")
	p.run(t, 1, "scope named has no fence", "status", p.url)
	p.toStore.Add(faultproxy.Rule{
		Method: http.MethodGet, Query: "prefix=jobs/", Times: faultproxy.Forever, Fault: faultproxy.Fault{Kind: faultproxy.Status, Status: http.StatusForbidden},
	})
	p.run(t, 1, "scope named has no fence", "status", p.url+"jobs/")
}

// A job's counter and fence are both at 0 before its first run, but the workers' floor is at 1.
func TestReconcileAllLeavesUnusedScopesAlone(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	p, table := inOwnTable(t)
	p.do(0, "created", initWorkers, "")
	p.in("job/").do(0, "created", "init", "")
	all := []string{"token", "reconcile", "--all", "--yes", "--scan", p.url}
	p.changesNothing(table, func() { p.run(t, 0, ": 0 reconciled", all...) })

	unused := p.backUp(table)
	p.do(0, "token 1 ", "put", "")
	p.restore(table, unused)
	p.run(t, 0, ": 1 reconciled", all...)
}
