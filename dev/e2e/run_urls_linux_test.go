package e2e

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// threeTables is a step of the guide for three URLs. It reloads each with $ROWS rows: by an upload in parts, by a copy
// into the other bucket, and by a copy back. "tables" prints what each URL has.
const threeTables = `
cat >reload.py <<'END'
import json, os, subprocess, sys
import pyarrow as pa, pyarrow.fs, pyarrow.parquet as pq
fs, _ = pyarrow.fs.FileSystem.from_uri(sys.argv[1])
sales, summary, totals = (url.removeprefix("s3://") for url in sys.argv[1:])
keys = [{"Key": f.path.split("/", 1)[1]} for path in (sales, summary) for f in fs.get_file_info(pyarrow.fs.FileSelector(path, allow_not_found=True))]
if keys:
    batch = ["aws", "s3api", "delete-objects", "--bucket", sales.split("/")[0], "--delete", json.dumps({"Objects": keys})]
    assert len(json.loads(subprocess.check_output(batch))["Deleted"]) == len(keys)
fs.delete_dir_contents(totals, missing_dir_ok=True)
rows = int(os.environ["ROWS"])
name = f"{rows}.parquet"
pq.write_table(pa.table({"row": [os.urandom((11 << 20) // rows) for _ in range(rows)]}), sales + name, filesystem=fs, compression="none")
subprocess.check_call(["written", "1"])
fs.copy_file(sales + name, totals + name)
fs.copy_file(totals + name, summary + name)
END
cat >tables.py <<'END'
import sys, pyarrow.dataset as ds
print(*(ds.dataset(url).count_rows() for url in sys.argv[1:]))
END
sales=s3://bucket/sales/day=2026-03-01/ summary=s3://bucket/summary/day=2026-03-01/ totals=${OTHER}totals/day=2026-03-01/
echo "python reload.py $sales $summary $totals; for url; do s3fence put --allow-empty /dev/null \${url}_SUCCESS; done" >reload.sh
sed 's|"$sales" "$summary"|& "${OTHER}totals/day=$2/"|g' tables.sh >forth.sh
sed 's|"$sales" "$summary"|"${OTHER}totals/day=$2/" "$summary" "$sales"|g' tables.sh >back.sh
claimed() { s3fence status --scope $1 | grep '^ *claim '; }
tables() { got=$(python tables.py $sales $summary $totals); test "$got" = "$1 $1 $1"; }
`

func TestRunOfThreeURLsInTwoBuckets(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	create, _, _ := partitionsGuide(t)
	followPartitions(t, anUploader(t).asAdmin().with("OTHER", aUser(t).url), create, threeTables, `
		stall 'written 1' env ROWS=1 sh forth.sh reload 2026-03-01
		queue env ROWS=2 sh back.sh reload 2026-03-01
		resume
		wait $queued
		tables 2
		s3fence stat ${sales}2.parquet | grep 'etag.*-2'

		for url in $summary $totals; do
			stall 'written 1' env ROWS=3 sh forth.sh reload 2026-03-01
			older=$(claimed $url)
			s3fence run $url --take-over -- s3fence put load.sh ${url}3.parquet & newer=$!
			while [ "$(claimed $url)" = "$older" ]; do kill -0 $newer || break; sleep 0.05; done # it may have finished since the read
			exits 10 resume
			wait $newer
			s3fence cat ${url}3.parquet | cmp - load.sh
			exits 1 s3fence status --max-age 1h $sales
		done
		ROWS=4 sh back.sh reload 2026-03-01
		tables 4
		for url in $sales $summary $totals; do s3fence status --max-age 1h $url; s3fence audit $url; done`)
}

// twoTables has the steps of the guide's "Several tables". "both" checks the rows of the day in each table.
const twoTables = `
cat >both.sh <<'END'
s3fence rm --absent "${1}_SUCCESS"; s3fence rm --absent "${2}_SUCCESS"
for url; do s3fence rm -r "$url"; python load.py "$url"; done
for url; do s3fence put --allow-empty /dev/null "${url}_SUCCESS"; done
END
marked() { s3fence stat s3://bucket/$1/day=2026-03-01/_SUCCESS; }
both() { for table in sales summary; do marked $table; test $(s3fence ls s3://bucket/$table/day=2026-03-01/ | grep -c parquet) = $1; done; }
`

// The job has only the policies of its two tables.
func TestPartitionsOfSeveralTables(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	create, policy, _ := partitionsGuide(t)
	a := aTableAccount(t)
	a.paste(t, create)
	policy = strings.ReplaceAll(strings.TrimSpace(policy), "s3://bucket/", a.url)
	both := "{ " + policy + "; " + strings.Replace(policy, "/sales/", "/summary/", 1) + "; } | " + installed.Client(t, "jq")
	a.assume(t, a.paste(t, both+` -s '.[0] + {Statement: [.[].Statement[] | del(.Sid)]}'`))
	followPartitions(t, a.user, twoTables, `
		stall 'written 1' sh tables.sh both 2026-03-01
		FILES=1 sh tables.sh both 2026-03-02
		queue env FILES=1 sh tables.sh both 2026-03-01
		resume
		wait $queued
		both 1

		exits 1 env AT='python load.py *summary*' DO='exit 1' sh tables.sh both 2026-03-01
		for table in sales summary; do
			exits 1 marked $table
			s3fence status --scope s3://bucket/$table/day=2026-03-01/ | grep 'last run.*failed'
		done
		sh tables.sh both 2026-03-01
		both 2`)
}

func TestRunChecksALaterURL(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	u := aUser(t)
	u = u.with("DIRECT", "env AWS_ENDPOINT_URL_S3="+u.minio.URL+" "+clientVariable+"=1 "+testClient(t), "OUT", u.url+"out")
	run := []string{"run", u.url + "first/", u.url + "out/", "--check-bypass", "--", "sh", "-ec"}
	u.run(t, 21, "written without s3fence: "+u.url+"out/data", append(run, "$DIRECT put $OUT/data x")...)
	u.run(t, 21, "", append(run, "$DIRECT put $OUT x")...)
	u.run(t, 1, "is incomplete: the listing of "+u.url+"out/ is empty", append(run, "$DIRECT put $OUT/data y")...)
}

func TestRunOfSeveralURLsTestsEachBucketOnce(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	u, other := aNewUser(t).asAdmin(), aNewUser(t)
	said := u.run(t, 0, "", "run", u.url+"a/", u.url+"b/", other.url+"c/", "--", "s3fence", "put", "main_test.go", u.url+"b/k")
	if strings.Count(said, "testing once") != 2 || strings.Count(said, "is now a scope") != 3 {
		t.Error("want two store tests and three new scopes")
	}
}

func TestRunOfTwoScopesWithOneName(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	u, other := aUser(t).asAdmin(), aUser(t)
	for _, top := range []string{u.url, other.url} {
		u.run(t, 0, "created", "init", "--scope", "twin", "--issuer", top, "--exclusive", top+"out/")
	}
	u.run(t, 2, "both named twin", "run", u.url+"out/", other.url+"out/", "--", "true")
}

// nestingCaller calls the function of nested_owners.txt with work that succeeds, fails and panics.
const nestingCaller = `package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/s3fence/s3fence"
)

func main() {
	cfg, _ := config.LoadDefaultConfig(context.Background())
	err := ownBoth(context.Background(), s3.NewFromConfig(cfg), func(ctx context.Context, sales, summary *s3.Client) error {
		switch os.Args[1] {
		case "fail":
			return errors.New("no input")
		case "panic":
			panic("no input")
		}
		_, first := sales.PutObject(ctx, &s3.PutObjectInput{Bucket: new("bucket"), Key: new("sales/go")})
		_, second := summary.PutObject(ctx, &s3.PutObjectInput{Bucket: new("bucket"), Key: new("summary/go")})
		return errors.Join(first, second)
	})
	fmt.Println(err)
}
`

func TestSamplesOfNestedOwners(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	u := aUser(t)
	inBucket := strings.NewReplacer(`"bucket"`, `"`+u.bucket+`"`, "s3://bucket/", u.url)
	inEach := func(code int, says string) {
		t.Helper()
		for _, url := range []string{u.url + "sales/", u.url + "summary/"} {
			u.run(t, code, says, "status", "--max-age", "1h", "--scope", url)
			u.run(t, 0, "free", "lease", "show", url)
		}
	}
	prints := func(want string, argv ...string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
		cmd.Env = append(u.environ(), "PYTHONPATH=../../python/src", "PATH="+filepath.Dir(exe()), "HOME="+t.TempDir())
		if out, err := cmd.CombinedOutput(); !strings.Contains(string(out), want) {
			t.Fatalf("%v, want %q:\n%s", err, want, out)
		}
	}

	prints("done", installed.Client(t, "pytest"), "-Bc", inBucket.Replace(earlierRecipe(t, "nested_blocks.py"))+"print('do' + 'ne')")
	u.run(t, 0, "^42$", "cat", u.url+"summary/total.csv")
	inEach(0, "")

	program := buildFromSources(t, inBucket.Replace(nestingCaller+earlierRecipe(t, "nested_owners.txt")))
	prints("no input\n", program, "fail")
	inEach(1, "failed")
	prints("<nil>\n", program, "write")
	inEach(0, "")
	prints("panic: no input", program, "panic")
	u.run(t, 0, "", "run", u.url+"sales/", u.url+"summary/", "--wait", "-1s", "--no-wait", "--", "true")
}
