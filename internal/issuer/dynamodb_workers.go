package issuer

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
)

// forWorkers keeps the embedded field unexported.
type forWorkers = private.Value[engine.WorkerTable] //nolint:unused // private.Field reaches it

// A workerTable is the [engine.WorkerTable] of a DynamoDB issuer.
type workerTable struct{ *DynamoDB }

func (d *DynamoDB) serveWorkers() { *private.Field(d) = workerTable{d} }

// ReadCounter implements [engine.WorkerTable].
func (t workerTable) ReadCounter(ctx context.Context, scope string) (Counter, error) {
	c, err := withFreshIdentity(ctx, t.DynamoDB, func() (c Counter, err error) {
		before := t.knownCounter(scope)
		item, err := t.read(ctx, scope)
		if err != nil {
			return c, err
		}
		if err := t.whyConditionFails(scope, item, before, guard.Record{}); err != nil {
			return c, err
		}
		c = kindOf(item)
		c.Issuer, c.Number, err = t.idAndNumber(scope, item)
		return c, err
	})
	return c, finalUnlessTransient(err)
}

// ForURLScope implements [engine.WorkerTable].
func (t workerTable) ForURLScope(ctx context.Context, bucket engine.Store, scope string) (guard.Issuer, error) {
	if t.url != nil && t.url.scope == scope {
		return nil, nil
	}
	p, inBucket, err := ReadPointer(ctx, bucket, scope)
	switch {
	case err != nil:
		return nil, err
	case inBucket:
		return nil, notInTable(bucket, scope)
	case p == nil:
		url, _ := scopename.URL(scope, "")
		return nil, LostPointer(scope, cmp.Or(url, scope))
	}
	located, err := t.follow(ctx, bucket, scope, p)
	if err != nil {
		return nil, err
	}
	return located, nil
}

// LastIssued implements [engine.WorkerTable].
func (t workerTable) LastIssued(ctx context.Context, held guard.Record) (int64, error) {
	if known := t.knownCounter(held.Scope); known.issuer == held.Issuer && known.last >= held.Number {
		return known.last, nil
	}
	id, last, err := t.Peek(ctx, held.Scope)
	if err != nil {
		return 0, err
	}
	if id != held.Issuer {
		return 0, t.refuse(held.Scope, nil, fmt.Sprintf("the counter was recreated: its issuer id changed from %s to %s", held.Issuer, id), recreateCure(held.Scope))
	}
	t.noteCounter(held.Scope, counter{id, last})
	return last, nil
}

// ForgetEvent implements [engine.WorkerTable].
func (t workerTable) ForgetEvent(ctx context.Context, tok guard.Token, event string) error {
	_, err := t.client.UpdateItem(ctx, &dynamodb.UpdateItemInput{
		TableName:                 &t.table,
		Key:                       t.eventKey(tok.Scope(), event),
		UpdateExpression:          aws.String("REMOVE #token"),
		ConditionExpression:       aws.String("#token = :token"),
		ExpressionAttributeNames:  map[string]string{"#token": attrToken},
		ExpressionAttributeValues: map[string]types.AttributeValue{":token": str(tok.String())},
	})
	if err != nil && !isFailedCondition(err) {
		return fmt.Errorf("remove the token of event %q from table %s: %w", event, t.table, err)
	}
	return nil
}

func isFailedCondition(err error) bool {
	return errors.As(err, new(*types.ConditionalCheckFailedException))
}

// TableOf returns the [DynamoDB] behind iss, which may be the public type or a wrapper that embeds it. It returns nil
// for any other issuer.
func TableOf(iss any) *DynamoDB {
	table, _ := private.Lookup[engine.WorkerTable](iss).(workerTable)
	return table.DynamoDB
}
