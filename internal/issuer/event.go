package issuer

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
)

// EventRetention is how long the token of an event is kept after its last
// delivery: the longest that SQS keeps a message.
const EventRetention = 14 * 24 * time.Hour

// The attributes of an event's item. The sort key is a hash, since an event's
// id may be longer than a sort key can be.
const (
	itemEvent   = "event#" // then the SHA-256 of the event's id, in hex
	attrToken   = "token"
	attrExpires = "expires" // seconds since 1970: the table's TTL attribute
)

var _ guard.EventIssuer = (*DynamoDB)(nil)

// IssueFor returns the token of an event, with two UpdateItems, whether the event is new or
// not: one takes a number, the other records it for the event, unless a number is already
// recorded. In that case the new number is skipped. It implements [guard.EventIssuer].
//
// A record is kept for [EventRetention] after the event's last delivery, by this machine's
// clock, and is valid as long as it exists. An event that is redelivered after that is a
// new event, and gets a fresh number.
//
// It returns an [*Error] in the same cases as [DynamoDB.Issue], and if the event's token is
// damaged or came from a counter that has since been recreated, or if the scope is exclusive.
// An empty event is [guard.ErrInvalid].
func (d *DynamoDB) IssueFor(ctx context.Context, scope, event string) (guard.Token, error) {
	return d.issueFor(ctx, scope, event, EventRetention)
}

// KeepEvents returns d as an issuer that keeps the token of an event for keep instead of
// [EventRetention]. keep must be at least as long as the event's source may redeliver it.
// Less than a second, such as zero, means EventRetention.
func (d *DynamoDB) KeepEvents(keep time.Duration) guard.EventIssuer {
	if keep < time.Second {
		keep = EventRetention
	}
	return eventKeeper{d, keep}
}

type eventKeeper struct {
	*DynamoDB
	keep time.Duration
}

// IssueFor implements [guard.EventIssuer].
func (k eventKeeper) IssueFor(ctx context.Context, scope, event string) (guard.Token, error) {
	return k.issueFor(ctx, scope, event, k.keep)
}

func (d *DynamoDB) issueFor(ctx context.Context, scope, event string, keep time.Duration) (guard.Token, error) {
	if err := CheckEvent(scope, event); err != nil {
		return guard.Token{}, err
	}
	return withFreshIdentity(ctx, d, func() (guard.Token, error) { return d.record(ctx, scope, event, keep) })
}

// record returns the recorded token of an event, and records a fresh one if there is none.
func (d *DynamoDB) record(ctx context.Context, scope, event string, keep time.Duration) (guard.Token, error) {
	// Take the number first: otherwise other callers would have to wait for it. A number from a restored
	// table must not be recorded: the record would outlast the repair.
	take := func() (guard.Token, error) {
		l := d.layout(scope)
		if l == exclusiveLayout { // that may be a guess, and such a counter must not be advanced
			l = plainLayout
		}
		return d.take(ctx, scope, guard.Record{}, l)
	}
	fresh, err := withFreshIdentity(ctx, d, take)
	if errors.Is(err, errOtherLayout) && d.layout(scope) != exclusiveLayout {
		fresh, err = take()
	}
	if errors.Is(err, errOtherLayout) {
		err = NoEvents(d.source(), scope)
	}
	if e, ok := errors.AsType[*Error](err); ok && errors.Is(e, engine.ErrNoCounter) { // a worker logs only the text
		e.Detail += "; check the names of the table and the scope; a scope that was in use needs token reconcile, and a new one needs init, once"
	}
	if err != nil {
		return guard.Token{}, err
	}
	if err := engine.CheckRecordable(ctx, fresh); err != nil {
		return guard.Token{}, err
	}
	// Use if_not_exists instead of a condition: the update is idempotent, and every server
	// returns the recorded token.
	out, err := d.client.UpdateItem(ctx, &dynamodb.UpdateItemInput{
		TableName:                &d.table,
		Key:                      d.eventKey(scope, event),
		UpdateExpression:         aws.String("SET #token = if_not_exists(#token, :token), #expires = :expires"),
		ExpressionAttributeNames: map[string]string{"#token": attrToken, "#expires": attrExpires},
		ExpressionAttributeValues: map[string]types.AttributeValue{
			":token": str(fresh.String()), ":expires": num(strconv.FormatInt(time.Now().Add(keep).Unix(), 10)),
		},
		ReturnValues: types.ReturnValueAllNew,
	})
	if err != nil {
		return guard.Token{}, fmt.Errorf("record the token of event %q of scope %s in table %s: %w", event, scope, d.table, err)
	}
	unusable := func(err error, cures ...guard.Cure) error {
		return d.refuse(scope, err, fmt.Sprintf("the recorded token of event %q can't be used", event), cures...)
	}
	tok, err := guard.ParseToken(text(out.Attributes[attrToken]))
	if err != nil {
		return guard.Token{}, unusable(err)
	}
	if err := CheckEventToken(tok, scope, fresh.Issuer()); err != nil {
		return guard.Token{}, unusable(err, recreateCure(scope))
	}
	return tok, nil
}

// eventKey returns the key of an event's item. That of a URL scope has the issuer id, as its counter's has.
func (d *DynamoDB) eventKey(scope, event string) map[string]types.AttributeValue {
	name := itemEvent
	if d.url != nil {
		name += d.url.id.String() + "#"
	}
	sum := sha256.Sum256([]byte(event))
	return itemKey(engine.ItemKey{Scope: scope, Name: name + hex.EncodeToString(sum[:])})
}

// CheckEvent refuses an invalid event. It is for implementations of [guard.EventIssuer].
func CheckEvent(scope, event string) error {
	if err := engine.CheckScope(scope); err != nil {
		return err
	}
	if event == "" {
		return fmt.Errorf("%w: an event of scope %s has no id", guard.ErrInvalid, scope)
	}
	return nil
}

// NoEvents returns the refusal to issue an event's token in an exclusive scope. It is for
// implementations of [guard.EventIssuer].
func NoEvents(source, scope string) *Error {
	return &Error{
		Source: source, Scope: scope, Cures: []guard.Cure{OtherScope},
		Detail: "it is exclusive, so it has one owner at a time, but events are handled concurrently: use a shared scope for them",
	}
}

// CheckEventToken returns an error if an event's recorded token did not come from the scope's
// counter. now is the counter's current issuer id. It is for implementations of
// [guard.EventIssuer].
func CheckEventToken(tok guard.Token, scope string, now guard.IssuerID) error {
	switch {
	case tok.Scope() != scope:
		return fmt.Errorf("it belongs to scope %s", tok.Scope())
	case tok.Issuer() != now:
		return fmt.Errorf("the counter was recreated: its issuer id changed from %s to %s", tok.Issuer(), now)
	}
	return nil
}

// enableTTL makes the table remove expired event records. If the server can't,
// the records stay and remain valid.
func enableTTL(ctx context.Context, c DynamoDBAPI, table string) error {
	out, err := c.DescribeTimeToLive(ctx, &dynamodb.DescribeTimeToLiveInput{TableName: &table})
	// Enabling it twice is an error.
	if err == nil && !ttlIs(out.TimeToLiveDescription, attrExpires) {
		_, err = c.UpdateTimeToLive(ctx, &dynamodb.UpdateTimeToLiveInput{
			TableName:               &table,
			TimeToLiveSpecification: &types.TimeToLiveSpecification{AttributeName: aws.String(attrExpires), Enabled: aws.Bool(true)},
		})
	}
	if errorCode(err) == "ValidationException" { // a request whose response was lost may have enabled it
		if out, describeErr := c.DescribeTimeToLive(ctx, &dynamodb.DescribeTimeToLiveInput{TableName: &table}); describeErr == nil &&
			ttlIs(out.TimeToLiveDescription, attrExpires) {
			return nil
		}
	}
	if err != nil && errorCode(err) != "UnknownOperationException" {
		return fmt.Errorf("enable the time to live of table %s: %w", table, err)
	}
	return nil
}

func ttlIs(d *types.TimeToLiveDescription, attr string) bool {
	return d != nil && aws.ToString(d.AttributeName) == attr &&
		(d.TimeToLiveStatus == types.TimeToLiveStatusEnabled || d.TimeToLiveStatus == types.TimeToLiveStatusEnabling)
}
