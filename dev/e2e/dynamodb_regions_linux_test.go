package e2e

import (
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// twoRegions returns an account whose bucket and jobs are in eu-west-1. us-east-1 has a separate DynamoDB, whose table
// fences has the counter of scope reports. said is the output of that scope's init.
func twoRegions(t *testing.T) (a account, url, said string) {
	t.Helper()
	a = anAccount(t, "eu-west-1")
	a.assume(t, anyRequest)
	east := proxyTo(t, serverstest.Dynalite(t, nil).URL)
	others := proxyTo(t, serverstest.Dynalite(t, nil).URL)
	a.user = a.with("AWS_REGION", "eu-west-1", "S3FENCE_ISSUER", "dynamodb://fences",
		"AWS_ENDPOINT_URL_DYNAMODB", listenWith(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if strings.Contains(r.Header.Get("Authorization"), "/us-east-1/") {
				east.ServeHTTP(w, r)
			} else {
				others.ServeHTTP(w, r)
			}
		})))
	url = a.url + "reports/"
	return a, url, a.run(t, 0, "table fences: created\nit is in Region us-east-1\n", "init", "--scope", "reports", "--exclusive", url, "--region", "us-east-1")
}

func TestATableByItsARN(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a, url, said := twoRegions(t)
	table := submatch(t, `is in Region eu-west-1, but the table is in us-east-1; .* S3FENCE_ISSUER=(\S+)`, said)

	// The job keeps its Region, and a nested run inherits the flag.
	a.run(t, 0, `"table_region":"us-east-1".*is in Region eu-west-1`, "init", "--json", "--issuer", table, "--scope", "inner", "--exclusive", a.url+"inner/")
	a.run(t, 0, "inner in eu-west-1", "run", "--issuer", table, url, "--", exe(), "run", a.url+"inner/", "--", "sh", "-c", "echo $S3FENCE_SCOPE in $AWS_REGION")
	a.paste(t, submatch(t, `: (s3fence init .*)`, a.run(t, 18, "no counter in Region us-east-1", upload("new", a.url+"new/k", "--issuer", table)...)))

	a.user = a.with("S3FENCE_ISSUER", table)
	a.run(t, 0, "scope new", upload("new", a.url+"new/k")...)
	a.run(t, 0, "scope reports", upload(url, url+"k")...)
	a.with("AWS_REGION", "").run(t, 0, "scope reports", upload(url, url+"k")...)
	a.inPython(t, url, "")
	client := dynamodb.New(tablesAt(a.env["AWS_ENDPOINT_URL_DYNAMODB"]).Options(), func(o *dynamodb.Options) { o.Region = "eu-west-1" })
	opened, err := issuer.OpenDynamoDB(t.Context(), client, strings.TrimPrefix(table, "dynamodb://"))
	if err == nil {
		err = a.own(t, url, &s3fence.Options{Issuer: opened})
	}
	if err != nil {
		t.Error(err)
	}

	for _, tt := range []struct {
		old, new string
		wantCode int
		want     string
	}{
		{"000000000000", "444455556666", 18, "is not in account 444455556666"},
		{"us-east-1", "us-east-2", 18, "does not exist in Region us-east-2"},
		{"fences", "fenses", 18, "does not exist in Region us-east-1"},
		{"table/", "", 2, "is not a table's ARN"},
	} {
		wrong := a
		wrong.user = a.with("S3FENCE_ISSUER", strings.Replace(table, tt.old, tt.new, 1))
		wrong.run(t, tt.wantCode, tt.want, "init")
		lacks(t, wrong.run(t, tt.wantCode, tt.want, upload(url, url+"k")...), "s3fence init")
		wrong.inPython(t, url, tt.want)
	}
	a.run(t, 0, `reports: exclusive\n  counter    5 .* in `+table, "status", a.url)
	a.run(t, 0, "nothing-to-do", "token", "reconcile", "--json", "--scope", "reports")
	a.run(t, 0, "the counter in "+table, "leave", "--yes", "--scope", "reports", url)
}

func TestRefusalsNameTheTablesRegion(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a, url, _ := twoRegions(t)
	const want = `dynamodb://fences.* in Region eu-west-1`
	a.run(t, 0, "", upload(url, url+"k", "--region", "us-east-1")...)
	a.run(t, 0, "", "init", "--scope", "logs", "--exclusive", a.url+"logs/", "--region", "us-east-1")
	a.run(t, 0, "", "claim", "--scope", "logs", "--root", a.url, "--region", "us-east-1")

	t.Log("no table")
	a.run(t, 18, want, upload(url, url+"k")...)
	a.run(t, 1, want, "status", a.url)

	t.Log("no counter")
	lacks(t, a.run(t, 0, "it is in Region eu-west-1", "init", "--scope", "near", "--exclusive", a.url+"near/"), "but the table")
	a.run(t, 18, want, upload(url, url+"k")...)
	a.run(t, 18, want, "run", url, "--", "true")
	a.run(t, 18, want, "init", "--scope", "reports", "--exclusive", url)
	a.run(t, 18, want, "init", "--scope", "reports", a.url)
	a.run(t, 1, "but no counter in Region eu-west-1", "status", a.url)

	t.Log("another scope of that name")
	a.run(t, 0, "", "init", "--no-proof", "--scope", "logs", "--root", a.url+"west/", "--exclusive", a.url+"west/")
	a.run(t, 14, want, upload(a.url+"logs/", a.url+"logs/k")...)
	a.run(t, 14, want, upload("logs", a.url+"logs/k")...)
	a.run(t, 14, want, "run", a.url+"logs/", "--", "true")
	a.run(t, 0, "is free", "lease", "show", "--scope", "logs")
	a.run(t, 1, "was never claimed", "claim", "--show", "--scope", "logs")

	t.Log("another counter with the same root")
	a.run(t, 0, "", "init", "--scope", "sums", "--exclusive", a.url+"sums/", "--region", "us-east-1")
	a.run(t, 0, "", "claim", "--scope", "sums", "--region", "us-east-1")
	west := dynamodb.New(tablesAt(a.env["AWS_ENDPOINT_URL_DYNAMODB"]).Options(), func(o *dynamodb.Options) { o.Region = "eu-west-1" })
	table, err := issuer.OpenDynamoDB(t.Context(), west, "fences")
	if err == nil {
		_, err = table.Reconcile(t.Context(), "sums", issuer.ReconcileOptions{Create: true, Issuer: engine.IssuerID{1}, Home: a.url})
	}
	if err != nil {
		t.Fatal(err)
	}
	a.run(t, 14, want, upload("sums", a.url+"sums/k")...)
	a.run(t, 14, want, "run", "--scope", "sums", "--", "true")
	a.run(t, 1, "its counter in "+want, "status", "--scope", "sums", a.url)
}

func TestStatusSaysWhereEachCounterIs(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a, _ := withReports(t)
	bucket := "s3://" + a.bucket
	a.run(t, 0, "", "init", "--scope", a.url+"plain/")
	a.run(t, 0, "", "init", "--scope", "beside", "--exclusive", a.url+"beside/", "--issuer", bucket)
	a.run(t, 0, "", "init", "--scope", a.url+"site/", "--numbered")
	for _, tt := range []struct{ scope, prefix, want string }{
		{"reports", "reports/", "dynamodb://s3fence"},
		{"beside", "beside/", bucket},
		{a.url + "plain/", "plain/", bucket},
	} {
		row := tt.scope + `: exclusive\n  counter .* in ` + tt.want + `\n`
		alone := row + `(?s:.*)1 scope \(counters in ` + tt.want + `( in Region us-east-1)?, fences`
		a.run(t, 0, row, "status", a.url)
		a.run(t, 0, alone, "status", a.url+tt.prefix)
		a.run(t, 0, alone, "status", "--scope", tt.scope, a.url)
		a.run(t, 0, `"status-scope".*"issuer_url":"`+tt.want+`"`, "status", "--json", a.url+tt.prefix)
	}
	a.run(t, 0, `4 scopes \(counters in `+bucket+` and dynamodb://s3fence in Region us-east-1, fences`, "status", a.url)
	lacks(t, a.run(t, 0, "1 scope", "status", a.url+"site/"), "counters in")
}

func TestInitWithoutCreateTable(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a := aTableAccount(t)
	a.run(t, 0, "created", "init")
	a.assume(t, strings.Replace(anyRequest, `"*"`, `"s3:*", "dynamodb:DescribeTable", "dynamodb:*Item"`, 1))
	a.run(t, 0, "table s3fence: already exists", "init", "--scope", "reports", "--exclusive", a.url+"reports/")
	a.inTable(t, a.url+"reports/", "reports")
}
