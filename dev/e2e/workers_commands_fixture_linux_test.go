package e2e

import (
	"reflect"
	"testing"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

const initWorkers = "init --workers"

// withWorkersScope returns a user whose scope is shared, and its table.
func withWorkersScope(t *testing.T) (p pointerUser, table string) {
	t.Helper()
	p, table = onSharedServers(t)
	p.do(0, "created", initWorkers, table)
	return p, table
}

// beginEvent returns the job of a worker in the user's scope, which has taken its token.
func (p pointerUser) beginEvent(event string) *s3fence.Job {
	p.t.Helper()
	client := serverstest.S3Client(serverstest.At(p.minio, p.toStore.URL()))
	name := submatch(p.t, `:table/([^"]+)`, p.read(p.pointerKey()))
	table, err := issuer.OpenDynamoDB(p.t.Context(), serverstest.DynamoDBClient(p.dynamo), name)
	p.check(err)
	w, err := s3fence.NewWorker(client, p.scope, &s3fence.WorkerOptions{Issuer: table})
	p.check(err)
	job, err := w.Begin(p.t.Context(), event)
	p.check(err)
	return job
}

// changesNothing checks that do changes neither the bucket nor the scope's items.
func (p pointerUser) changesNothing(table string, do func()) {
	p.t.Helper()
	state := func() []any { return []any{p.items(table), p.objects("")} }
	before := state()
	do()
	if after := state(); !reflect.DeepEqual(before, after) {
		p.t.Fatalf("the state has changed from %v to %v", before, after)
	}
}
