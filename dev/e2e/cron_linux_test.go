package e2e

import (
	"strings"
	"testing"
)

// withCrontab runs a script in which `night N` runs the crontab's Nth entry as cron does: with only the
// crontab's variables. The directory bin stands for /usr/local/bin, and pg_dump runs the file dump.
func withCrontab(t *testing.T, crontab, script string) {
	t.Helper()
	follow(t, `
		mkdir bin
		ln -s "$(command -v s3fence)" bin/
		printf '#!/bin/sh\n. ./dump\n' >bin/pg_dump
		printf '#!/bin/sh\necho report | s3fence put -q - s3://bucket/reports/today\n' >bin/python
		chmod +x bin/pg_dump bin/python
		export S3FENCE_LOCAL="$PWD/store"
		printf '%s' "$CRONTAB" | sed "s|/usr/local/bin|$PWD/bin|" >crontab
		night() {
			line=$(grep '^[0-9]' crontab | sed -n "$1p" | cut -d ' ' -f 6-)
			env -i PATH=/usr/bin:/bin $(grep '^[A-Z]*=' crontab) S3FENCE_LOCAL="$S3FENCE_LOCAL" sh -c "$line" >mail 2>&1
		}
		trap 'cat mail' EXIT
		`+script, []string{"CRONTAB=" + crontab})
}

func TestCrontabIsSilentOnSuccess(t *testing.T) {
	t.Parallel()
	withCrontab(t, recipe(t, "## cron", "cron"), `
		echo 'echo rows' >dump
		for entry in 1 2 1 2; do
			night $entry
			test ! -s mail
		done
		echo 'echo half; exit 3' >dump
		night 2 && exit 1
		test -s mail
		test "$(s3fence cat s3://bucket/dumps/shop.gz | gunzip)" = rows`)
}

func TestCrontabOutlivesAHungDump(t *testing.T) {
	t.Parallel()
	withCrontab(t, recipe(t, "## cron", "cron"), `
		test "$(grep -c -e --max-runtime crontab)" = 2
		sed -i.printed -E 's/--max-runtime [^ ]+/--max-runtime 1s/' crontab
		echo 'echo half; exec sleep 3600' >dump
		night 2 && exit 1 || test $? = 124
		grep max-runtime mail
		s3fence stat s3://bucket/dumps/shop.gz && exit 1
		mv crontab.printed crontab
		echo 'echo rows' >dump
		night 2
		test "$(s3fence cat s3://bucket/dumps/shop.gz | gunzip)" = rows`)
}

// A job that was stopped before its first write gives no reason to suspect a bypass.
func TestTerminatedJobIsNotAskedAboutItsEndpoint(t *testing.T) {
	t.Parallel()
	follow(t, strings.Join([]string{
		`export S3FENCE_LOCAL="$PWD/store"`,
		`s3fence init --scope named --exclusive s3://bucket/named/`,
		`for scope in 's3://bucket/dumps/ --check-bypass' '--scope named --guard-s3'; do`,
		`	s3fence run $scope -- sh -c 'kill $PPID; exec sleep 3600' 2>>said && exit 1 || test $? = 143`,
		`	s3fence run $scope -- sh -c 'kill $$' 2>>said && exit 1 || test $? = 143`,
		`	s3fence run $scope --max-runtime 1ms -- sleep 3600 2>>said && exit 1 || test $? = 124`,
		`done`,
		`! grep 'another endpoint' said`,
	}, "\n"), nil)
}
