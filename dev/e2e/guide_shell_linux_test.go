package e2e

import (
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// The manual's pipe is guarded as a whole: it writes through the guard, and leaves the good dump alone
// when its first command fails, or while another run holds the lease.
func TestPipeInsideBash(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	backup := submatch(t, `(?m)(s3fence run .* -- bash .*pg_dump.*)$`, readDocs(t, "docs/recipes/README.md"))
	script := strings.Join([]string{
		`printf '#!/bin/sh\necho "$DAY"; [ "$DAY" != broken ]\n' >pg_dump; chmod +x pg_dump`,
		`export PATH="$PWD:$PATH" S3FENCE_LOCAL="$PWD/store"`,
		"DAY=monday " + backup,
		`s3fence stat --json s3://bucket/dumps/shop.gz | grep '"token":1,'`,
		"DAY=broken " + backup + " && exit 1",

		"mkfifo begun",
		"s3fence run s3://bucket/dumps/ --ttl 1h -- sh -c 'echo >begun; exec sleep 3600' &",
		"read -r line <begun",
		"DAY=tuesday " + strings.Replace(backup, " -- ", " --wait -1s -- ", 1) + " && false || test $? = 17",
		`test "$(s3fence cat s3://bucket/dumps/shop.gz | gunzip)" = monday`,
		"kill $!; wait $! || true",
	}, "\n")
	var prints []string
	if !strings.Contains(backup, " -q ") {
		prints = []string{`created s3://bucket/dumps/shop.gz: token 1 `}
	}
	follow(t, script, nil, prints...)
}

// The reference's commands remove the table that init has made. Of our servers, only moto has
// deletion protection.
func TestRemovingTheTable(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	moto := serverstest.Moto(t, nil)
	env := []string{"AWS_ENDPOINT_URL=" + moto.URL, "AWS_REGION=us-east-1", "AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test"}
	script := strings.Join([]string{
		"s3fence init",
		"aws dynamodb delete-table --table-name s3fence && exit 1",
		earlierRecipe(t, "delete_table.sh"),
		`test "$(aws dynamodb list-tables --query 'length(TableNames)')" = 0`,
	}, "\n")
	follow(t, script, env)
}

// After one bucket's clean-up, status works again in another bucket on the same table, whose scope keeps its counter.
func TestRemovingOneBucketsState(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	other := aUser(t)
	u := anUploader(t).asAdmin().with("OTHER", other.url)
	deleteCounter := blockOf(t, "docs/reference/operations.md", "Removing s3fence's state", "sh")
	followAs(t, u, []string{
		"echo rows >f",
		"s3fence init --scope reports --exclusive s3://bucket/reports/",
		"s3fence init --scope sales --exclusive ${OTHER}sales/",
		"old=$(s3fence token issue --scope reports)",
		"s3fence put --scope reports f s3://bucket/reports/f",
		"s3fence put --scope sales f ${OTHER}sales/f",

		"s3fence leave --yes s3://bucket/reports/",
		"s3fence status s3://bucket",
		"aws s3 rm --recursive s3://bucket/.s3fence/",
		"s3fence status $OTHER && exit 1 || test $? = 1",
		deleteCounter,
		"s3fence status $OTHER",
		deleteCounter, // it can be repeated

		"s3fence put --scope sales f ${OTHER}sales/f",
		"s3fence put --token $old f s3://bucket/reports/late && exit 1",
		`test "$(aws s3 cp s3://bucket/reports/f -)" = rows`,
	}, `sales/f: token 2 \(scope sales\)`)
}
