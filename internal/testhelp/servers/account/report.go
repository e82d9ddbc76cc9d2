//go:build unix

package main

import (
	"cmp"
	"fmt"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
)

// A report is Markdown for an issue, without anything that identifies the account.
type report struct {
	summary, details strings.Builder
	bucket           *regexp.Regexp
	failed           int
}

// identifies matches ARNs, account numbers and the ids of access keys.
var identifies = regexp.MustCompile(`arn:aws[^\s"')]*|\b\d{12}\b|\bA[KS]IA[A-Z0-9]{16}\b`)

func newReport(region string, a account) *report {
	r := &report{bucket: regexp.MustCompile(`\b` + regexp.QuoteMeta(a.bucket) + `\b`)}
	commit, _ := exec.Command("git", "describe", "--always", "--dirty", "--exclude=*").Output()
	store := cmp.Or(aws.ToString(a.s3.Options().BaseEndpoint), "AWS")
	fmt.Fprintf(&r.summary, "### s3fence on %s, region %s\n\n%s, commit %s, %s %s/%s\n\n| step | result | time |\n|---|---|---|\n",
		store, region, time.Now().UTC().Format(time.DateOnly), cmp.Or(strings.TrimSpace(string(commit)), "unknown"), runtime.Version(), runtime.GOOS, runtime.GOARCH)
	return r
}

func (r *report) add(title string, took time.Duration, out string, err error) {
	result := "passed"
	if err != nil {
		result = "**failed**"
		r.failed++
	}
	fmt.Fprintf(&r.summary, "| %s | %s | %v |\n", title, result, took.Round(time.Second))
	out = identifies.ReplaceAllString(r.bucket.ReplaceAllString(out, "BUCKET"), "...")
	fmt.Fprintf(&r.details, "\n<details><summary>%s: %s</summary>\n\n````\n%s\n````\n</details>\n", title, strings.Trim(result, "*"), strings.TrimSpace(out))
}

func (r *report) String() string { return r.summary.String() + r.details.String() }
