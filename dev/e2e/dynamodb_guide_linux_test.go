package e2e

import (
	"regexp"
	"strings"
	"testing"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// dynamoDBGuide returns the commands that set up and run a job with a table, and the reference's for moving there.
func dynamoDBGuide(t *testing.T) (setUp, jobs, policy, move string) {
	t.Helper()
	setUp, policy, _ = strings.Cut(blockOf(t, "docs/run.md", "Set up", "sh"), "\n")
	return setUp + "\n", "s3fence run s3://bucket/reports/ -- ./job.sh\n", policy, blockOf(t, "docs/reference/issuers.md", "DynamoDB", "sh")
}

// urlInTable checks that an upload succeeds in the scope of url, and that its counter is in the table s3fence.
func (a account) urlInTable(t *testing.T, url string) {
	t.Helper()
	a.run(t, 0, regexp.QuoteMeta("(scope "+url+")"), upload(url, url+"k")...)
	a.run(t, 0, `"issuer_url":"dynamodb://[^"]*:table/s3fence"`, "status", "--json", "--scope", url)
}

// guideFiles creates the files that the guide's jobs need.
const guideFiles = `mkdir out; echo same | tee report.csv out/a.csv
printf '#!/bin/sh\necho same | aws s3 cp - s3://bucket/reports/job.csv\n' >job.sh; chmod +x job.sh`

// The guide's jobs get their tokens from the table, with no more than the printed policy. Neither an existing
// object nor identical content makes them wait.
func TestDynamoDBGuide(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	setUp, jobs, policy, _ := dynamoDBGuide(t)
	for name, variable := range map[string]string{"alone": "", "with a table for workers": "dynamodb://workers"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := aTableAccount(t)
			a.user = a.with("S3FENCE_ISSUER", variable)
			url := a.url + "reports/"
			followAs(t, a.user, []string{"echo before | aws s3 cp - s3://bucket/reports/report.csv", setUp})

			a.assume(t, a.usualRole([]string{""}))
			a.run(t, 1, "AccessDenied", "run", url, "--", "true")

			a.assume(t, a.paste(t, strings.ReplaceAll(policy, "s3://bucket/", a.url)))
			followAs(t, a.user, []string{
				guideFiles, jobs,
				"s3fence sync --scope s3://bucket/reports/ out s3://bucket/reports/",
				"for n in 1 2 3; do s3fence put --no-wait --scope s3://bucket/reports/ report.csv s3://bucket/reports/report.csv; done",
			}, `report.csv: token 5 `)
			a.inPython(t, url, "")
			if err := a.own(t, url, &s3fence.Options{Issuer: a.table(t, "s3fence")}); err != nil {
				t.Fatal(err)
			}
			a.assume(t, anyRequest)
			a.run(t, 0, "token 8 ", upload(url, url+"k")...)
			a.urlInTable(t, url)
		})
	}
}

// A URL that is in use moves to DynamoDB, a mistyped URL gets a scope of its own, and a build number is refused.
func TestDynamoDBGuideExceptions(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	setUp, jobs, _, move := dynamoDBGuide(t)
	followAs(t, anUploader(t), []string{
		guideFiles, jobs,
		"old=$(s3fence token issue --scope s3://bucket/reports/)",
		strings.TrimSpace(setUp) + " && exit 1 || test $? = 2",
		move, jobs,
		"s3fence status s3://bucket/reports/",
		"s3fence put --token $old report.csv s3://bucket/reports/late.csv && exit 1",

		"s3fence run s3://bucket/reprots/ -- true",
		"aws s3 ls --recursive s3://bucket/.s3fence/counters/ | grep /reprots/",
		"s3fence sync --number 7 out s3://bucket/reports/ && exit 1 || test $? = 14", // as the action does
	}, `(?s)keeps its counter in its bucket.*table/s3fence`, `reprots/ is now a scope`)
}
