package issuer

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"
	"github.com/aws/smithy-go"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/golden"
	"github.com/s3fence/s3fence/internal/testhelp/loopback"
)

// An object store at DynamoDB's endpoint answers in XML, a proxy in plain text.
func TestOtherServer(t *testing.T) {
	for _, answer := range []struct {
		code       int
		text       string
		cut, other bool
	}{
		{400, `<?xml version="1.0" encoding="UTF-8"?><Error><Code>BadRequest</Code></Error>`, false, true},
		{200, "<html>hello</html>", false, true},
		{404, "404 page not found", false, true},
		{501, "not implemented", false, true},
		{429, "slow down", false, false},
		{502, "<html>Bad Gateway</html>", false, false},
		{503, "no healthy upstream", false, false},
		{400, `{"__type":"com.amazon.coral.service#AccessDeniedException","message":"no"}`, false, false},
		{200, `{"Table":`, true, false},
	} {
		srv := loopback.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if answer.cut {
				w.Header().Set("Content-Length", strconv.Itoa(len(answer.text)+1))
			}
			w.WriteHeader(answer.code)
			_, _ = io.WriteString(w, answer.text)
		}))
		client := dynamodb.New(dynamodb.Options{
			Region: "us-east-1", BaseEndpoint: &srv.URL, Retryer: aws.NopRetryer{},
			Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
				return aws.Credentials{AccessKeyID: "a", SecretAccessKey: "b"}, nil
			}),
		})
		_, openErr := OpenDynamoDB(t.Context(), client, "fences")
		_, _, initErr := InitDynamoDB(t.Context(), client, "fences")
		srv.Close()
		for what, err := range map[string]error{"open": openErr, "init": initErr} {
			switch {
			case err == nil:
				t.Errorf("%s: %d %s was taken for DynamoDB", what, answer.code, answer.text)
			case answer.other:
				wantRefused(t, err, "the server at its endpoint is not DynamoDB: ")
			case errors.Is(err, engine.ErrIssuerRefuses):
				t.Errorf("%s: %d %s: %v", what, answer.code, answer.text, err)
			}
		}
		if denied := strings.Contains(answer.text, "AccessDenied"); strings.Contains(fmt.Sprint(openErr), "the policy that the role needs") != denied {
			t.Errorf("only a denial calls for a policy, but %d %s gives: %v", answer.code, answer.text, openErr)
		}
	}
}

// A client that ignores the options of a call leaves a truncated response to the SDK's parser.
func TestTruncatedResponseIsNotAnotherServer(t *testing.T) {
	err := otherServer("fences", &smithy.DeserializationError{Err: io.ErrUnexpectedEOF})
	if errors.Is(err, engine.ErrIssuerRefuses) || !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Error(err)
	}
}

func TestNameOfTheTable(t *testing.T) {
	if name := open(t, newFakeTable()).Name(); name != "fences" {
		t.Errorf("the table is named %q", name)
	}
}

func TestOneRequestPerToken(t *testing.T) {
	f := newFakeTable()
	d := open(t, f)
	for want := int64(48); want < 51; want++ {
		tok, err := d.Issue(t.Context(), "nightly")
		if err != nil || tok.Number() != want || tok.Issuer().String() != "8c1d0f2ab64e97d3" || tok.Scope() != "nightly" {
			t.Fatalf("%v, %v", tok, err)
		}
	}
	if len(f.updates) != 3 {
		t.Errorf("%d updates for 3 tokens", len(f.updates))
	}
	if c := *f.updates[0].ConditionExpression; strings.Contains(c, ":issuer") || strings.Contains(c, ":last") {
		t.Errorf("no number is known yet, but the first condition names one: %s", c)
	}
	if c := *f.updates[1].ConditionExpression; !strings.HasSuffix(c, "AND #issuer = :issuer AND #number >= :last") {
		t.Errorf("once a number is known the condition names it: %s", c)
	}
}

func TestRefusals(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(*fakeTable)
		says   string
	}{
		"no counter":        {func(f *fakeTable) { f.item = nil }, "has no counter"},
		"restored table":    {func(f *fakeTable) { f.item["table_id"] = str("table-0") }, "restored or copied"},
		"recreated table":   {func(f *fakeTable) { f.item["table_created"] = num("1600000000000") }, "restored or copied"},
		"old counter":       {func(f *fakeTable) { delete(f.item, "table_id") }, "restored or copied"},
		"damaged issuer id": {func(f *fakeTable) { f.item["issuer"] = str("8C1D0F2AB64E97D3") }, "issuer id is damaged"},
		"past 2^63-1":       {func(f *fakeTable) { f.item["number"] = num("9223372036854775807") }, "not a number from 1 to 2^63-1"},
	} {
		for _, silent := range []bool{false, true} {
			f := newFakeTable()
			f.silent = silent
			tt.change(f)
			_, err := open(t, f).Issue(t.Context(), "nightly")
			t.Run(name, func(t *testing.T) { wantRefused(t, err, tt.says) })
		}
	}
}

// Peek returns a counter that Issue doesn't trust, but not a damaged one.
func TestPeek(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(*fakeTable)
		want   int64
		says   string
	}{
		"a counter":         {change: func(*fakeTable) {}, want: 47},
		"restored table":    {change: func(f *fakeTable) { f.item["table_id"] = str("table-0") }, want: 47},
		"no counter":        {change: func(f *fakeTable) { f.item = nil }, says: "has no counter"},
		"damaged issuer id": {change: func(f *fakeTable) { delete(f.item, "issuer") }, says: "issuer id is damaged"},
		"below 0":           {change: func(f *fakeTable) { f.item["number"] = num("-1") }, says: "not a number from 0 to 2^63-1"},
		"not a number":      {change: func(f *fakeTable) { f.item["number"] = str("many") }, says: "not a number from 0 to 2^63-1"},
	} {
		f := newFakeTable()
		tt.change(f)
		id, n, err := open(t, f).Peek(t.Context(), "nightly")
		t.Run(name, func(t *testing.T) {
			if tt.says != "" {
				wantRefused(t, err, tt.says)
				return
			}
			if err != nil || n != tt.want || id.String() != "8c1d0f2ab64e97d3" || len(f.updates) != 0 {
				t.Errorf("issuer %s, %d, %v", id, n, err)
			}
		})
	}
}

// A counter that changes under a process that knew it.
func TestCounterChangesUnderUs(t *testing.T) {
	f := newFakeTable()
	d := open(t, f)
	if _, err := d.Issue(t.Context(), "nightly"); err != nil {
		t.Fatal(err)
	}
	f.item["number"] = num("3")
	_, err := d.Issue(t.Context(), "nightly")
	wantRefused(t, err, "rolled back: it is at 3, but had issued 48")
	f.item["number"] = num("48")
	claim := engine.Record{Issuer: engine.IssuerID{0x8c, 0x1d, 0x0f, 0x2a, 0xb6, 0x4e, 0x97, 0xd3}, Scope: "nightly", Number: 50, Sequence: 1}
	for range 3 { // however often it is asked
		_, err = open(t, f).IssueAfter(t.Context(), claim)
		wantRefused(t, err, "rolled back: it is at 48, but 50 was issued and claimed before")
	}
	claim.Number = 48
	if tok, err := d.IssueAfter(t.Context(), claim); err != nil || tok.Number() != 49 {
		t.Errorf("at the claim: %s, %v", tok, err)
	}

	f.item["issuer"] = str("0000000000000001")
	_, err = d.Issue(t.Context(), "nightly")
	wantRefused(t, err, "recreated: its issuer id changed from 8c1d0f2ab64e97d3 to 0000000000000001")
}

func TestTablesThatCannotCount(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(*types.TableDescription)
		says   string
	}{
		"global, eventual": {func(d *types.TableDescription) {
			d.Replicas = []types.ReplicaDescription{{RegionName: aws.String("eu-west-1")}}
		}, "global table with eventual consistency"},
		"global, said to be eventual": {func(d *types.TableDescription) {
			d.Replicas = []types.ReplicaDescription{{RegionName: aws.String("eu-west-1")}}
			d.MultiRegionConsistency = types.MultiRegionConsistencyEventual
		}, "global table with eventual consistency"},
		"another program's": {func(d *types.TableDescription) { d.KeySchema[0].AttributeName = aws.String("pk") }, "another program's table"},
		"no range key":      {func(d *types.TableDescription) { d.KeySchema = d.KeySchema[:1] }, "another program's table"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFakeTable()
			tt.change(&f.table)
			_, err := OpenDynamoDB(t.Context(), f, "fences")
			wantRefused(t, err, tt.says)
		})
	}
	f := newFakeTable()
	f.table.Replicas = []types.ReplicaDescription{{RegionName: aws.String("eu-west-1")}}
	f.table.MultiRegionConsistency = types.MultiRegionConsistencyStrong
	if _, err := OpenDynamoDB(t.Context(), f, "fences"); err != nil {
		t.Errorf("strong consistency: %v", err)
	}
}

// Every request is counted. The table is described again only if the counter names another table.
func TestDynamoDBCountsRequests(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(*fakeTable)
		want   int
	}{
		"a token":            {func(*fakeTable) {}, 1},
		"a number went back": {func(f *fakeTable) { f.item["number"] = num("3") }, 1},
		"no counter":         {func(f *fakeTable) { f.item = nil }, 2},
		"another table's":    {func(f *fakeTable) { f.item["table_id"] = str("table-0") }, 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeTable()
			d := open(t, f)
			requestsOfIssue(t.Context(), d)
			tt.change(f)
			if got := requestsOfIssue(t.Context(), d); got != tt.want {
				t.Errorf("%s: %d requests, want %d", name, got, tt.want)
			}
		})
	}
}

var updateAnswers = flag.Bool("answers.update", false, "rewrite testdata/answers.json, from what the code does")

type item = map[string]types.AttributeValue

// answers is a table that returns canned responses.
type answers struct {
	*fakeTable // for the methods that need no state
	described  *types.TableDescription
	err        error // of DescribeTable
	item       item  // of GetItem
	readErr    error
	updated    item // of UpdateItem
	writeErr   error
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
			text += " [" + strings.TrimSpace(fmt.Sprintf("%s%s %s%s", c.Kind, c.Text, c.Scope, c.Table)) + "]"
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
	issuer, err := engine.ParseIssuerID(testID)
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
	claim := engine.Record{Issuer: issuer, Scope: "nightly", Number: 60, Sequence: 1}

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
	readLease := func(d *DynamoDB) (string, error) { return show(d.Lease(t.Context(), "nightly")) }
	take := func(d *DynamoDB) (string, error) {
		return show(d.SwapLease(t.Context(), "nightly", engine.WriteID{}, LeaseRecord{}, claim))
	}
	held, err := engine.NewToken(issuer, "nightly", 48)
	if err != nil {
		t.Fatal(err)
	}
	renew := func(d *DynamoDB) (string, error) {
		return show(d.SwapLease(t.Context(), "nightly", engine.WriteID{}, LeaseRecord{Token: held}, engine.Record{}))
	}

	all := make(map[string]string)
	for _, tt := range []struct {
		name string
		ask  func(*DynamoDB) (string, error)
		a    answers
	}{
		{"issue", issue, answers{updated: counting}},
		{"issue, a number that is none", issue, answers{updated: with(counting, item{"number": num("x")})}},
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
		{"lease", readLease, answers{item: leased}},
		{"lease, released", readLease, answers{item: with(leased, item{"lease_released": num("1")})}},
		{"lease, none", readLease, answers{item: counting}},
		{"lease, no counter", readLease, answers{}},
		{"lease, no answer", readLease, answers{readErr: broken}},
		{"lease, no id", readLease, answers{item: with(leased, item{"issuer": str("x")})}},
		{"lease, a number that is none", readLease, answers{item: with(leased, item{"lease_number": num("x")})}},
		{"lease, no version", readLease, answers{item: with(leased, item{"lease_version": str("x")})}},
		{"lease, no time to live", readLease, answers{item: with(leased, item{"lease_ttl": str("x")})}},
		{"lease, since never", readLease, answers{item: with(leased, item{"lease_since": str("x")})}},
		{"lease, no beat", readLease, answers{item: with(leased, item{"lease_beat": str("x")})}},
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
	if !errors.Is(other, engine.ErrNotDynamoDB) {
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
	d.client.DynamoDBAPI = nil
	ctx, scope := t.Context(), "night ly"
	_, issue := d.Issue(ctx, scope)
	_, _, peek := d.Peek(ctx, scope)
	_, _, create := d.CreateScope(ctx, scope)
	_, lease := d.Lease(ctx, scope)
	_, swap := d.SwapLease(ctx, scope, engine.WriteID{}, LeaseRecord{}, engine.Record{})
	for _, err := range []error{issue, peek, create, lease, swap} {
		if !errors.Is(err, engine.ErrInvalid) {
			t.Error(err)
		}
	}
	if d, err := OpenDynamoDB(ctx, &answers{described: &newFakeTable().table}, "fences"); err != nil {
		t.Error(err)
	} else if id, created, err := d.CreateScope(ctx, "nightly"); err != nil || !created || id == (engine.IssuerID{}) {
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
	d.known["nightly"] = counter{engine.IssuerID{1}, 60}
	tok, err := engine.NewToken(engine.IssuerID{1}, "nightly", 50)
	if err != nil {
		t.Fatal(err)
	}
	if err := d.recordIssued(counter{engine.IssuerID{1}, 49}, tok); err != nil || d.known["nightly"].last != 60 {
		t.Errorf("%v, known is %d", err, d.known["nightly"].last)
	}
}

// recorded records and refuses requests that would change a table.
type recorded struct {
	*fakeTable
	got []string
}

func (r *recorded) PutItem(_ context.Context, in *dynamodb.PutItemInput, _ ...func(*dynamodb.Options)) (*dynamodb.PutItemOutput, error) {
	r.got = append(r.got, *in.TableName, attributes(in.Item), "if "+expand(*in.ConditionExpression, in.ExpressionAttributeNames, nil))
	return nil, &types.ConditionalCheckFailedException{Message: aws.String("no")}
}

func (r *recorded) UpdateItem(_ context.Context, in *dynamodb.UpdateItemInput, _ ...func(*dynamodb.Options)) (*dynamodb.UpdateItemOutput, error) {
	r.got = append(r.got, *in.TableName, attributes(in.Key),
		expand(*in.UpdateExpression, in.ExpressionAttributeNames, in.ExpressionAttributeValues),
		"if "+expand(*in.ConditionExpression, in.ExpressionAttributeNames, in.ExpressionAttributeValues),
		fmt.Sprintf("returns %s, or %s", in.ReturnValues, in.ReturnValuesOnConditionCheckFailure))
	return nil, &types.ConditionalCheckFailedException{Message: aws.String("no")}
}

// attributes prints an item. Numbers are bare, strings quoted.
func attributes(item map[string]types.AttributeValue) string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(item)) {
		all = append(all, name+"="+value(item[name]))
	}
	return strings.Join(all, " ")
}

func value(v types.AttributeValue) string {
	if s, ok := v.(*types.AttributeValueMemberS); ok {
		return fmt.Sprintf("%q", s.Value)
	}
	return digits(v)
}

// expand puts names and values where an expression refers to them, long references first.
func expand(expression string, names map[string]string, values map[string]types.AttributeValue) string {
	all := maps.Clone(names)
	for k, v := range values {
		all[k] = value(v)
	}
	for _, ref := range slices.Backward(slices.Sorted(maps.Keys(all))) {
		expression = strings.ReplaceAll(expression, ref, all[ref])
	}
	return expression
}

// These requests keep numbers from being issued twice, so each is compared in full.
func TestDynamoDBRequests(t *testing.T) {
	const (
		id      = "8c1d0f2ab64e97d3"
		key     = `item="counter" scope="nightly"`
		bound   = ` AND table_id = "table-1" AND table_created = 1700000000123`
		returns = "returns ALL_NEW, or ALL_OLD"
		sets    = `SET lease_owner = "me", lease_version = "07000000000000000000000000000000", lease_ttl = 15000, ` +
			`lease_since = "2026-03-04T05:06:07.5Z", lease_beat = "2026-03-04T05:06:08Z", lease_released = `
	)
	issuer, err := engine.ParseIssuerID(id)
	if err != nil {
		t.Fatal(err)
	}
	claim := engine.Record{Issuer: issuer, Scope: "nightly", Number: 40, Sequence: 1}
	since := time.Date(2026, 3, 4, 5, 6, 7, 500_000_000, time.UTC)
	lease := LeaseRecord{Owner: "me", Version: engine.WriteID{7}, TTL: 15 * time.Second, Since: since, Beat: since.Add(500 * time.Millisecond)}
	held := lease
	if held.Token, err = engine.NewToken(issuer, "nightly", 47); err != nil {
		t.Fatal(err)
	}
	held.Released = true

	for name, tt := range map[string]struct {
		ask   func(*DynamoDB) error
		known bool // a number was issued before
		want  []string
	}{
		"the first number": {
			func(d *DynamoDB) error { _, err := d.Issue(t.Context(), "nightly"); return err }, false,
			[]string{"ADD number 1", "if attribute_exists(issuer)" + bound},
		},
		"the next number": {
			func(d *DynamoDB) error { _, err := d.Issue(t.Context(), "nightly"); return err }, true,
			[]string{"ADD number 1", "if attribute_exists(issuer)" + bound + ` AND issuer = "` + id + `" AND number >= 48`},
		},
		"after a claim": {
			func(d *DynamoDB) error { _, err := d.IssueAfter(t.Context(), claim); return err }, false,
			[]string{"ADD number 1", "if attribute_exists(issuer)" + bound + ` AND (issuer <> "` + id + `" OR number >= 40)`},
		},
		"the first lease": {
			func(d *DynamoDB) error {
				_, err := d.SwapLease(t.Context(), "nightly", engine.WriteID{}, lease, claim)
				return err
			}, false,
			[]string{
				sets + "0, lease_number = number + 1, number = number + 1 REMOVE lease_root",
				"if attribute_exists(issuer) AND attribute_not_exists(lease_version)" + bound + ` AND (issuer <> "` + id + `" OR number >= 40)`,
			},
		},
		"a lease over another": {
			func(d *DynamoDB) error {
				_, err := d.SwapLease(t.Context(), "nightly", engine.WriteID{6}, held, engine.Record{})
				return err
			}, true,
			[]string{
				sets + "1, lease_number = 47 REMOVE lease_root",
				`if attribute_exists(issuer) AND lease_version = "06000000000000000000000000000000"`,
			},
		},
	} {
		f := &recorded{fakeTable: newFakeTable()}
		d, err := OpenDynamoDB(t.Context(), f, "fences")
		if err != nil {
			t.Fatal(err)
		}
		if tt.known {
			d.known["nightly"] = counter{issuer, 48}
		}
		d.layouts.Store("nightly", plainLayout)
		f.item["number"] = num("48")
		_ = tt.ask(d) // refused by the table
		want := slices.Concat([]string{"fences", key}, tt.want, []string{returns})
		if !slices.Equal(f.got, want) {
			t.Errorf("%s:\n got %s\nwant %s", name, strings.Join(f.got, "\n     "), strings.Join(want, "\n     "))
		}
	}

	f := &recorded{fakeTable: newFakeTable()}
	d, err := OpenDynamoDB(t.Context(), f, "fences")
	if err != nil {
		t.Fatal(err)
	}
	d.rand = strings.NewReader("12345678")
	have, created, err := d.CreateScope(t.Context(), "nightly")
	if err != nil || created || have != issuer {
		t.Errorf("an existing counter: %s, %v, %v", have, created, err)
	}
	want := []string{
		"fences", `issuer="3132333435363738" item="counter" number=0 scope="nightly" table_created=1700000000123 table_id="table-1"`,
		"if attribute_not_exists(scope)",
	}
	if !slices.Equal(f.got, want) {
		t.Errorf("got %q, want %q", f.got, want)
	}
}

// made captures the request for a new table, which does not exist until then.
type made struct {
	*fakeTable
	ttl fakeTTL
	err error
	got string
}

func (m *made) DescribeTimeToLive(ctx context.Context, in *dynamodb.DescribeTimeToLiveInput, _ ...func(*dynamodb.Options)) (*dynamodb.DescribeTimeToLiveOutput, error) {
	return m.ttl.DescribeTimeToLive(ctx, in)
}

func (m *made) UpdateTimeToLive(ctx context.Context, in *dynamodb.UpdateTimeToLiveInput, _ ...func(*dynamodb.Options)) (*dynamodb.UpdateTimeToLiveOutput, error) {
	return m.ttl.UpdateTimeToLive(ctx, in)
}

func (m *made) DescribeTable(ctx context.Context, in *dynamodb.DescribeTableInput, _ ...func(*dynamodb.Options)) (*dynamodb.DescribeTableOutput, error) {
	if m.got == "" {
		return nil, &types.ResourceNotFoundException{}
	}
	if aws.ToString(in.TableName) != "fences" {
		return nil, fmt.Errorf("another table: %q", aws.ToString(in.TableName))
	}
	return m.fakeTable.DescribeTable(ctx, in)
}

func (m *made) CreateTable(_ context.Context, in *dynamodb.CreateTableInput, _ ...func(*dynamodb.Options)) (*dynamodb.CreateTableOutput, error) {
	m.got = *in.TableName + ", " + string(in.BillingMode)
	if aws.ToBool(in.DeletionProtectionEnabled) {
		m.got += ", protected"
	}
	for _, a := range in.AttributeDefinitions {
		m.got += fmt.Sprintf(", %s %s", *a.AttributeName, a.AttributeType)
	}
	for _, k := range in.KeySchema {
		m.got += fmt.Sprintf(", %s %s", *k.AttributeName, k.KeyType)
	}
	return &dynamodb.CreateTableOutput{}, m.err
}

func TestInitDynamoDB(t *testing.T) {
	const want = "fences, PAY_PER_REQUEST, protected, scope S, item S, scope HASH, item RANGE"
	denied := errors.New("denied")
	for _, tt := range []struct {
		err, ttl error
		created  bool
		says     string
	}{
		{nil, nil, true, ""},
		{nil, denied, true, "enable the time to live of table fences: denied"},
		{&types.ResourceInUseException{}, denied, false, ""}, // it has items, and is left unchanged
		{&types.LimitExceededException{}, nil, false, "create table fences: "},
	} {
		f := &made{fakeTable: newFakeTable(), err: tt.err, ttl: fakeTTL{updateErr: tt.ttl}}
		f.table.TableStatus, f.table.ItemCount = types.TableStatusActive, aws.Int64(1)
		d, created, err := InitDynamoDB(t.Context(), f, "fences")
		if f.got != want {
			t.Errorf("got %s\nwant %s", f.got, want)
		}
		if created != tt.created || (err == nil) != (tt.says == "") || err != nil && !strings.HasPrefix(err.Error(), tt.says) {
			t.Errorf("%v: created %v, %v", tt.err, created, err)
		}
		if enabled := len(f.ttl.updates) > 0; enabled != tt.created {
			t.Errorf("%v: the time to live was enabled: %v", tt.err, enabled)
		}
		if err == nil && (d.described != tableIdentity{id: "table-1", created: "1700000000123"} || d.source() != "dynamodb://fences") {
			t.Errorf("opened %s, %+v", d.source(), d.described)
		}
	}
	f := &made{fakeTable: newFakeTable()}
	f.table.TableStatus, f.table.KeySchema = types.TableStatusActive, f.table.KeySchema[:1]
	if _, _, err := InitDynamoDB(t.Context(), f, "fences"); err == nil || !strings.Contains(err.Error(), "another program's table") {
		t.Errorf("without a range key: %v", err)
	}
	f.got = ""
	if _, _, err := InitDynamoDB(t.Context(), f, "other"); err == nil || !strings.HasPrefix(err.Error(), "wait until table other is active: another table") {
		t.Errorf("no description: %v", err)
	}
}
