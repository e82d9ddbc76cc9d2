package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	dynamotypes "github.com/aws/aws-sdk-go-v2/service/dynamodb/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/store/pointer"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// A workersOperator repairs and ends a shared scope, which has an output and a deleted key.
type workersOperator struct {
	pointerUser
	table string
	id    engine.IssuerID
}

// aWorkersOperator creates the scope in table.
func aWorkersOperator(p pointerUser, table string) workersOperator {
	p.t.Helper()
	o := workersOperator{pointerUser: p, table: table}
	p.do(0, "", "init --workers", table)
	o.handles(table, "first", "first")
	_, err := o.event(table, "delete").Delete(p.t.Context(), "out/deleted", nil)
	p.check(err)
	o.id = o.event(table, "paused").Token().Issuer()
	return o
}

// event returns the job of a new worker's process.
func (o workersOperator) event(table, id string) *s3fence.Job {
	o.t.Helper()
	counters, err := issuer.OpenDynamoDB(o.t.Context(), serverstest.DynamoDBClient(o.dynamo), table)
	o.check(err)
	client := serverstest.S3Client(serverstest.At(o.minio, o.toStore.URL()))
	w, err := s3fence.NewWorker(client, o.scope, &s3fence.WorkerOptions{Issuer: counters, Logger: slog.New(slog.DiscardHandler)})
	o.check(err)
	job, err := w.Begin(o.t.Context(), id)
	o.check(err)
	return job
}

func (o workersOperator) put(job *s3fence.Job, text string) error {
	_, err := job.Put(o.t.Context(), "out/k", s3fence.Bytes([]byte(text)), nil)
	return err
}

func (o workersOperator) handles(table, id, text string) {
	o.t.Helper()
	o.check(o.put(o.event(table, id), text))
	if got := o.read("out/k"); got != text {
		o.t.Fatalf("the output is %q, want %q", got, text)
	}
}

var quietField = regexp.MustCompile(`"quiet":"[^"]*"`)

// skipWait makes the fence one whose wait is over.
func (o workersOperator) skipWait() {
	o.t.Helper()
	key := o.fenceKey()
	head, err := o.client().HeadObject(o.t.Context(), &s3.HeadObjectInput{Bucket: &o.bucket, Key: &key})
	o.check(err)
	body := quietField.ReplaceAllString(o.read(key), `"quiet":"2020-01-01T00:00:00Z"`)
	head.Metadata["fence-exclusive"] = fmt.Sprintf("%08x", crc32.Checksum([]byte(body), crc32.MakeTable(crc32.Castagnoli)))
	_, err = o.client().PutObject(o.t.Context(), &s3.PutObjectInput{Bucket: &o.bucket, Key: &key, Body: strings.NewReader(body), Metadata: head.Metadata})
	o.check(err)
}

// worksIn checks that the scope has just been repaired, and has its counter in table.
func (o workersOperator) worksIn(table string) {
	o.t.Helper()
	var fence struct{ Workers int64 }
	o.check(json.Unmarshal([]byte(o.read(o.fenceKey())), &fence))
	o.pointsTo(o.name(), table)
	if text := o.read(o.pointerKey()); !strings.Contains(text, `"s3fence_counter":4`) || fence.Workers < time.Now().Add(-time.Hour).Unix()*1_000_000 {
		o.t.Fatalf("the floor is %d, and the pointer is %s", fence.Workers, text)
	}
	o.run(o.t, 0, ": 0 reconciled", "token", "reconcile", "--all", "--yes", "--scan", o.url)
	err := o.put(o.event(table, "early"), "early")
	if r, ok := errors.AsType[*engine.Refusal](err); !ok || r.Reason != engine.ErrLeaseHeld || time.Until(r.PossibleFrom) < 10*time.Minute {
		o.t.Fatalf("an event during the wait: %v", err)
	}
	o.skipWait()
	o.handles(table, "early", "early")
	o.handles(table, "first", "redelivered")
}

// keyItems counts the scope's key items.
func (o workersOperator) keyItems(want int) {
	o.t.Helper()
	items := slices.DeleteFunc(o.items(o.table), func(item map[string]dynamotypes.AttributeValue) bool {
		return !strings.HasPrefix(item["item"].(*dynamotypes.AttributeValueMemberS).Value, "key#")
	})
	if len(items) != want {
		o.t.Fatalf("the scope has %d key items, want %d", len(items), want)
	}
}

func (o workersOperator) removeCounter() {
	o.t.Helper()
	_, err := serverstest.DynamoDBClient(o.dynamo).DeleteItem(o.t.Context(), &dynamodb.DeleteItemInput{TableName: &o.table, Key: map[string]dynamotypes.AttributeValue{
		"scope": &dynamotypes.AttributeValueMemberS{Value: o.name()},
		"item":  &dynamotypes.AttributeValueMemberS{Value: "counter#" + o.id.String()},
	}})
	o.check(err)
}

// leaves runs a leave up to its wait, and then repeats it after that wait.
func (o workersOperator) leaves(says string, flags ...string) {
	o.t.Helper()
	args := slices.Concat([]string{"leave", "--yes", "--no-wait", o.scope}, flags)
	o.run(o.t, 17, "repeat this", args...)
	o.skipWait()
	o.run(o.t, 0, says, args...)
}

// workersOperations run with a DynamoDB that has the default table.
var workersOperations = map[string]func(p pointerUser){
	"reconcile without a fault": func(p pointerUser) {
		o := aWorkersOperator(p, p.newTable())
		p.run(p.t, 0, ": 0 reconciled", "token", "reconcile", "--all", "--yes", "--scan", p.url)
		o.handles(o.table, "second", "second")
		p.do(0, "fenced out", reconcileScope, "")
		o.worksIn(o.table)
	},
	"table restored under another name": func(p pointerUser) {
		o := aWorkersOperator(p, p.newTable())
		restored := p.restore(serverstest.Name(p.t), p.backUp(o.table))
		p.refuses(0, "would raise the counter", "token reconcile --dryrun", restored, o.table, restored)
		p.do(0, "pointed", reconcileScope, restored)
		o.worksIn(restored)
	},
	"all scopes after a restore": func(p pointerUser) {
		o := aWorkersOperator(p, p.newTable())
		backup := p.backUp(o.table)
		p.dropTable(o.table)
		p.restore(o.table, backup)
		p.run(p.t, 0, "1 reconciled", "token", "reconcile", "--all", "--yes", "--scan", p.url)
		o.worksIn(o.table)
	},
	"deleted counter": func(p pointerUser) {
		o := aWorkersOperator(p, p.newTable())
		o.removeCounter()
		p.refuses(18, nameTheTable, reconcileScope, "", o.table)
		p.do(0, "recreated", reconcileScope, o.table)
		o.worksIn(o.table)
	},
	"deleted fence and pointer": func(p pointerUser) {
		o := aWorkersOperator(p, "s3fence")
		p.remove(p.fenceKey())
		p.remove(p.pointerKey())
		p.do(0, "rebuilt", reconcileScope, "")
		o.worksIn(o.table)
	},
	"only outputs survive": func(p pointerUser) {
		o := aWorkersOperator(p, p.newTable())
		p.remove(p.fenceKey())
		p.remove(p.pointerKey())
		o.removeCounter()
		p.refuses(0, "workers' earlier tokens", "token reconcile --dryrun", o.table, o.table) // its key items show its kind
		empty := p.newTable()
		p.refuses(0, "if workers shared it, .* --shared", "token reconcile --dryrun", empty, empty)
		p.do(0, "rebuilt", reconcileScope+" --shared", empty)
		o.worksIn(empty)
	},
	"repair interrupted before the fence": func(p pointerUser) {
		o := aWorkersOperator(p, p.newTable())
		denied := p.toStore.Add(faultproxy.Rule{
			Method: http.MethodPut, Key: p.fenceKey(), Fault: faultproxy.Fault{Kind: faultproxy.Status, Status: http.StatusForbidden},
		})
		p.do(1, "", reconcileScope, "")
		denied.Remove()
		p.run(p.t, 0, "1 reconciled", "token", "reconcile", "--all", "--yes", "--scan", p.url)
		o.worksIn(o.table)
	},
	"leave": func(p pointerUser) {
		o := aWorkersOperator(p, p.newTable())
		p.refuses(0, "would remove its key items", "leave --dryrun", "", o.table)
		o.leaves("removed 2 key items")
		o.keyItems(0)
		p.do(0, "", "init --workers", o.table)
		o.handles(o.table, "first", "again")
	},
	"leave -r without the fence": func(p pointerUser) {
		o := aWorkersOperator(p, p.newTable())
		p.remove(p.fenceKey())
		o.leaves("removed 2 key items", "-r")
		p.do(0, "", "init", "")
		p.do(0, "replaced", "put", "")
	},
	"leave without the pointer": func(p pointerUser) {
		o := aWorkersOperator(p, p.newTable())
		p.remove(p.pointerKey())
		o.leaves("repeat this with the issuer dynamodb://TABLE")
		o.keyItems(2)
		p.do(0, "removed 2 key items", "leave --yes", o.table)
	},
	"leave without the table": func(p pointerUser) {
		o := aWorkersOperator(p, p.newTable())
		p.dropTable(o.table)
		o.leaves("removed 0 key items")
	},
	"leave in a copy of the bucket": func(p pointerUser) {
		o := aWorkersOperator(p, p.newTable())
		p.editPointer(pointer.Fingerprint(strings.TrimPrefix(p.toStore.URL(), "http://")), pointer.Fingerprint("original.invalid"))
		o.leaves("the original's workers still need them")
		o.keyItems(2)
	},
}

func TestWorkersOperations(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	store := serverstest.SharedMinIONoKMS(t)
	dynamo := serverstest.Dynalite(t, nil)
	pointerUser{t: t, dynamo: dynamo}.makeTable("s3fence")
	for name, operate := range workersOperations {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			operate(aPointerUser(t, store, dynamo))
		})
	}
}
