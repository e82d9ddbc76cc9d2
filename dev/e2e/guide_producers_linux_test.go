package e2e

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// A writingRecipe is a printed command line that stores the output of a program, the producer, at a URL.
type writingRecipe struct {
	line, producer, url string
}

// eachWritingRecipe runs a subtest for each such recipe of the manual, the help and the notes.
func eachWritingRecipe(t *testing.T, test func(*testing.T, writingRecipe)) {
	help := helpExamples(t, "put")["s3fence put"]
	dumpOn := func(page string) writingRecipe {
		line := submatch(t, `(?m)(s3fence run .*pg_dump.*)$`, readDocs(t, page))
		return writingRecipe{line: line, producer: "pg_dump", url: "s3://bucket/dumps/shop.gz"}
	}
	for name, r := range map[string]writingRecipe{
		"help of put": {
			line:     submatch(t, `(s3fence put .* -- pg_dump db)`, help),
			producer: "pg_dump", url: "s3://bucket/dumps/db.dump",
		},
		"help of put with a pipe": {
			line:     submatch(t, `(s3fence put .*\\\n.*gzip')`, help),
			producer: "pg_dump", url: "s3://bucket/dumps/db.gz",
		},
		"uploads": {
			line:     blockOf(t, "docs/uploads.md", "Take the token before the work", "sh"),
			producer: "export.sh", url: "s3://bucket/reports/report.csv",
		},
		"uploads of generated files": {
			line:     `printf '#!/bin/sh\n./export.sh >$1/report.csv\n' >build.$$; chmod +x build.$$; mv build.$$ build.sh; ` + generatedUpload(t),
			producer: "export.sh", url: "s3://bucket/reports/report.csv",
		},
		"uploads in a shared scope": {
			line:     strings.Replace(submatch(t, `(s3fence put .* -- pg_dump db)`, help), "s3://bucket/dumps/ ", "uploads ", 1),
			producer: "pg_dump", url: "s3://bucket/dumps/db.dump",
		},
		"getting started": {
			line:     submatch(t, `(?s)(cat >report.sh .*? -- ./report.sh)`, readDocs(t, "docs/getting-started.md")),
			producer: "date", url: "s3://bucket/daily/report.txt",
		},
		"README": {
			line:     submatch(t, `(\./s3fence run --local demo-store .*\\\n.*) &&`, readDocs(t, "README.md")),
			producer: "date", url: "s3://demo/job/date",
		},
		"note of run":    {line: lineInRunsNote(t), producer: "pg_dump", url: "s3://bucket/dumps/shop.gz"},
		"dump from cron": dumpOn("docs/recipes/README.md"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, r)
		})
	}
}

// generatedUpload returns the guide's command that builds a directory and uploads it.
func generatedUpload(t *testing.T) string {
	t.Helper()
	return submatch(t, `(s3fence run .*\\\n.*build.sh.*)`, readDocs(t, "docs/uploads.md"))
}

// lineInRunsNote returns the command that run offers after a job without writes, filled in for a dump.
func lineInRunsNote(t *testing.T) string {
	t.Helper()
	r := machine{&story{t: t, env: exclusiveEnv(t)}, t.TempDir()}.start("sh", "-c", "s3fence run --guard-s3 -- true")
	r.end(0)
	line := strings.Replace(submatch(t, `are outside the run.* use (bash .*)`, r.stderr()), "LINE", "pg_dump shop | gzip >dump.$$ && s3fence put dump.$$ s3://bucket/dumps/shop.gz", 1)
	return "s3fence run s3://bucket/dumps/ -- " + line
}

// try runs a script on the embedded store. There, "recipe COMMANDS" runs the recipe with a producer that runs
// those commands, in a shell without -e, as when it is pasted. "stored" prints the object, unpacked.
func (r writingRecipe) try(t *testing.T, script string) {
	t.Helper()
	follow(t, `
		ln -s "$(command -v s3fence)" .
		export PATH="$PWD:$PATH" S3FENCE_LOCAL="$PWD/demo-store" BUCKET=bucket
		printf '#!/bin/sh\neval "$PRODUCE"\n' >"$PRODUCER"
		chmod +x "$PRODUCER"
		recipe() { PRODUCE=$1 sh -c "$RECIPE"; }
		stored() { s3fence cat "$URL" | gzip -dcf; }
	`+script, []string{"RECIPE=" + r.line, "PRODUCER=" + r.producer, "URL=" + r.url})
}

// A recipe leaves the good object alone when the program that makes its data fails.
func TestRecipesWithAFailingProducer(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	eachWritingRecipe(t, func(t *testing.T, r writingRecipe) {
		r.try(t, `
			recipe 'echo good'
			s3fence ls -r "${URL%/*}/" >before
			recipe 'echo half; exit 1' && exit 1
			test "$(stored)" = good
			s3fence ls -r "${URL%/*}/" | diff before -`)
	})
}

// Two runs of a recipe overlap in one folder. The older one stalls, loses its lease if it has one, and
// goes on during the newer one or after it. The object is the newer run's output, and nothing else.
func TestRecipesThatOverlap(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	eachWritingRecipe(t, func(t *testing.T, r writingRecipe) {
		r.try(t, `
			await() { until [ -e "$1" ]; do kill -0 $!; sleep 0.05; done; }
			overlap() {
				rm -f old.* new.*
				recipe 'echo old; touch old.begun; until [ -e old.go ]; do sleep 0.05; done; seq 5000' &
				old=$!
				await old.begun
				case $RECIPE in *'s3fence run'*) s3fence lease break --yes "${URL%/*}/" ;; esac
				recipe "printf new; touch new.begun; until [ -e new.go ]; do sleep 0.05; done; echo $1" &
				new=$!
				await new.begun
			}

			overlap 1
			touch old.go
			wait $old || true # a shared scope takes its write, since none is newer yet
			touch new.go
			wait $new
			stored >got
			echo new1 | cmp - got

			overlap 2
			touch new.go
			wait $new
			touch old.go
			wait $old && exit 1
			stored >got
			echo new2 | cmp - got`)
	})
}

// The site stays if the build has left nothing, or if a rollback can't find out its number.
func TestDeploysWithAFailingProducer(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	r := newRunner(t)
	r.deploys(true, 1, workflowRun{run: 1})
	r.shell(0, "rm -r dist; mkdir dist old-dist; echo old >old-dist/index.html")
	r.action(1, workflowRun{run: 2})
	r.action(1, workflowRun{run: 3, with: map[string]string{"args": "", "run": "false | tee dist/index.html\ns3fence sync --delete dist s3://www/"}})
	r.shell(12, `set +e; s3fence() { [ "$1" != claim ] && command s3fence "$@"; }`+"\n"+earlierRecipe(t, "roll_back.sh"))
	r.serves(1)
}

// No recipe uploads from a pipe, whose writer may have failed, or from a file with a fixed name that it has
// just written, which another run may write too.
func TestNoRecipeUploadsUncheckedOutput(t *testing.T) {
	t.Parallel()
	texts := helpExamples(t)
	for _, pattern := range []string{"README.md", "action.yml", "docs/*.md", "docs/*/*.md", "examples/file-scopes/*.sh"} {
		pages, err := filepath.Glob("../../" + pattern)
		if err != nil || len(pages) == 0 {
			t.Fatalf("no page matches %s: %v", pattern, err)
		}
		for _, page := range pages {
			texts[page] = readDocs(t, strings.TrimPrefix(page, "../../"))
		}
	}
	const upload = `\s*(\./)?(s3fence (put|sync|publish)|aws s3 (cp|sync)|mc pipe|rclone rcat) `
	unchecked := regexp.MustCompile(`.*([^:] \|| > ?[\w./]+ *(;|\n|&&))` + upload + `.*`)
	// These print all or nothing, and put replaces no object with nothing.
	harmless := regexp.MustCompile(`\b(date|echo \w+) \| (\./)?s3fence put |&& echo "\$\w+" \| `)
	for name, text := range texts {
		for _, recipe := range unchecked.FindAllString(text, -1) {
			if !harmless.MatchString(recipe) {
				t.Errorf("%s: %s", name, recipe)
			}
		}
	}
}
