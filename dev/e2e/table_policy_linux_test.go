package e2e

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// These tests use the printed policies of URL scopes whose counters are in DynamoDB.

const fences = "dynamodb://fences"

func TestRolesOfAURLInATable(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a := aTableAccount(t)
	url := a.url + "reports/"
	day := url + "day=1/"
	lacks(t, a.paste(t, "s3fence policy --role writer,admin --scope "+url), "dynamodb")
	admin := a.paste(t, "s3fence policy --role admin --scope "+url+" --issuer "+fences)
	writer := a.paste(t, "S3FENCE_ISSUER="+fences+" s3fence policy --role writer --scope "+url)

	a.assume(t, admin)
	a.run(t, 0, "created", "init", "--scope", url+"first/", "--issuer", fences)
	a.assume(t, anyRequest)
	a.run(t, 0, "", "init", "--workers", "--scope", "workers", a.url+"workers/", "--issuer", fences)

	a.assume(t, writer)
	a.run(t, 0, "its counter in dynamodb:", upload(day, day+"k", "--issuer", fences)...)
	a.run(t, 0, "its counter in dynamodb:", upload(url+"a b.json", url+"a b.json", "--issuer", fences)...)
	for _, args := range append(writersOf(t, day), upload(url+"first/", url+"first/k"), []string{"lease", "show", day}, []string{"lease", "break", day}) {
		a.run(t, 0, "", args...)
	}
	a.assume(t, strings.Replace(writer, `"Statement": [`, `"Statement": [{"Effect": "Allow", "Action": ["s3:*"], "Resource": ["*"]},`, 1))
	a.run(t, 1, "AccessDeniedException", upload(a.url+"reports2/", a.url+"reports2/k", "--issuer", fences)...)

	a.assume(t, admin)
	for _, args := range [][]string{
		{"status", day},
		{"status", url},
		{"status", url, "--issuer", fences},
		{"audit", url},
		{"token", "reconcile", "--yes", "--scope", day},
		{"leave", "--yes", day},
		{"init", "--scope", day, "--issuer", fences},
	} {
		a.run(t, 0, "", args...)
	}
	a.assume(t, writer)
	a.run(t, 0, "", upload(day, day+"k")...)
}

// Each denial offers a policy that has the table, whether the issuer comes from an argument or from the pointer.
func TestDenialsKeepTheTableOfAURL(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a := aTableAccount(t)
	url := a.url + "reports/"
	a.run(t, 0, "", "init", "--issuer", fences)
	table := a.table(t, "fences")
	onlyS3 := a.usualRole([]string{""})
	follow := func(said any) {
		t.Helper()
		line := offered(t, said, 1)[0]
		submatch(t, `(--issuer.dynamodb://\S*fences)`, line)
		a.assume(t, a.paste(t, line))
	}
	commands := append([][]string{upload(url, url+"k", "--issuer", fences)}, writersOf(t, url)...)
	for _, args := range append(commands, []string{"lease", "show", url}, []string{"status", url}) {
		a.assume(t, onlyS3)
		follow(a.run(t, 1, "AccessDeniedException", args...))
		a.run(t, 0, "", args...)
	}

	a.assume(t, onlyS3)
	follow(a.inPython(t, url, "AccessDeniedException"))
	a.inPython(t, url, "")

	o := &s3fence.Options{Issuer: table}
	followInGo := func() {
		t.Helper()
		submatch(t, "("+seePolicy+")", fmt.Sprint(a.own(t, url, o)))
		a.assume(t, a.paste(t, "s3fence policy --role writer --scope "+url+" --issuer "+fences))
	}
	a.assume(t, onlyS3)
	followInGo()
	if err := a.own(t, url, o); err != nil {
		t.Error(err)
	}

	// The store denies a write, after the token was taken.
	noData := strings.Replace(a.usualRole([]string{".s3fence/"}), "[", `[{"Effect": "Allow", "Action": ["dynamodb:*"], "Resource": ["*"]},`, 1)
	token := submatch(t, `(x1:\S+)`, a.run(t, 0, "", "token", "issue", "--scope", url))
	for _, args := range [][]string{{"put", "--token", token, "main_test.go", url + "k"}, upload(url, url+"k")} {
		a.assume(t, noData)
		follow(a.run(t, 1, "", args...))
		a.run(t, 0, "", upload(url, url+"k")...)
	}
	a.assume(t, noData)
	followInGo()
	if err := a.own(t, url, o); err != nil {
		t.Error(err)
	}
}

func TestIssuerInPython(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a := aTableAccount(t)
	url := a.url + "reports/"
	block := func(says, arguments string) string {
		t.Helper()
		source := fmt.Sprintf("import s3fence\nwith s3fence.guard(%s) as owner: print('token', owner.number)", arguments)
		cmd := exec.CommandContext(t.Context(), installed.Client(t, "python"), "-B", "-c", source)
		cmd.Env = append(a.environ(), "PYTHONPATH=../../python/src", "PATH="+filepath.Dir(exe()))
		out, _ := cmd.CombinedOutput() // says tells success from failure
		submatch(t, "("+says+")", string(out))
		return string(out)
	}
	withIssuer := fmt.Sprintf("%q, issuer=%q", url, fences)
	said := block(`hint: .* issuer="dynamodb://TABLE"`, withIssuer)
	lacks(t, said, `(pass|as) --issuer`)
	a.pasteAll(t, said, 1)
	block(`(?m)^token 1$`, withIssuer)
	block(`(?m)^token 2$`, fmt.Sprintf("%q", url))
	block(`(?m)^token 1$`, fmt.Sprintf("%q, file=True, issuer=%q", a.url+"file", fences))
	for _, scope := range []string{url, a.url + "file"} {
		a.run(t, 0, `"issuer_url":"dynamodb://arn:[^"]*/fences"`, "status", "--json", scope)
	}
	block(`Error: .*keeps its counter in .*leave out the issuer`, fmt.Sprintf("%q, issuer='dynamodb://other'", url))
	lacks(t, block(`Error: .*issuer`, fmt.Sprintf("%q, issuer='fences'", url)), "--issuer")
	block(`TypeError: issuer must be a str`, fmt.Sprintf("%q, issuer=1", url))
}
