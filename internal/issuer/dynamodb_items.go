package issuer

// This file stores the key items of a shared scope. Package engine says what they mean.

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
)

func itemKey(key engine.ItemKey) map[string]types.AttributeValue {
	return map[string]types.AttributeValue{attrScope: str(key.Scope), attrItem: str(key.Name)}
}

func itemAttributes(item map[string]types.AttributeValue) engine.ItemAttributes {
	attributes := make(engine.ItemAttributes)
	for name, value := range item {
		if name != attrScope && name != attrItem && name != attrExpires {
			attributes[name] = text(value)
		}
	}
	return attributes
}

// itemError describes the failure of a request for a key item, and marks it if a retry can't help.
func (t workerTable) itemError(verb string, err error) error {
	if err == nil {
		return nil
	}
	if sdkerr.IsTableDenial(err) {
		err = sdkerr.Worded(err.Error(), fmt.Errorf("%w: %w", engine.ErrRejected, err))
	}
	return fmt.Errorf("%s in table %s: %w", verb, t.table, err)
}

// GetItem implements [engine.WorkerTable].
func (t workerTable) GetItem(ctx context.Context, key engine.ItemKey) (engine.ItemAttributes, error) {
	out, err := t.client.GetItem(ctx, &dynamodb.GetItemInput{TableName: &t.table, Key: itemKey(key), ConsistentRead: aws.Bool(true)})
	if err != nil {
		return nil, finalUnlessTransient(t.itemError("read the key's item", err))
	}
	return itemAttributes(out.Item), nil
}

// SwapItem implements [engine.WorkerTable].
func (t workerTable) SwapItem(ctx context.Context, key engine.ItemKey, change engine.ItemChange) (bool, error) {
	names := map[string]string{"#version": engine.ItemVersion, "#expires": attrExpires}
	values := make(map[string]types.AttributeValue)
	var set, remove []string
	for i, name := range slices.Sorted(maps.Keys(change.Set)) {
		placeholder := "s" + strconv.Itoa(i)
		names["#"+placeholder] = name
		values[":"+placeholder] = str(change.Set[name])
		set = append(set, "#"+placeholder+" = :"+placeholder)
	}
	for i, name := range change.Remove {
		placeholder := "#r" + strconv.Itoa(i)
		names[placeholder] = name
		remove = append(remove, placeholder)
	}
	if change.Expires.IsZero() {
		remove = append(remove, "#expires")
	} else {
		set = append(set, "#expires = :expires")
		values[":expires"] = num(strconv.FormatInt(change.Expires.Unix(), 10))
	}
	update := "SET " + strings.Join(set, ", ")
	if len(remove) > 0 {
		update += " REMOVE " + strings.Join(remove, ", ")
	}
	condition := "attribute_not_exists(#version)"
	if change.IfVersion != "" {
		condition = "#version = :version"
		values[":version"] = str(change.IfVersion)
	}
	_, err := t.client.UpdateItem(ctx, &dynamodb.UpdateItemInput{
		TableName: &t.table, Key: itemKey(key), UpdateExpression: &update, ConditionExpression: &condition,
		ExpressionAttributeNames: names, ExpressionAttributeValues: values,
	})
	if isFailedCondition(err) {
		return false, nil
	}
	return err == nil, t.itemError("change the key's item", err)
}

// RemoveAttribute implements [engine.WorkerTable].
func (t workerTable) RemoveAttribute(ctx context.Context, key engine.ItemKey, name string) error {
	_, err := t.client.UpdateItem(ctx, &dynamodb.UpdateItemInput{
		TableName: &t.table, Key: itemKey(key), UpdateExpression: aws.String("REMOVE #name"),
		ConditionExpression:      aws.String("attribute_exists(#version)"),
		ExpressionAttributeNames: map[string]string{"#name": name, "#version": engine.ItemVersion},
	})
	if isFailedCondition(err) {
		return nil
	}
	return t.itemError("change the key's item", err)
}

// Items implements [engine.WorkerTable].
func (t workerTable) Items(ctx context.Context, prefix engine.ItemKey) iter.Seq2[engine.Item, error] {
	return func(yield func(engine.Item, error) bool) {
		pages := dynamodb.NewQueryPaginator(t.client, &dynamodb.QueryInput{
			TableName: &t.table, ConsistentRead: aws.Bool(true),
			KeyConditionExpression:    aws.String("#scope = :scope AND begins_with(#item, :prefix)"),
			ExpressionAttributeNames:  map[string]string{"#scope": attrScope, "#item": attrItem},
			ExpressionAttributeValues: map[string]types.AttributeValue{":scope": str(prefix.Scope), ":prefix": str(prefix.Name)},
		})
		for pages.HasMorePages() {
			page, err := pages.NextPage(ctx)
			if err != nil {
				yield(engine.Item{}, t.itemError("list the key items", withPolicy(&t.table, err)))
				return
			}
			for _, item := range page.Items {
				key := engine.ItemKey{Scope: prefix.Scope, Name: text(item[attrItem])}
				if !yield(engine.Item{Key: key, Attributes: itemAttributes(item)}, nil) {
					return
				}
			}
		}
	}
}

// An itemDeleter is a client that has DeleteItem. [DynamoDBAPI] lacks it, since only an administrator needs it.
type itemDeleter interface {
	DeleteItem(context.Context, *dynamodb.DeleteItemInput, ...func(*dynamodb.Options)) (*dynamodb.DeleteItemOutput, error)
}

// DeleteItem implements [engine.WorkerTable].
func (t workerTable) DeleteItem(ctx context.Context, key engine.ItemKey) error {
	client, ok := t.client.DynamoDBAPI.(itemDeleter)
	if !ok {
		return fmt.Errorf("%w: the DynamoDB client has no method DeleteItem", guard.ErrUnsupported)
	}
	var call contact
	_, err := client.DeleteItem(ctx, &dynamodb.DeleteItemInput{TableName: &t.table, Key: itemKey(key)}, call.watch, endSilence, t.setRegion)
	return t.itemError("delete a key item", withPolicy(&t.table, call.explain(err)))
}
