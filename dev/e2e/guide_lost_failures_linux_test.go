package e2e

import (
	"os"
	"testing"
)

// failing defines "failing PROGRAM OUTPUT", which puts a program on the PATH that prints OUTPUT and then fails.
const failing = `
	export PATH="$PWD:$PATH"
	failing() { printf '#!/bin/sh\necho %s\nexit 1\n' "$2" >"$1"; chmod +x "$1"; }
`

// A list of backups that ends early must not restore an older backup.
func TestRestoreWithAFailingList(t *testing.T) {
	t.Parallel()
	recipe := readDocs(t, "dev/engines/testdata/backups/barman_restore.sh")
	followWithPath(t, os.Getenv("PATH"), failing+`
		failing barman-cloud-backup-list older
		failing barman-cloud-restore '>restored'
		sh -c "$RECIPE" && exit 1
		test ! -e restored`, []string{"RECIPE=" + recipe})
}

// Retention that can't compute its dates must not succeed without deleting anything.
func TestRetentionWithAFailingDate(t *testing.T) {
	t.Parallel()
	followWithPath(t, os.Getenv("PATH"), failing+`
		echo rows | s3fence put --scope s3://bucket/sales/day=2020-01-01/ - s3://bucket/sales/day=2020-01-01/a
		failing date
		if bash -c "$RECIPE"; then exit 1; fi`,
		append(embedded(t), "RECIPE="+blockOf(t, partitionsPage, "Retention", "bash")))
}
