package issuer

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"

	"github.com/s3fence/s3fence/internal/engine"
)

// Reconcile implements [Reconciler] with one UpdateItem, which also binds the counter to the table
// that currently has this name.
//
// It refuses, with an [*Error], a counter whose number is damaged. If o names no id, it
// also refuses a counter that is missing or whose issuer id is damaged.
func (d *DynamoDB) Reconcile(ctx context.Context, scope string, o ReconcileOptions) (Reconciled, error) {
	if err := CheckReconcile(o, scope); err != nil {
		return Reconciled{}, err
	}
	if !o.Create || d.url == nil { // each file may have a scope, and describing the table for each would not scale
		if _, err := d.currentIdentity(ctx); err != nil {
			return Reconciled{}, err
		}
	}
	return withFreshIdentity(ctx, d, func() (Reconciled, error) { return d.reconcile(ctx, scope, o) })
}

func (d *DynamoDB) reconcile(ctx context.Context, scope string, o ReconcileOptions) (Reconciled, error) {
	var first *Reconciled // the plan before the first rejected update
	for range maxFailures {
		item, err := d.read(ctx, scope)
		if err != nil {
			return Reconciled{}, err
		}
		r, err := d.plan(scope, item, o)
		if err != nil || o.DryRun {
			return r, err
		}
		if r.Changed {
			var failed *types.ConditionalCheckFailedException
			if err = d.raise(ctx, scope, item, r); errors.As(err, &failed) {
				if first == nil {
					first = &r
				}
				continue // it changed meanwhile, or the response to this update was lost
			}
			if err != nil {
				return Reconciled{}, err
			}
		} else if first != nil {
			r.Before = first.Before
			r.Moved = first.Moved
			r.Changed = true
		}
		d.mu.Lock()
		if c := d.known[scope]; c.issuer != r.After.Issuer || c.last < r.After.Number {
			d.known[scope] = counter{r.After.Issuer, r.After.Number}
		}
		d.mu.Unlock()
		d.layouts.Store(scope, layoutFor(r.After))
		return r, nil
	}
	return Reconciled{}, fmt.Errorf("reconcile the counter of scope %s in table %s: it changed during every attempt: try again", scope, d.table)
}

// maxFailures limits the transient failures of one call.
const maxFailures = 10

// plan returns the change to make to a counter item.
func (d *DynamoDB) plan(scope string, item map[string]types.AttributeValue, o ReconcileOptions) (Reconciled, error) {
	var before *Counter
	if len(item) > 0 {
		n, err := strconv.ParseInt(digits(item[attrNumber]), 10, 64)
		if err != nil || n < 0 {
			return Reconciled{}, d.refuse(scope, err, "the counter is not a number from 0 to 2^63-1", OtherScope)
		}
		before = new(kindOf(item))
		before.Number = n
		if id, err := engine.ParseIssuerID(text(item[attrIssuer])); err == nil {
			before.Issuer = id
		}
	}
	table, _ := d.identity()
	moved := before != nil && (text(item[attrTableID]) != table.id || digits(item[attrTableCreated]) != table.created)
	r, err := o.plan(before, moved, d.knownCounter(scope))
	if err != nil {
		return r, d.refuse(scope, nil, err.Error(), ReconcileCures(o, scope, before, before != nil)...)
	}
	return r, nil
}

// raise sets the counter to r.After, if it is still r.Before or has advanced from there
// to no more than r.After.
func (d *DynamoDB) raise(ctx context.Context, scope string, item map[string]types.AttributeValue, r Reconciled) error {
	table, _ := d.identity()
	from := layoutOf(item)
	to := layoutFor(r.After)
	names := map[string]string{"#number": from.number, "#newnumber": to.number, "#newissuer": to.issuer, "#tid": attrTableID, "#created": attrTableCreated}
	values := map[string]types.AttributeValue{
		":number": num(strconv.FormatInt(r.After.Number, 10)), ":id": str(r.After.Issuer.String()),
		":tid": str(table.id), ":created": num(table.created),
	}

	cond := "attribute_not_exists(#number)"
	if r.Before != nil {
		names["#issuer"] = from.issuer
		cond = "attribute_not_exists(#issuer) AND #number <= :number"
	}
	if was := item[attrIssuer]; was != nil {
		cond = "#issuer = :was AND #number <= :number"
		values[":was"] = was
	}
	if from == sharedLayout && r.Before.Home == "" { // only one root may become its home
		names["#oldhome"] = from.home
		cond += " AND attribute_not_exists(#oldhome)"
	}

	set := "SET #newnumber = :number, #newissuer = :id, #tid = :tid, #created = :created"
	if r.After.Home != "" && (r.Before == nil || r.Before.Home != r.After.Home) {
		names["#home"] = to.home
		values[":home"] = str(r.After.Home)
		set += ", #home = :home"
	}
	if from != to && to != plainLayout {
		names["#notice"] = attrNumber
		values[":notice"] = str(to.notice)
		set += ", #notice = :notice"
	}
	if from != to && r.Before != nil {
		set += " REMOVE #issuer"
		if from != plainLayout {
			set += ", #number"
		}
	}

	_, err := d.client.UpdateItem(ctx, &dynamodb.UpdateItemInput{
		TableName:                 &d.table,
		Key:                       d.key(scope),
		UpdateExpression:          &set,
		ConditionExpression:       &cond,
		ExpressionAttributeNames:  names,
		ExpressionAttributeValues: values,
	})
	if err != nil {
		return fmt.Errorf("reconcile the counter of scope %s in table %s: %w", scope, d.table, err)
	}
	return nil
}
