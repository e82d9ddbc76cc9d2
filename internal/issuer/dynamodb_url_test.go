package issuer

import (
	"context"
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/dynamo"
	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/pointer"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

const regionalARN = "arn:aws:dynamodb:eu-west-1:111122223333:table/fences"

// A regionalTable is a fakeTable with an ARN, whose requests can fail.
type regionalTable struct {
	*fakeTable
	id                             guard.IssuerID // of its counter
	describes                      int
	describeErr, readErr, writeErr error
}

func newRegionalTable() *regionalTable {
	f := &regionalTable{fakeTable: newFakeTable()}
	f.table.TableArn = new(regionalARN)
	f.id, _ = engine.ParseIssuerID(testID)
	return f
}

func (f *regionalTable) open(t *testing.T, table string) *DynamoDB {
	t.Helper()
	d, err := OpenDynamoDB(t.Context(), f, table)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func (*regionalTable) Options() dynamodb.Options { return dynamodb.Options{Region: "eu-west-1"} }

func (f *regionalTable) DescribeTable(ctx context.Context, in *dynamodb.DescribeTableInput, _ ...func(*dynamodb.Options)) (*dynamodb.DescribeTableOutput, error) {
	if f.describes++; f.describeErr != nil {
		return nil, f.describeErr
	}
	return f.fakeTable.DescribeTable(ctx, in)
}

func (f *regionalTable) GetItem(ctx context.Context, in *dynamodb.GetItemInput, _ ...func(*dynamodb.Options)) (*dynamodb.GetItemOutput, error) {
	if f.readErr != nil {
		return nil, f.readErr
	}
	return f.fakeTable.GetItem(ctx, in)
}

func (f *regionalTable) PutItem(_ context.Context, in *dynamodb.PutItemInput, _ ...func(*dynamodb.Options)) (*dynamodb.PutItemOutput, error) {
	if f.item != nil {
		return nil, &types.ConditionalCheckFailedException{}
	}
	f.item = in.Item
	return &dynamodb.PutItemOutput{}, nil
}

func (f *regionalTable) UpdateItem(ctx context.Context, in *dynamodb.UpdateItemInput, _ ...func(*dynamodb.Options)) (*dynamodb.UpdateItemOutput, error) {
	if f.writeErr != nil {
		return nil, f.writeErr
	}
	return f.fakeTable.UpdateItem(ctx, in)
}

// firstUpdate takes a number, and returns the table, the sort key and the attribute that the first request has named.
func (f *regionalTable) firstUpdate(t *testing.T, d *DynamoDB) string {
	t.Helper()
	f.updates = nil
	if _, err := d.Issue(t.Context(), "nightly"); err != nil {
		t.Fatal(err)
	}
	in := f.updates[0]
	return *in.TableName + " " + text(in.Key[attrItem]) + " " + in.ExpressionAttributeNames["#number"]
}

// AttachDynamoDB sends no request, so these endpoints are only parsed.
func TestAttachedTableGoesByItsNameOnlyOnAnEmulator(t *testing.T) {
	for endpoint, want := range map[string]string{
		"": regionalARN,
		"https://vpce-1.dynamodb.eu-west-1.vpce.amazonaws.com": regionalARN,
		"https://dynamodb.cn-north-1.amazonaws.com.cn:443":     regionalARN,
		"https://dynamodb.eu-west-1.api.aws":                   regionalARN,
		"https://dynamodb.eusc-de-east-1.amazonaws.eu":         regionalARN,
		"http://127.0.0.1:1":                                   "fences",
		"http://[":                                             "fences",
	} {
		var o dynamodb.Options
		if endpoint != "" {
			o.BaseEndpoint = &endpoint
		}
		d, err := AttachDynamoDB(dynamodb.New(o), regionalARN)
		if err != nil || d.table != want || dynamo.Of(d).ARN != regionalARN {
			t.Errorf("at %q: %+v, %v, want the table %s", endpoint, d, err, want)
		}
	}
	if _, err := AttachDynamoDB(dynamodb.New(dynamodb.Options{}), "arn:damaged"); !errors.Is(err, guard.ErrInvalid) {
		t.Errorf("a malformed ARN: %v", err)
	}
}

func TestFirstReadChecksAnAttachedTable(t *testing.T) {
	for name, c := range map[string]struct{ describeErr, readErr, want error }{
		"both succeed":   {},
		"the read fails": {nil, errLost, errLost},
		"both fail":      {errAnswer, errLost, errAnswer},
	} {
		f := newRegionalTable()
		f.describeErr, f.readErr = c.describeErr, c.readErr
		d, err := newDynamoDB(f, regionalARN)
		if err != nil {
			t.Fatal(err)
		}
		if _, n, err := d.Peek(t.Context(), "nightly"); !errors.Is(err, c.want) || (err == nil && n != 47) || f.describes != 1 {
			t.Errorf("%s: %d, %v after %d descriptions", name, n, err, f.describes)
		}
	}
}

func TestLaterReadDescribesNoTable(t *testing.T) {
	f := newRegionalTable()
	d := f.open(t, "fences")
	d.expireIdentity()
	if _, _, err := d.Peek(t.Context(), "nightly"); err != nil || f.describes != 1 {
		t.Errorf("%v after %d descriptions", err, f.describes)
	}
}

func TestURLScopeHasItsOwnItemInTheTable(t *testing.T) {
	f := newRegionalTable()
	d := f.open(t, "fences")
	for workers, attribute := range map[bool]string{false: "exclusive_number", true: "number"} {
		one := d.ForPointer("nightly", &pointer.Pointer{Issuer: f.id, Workers: workers})
		if got, want := f.firstUpdate(t, one), "fences counter#"+testID+" "+attribute; got != want {
			t.Errorf("it updates %q, want %q", got, want)
		}
		if dynamo.Of(one).ARN != regionalARN || TableOf(one) != one || f.describes != 1 {
			t.Errorf("its table is %+v, after %d descriptions", dynamo.Of(one), f.describes)
		}
		if id, created, err := one.CreateScope(t.Context(), "nightly"); err != nil || created || id != f.id {
			t.Errorf("CreateScope: %s, %t, %v", id, created, err)
		}
		f.describes = 1
	}
}

// The pointer shows that the scope is not new, so nothing may create its counter or advise that.
func TestURLScopeWithoutItsItemOrTableIsNotNew(t *testing.T) {
	f := newRegionalTable()
	one := f.open(t, "fences").ForURLScope("nightly", f.id)
	wantGone := func(err error, what string) {
		t.Helper()
		want := &Error{
			Source: "dynamodb://fences", Scope: "nightly", Detail: "its " + what + " does not exist in Region eu-west-1",
			Cures: []guard.Cure{{Kind: engine.CureReconcileGone, Scope: "nightly"}}, own: true,
		}
		if got, _ := errors.AsType[*Error](err); !reflect.DeepEqual(got, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}

	f.item = nil
	_, _, err := one.CreateScope(t.Context(), "nightly")
	wantGone(err, "counter")
	f.writeErr = &types.ResourceNotFoundException{}
	_, err = one.Issue(t.Context(), "nightly")
	wantGone(err, "table")
}

type bucketWithoutEndpoint struct{ engine.Store }

func (bucketWithoutEndpoint) Endpoint(context.Context) (string, error) { return "", errLost }

func TestPointerIsFollowedOnlyToItsTableAndFromItsStore(t *testing.T) {
	f := newRegionalTable()
	d, bucket := f.open(t, "fences"), mems3.New()
	p := pointer.Pointer{Table: regionalARN, Issuer: f.id, Store: pointer.Fingerprint(rules.LocalEndpoint)}
	one, err := d.follow(t.Context(), bucket, "nightly", &p)
	if err != nil || one.sortKey() != "counter#"+testID {
		t.Fatalf("%+v, %v", one, err)
	}
	if again, err := one.follow(t.Context(), bucketWithoutEndpoint{bucket}, "nightly", &p); err != nil || again != one {
		t.Errorf("the same pointer again: %+v, %v", again, err)
	}

	replaced, otherTable, copied := p, p, p
	replaced.Issuer = guard.IssuerID{7}
	if other, err := one.follow(t.Context(), bucket, "nightly", &replaced); err != nil || other.sortKey() != "counter#0700000000000000" {
		t.Errorf("another counter: %+v, %v", other, err)
	}
	otherTable.Table += "-2"
	_, err = d.follow(t.Context(), bucket, "nightly", &otherTable)
	wantRefused(t, err, "its counter is in another table")
	copied.Store = pointer.Fingerprint("another endpoint")
	if _, err := d.follow(t.Context(), bucket, "nightly", &copied); !errors.Is(err, guard.ErrStoreUnsafe) || !strings.Contains(err.Error(), "another endpoint") {
		t.Errorf("a copied pointer: %v", err)
	}
	if _, err := d.follow(t.Context(), bucketWithoutEndpoint{bucket}, "nightly", &p); !errors.Is(err, errLost) {
		t.Errorf("an unknown endpoint: %v", err)
	}
}
