package e2e

import (
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb"

	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// A run whose counter is restored or deleted stops its job at the next heartbeat, and blames no newer owner.
func TestCounterLostDuringARun(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		lose func(p pointerUser, tables *dynamodb.Client, backup tableItems) error
		says string
	}{
		"restored item": {func(p pointerUser, tables *dynamodb.Client, backup tableItems) error {
			_, err := tables.PutItem(p.t.Context(), &dynamodb.PutItemInput{TableName: &p.bucket, Item: backup[0]})
			return err
		}, "the counter was rolled back"},
		"deleted table": {func(p pointerUser, tables *dynamodb.Client, _ tableItems) error {
			_, err := tables.DeleteTable(p.t.Context(), &dynamodb.DeleteTableInput{TableName: &p.bucket})
			return err
		}, "its table does not exist"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := aPointerUser(t, serverstest.SharedMinIO(t), serverstest.SharedDynalite(t))
			p.do(0, "", "init", p.bucket)
			p.run(t, 0, "", "run", p.scope, "--", "true")
			backup := p.items(p.bucket)

			r := p.begin(t, "run", p.scope, "--ttl", briefTTL, "--", "sh", "-c", "echo ready; exec sleep 600")
			r.line("ready")
			p.check(tt.lose(p, serverstest.DynamoDBClient(p.dynamo), backup))
			r.end(18)
			said := r.stderr()
			if !regexp.MustCompile(tt.says+`(?s:.*)hint: .*s3fence token reconcile`).MatchString(said) || strings.Contains(said, "newer owner") {
				t.Errorf("it said:\n%s", said)
			}
		})
	}
}
