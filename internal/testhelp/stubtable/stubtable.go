// Package stubtable stands in for a DynamoDB table in tests that only create and read counters.
package stubtable

import (
	"context"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"

	"github.com/s3fence/s3fence/internal/issuer"
)

// The name and the ARN of every Table.
const (
	Name = "fences"
	ARN  = "arn:aws:dynamodb:eu-central-1:111122223333:table/" + Name
)

type item = map[string]types.AttributeValue

// A Table evaluates no conditions, and its updates can only assign values. The zero Table is empty. Access its
// exported fields only while no request is in flight.
type Table struct {
	issuer.DynamoDBAPI
	// Reads and Describes count the GetItem and DescribeTable requests.
	Reads, Describes int
	// UpdateErr, unless nil, is the response to each UpdateItem.
	UpdateErr error

	mu    sync.Mutex
	items map[[2]string]item
}

// Open returns the table as an issuer.
func (t *Table) Open(ctx context.Context) (issuer.ExclusiveIssuer, error) {
	return issuer.OpenDynamoDB(ctx, t, Name)
}

// Len returns the number of items.
func (t *Table) Len() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.items)
}

// Options implements [issuer.DynamoDBAPI].
func (*Table) Options() dynamodb.Options { return dynamodb.Options{} }

// DescribeTable implements [issuer.DynamoDBAPI].
func (t *Table) DescribeTable(context.Context, *dynamodb.DescribeTableInput, ...func(*dynamodb.Options)) (*dynamodb.DescribeTableOutput, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.Describes++
	return &dynamodb.DescribeTableOutput{Table: &types.TableDescription{
		TableArn: new(ARN), TableId: new("id"), CreationDateTime: new(time.Unix(1, 0)),
		KeySchema: []types.KeySchemaElement{
			{AttributeName: new("scope"), KeyType: types.KeyTypeHash},
			{AttributeName: new("item"), KeyType: types.KeyTypeRange},
		},
	}}, nil
}

// GetItem implements [issuer.DynamoDBAPI].
func (t *Table) GetItem(_ context.Context, in *dynamodb.GetItemInput, _ ...func(*dynamodb.Options)) (*dynamodb.GetItemOutput, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.Reads++
	return &dynamodb.GetItemOutput{Item: maps.Clone(t.items[keyOf(in.Key)])}, nil
}

// UpdateItem implements [issuer.DynamoDBAPI].
func (t *Table) UpdateItem(_ context.Context, in *dynamodb.UpdateItemInput, _ ...func(*dynamodb.Options)) (*dynamodb.UpdateItemOutput, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.UpdateErr != nil {
		return nil, t.UpdateErr
	}
	key := keyOf(in.Key)
	updated := maps.Clone(in.Key)
	maps.Copy(updated, t.items[key])
	for assignment := range strings.SplitSeq(strings.TrimPrefix(*in.UpdateExpression, "SET "), ", ") {
		name, value, _ := strings.Cut(assignment, " = ")
		if in.ExpressionAttributeValues[value] == nil {
			panic("stubtable: not an assignment of a value: " + assignment)
		}
		updated[in.ExpressionAttributeNames[name]] = in.ExpressionAttributeValues[value]
	}
	if t.items == nil {
		t.items = make(map[[2]string]item)
	}
	t.items[key] = updated
	return &dynamodb.UpdateItemOutput{}, nil
}

func keyOf(key item) [2]string {
	return [2]string{key["scope"].(*types.AttributeValueMemberS).Value, key["item"].(*types.AttributeValueMemberS).Value}
}
