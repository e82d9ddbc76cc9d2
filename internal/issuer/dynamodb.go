// Package issuer provides the sources of fencing tokens, and the leases that go with them.
//
// An issuer must never issue a number twice and its numbers must increase monotonically,
// even after a crash or a restore from backup. [DynamoDB] keeps one counter item per scope
// and takes a number with a single atomic update; [S3] keeps one object per scope, for
// users who have only an object store. A counter that was rolled back is refused; a
// [Reconciler] repairs it.
//
// A [Lease] keeps a second owner from starting while the first is alive. [Acquire] takes it
// together with the scope's next number, and heartbeats renew it until [Lease.Release].
// [BreakLease] displaces a holder that hangs. Safety never depends on a lease: the token is
// what fences out a holder that has lost the lease.
package issuer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/dynamo"
	"github.com/s3fence/s3fence/internal/engine"
)

// DynamoDBAPI is the subset of *dynamodb.Client that a [DynamoDB] issuer needs. A wrapper should embed
// *dynamodb.Client, and must pass on the options of each call.
type DynamoDBAPI interface {
	DescribeTable(context.Context, *dynamodb.DescribeTableInput, ...func(*dynamodb.Options)) (*dynamodb.DescribeTableOutput, error)
	CreateTable(context.Context, *dynamodb.CreateTableInput, ...func(*dynamodb.Options)) (*dynamodb.CreateTableOutput, error)
	GetItem(context.Context, *dynamodb.GetItemInput, ...func(*dynamodb.Options)) (*dynamodb.GetItemOutput, error)
	PutItem(context.Context, *dynamodb.PutItemInput, ...func(*dynamodb.Options)) (*dynamodb.PutItemOutput, error)
	UpdateItem(context.Context, *dynamodb.UpdateItemInput, ...func(*dynamodb.Options)) (*dynamodb.UpdateItemOutput, error)
	Query(context.Context, *dynamodb.QueryInput, ...func(*dynamodb.Options)) (*dynamodb.QueryOutput, error)
	Scan(context.Context, *dynamodb.ScanInput, ...func(*dynamodb.Options)) (*dynamodb.ScanOutput, error)
	DescribeTimeToLive(context.Context, *dynamodb.DescribeTimeToLiveInput, ...func(*dynamodb.Options)) (*dynamodb.DescribeTimeToLiveOutput, error)
	UpdateTimeToLive(context.Context, *dynamodb.UpdateTimeToLiveInput, ...func(*dynamodb.Options)) (*dynamodb.UpdateTimeToLiveOutput, error)
	Options() dynamodb.Options
}

// The item's attributes. The partition key is the scope alone, so that a
// policy can limit a job to its own scope with dynamodb:LeadingKeys; the sort
// key leaves room for more items of a scope beside its counter.
const (
	attrScope        = "scope"
	attrItem         = "item"
	attrIssuer       = "issuer"        // issuer id, 16 hex digits
	attrNumber       = "number"        // the last number issued
	attrTableID      = "table_id"      // the table's TableId when the counter was created
	attrTableCreated = "table_created" // and its creation time, in milliseconds
	itemCounter      = "counter"
)

// DynamoDB issues tokens from a DynamoDB table. It implements [guard.Issuer]. One token takes
// one request, and once a minute a DescribeTable checks that the table was not restored. It is
// safe for concurrent use.
//
// The client's own retries are safe: a lost response leaves a gap in the numbers and never repeats
// one. An attempt times out if DynamoDB sends nothing for five seconds. The client retries it like
// a failed connection, and the timeout doubles each time, up to a minute. A client without retries
// gets a minute.
type DynamoDB struct {
	location
	forWorkers //nolint:unused // private.Field reaches it

	client         counted
	where          dynamo.Table
	table          string // the TableName of requests
	customEndpoint bool
	rand           io.Reader

	mu          sync.Mutex
	known       map[string]counter
	described   tableIdentity
	describedAt time.Time
	// describes counts the DescribeTable requests that have begun, and describedBy is the one that returned described.
	describes, describedBy int64
	describing             chan struct{} // a lock whose wait can be cancelled

	url *urlCounter // nil unless the issuer is for one URL scope

	layouts sync.Map // by scope

}

// location keeps the embedded field unexported.
type location = dynamo.Location

// counter is what this process knows about a scope. It may be outdated, as may the scope's kind, because the
// condition of each update verifies both.
type counter struct {
	issuer guard.IssuerID
	last   int64
}

// Name returns the name of the table, or its ARN if it was opened by its ARN.
func (d *DynamoDB) Name() string { return d.where.Given }

// CreateScope creates the scope's counter with a fresh issuer id, bound to this table. An
// existing counter is never reset: its id is returned, and created is false.
func (d *DynamoDB) CreateScope(ctx context.Context, scope string) (id guard.IssuerID, created bool, err error) {
	if err := engine.CheckScope(scope); err != nil {
		return id, false, err
	}
	if id, err = engine.NewIssuerID(d.rand); err != nil {
		return id, false, err
	}
	table, err := d.currentIdentity(ctx)
	if err != nil {
		return id, false, err
	}
	if d.url != nil { // its item was created with the id in its key
		return d.existingID(ctx, scope, id)
	}
	item := d.key(scope)
	item[attrIssuer] = str(id.String())
	item[attrNumber] = num("0")
	item[attrTableID] = str(table.id)
	item[attrTableCreated] = num(table.created)
	_, err = d.client.PutItem(ctx, &dynamodb.PutItemInput{
		TableName:                &d.table,
		Item:                     item,
		ConditionExpression:      aws.String("attribute_not_exists(#scope)"),
		ExpressionAttributeNames: map[string]string{"#scope": attrScope},
	})
	if err == nil {
		d.layouts.Store(scope, plainLayout)
		return id, true, nil
	}
	var failed *types.ConditionalCheckFailedException
	if !errors.As(err, &failed) {
		return id, false, fmt.Errorf("create the counter of scope %s in table %s: %w", scope, d.table, err)
	}
	return d.existingID(ctx, scope, id)
}

// existingID returns the issuer id of a counter that [DynamoDB.CreateScope] was to create with id.
func (d *DynamoDB) existingID(ctx context.Context, scope string, id guard.IssuerID) (_ guard.IssuerID, created bool, err error) {
	old, err := d.read(ctx, scope)
	if err != nil {
		return id, false, err
	}
	if err := d.checkCounter(scope, old, counter{}); err != nil {
		return id, false, err
	}
	have, err := engine.ParseIssuerID(text(old[attrIssuer]))
	if err != nil {
		return id, false, d.refuse(scope, err, "the counter's issuer id is damaged", reconcileCure(scope))
	}
	// If the id matches, we created the counter: the response was lost and the client retried.
	return have, have == id, nil
}

// Issue takes the next number of scope with one UpdateItem. It implements
// [guard.Issuer].
//
// It refuses, with an [*Error], if the scope has no counter, if the counter was created in
// another table (the table was restored or recreated), if it was replaced while this process
// knew the old one, or if it was rolled back. For an exclusive scope, see [ExclusiveIssuer].
func (d *DynamoDB) Issue(ctx context.Context, scope string) (guard.Token, error) {
	return d.issue(ctx, scope, guard.Record{})
}

// IssueAfter is Issue for the scope of claim, the record of its fence, also with one request. It takes no number from
// a counter that has claim's issuer id and is below claim's number. Such a counter was rolled back, and the error is
// [guard.ErrIssuerRefuses].
func (d *DynamoDB) IssueAfter(ctx context.Context, claim guard.Record) (guard.Token, error) {
	return d.issue(ctx, claim.Scope, claim)
}

func (d *DynamoDB) issue(ctx context.Context, scope string, claim guard.Record) (guard.Token, error) {
	if err := engine.CheckScope(scope); err != nil {
		return guard.Token{}, err
	}
	return takeAfterLeaseExpiry(ctx, d, scope, func() (guard.Token, error) {
		return withFreshIdentity(ctx, d, func() (guard.Token, error) {
			tok, err := d.take(ctx, scope, claim, d.layout(scope))
			if errors.Is(err, errOtherLayout) {
				return d.take(ctx, scope, claim, d.layout(scope))
			}
			return tok, err
		})
	})
}

// take takes a number if the scope's item has layout l.
func (d *DynamoDB) take(ctx context.Context, scope string, claim guard.Record, l layout) (guard.Token, error) {
	// Read before the request: other callers' numbers may be recorded before ours
	// arrives.
	before := d.knownCounter(scope)
	names := make(map[string]string)
	values := map[string]types.AttributeValue{":one": num("1")}
	cond := "attribute_exists(#issuer)" + d.issueCondition(l, before, claim, names, values)
	if l == exclusiveLayout {
		names["#version"] = attrLeaseVersion
		names["#released"] = attrLeaseReleased
		cond += " AND (attribute_not_exists(#version) OR #released = :one)"
	}
	out, err := d.client.UpdateItem(ctx, &dynamodb.UpdateItemInput{
		TableName:                           &d.table,
		Key:                                 d.key(scope),
		UpdateExpression:                    aws.String("ADD #number :one"),
		ConditionExpression:                 &cond,
		ExpressionAttributeNames:            names,
		ExpressionAttributeValues:           values,
		ReturnValues:                        types.ReturnValueAllNew,
		ReturnValuesOnConditionCheckFailure: types.ReturnValuesOnConditionCheckFailureAllOld,
	})
	if err != nil {
		return guard.Token{}, d.explain(ctx, scope, l, before, claim, err)
	}
	item := d.normalizeItem(scope, out.Attributes)
	id, err := engine.ParseIssuerID(text(item[attrIssuer]))
	if err != nil {
		return guard.Token{}, d.refuse(scope, err, "the counter's issuer id is damaged", reconcileCure(scope))
	}
	n, err := strconv.ParseInt(digits(item[attrNumber]), 10, 64)
	if err != nil {
		return guard.Token{}, d.refuse(scope, err, "the counter is not a number from 1 to 2^63-1")
	}
	tok, err := guard.NewToken(id, scope, n)
	if err != nil {
		return guard.Token{}, d.refuse(scope, err, "the counter holds no valid number")
	}
	if tok, err = d.withHome(tok, item); err != nil {
		return guard.Token{}, err
	}
	if err := d.recordIssued(before, tok); err != nil {
		return guard.Token{}, err
	}
	return tok, nil
}

// knownCounter returns what this process knows about a scope, or the zero value.
func (d *DynamoDB) knownCounter(scope string) counter {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.known[scope]
}

// issueCondition returns the conditions for taking a number: the counter belongs to this table, is
// the known one, and is not lower than its last known number or than claim.
func (d *DynamoDB) issueCondition(l layout, before counter, claim guard.Record, names map[string]string, values map[string]types.AttributeValue) string {
	names["#number"] = l.number
	names["#issuer"] = l.issuer
	names["#tid"] = attrTableID
	names["#created"] = attrTableCreated
	table, _ := d.identity()
	values[":tid"] = str(table.id)
	values[":created"] = num(table.created)
	cond := " AND #tid = :tid AND #created = :created"
	if before != (counter{}) {
		cond += " AND #issuer = :issuer AND #number >= :last"
		values[":issuer"] = str(before.issuer.String())
		values[":last"] = num(strconv.FormatInt(before.last, 10))
	}
	if claim.Number > 0 {
		cond += " AND (#issuer <> :claimed OR #number >= :claim)"
		values[":claimed"] = str(claim.Issuer.String())
		values[":claim"] = num(strconv.FormatInt(claim.Number, 10))
	}
	return cond
}

// recordIssued records a number; before is the known state from when it was requested. It refuses a
// number that a server returned although the condition did not hold.
func (d *DynamoDB) recordIssued(before counter, tok guard.Token) error {
	n := tok.Number()
	if n <= before.last {
		return d.rolledBack(tok.Scope(), fmt.Sprintf("the counter was rolled back: it issued %d after %d", n, before.last))
	}
	d.noteCounter(tok.Scope(), counter{tok.Issuer(), n})
	return nil
}

// noteCounter records that the counter of scope has reached c, unless it is known to be higher.
func (d *DynamoDB) noteCounter(scope string, c counter) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if c.last > d.known[scope].last {
		d.known[scope] = c
	}
}

// Peek returns the issuer id of the scope's counter and the last number that it issued, 0
// for none, with one consistent read. It takes no number.
//
// It returns the state in the table even if [DynamoDB.Issue] refuses the counter because
// it may have been rolled back. It refuses, with an [*Error], if the scope has no
// counter, or a damaged one.
func (d *DynamoDB) Peek(ctx context.Context, scope string) (guard.IssuerID, int64, error) {
	if err := engine.CheckScope(scope); err != nil {
		return guard.IssuerID{}, 0, err
	}
	item, err := d.read(ctx, scope)
	if err != nil {
		return guard.IssuerID{}, 0, err
	}
	if len(item) == 0 {
		return guard.IssuerID{}, 0, d.checkCounter(scope, item, counter{})
	}
	return d.idAndNumber(scope, item)
}

// idAndNumber parses a counter's item.
func (d *DynamoDB) idAndNumber(scope string, item map[string]types.AttributeValue) (guard.IssuerID, int64, error) {
	id, err := engine.ParseIssuerID(text(item[attrIssuer]))
	if err != nil {
		return guard.IssuerID{}, 0, d.refuse(scope, err, "the counter's issuer id is damaged", reconcileCure(scope))
	}
	n, err := strconv.ParseInt(digits(item[attrNumber]), 10, 64)
	if err != nil || n < 0 {
		return guard.IssuerID{}, 0, d.refuse(scope, err, "the counter is not a number from 0 to 2^63-1")
	}
	return id, n, nil
}

func (d *DynamoDB) read(ctx context.Context, scope string) (map[string]types.AttributeValue, error) {
	return checked(ctx, d, func() (map[string]types.AttributeValue, error) {
		out, err := d.client.GetItem(ctx, &dynamodb.GetItemInput{
			TableName: &d.table, Key: d.key(scope), ConsistentRead: aws.Bool(true),
		})
		if err != nil {
			return nil, fmt.Errorf("read the counter of scope %s in table %s: %w", scope, d.table, err)
		}
		return d.normalizeItem(scope, out.Item), nil
	})
}

func (d *DynamoDB) key(scope string) map[string]types.AttributeValue {
	return map[string]types.AttributeValue{attrScope: str(scope), attrItem: str(d.sortKey())}
}

func (d *DynamoDB) source() string { return d.where.URL() }

func str(s string) types.AttributeValue { return &types.AttributeValueMemberS{Value: s} }

func num(s string) types.AttributeValue { return &types.AttributeValueMemberN{Value: s} }

// text returns the value of a string attribute, "" for any other.
func text(v types.AttributeValue) string {
	if s, ok := v.(*types.AttributeValueMemberS); ok {
		return s.Value
	}
	return ""
}

// digits returns the value of a number attribute, "" for any other. A string of digits is not a number, because
// DynamoDB's conditions don't treat it as one.
func digits(v types.AttributeValue) string {
	if n, ok := v.(*types.AttributeValueMemberN); ok {
		return n.Value
	}
	return ""
}
