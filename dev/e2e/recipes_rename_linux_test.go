package e2e

import (
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// renameSteps begins each test's script. "rename" runs the recipe. If $FAIL names a subcommand of "aws s3", that
// step handles only the object a, and fails. If $PAUSE names one, the step waits for the file "go", and outlives TERM.
const renameSteps = `
export REAL_AWS=$(command -v aws)
cat >aws <<'END'
#!/bin/sh
if [ "$2" = "$PAUSE" ]; then trap '' TERM; touch begun; until [ -e go ]; do sleep 0.05; done; fi
if [ "$2" = "$FAIL" ]; then "$REAL_AWS" "$@" --exclude '*' --include a; exit 1; fi
exec "$REAL_AWS" "$@"
END
chmod +x aws
rename() { env PATH="$PWD:$PATH" "$@" sh -c "$RECIPE"; }
pause() { rename PAUSE=$1 & paused=$!; until [ -e begun ]; do kill -0 $paused; sleep 0.05; done; }
has() { rm -rf got; s3fence get -r $1 got; diff -r files got; }
renamed() { has $TO; test -z "$(s3fence ls -r $FROM)"; }

mkdir -p files/sub
echo a >files/a
echo b >'files/sub/b c'
head -c 9000000 /dev/urandom >files/large
s3fence put -r --scope $SCOPE files $FROM
`

func followRename(t *testing.T, file, from, to, script string) {
	t.Helper()
	u := anUploader(t).asAdmin()
	commands := strings.ReplaceAll(earlierRecipe(t, file), "s3://bucket/", u.url)
	follow(t, renameSteps+script, u.with("RECIPE", commands, "SCOPE", u.url+"reports/", "FROM", u.url+from, "TO", u.url+to).environ())
}

func TestRecipeRenameInsideAScope(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for name, script := range map[string]string{
		"a step fails": `
			rename FAIL=mv && exit 1
			rename
			renamed`,
		"two runs take turns": `
			pause mv
			rename 2>second & second=$!
			until grep waiting second; do kill -0 $second; sleep 0.05; done
			touch go
			wait $paused
			wait $second
			renamed`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			followRename(t, "rename_inside.sh", "reports/draft/", "reports/final/", script)
		})
	}
}

func TestRecipeRenameAScope(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for name, script := range map[string]string{
		"a step fails": `
			old=$(s3fence token issue --scope $SCOPE)
			rename FAIL=cp && exit 1
			has $FROM
			rename FAIL=rm && exit 1
			has $TO
			rename
			s3fence put --token $old files/a ${FROM}late && exit 1
			renamed
			s3fence run $TO --check-bypass -- aws s3 cp files/large ${TO}a`,
		"the job is still running": `
			s3fence run $SCOPE --ttl 6s -- sh -c 'touch begun; exec sleep 3600' &
			until [ -e begun ]; do kill -0 $!; sleep 0.05; done
			rename && exit 1 || test $? = 17
			has $FROM`,
		"a second run overtakes the first": `
			pause cp
			s3fence lease break --yes $TO
			rename
			echo newer >files/a
			s3fence put --scope $TO files/a $TO
			touch go
			wait $paused || true
			renamed`,
		"both runs delete": `
			pause rm
			rename
			touch go
			wait $paused
			renamed`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			followRename(t, "rename_scope.sh", "reports/", "archive/", script)
		})
	}
}
