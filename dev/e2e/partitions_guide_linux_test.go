package e2e

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

const partitionsPage = "docs/partitions.md"

// partitionPrograms are the programs that the guide leaves to its reader, and a reader that knows nothing of s3fence.
// load.py writes $FILES files of ten rows each, under new names, and runs "written N" after each.
const partitionPrograms = `
cat >load.py <<'END'
import os, subprocess, sys, uuid
import pyarrow as pa, pyarrow.parquet as pq
for n in range(int(os.environ.get("FILES", 2))):
    pq.write_table(pa.table({"row": range(10 * n, 10 * n + 10)}), f"{sys.argv[1]}{uuid.uuid4()}.parquet")
    subprocess.check_call(["written", str(n + 1)])
END
cat >merge.py <<'END'
import sys
import pyarrow.parquet as pq
pq.write_table(pq.read_table(sys.argv[1], partitioning=None), sys.stdout.buffer)
END
cat >count.py <<'END'
import collections
import pyarrow.dataset as ds
rows = ds.dataset("s3://bucket/sales/", partitioning="hive").to_table().to_pylist()
assert len({(r["day"], r["row"]) for r in rows}) == len(rows), "a row is there twice"
print(*(f"{day[5:]}={n}" for day, n in sorted(collections.Counter(r["day"] for r in rows).items())))
END
`

// partitionSteps begins each script. Its programs run $DO first if their command line matches $AT, and the date is
// $TODAY. "stall AT COMMAND" starts a command, and returns once that has stalled. "resume" returns its exit code.
const partitionSteps = `
mkdir bin
intercept() {
	printf '#!/bin/sh\nreal=%s\ncase "%s $*" in $AT) eval "$DO";; esac\nexec "$real" "$@"\n' "$2" "$1" >bin/$1
}
intercept s3fence "$(command -v s3fence)"
intercept aws "$(command -v aws)"
intercept python "$PYTHON"
intercept jq "$JQ"
intercept written true
printf '#!/bin/sh\nexec /bin/date -u -d "$TODAY 12:00 UTC $3" "$4"\n' >bin/date
chmod +x bin/*
export PATH="$PWD/bin:$PATH" TODAY=2026-03-11

stall() {
	at=$1; shift; rm -f begun go
	AT=$at DO='trap "" TERM; touch begun; until [ -e go ]; do sleep 0.05; done' "$@" & stalled=$!
	until [ -e begun ]; do kill -0 $stalled; sleep 0.05; done
}
resume() { touch go; wait $stalled; }
exits() { want=$1; shift; code=0; "$@" || code=$?; test $code = $want; }
replace() { s3fence lease break --yes s3://bucket/sales/day=$1/; }
queue() { "$@" 2>queued & queued=$!; until grep waiting queued; do kill -0 $queued; sleep 0.05; done; }
holds() { got=$(python count.py); test "$got" = "$*"; }
files() { test "$(s3fence ls s3://bucket/sales/day=$1/ | sed 's/.* //' | xargs)" = "$2"; }
compacted() { files $1 '_SUCCESS merged.parquet'; }
`

// partitionsGuide returns the guide's set-up, and a script that saves its other blocks, and those of earlier guides, as files.
func partitionsGuide(t *testing.T) (create, policy, save string) {
	t.Helper()
	names := []string{"set-up", "day", "delete", "load", "nightly", "backfill", "retention", "alert", "existing"}
	blocks := regexp.MustCompile("(?s)```(?:ba)?sh\n(.*?)```").FindAllStringSubmatch(readDocs(t, partitionsPage), -1)
	if len(blocks) != len(names) {
		t.Fatalf("the page has %d blocks of commands, want %d", len(blocks), len(names))
	}
	for i, name := range names {
		save += "cat >" + name + ".sh <<'END'\n" + blocks[i][1] + "END\n"
	}
	for _, name := range []string{"tables.sh", "maintain.sh", "compact.sh"} {
		save += "cat >" + name + " <<'END'\n" + earlierRecipe(t, name) + "END\n"
	}
	create, policy, _ = strings.Cut(blocks[0][1], "\n")
	return create, policy, save
}

// followPartitions runs a script in a directory that has the guide's files.
func followPartitions(t *testing.T, u user, script ...string) {
	t.Helper()
	_, _, save := partitionsGuide(t)
	followAs(t, u.with("PYTHON", installed.Client(t, "python"), "JQ", installed.Client(t, "jq")), append([]string{save, partitionPrograms, partitionSteps}, script...))
}

// After a stalled rerun, a concurrent backfill, retention and a compaction, a plain reader counts the right rows. The
// jobs have only the guide's policy, and get their tokens from the table.
func TestPartitionsGuide(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	create, policy, _ := partitionsGuide(t)
	a := aTableAccount(t)
	a.paste(t, create)
	a.assume(t, a.paste(t, strings.ReplaceAll(policy, "s3://bucket/", a.url)))
	followPartitions(t, a.user, `
		sh day.sh load 2025-11-30
		stall 'written 1' sh backfill.sh
		sh nightly.sh
		resume
		holds 11-30=20 03-01=20 03-02=20 03-10=20

		stall 'written 3' env FILES=4 sh day.sh load 2026-03-01
		replace 2026-03-01
		FILES=1 sh day.sh load 2026-03-01
		exits 10 resume
		holds 11-30=20 03-01=10 03-02=20 03-10=20

		for night in 1 2; do
			bash maintain.sh
			holds 03-01=10 03-02=20 03-10=20
			compacted 2026-03-02
		done`)
	a.assume(t, anyRequest)
	a.run(t, 0, `"issuer_url":"dynamodb://[^"]*:table/s3fence"`, "status", "--json", "--scope", a.url+"sales/day=2026-03-10/")
}

func TestPartitionsGuideUnderFaults(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	create, _, _ := partitionsGuide(t)
	for name, script := range map[string]string{
		"a load fails": `
			exits 1 env AT='written 1' DO='exit 1' sh backfill.sh
			exits 1 bash maintain.sh
			holds 03-01=10
			sh backfill.sh
			bash maintain.sh
			holds 03-01=20 03-02=20`,
		"a day becomes empty": `
			sh day.sh load 2026-03-02
			FILES=0 sh day.sh load 2026-03-01
			bash maintain.sh
			holds 03-02=20`,
		"the program writes a marker too, as Spark does": `
			AT='written 2' DO='aws s3 cp - s3://bucket/sales/day=2026-03-01/_SUCCESS </dev/null' sh day.sh load 2026-03-01
			holds 03-01=20`,
		"two loads take turns": `
			stall 'written 1' sh day.sh load 2026-03-01
			queue env FILES=1 sh day.sh load 2026-03-01
			resume
			wait $queued
			holds 03-01=10`,
		"a compaction is killed at each step": `
			for AT in 'python merge*' 's3fence rm --absent*' 's3fence cp*' 's3fence put *_SUCCESS' 's3fence rm *_merged'; do
				env AT="$AT" DO='kill -9 $PPID; exit 1' sh day.sh compact 2026-03-01 && exit 1
				python count.py
			done
			exits 1 bash maintain.sh
			sh day.sh compact 2026-03-01
			bash maintain.sh
			compacted 2026-03-01
			holds 03-01=30`,
		"a compaction has deleted one file": `
			one=$(s3fence ls s3://bucket/sales/day=2026-03-01/ | sed -n 's/.* \(.*parquet\)/\1/p' | head -1)
			exits 1 env AT='aws *' DO='"$real" "$@" --exclude "*" --include '$one'; exit 1' bash maintain.sh
			holds 03-01=20
			s3fence stat s3://bucket/sales/day=2026-03-01/_SUCCESS && exit 1
			sh day.sh compact 2026-03-01
			holds 03-01=30`,
		"a load follows half a compaction": `
			exits 1 env AT='s3fence cp*' DO='exit 1' bash maintain.sh
			FILES=1 sh day.sh load 2026-03-01
			bash maintain.sh
			holds 03-01=10`,
		"a backfill replaces a compaction": `
			stall 'aws *' bash maintain.sh
			replace 2026-03-01
			sh backfill.sh
			exits 1 resume
			holds 03-01=20 03-02=20`,
		"a compaction replaces a backfill": `
			stall 'written 1' sh backfill.sh
			replace 2026-03-01
			exits 1 bash maintain.sh
			exits 1 sh day.sh compact 2026-03-01
			exits 10 resume
			s3fence stat s3://bucket/sales/day=2026-03-01/_SUCCESS && exit 1
			holds 03-01=10`,
		"a backfill replaces retention": `
			stall 's3fence rm -r*' env TODAY=2026-07-01 bash maintain.sh
			replace 2026-03-01
			sh backfill.sh
			exits 1 resume
			holds 03-01=20 03-02=20
			TODAY=2026-07-01 bash maintain.sh
			exits 1 s3fence ls s3://bucket/sales/`,
		"retention replaces a backfill": `
			stall 'written 1' sh backfill.sh
			replace 2026-03-01
			TODAY=2026-07-01 bash maintain.sh
			exits 10 resume
			exits 1 s3fence ls s3://bucket/sales/`,
		"a delete fails": `
			exits 1 env AT='s3fence rm -r*' DO='exit 1' sh day.sh delete 2026-03-01
			exits 1 bash maintain.sh`,
		"a day's scope was left": `
			s3fence leave --yes s3://bucket/sales/day=2026-03-01/
			exits 18 sh backfill.sh
			holds 03-01=30
			grep -v 's3fence put' existing.sh | sed 's/&&//' | sh -e
			sh backfill.sh
			holds 03-01=20 03-02=20`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			followPartitions(t, anUploader(t), create, "FILES=3 sh day.sh load 2026-03-01", script)
		})
	}
}

// Retention deletes only expired days. It keeps and reports the partitions that other tools have named, however they sort.
func TestPartitionsRetention(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	create, _, _ := partitionsGuide(t)
	followPartitions(t, anUploader(t), create, `
		sh day.sh load 2025-11-30
		sh day.sh load 2026-03-01
		bash retention.sh
		holds 03-01=20

		sh day.sh load 2025-11-29
		exits 1 env AT='s3fence rm -r*' DO='exit 1' bash retention.sh
		for day in __HIVE_DEFAULT_PARTITION__ 01-03-2026 '2025-11-28 00%3A00%3A00'; do
			aws s3 cp day.sh "s3://bucket/sales/day=$day/rows"
		done
		exits 1 bash retention.sh 2>said
		test "$(grep -c '^kept ' said)" = 3
		test "$(s3fence ls -r s3://bucket/sales/ | grep -c /rows)" = 3
		exits 1 s3fence ls s3://bucket/sales/day=2025-11-29/
		test "$(s3fence status --json s3://bucket/sales/ | grep -c status-scope)" = 3`)
}

// partitionDays is the reader's module for the guide's loop. It has one file of ten rows for each of two days.
const partitionDays = `
cat >sales.py <<'END'
import io, subprocess
import pyarrow as pa, pyarrow.parquet as pq
def changed_days(): return ["2026-03-01", "2026-03-02"]
def read_day(day):
    subprocess.check_call(["written", day])
    file = io.BytesIO()
    pq.write_table(pa.table({"row": range(10)}), file)
    return file.getvalue()
END
`

// The loop of Python blocks replaces the files of each day, with only the guide's policy. If it stalls, it leaves a newer run's day alone.
func TestPartitionsInPythonBlocks(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	source, err := filepath.Abs("../../python/src")
	if err != nil {
		t.Fatal(err)
	}
	create, policy, _ := partitionsGuide(t)
	a := aTableAccount(t)
	a.paste(t, create)
	a.assume(t, a.paste(t, strings.ReplaceAll(policy, "s3://bucket/", a.url)))
	loop := strings.ReplaceAll(blockOf(t, partitionsPage, "Days that the job finds itself", "python"), `"bucket"`, `"`+a.bucket+`"`)
	followPartitions(t, a.with("BOTO3", installed.Client(t, "pytest"), "PYTHONPATH", source), partitionDays, "cat >loop.py <<'END'\n"+loop+"END", `
		sh day.sh load 2026-03-01
		"$BOTO3" -B loop.py
		holds 03-01=10 03-02=10
		files 2026-03-01 '_SUCCESS rows.parquet'

		stall 'written 2026-03-02' "$BOTO3" -B loop.py
		replace 2026-03-02
		sh day.sh load 2026-03-02
		exits 1 resume
		holds 03-01=10 03-02=20`)
}

func TestPartitionsOfAnExistingTable(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	create, _, _ := partitionsGuide(t)
	const load = "python load.py s3://bucket/sales/day=2026-03-01/"
	for name, before := range map[string]string{
		"without a scope": load,
		"with a scope": "s3fence run s3://bucket/sales/ -- " + load + "\nexits 14 sh nightly.sh\n" +
			submatch(t, "`(s3fence leave s3:.*?)`", readDocs(t, partitionsPage)) + " --yes",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			followPartitions(t, anUploader(t), create, before, `
				sh existing.sh
				sh existing.sh
				sh nightly.sh
				bash maintain.sh
				compacted 2026-03-01
				holds 03-01=20 03-10=20`)
		})
	}
}

// nextDay moves the date on, and makes the runs so far older than any alert accepts, by rewriting the lists of owners.
const nextDay = `
cat >age.py <<'END'
import re, pyarrow.fs
s3, claims = pyarrow.fs.FileSystem.from_uri("s3://bucket/.s3fence/claims")
for f in s3.get_file_info(pyarrow.fs.FileSelector(claims, recursive=True)):
    if f.is_file:
        text = s3.open_input_file(f.path).read()
        with s3.open_output_stream(f.path) as out:
            out.write(re.sub(rb'"(start|end|last_success)":"\d{4}', rb'"\1":"2020', text))
END
next_day() { python age.py; TODAY=$(date -u -d tomorrow +%F); }
alerts() { exits 1 sh alert.sh 2>said; cat said; grep "$1" said; }
`

func TestPartitionsAlert(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	create, _, _ := partitionsGuide(t)
	for name, script := range map[string]string{
		"a night never started": `
			next_day
			sh backfill.sh
			TODAY=2026-05-31 bash maintain.sh
			exits 1 s3fence ls s3://bucket/sales/day=2026-03-01/
			alerts 'no run under .*day=2026-03-11/ has succeeded'
			sh nightly.sh
			sh alert.sh`,
		"a good day followed a killed one": `
			next_day
			stall 'written 1' sh day.sh load 2026-03-11
			kill -9 $stalled
			resume || true
			alerts 'no run under'
			next_day
			sh nightly.sh
			alerts 'day=2026-03-11/ began .* has not ended'`,
		"a backfill failed after its marker": `
			exits 22 env AT='written 1' DO='aws s3 cp load.sh s3://bucket/sales/day=2026-03-02/misplaced || true' sh day.sh load 2026-03-01
			s3fence stat s3://bucket/sales/day=2026-03-01/_SUCCESS
			exits 1 bash maintain.sh
			alerts 'day=2026-03-01/ failed with exit code 22'`,
		"a reload was killed before it deleted anything": `
			sh day.sh load 2026-03-01
			stall 's3fence rm*' sh day.sh load 2026-03-01
			kill -9 $stalled
			resume || true
			exits 1 bash maintain.sh
			s3fence status --scope s3://bucket/sales/day=2026-03-01/ | grep 'has not ended'`,
		"a compaction followed a failed backfill": `
			exits 1 env AT='written 1' DO='exit 1' sh backfill.sh
			alerts 'day=2026-03-01/ failed with exit code 1'
			exits 1 bash maintain.sh
			alerts 'day=2026-03-01/ failed with exit code 1'
			sh day.sh delete 2026-03-01
			sh alert.sh`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			followPartitions(t, anUploader(t), create, nextDay, "alerts 'no run under'", "sh nightly.sh", "sh alert.sh", script)
		})
	}
}
