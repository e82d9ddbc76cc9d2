package e2e

import (
	"regexp"
	"strings"
	"testing"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// The reference's ways to own a bucket and to stop work as printed, in the usual role and without DynamoDB.
func TestWholeBucketAndStopping(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	u := aNewUser(t)
	env := append(u.environ(), "S3FENCE_NO_PROOF=1")
	script := strings.Join([]string{
		`printf '#!/bin/sh\necho $DAY | aws s3 cp - s3://bucket/reports/k\n' >job.sh; chmod +x job.sh`,
		"DAY=monday s3fence run s3://bucket/reports/ -- ./job.sh",
		blockOf(t, "docs/reference/run.md", "Stop using s3fence", "sh"),
		"DAY=late s3fence run s3://bucket/reports/ -- ./job.sh && exit 1",
		`test "$(aws s3 cp s3://bucket/reports/k -)" = monday`,
		"DAY=tuesday ./job.sh",
		"s3fence init --scope s3://bucket/reports/",
		"s3fence run s3://bucket/reports/ -- true",
		"s3fence leave --yes -r s3://bucket/",
		"aws s3 rm --recursive s3://bucket/.s3fence/",
		`test "$(aws s3 cp s3://bucket/reports/k -)" = tuesday`,

		"export DAY=wednesday",
		"s3fence run s3://bucket/ -- ./job.sh && exit 1",
		blockOf(t, "docs/reference/run.md", "The URL", "sh"),
		"s3fence run s3://bucket/other/ -- true && exit 1",
		`test "$(s3fence cat s3://bucket/reports/k)" = wednesday`,
	}, "\n")
	follow(t, strings.ReplaceAll(script, "s3://bucket/", u.url), env, `(?s)it is a whole bucket.*1 write through the gateway, 0 refused`)
}

// The guide's first run prints what the guide shows, with no more than the printed policy.
func TestFirstRunOfTheGuide(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	const page = "docs/run.md"
	a := aTableAccount(t)
	a.setUpAs(t, page)
	script := []string{`printf '#!/bin/sh\n` + clientVariable + `=1 exec "$CLIENT" put s3://bucket/reports/today.csv 42\n' >python; chmod +x python; PATH=$PWD:$PATH`}
	var prints []string
	for _, title := range []string{"Run the job", "Verify that it is guarded"} {
		for line := range strings.Lines(blockOf(t, page, title, "console")) {
			if command, ok := strings.CutPrefix(line, "$ "); ok {
				script = append(script, command)
			} else if line != "...\n" {
				prints = append(prints, "(?m)^"+regexp.QuoteMeta(strings.ReplaceAll(line, "s3://bucket/", a.url)))
			}
		}
	}
	followAs(t, a.with("CLIENT", testClient(t)), script, prints...)
}

// setUpAs runs a guide's init command, and gives the role only the policy that the guide then prints.
func (a account) setUpAs(t *testing.T, page string) {
	t.Helper()
	commands := submatch(t, "(?s)```sh\n(s3fence init .*?)```", readDocs(t, page))
	create, policy, _ := strings.Cut(commands, "\n")
	followAs(t, a.user, []string{create})
	a.assume(t, a.paste(t, strings.ReplaceAll(policy, "s3://bucket/", a.url)))
}

// Each guide's set-up allows its kind of job, with tokens from the table.
func TestSetUpOfEachGuide(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for page, job := range map[string]func(*testing.T, account, string){
		"docs/uploads.md": func(t *testing.T, a account, _ string) {
			followAs(t, a.user, []string{"ln -s /bin/date export.sh", blockOf(t, "docs/uploads.md", "Take the token before the work", "sh")})
		},
		"docs/python.md": func(t *testing.T, a account, url string) { a.inPython(t, url, "") },
		"docs/go.md": func(t *testing.T, a account, url string) {
			if err := a.own(t, url, &s3fence.Options{Issuer: a.table(t, "s3fence")}); err != nil {
				t.Fatal(err)
			}
		},
	} {
		t.Run(page, func(t *testing.T) {
			t.Parallel()
			a := aTableAccount(t)
			a.setUpAs(t, page)
			job(t, a, a.url+"reports/")
			a.assume(t, anyRequest)
			a.urlInTable(t, a.url+"reports/")
		})
	}
}
