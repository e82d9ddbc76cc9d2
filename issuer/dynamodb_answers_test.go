package issuer

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"
	"github.com/aws/smithy-go"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/sentinel"
	"github.com/s3fence/s3fence/internal/testhelp/golden"
)

var updateAnswers = flag.Bool("answers.update", false, "rewrite testdata/answers.json, from what the code does")

type item = map[string]types.AttributeValue

// answers is a table that returns canned responses.
type answers struct {
	DynamoDBAPI
	described *types.TableDescription
	err       error // of DescribeTable
	item      item  // of GetItem
	readErr   error
	updated   item // of UpdateItem
	writeErr  error
}

func (a *answers) DescribeTable(context.Context, *dynamodb.DescribeTableInput, ...func(*dynamodb.Options)) (*dynamodb.DescribeTableOutput, error) {
	return &dynamodb.DescribeTableOutput{Table: a.described}, a.err
}

func (a *answers) GetItem(_ context.Context, in *dynamodb.GetItemInput, _ ...func(*dynamodb.Options)) (*dynamodb.GetItemOutput, error) {
	if got := *in.TableName + " " + attributes(in.Key); got != `fences item="counter" scope="nightly"` {
		return nil, errors.New("a read of " + got)
	}
	return &dynamodb.GetItemOutput{Item: a.item}, a.readErr
}

func (a *answers) PutItem(context.Context, *dynamodb.PutItemInput, ...func(*dynamodb.Options)) (*dynamodb.PutItemOutput, error) {
	return &dynamodb.PutItemOutput{}, a.writeErr
}

func (a *answers) UpdateItem(context.Context, *dynamodb.UpdateItemInput, ...func(*dynamodb.Options)) (*dynamodb.UpdateItemOutput, error) {
	return &dynamodb.UpdateItemOutput{Attributes: a.updated}, a.writeErr
}

// told formats an error with its cures.
func told(err error) string {
	if err == nil {
		return ""
	}
	text := err.Error()
	var e *Error
	if errors.As(err, &e) {
		for _, c := range e.Cures {
			text += " [" + strings.TrimSpace(fmt.Sprintf("%s %s%s", c.Kind, c.Scope, c.Table)) + "]"
		}
	}
	return text
}

const testID = "8c1d0f2ab64e97d3"

func with(in item, more item) item {
	out := maps.Clone(in)
	maps.Copy(out, more)
	return out
}

// The result for each response from the table. The counter was at 48 when this process last saw
// it.
func TestDynamoDBAnswers(t *testing.T) {
	issuer, err := guard.ParseIssuerID(testID)
	if err != nil {
		t.Fatal(err)
	}
	counting := item{
		"issuer": str(testID), "number": num("49"), "table_id": str("table-1"), "table_created": num("1700000000123"),
	}
	leased := with(counting, item{
		"lease_owner": str("me"), "lease_number": num("49"), "lease_version": str("07000000000000000000000000000000"), "lease_ttl": num("15000"),
		"lease_since": str("2026-03-04T05:06:07.5Z"), "lease_beat": str("2026-03-04T05:06:08Z"), "lease_released": num("0"),
	})
	failed := func(it item) error {
		return &types.ConditionalCheckFailedException{Message: aws.String("no"), Item: it}
	}
	gone := &types.ResourceNotFoundException{Message: aws.String("no")}
	broken := errors.New("broken")
	claim := guard.Record{Issuer: issuer, Scope: "nightly", Number: 60, Sequence: 1}

	issue := func(d *DynamoDB) (string, error) {
		tok, err := d.Issue(t.Context(), "nightly")
		return fmt.Sprint(tok.Number()), err
	}
	after := func(d *DynamoDB) (string, error) {
		tok, err := d.IssueAfter(t.Context(), claim)
		return fmt.Sprint(tok.Number()), err
	}
	unseen := func(d *DynamoDB) (string, error) {
		delete(d.known, "nightly")
		return after(d)
	}
	peek := func(d *DynamoDB) (string, error) {
		id, n, err := d.Peek(t.Context(), "nightly")
		return fmt.Sprint(id, n), err
	}
	create := func(d *DynamoDB) (string, error) {
		d.rand = strings.NewReader("12345678")
		id, created, err := d.CreateScope(t.Context(), "nightly")
		return fmt.Sprint(id, created), err
	}
	show := func(r LeaseRecord, err error) (string, error) {
		if err != nil || r == (LeaseRecord{}) {
			return "none", err
		}
		at := func(t time.Time) string { return t.Format(time.RFC3339Nano) }
		return fmt.Sprint(r.Owner, " ", r.Token.Number(), " ", r.Version, " ", r.TTL, " ", at(r.Since), " ", at(r.Beat), " ", r.Released), nil
	}
	look := func(d *DynamoDB) (string, error) { return show(d.Lease(t.Context(), "nightly")) }
	take := func(d *DynamoDB) (string, error) {
		return show(d.SwapLease(t.Context(), "nightly", guard.WriteID{}, LeaseRecord{}, claim))
	}
	held, err := guard.NewToken(issuer, "nightly", 48)
	if err != nil {
		t.Fatal(err)
	}
	renew := func(d *DynamoDB) (string, error) {
		return show(d.SwapLease(t.Context(), "nightly", guard.WriteID{}, LeaseRecord{Token: held}, guard.Record{}))
	}

	all := make(map[string]string)
	for _, tt := range []struct {
		name string
		ask  func(*DynamoDB) (string, error)
		a    answers
	}{
		{"issue", issue, answers{updated: counting}},
		{"issue, a number that is none", issue, answers{updated: with(counting, item{"number": str("x")})}},
		{"issue, a number of 0", issue, answers{updated: with(counting, item{"number": num("0")})}},
		{"issue, a number that was issued", issue, answers{updated: with(counting, item{"number": num("48")})}},
		{"issue, no id", issue, answers{updated: with(counting, item{"issuer": nil})}},
		{"issue, the table is gone", issue, answers{writeErr: gone}},
		{"issue, no answer", issue, answers{writeErr: broken}},
		{"issue, the counter is gone", issue, answers{writeErr: failed(nil), item: nil}},
		{"issue, refused without a reason", issue, answers{writeErr: failed(counting)}},
		{"issue, refused, and the reason can't be read", issue, answers{writeErr: failed(nil), readErr: broken}},
		{"issue, refused at the last number", issue, answers{writeErr: failed(with(counting, item{"number": num("48")}))}},
		{"issue, went back", issue, answers{writeErr: failed(with(counting, item{"number": num("47")}))}},
		{"issue, no number", issue, answers{writeErr: failed(with(counting, item{"number": str("x")}))}},
		{"issue, another counter", issue, answers{writeErr: failed(with(counting, item{"issuer": str("0000000000000001")}))}},
		{"issue, a copy of the table", issue, answers{writeErr: failed(with(counting, item{"table_id": nil}))}},
		{"after a claim, below it", after, answers{writeErr: failed(with(counting, item{"number": num("59")}))}},
		{"after a claim, at it", after, answers{writeErr: failed(with(counting, item{"number": num("60")}))}},
		{"after a claim, of another counter", after, answers{writeErr: failed(with(counting, item{"issuer": str("0000000000000001")}))}},
		{"after a claim, of another counter than the one there", unseen, answers{writeErr: failed(with(counting, item{"issuer": str("0000000000000001")}))}},
		{"peek", peek, answers{item: with(counting, item{"number": num("0")})}},
		{"peek, no answer", peek, answers{readErr: broken}},
		{"peek, no counter", peek, answers{}},
		{"create", create, answers{}},
		{"create, no answer", create, answers{writeErr: broken}},
		{"create, there is one", create, answers{writeErr: failed(nil), item: counting}},
		{"create, there is ours", create, answers{writeErr: failed(nil), item: with(counting, item{"issuer": str("3132333435363738")})}},
		{"create, there is one that can't be read", create, answers{writeErr: failed(nil), readErr: broken}},
		{"create, there is a copied one", create, answers{writeErr: failed(nil), item: with(counting, item{"table_created": num("1")})}},
		{"create, there is one with a bad id", create, answers{writeErr: failed(nil), item: with(counting, item{"issuer": str("x")})}},
		{"create, there is one without an id", create, answers{writeErr: failed(nil), item: with(counting, item{"issuer": nil})}},
		{"lease", look, answers{item: leased}},
		{"lease, released", look, answers{item: with(leased, item{"lease_released": num("1")})}},
		{"lease, none", look, answers{item: counting}},
		{"lease, no counter", look, answers{}},
		{"lease, no answer", look, answers{readErr: broken}},
		{"lease, no id", look, answers{item: with(leased, item{"issuer": str("x")})}},
		{"lease, a number that is none", look, answers{item: with(leased, item{"lease_number": str("x")})}},
		{"lease, no version", look, answers{item: with(leased, item{"lease_version": str("x")})}},
		{"lease, no time to live", look, answers{item: with(leased, item{"lease_ttl": str("x")})}},
		{"lease, since never", look, answers{item: with(leased, item{"lease_since": str("x")})}},
		{"lease, no beat", look, answers{item: with(leased, item{"lease_beat": str("x")})}},
		{"take a lease", take, answers{updated: leased}},
		{"take a lease, a number that was issued", take, answers{updated: with(leased, item{"lease_number": num("48")})}},
		{"take a lease, another has it", take, answers{writeErr: failed(with(leased, item{"number": num("60")}))}},
		{"take a lease, another has had it for long", take, answers{writeErr: failed(with(leased, item{"number": num("60"), "lease_number": num("40")}))}},
		{"take a lease, which comes back damaged", take, answers{updated: with(leased, item{"lease_version": str("x")})}},
		{"take a lease, below the claim", take, answers{writeErr: failed(leased)}},
		{"take a lease, no answer", take, answers{writeErr: broken}},
		{"take a lease, refused, and the reason can't be read", take, answers{writeErr: failed(nil), readErr: broken}},
		{"renew a lease", renew, answers{updated: with(leased, item{"lease_number": num("48")})}},
		{"renew a lease, another has it", renew, answers{writeErr: failed(with(leased, item{"table_id": nil}))}},
	} {
		tt.a.described = &types.TableDescription{
			TableId: aws.String("table-1"), CreationDateTime: aws.Time(time.UnixMilli(1_700_000_000_123)), KeySchema: newFakeTable().table.KeySchema,
		}
		d, err := OpenDynamoDB(t.Context(), &tt.a, "fences")
		if err != nil {
			t.Fatal(err)
		}
		d.known["nightly"] = counter{issuer, 48}
		if all[tt.name], err = tt.ask(d); err != nil {
			all[tt.name] = told(err)
		}
	}

	for name, a := range map[string]*answers{
		"open, no table":            {err: gone},
		"open, no answer":           {err: broken},
		"open, another server":      {err: &smithy.DeserializationError{Err: broken}},
		"open, nothing described":   {},
		"open, no date of creation": {described: &types.TableDescription{TableId: aws.String("table-1")}},
	} {
		_, err := OpenDynamoDB(t.Context(), a, "fences")
		all[name] = told(err)
		if a.err != nil && !errors.Is(err, a.err) {
			t.Errorf("%s: %v does not wrap %v", name, err, a.err)
		}
	}
	golden.JSON(t, "testdata/answers.json", all, *updateAnswers)
}

// Only a refusal by another package's issuer may mean a missing counter without saying so, and is
// followed by a second reading.
func TestDynamoDBRefusalsAreMarkedAsOurs(t *testing.T) {
	_, other := OpenDynamoDB(t.Context(), &answers{err: &smithy.DeserializationError{Err: io.EOF}}, "fences")
	if !errors.Is(other, sentinel.ErrNotDynamoDB) {
		t.Errorf("another server: %v", other)
	}
	f := newFakeTable()
	f.item[attrIssuer] = str("x")
	_, _, damaged := open(t, f).Peek(t.Context(), "nightly")
	for _, err := range []error{other, damaged} {
		if e, ok := errors.AsType[*Error](err); !ok || !e.own {
			t.Errorf("%#v", err)
		}
	}
}

// An invalid scope causes no request.
func TestDynamoDBScopes(t *testing.T) {
	d := open(t, newFakeTable())
	d.client = nil
	ctx, scope := t.Context(), "night ly"
	_, issue := d.Issue(ctx, scope)
	_, _, peek := d.Peek(ctx, scope)
	_, _, create := d.CreateScope(ctx, scope)
	_, lease := d.Lease(ctx, scope)
	_, swap := d.SwapLease(ctx, scope, guard.WriteID{}, LeaseRecord{}, guard.Record{})
	for _, err := range []error{issue, peek, create, lease, swap} {
		if !errors.Is(err, guard.ErrInvalid) {
			t.Error(err)
		}
	}
	if d, err := OpenDynamoDB(ctx, &answers{described: &newFakeTable().table}, "fences"); err != nil {
		t.Error(err)
	} else if id, created, err := d.CreateScope(ctx, "nightly"); err != nil || !created || id == (guard.IssuerID{}) {
		t.Errorf("a new counter: %s, %v, %v", id, created, err)
	}
	d.rand = strings.NewReader("short")
	if _, _, err := d.CreateScope(ctx, "nightly"); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("without an issuer id: %v", err)
	}
}

// A higher number that another caller got meanwhile stays known.
func TestDynamoDBKnown(t *testing.T) {
	d := open(t, newFakeTable())
	d.known["nightly"] = counter{guard.IssuerID{1}, 60}
	tok, err := guard.NewToken(guard.IssuerID{1}, "nightly", 50)
	if err != nil {
		t.Fatal(err)
	}
	if err := d.took(counter{guard.IssuerID{1}, 49}, tok); err != nil || d.known["nightly"].last != 60 {
		t.Errorf("%v, known is %d", err, d.known["nightly"].last)
	}
}
