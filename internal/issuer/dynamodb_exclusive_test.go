package issuer

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"

	"github.com/s3fence/s3fence/guard"
)

const testHome = "s3://bucket/"

// An exclusiveTable has one counter of an exclusive scope. Of a condition it evaluates only the
// layout and whether the lease is free, and of an update only the number.
type exclusiveTable struct{ *fakeTable }

func newExclusiveTable(t *testing.T) (exclusiveTable, *DynamoDB) {
	f := exclusiveTable{newFakeTable()}
	f.item[exclusiveLayout.issuer], f.item[exclusiveLayout.number], f.item[exclusiveLayout.home] = f.item[attrIssuer], f.item[attrNumber], str(testHome)
	f.item[attrNumber] = str(exclusiveLayout.notice)
	delete(f.item, attrIssuer)
	d, err := OpenDynamoDB(t.Context(), f, "fences")
	if err != nil {
		t.Fatal(err)
	}
	return f, d
}

func (f exclusiveTable) UpdateItem(_ context.Context, in *dynamodb.UpdateItemInput, _ ...func(*dynamodb.Options)) (*dynamodb.UpdateItemOutput, error) {
	f.updates = append(f.updates, in)
	names := in.ExpressionAttributeNames
	needsFree := strings.Contains(*in.ConditionExpression, "(attribute_not_exists(#version) OR #released = :one)")
	leased := f.item[names["#version"]] != nil && digits(f.item[names["#released"]]) != "1"
	if f.item[names["#issuer"]] == nil || needsFree && leased {
		return nil, &types.ConditionalCheckFailedException{Item: f.item}
	}
	if number := names["#number"]; number != "" {
		f.item[number] = num(plusOne(digits(f.item[number])))
	}
	return &dynamodb.UpdateItemOutput{Attributes: f.item}, nil
}

// lease gives the item a lease that number 47 holds.
func (f exclusiveTable) lease() {
	now := str(time.Now().UTC().Format(time.RFC3339))
	f.item[attrLeaseOwner], f.item[attrLeaseNumber], f.item[attrLeaseVersion] = str("web1"), num("47"), str(guard.WriteID{1}.String())
	f.item[attrLeaseTTL], f.item[attrLeaseSince], f.item[attrLeaseHeartbeat], f.item[attrLeaseReleased] = num("30000"), now, now, num("0")
}

func TestDynamoDBExclusiveIssue(t *testing.T) {
	f, d := newExclusiveTable(t)
	for i := range 2 { // the first call finds out the layout
		tok, err := d.Issue(t.Context(), "nightly")
		if err != nil || tok.Number() != int64(48+i) || tok.Home() != testHome || len(f.updates) != 2+i {
			t.Fatalf("%v, %v after %d updates", tok, err, len(f.updates))
		}
	}
	f.lease()
	if tok, err := d.take(t.Context(), "nightly", guard.Record{}, exclusiveLayout); !errors.Is(err, errLeased) {
		t.Errorf("under a lease: %v, %v", tok, err)
	}
	f.item[attrLeaseReleased] = num("1")
	if tok, err := d.take(t.Context(), "nightly", guard.Record{}, exclusiveLayout); err != nil || tok.Number() != 50 {
		t.Errorf("after the lease was released: %v, %v", tok, err)
	}
	f.item[exclusiveLayout.home] = str("nowhere")
	_, err := d.Issue(t.Context(), "nightly")
	wantRefused(t, err, "home is damaged")
	_, err = d.Lease(t.Context(), "nightly")
	wantRefused(t, err, "home is damaged")
}

func TestDynamoDBExclusiveLease(t *testing.T) {
	f, d := newExclusiveTable(t)
	f.lease()
	f.item[attrLeaseRoot] = str(testHome)
	r, err := d.SwapLease(t.Context(), "nightly", guard.WriteID{1}, LeaseRecord{Owner: "web1", Root: testHome}, guard.Record{})
	if err != nil || r.Token.Home() != testHome || r.Root != testHome || len(f.updates) != 2 {
		t.Fatalf("%v, %v after %d updates", r, err, len(f.updates))
	}
	if in := f.updates[1]; !strings.HasSuffix(*in.UpdateExpression, ", #root = :root") || text(in.ExpressionAttributeValues[":root"]) != testHome {
		t.Errorf("the root is not set: %s", *in.UpdateExpression)
	}
}

// A refusal is reported as it is, although the request had the wrong layout too.
func TestDynamoDBExclusiveRestored(t *testing.T) {
	f, d := newExclusiveTable(t)
	f.item[attrTableID] = str("table-0")
	_, err := d.SwapLease(t.Context(), "nightly", guard.WriteID{}, LeaseRecord{Owner: "web1"}, guard.Record{})
	if wantRefused(t, err, "restored or copied"); len(f.updates) != 1 {
		t.Errorf("%d updates", len(f.updates))
	}
}

func TestDynamoDBReplicaOfItsOwnCounter(t *testing.T) {
	f := newFakeTable()
	d := open(t, f)
	d.described.replica = true
	if err := d.checkCounter("nightly", f.item, counter{}); err != nil {
		t.Error(err)
	}
}

// DynamoDB's conditions fail for such a value, so a process that accepted it would retry for ever.
func TestCounterThatIsStoredAsAString(t *testing.T) {
	f := newFakeTable()
	f.item["number"] = str("47")
	d := open(t, f)
	_, _, err := d.Peek(t.Context(), "nightly")
	wantRefused(t, err, "the counter is not a number")
	wantRefused(t, d.whyConditionFails("nightly", f.item, counter{}, guard.Record{}), "the counter is not a number")
}
