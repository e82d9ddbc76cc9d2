package worker_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/worker"
)

// readCounter counts how often an issuer reads a counter.
type readCounter struct {
	*dynamodb.Client
	reads int
}

func (c *readCounter) GetItem(ctx context.Context, in *dynamodb.GetItemInput, opts ...func(*dynamodb.Options)) (*dynamodb.GetItemOutput, error) {
	if item, _ := in.Key["item"].(*types.AttributeValueMemberS); item.Value == "counter" {
		c.reads++
	}
	return c.Client.GetItem(ctx, in, opts...)
}

// A restoredTable has had the items of its first event written back, after the events 2 to 5 have written "out".
type restoredTable struct {
	store  engine.Store
	client *readCounter
	table  string
}

func newRestoredTable(t *testing.T) restoredTable {
	serverstest.Require(t, "dynalite")
	_, g, _ := open(t)
	iss, client, table := onDynalite(t, g.Store())
	w := newWorker(g, iss, "scope", quiet)
	put(t, begin(t, w, "1"), "out", "1", nil, engine.Created)
	dump, err := client.Scan(t.Context(), &dynamodb.ScanInput{TableName: &table})
	check(t, err)
	for n := 2; n <= 5; n++ {
		put(t, begin(t, w, fmt.Sprint(n)), "out", fmt.Sprint(n), nil, engine.Replaced)
	}
	for _, item := range dump.Items {
		_, err := client.PutItem(t.Context(), &dynamodb.PutItemInput{TableName: &table, Item: item})
		check(t, err)
	}
	return restoredTable{g.Store(), &readCounter{Client: client}, table}
}

// process returns a worker that has seen no number.
func (r restoredTable) process(t *testing.T) (*worker.Worker, *issuer.DynamoDB) {
	iss, err := issuer.OpenDynamoDB(t.Context(), r.client, r.table)
	check(t, err)
	return newWorker(engine.New(r.store, nil), iss, "scope", quiet), iss
}

func TestEventAfterRestoredItemsIsNotLost(t *testing.T) {
	table := newRestoredTable(t)
	for _, event := range []string{"4", "6", "7"} {
		w, _ := table.process(t)
		failsWith(t, putError(t, begin(t, w, event), "out", nil), guard.ErrIssuerRefuses, "rolled back")
		_, err := w.Begin(t.Context(), "next")
		failsWith(t, err, guard.ErrIssuerRefuses, "rolled back")
	}
	w, iss := table.process(t)
	failsWith(t, putError(t, begin(t, w, "8"), "out", nil), guard.ErrReplayed, "rolled back") // it gets the number 5 again
	_, err := iss.Reconcile(t.Context(), "scope", issuer.ReconcileOptions{AtLeast: 5})
	check(t, err)
	w, _ = table.process(t)
	for _, event := range []string{"6", "7", "8"} {
		put(t, begin(t, w, event), "out", event, nil, engine.Replaced)
	}
	put(t, begin(t, w, "4"), "out", "4", nil, worker.Superseded) // its token is from before the rollback
}

func TestFreshJobAfterRestoredItemsFails(t *testing.T) {
	w, _ := newRestoredTable(t).process(t)
	fresh, err := begin(t, w, "6").Fresh(t.Context())
	check(t, err)
	_, err = fresh.Delete(t.Context(), "out", nil)
	failsWith(t, err, guard.ErrIssuerRefuses, "rolled back")
}

func TestCounterIsReadOnlyForAnUnseenNumber(t *testing.T) {
	table := newRestoredTable(t)
	first, _ := table.process(t)
	second, _ := table.process(t)
	older := begin(t, first, "older")
	old := begin(t, first, "old")
	newer := begin(t, second, "newer")
	table.client.reads = 0
	for _, key := range []string{"a", "b"} {
		put(t, newer, key, "newer", nil, engine.Created)
		put(t, old, key, "old", nil, worker.Superseded)
	}
	put(t, old, "c", "old", nil, engine.Created)
	put(t, older, "c", "older", nil, worker.Superseded)
	if table.client.reads != 1 {
		t.Errorf("the counter was read %d times, want once", table.client.reads)
	}
}
