package issuer

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb"

	"github.com/s3fence/s3fence/internal/engine"
)

// counted counts the requests that [DynamoDB] makes for an operation, and gives them [endSilence]. It adds
// the fix to a denial, and the likely cause to a timeout.
type counted struct {
	DynamoDBAPI
	setRegion func(*dynamodb.Options)
}

// setRegion is an option for every call that may name the table by its ARN.
func (d *DynamoDB) setRegion(o *dynamodb.Options) {
	if d.where.ByARN() {
		o.Region = d.where.Region
	}
}

// DescribeTable implements DynamoDBAPI.
func (c counted) DescribeTable(ctx context.Context, in *dynamodb.DescribeTableInput, opts ...func(*dynamodb.Options)) (*dynamodb.DescribeTableOutput, error) {
	var call contact
	out, err := c.DynamoDBAPI.DescribeTable(ctx, in, append(opts, call.watch, endSilence, c.setRegion)...)
	return out, withPolicy(in.TableName, call.explain(err))
}

// PutItem implements DynamoDBAPI.
func (c counted) PutItem(ctx context.Context, in *dynamodb.PutItemInput, opts ...func(*dynamodb.Options)) (*dynamodb.PutItemOutput, error) {
	var call contact
	out, err := c.DynamoDBAPI.PutItem(ctx, in, append(opts, call.watch, endSilence, c.setRegion)...)
	return out, withPolicy(in.TableName, call.explain(err))
}

// GetItem implements DynamoDBAPI.
func (c counted) GetItem(ctx context.Context, in *dynamodb.GetItemInput, opts ...func(*dynamodb.Options)) (*dynamodb.GetItemOutput, error) {
	engine.CountRequest(ctx)
	var call contact
	out, err := c.DynamoDBAPI.GetItem(ctx, in, append(opts, call.watch, endSilence, c.setRegion)...)
	return out, withPolicy(in.TableName, call.explain(err))
}

// UpdateItem implements DynamoDBAPI.
func (c counted) UpdateItem(ctx context.Context, in *dynamodb.UpdateItemInput, opts ...func(*dynamodb.Options)) (*dynamodb.UpdateItemOutput, error) {
	engine.CountRequest(ctx)
	var call contact
	out, err := c.DynamoDBAPI.UpdateItem(ctx, in, append(opts, call.watch, endSilence, c.setRegion)...)
	return out, withPolicy(in.TableName, call.explain(err))
}

// Query implements DynamoDBAPI.
func (c counted) Query(ctx context.Context, in *dynamodb.QueryInput, opts ...func(*dynamodb.Options)) (*dynamodb.QueryOutput, error) {
	var call contact
	out, err := c.DynamoDBAPI.Query(ctx, in, append(opts, call.watch, endSilence, c.setRegion)...)
	return out, call.explain(err)
}

// Scan implements DynamoDBAPI.
func (c counted) Scan(ctx context.Context, in *dynamodb.ScanInput, opts ...func(*dynamodb.Options)) (*dynamodb.ScanOutput, error) {
	return c.DynamoDBAPI.Scan(ctx, in, append(opts, endSilence, c.setRegion)...)
}

// DescribeTimeToLive implements DynamoDBAPI.
func (c counted) DescribeTimeToLive(
	ctx context.Context, in *dynamodb.DescribeTimeToLiveInput, opts ...func(*dynamodb.Options),
) (*dynamodb.DescribeTimeToLiveOutput, error) {
	return c.DynamoDBAPI.DescribeTimeToLive(ctx, in, append(opts, endSilence, c.setRegion)...)
}

// UpdateTimeToLive implements DynamoDBAPI.
func (c counted) UpdateTimeToLive(
	ctx context.Context, in *dynamodb.UpdateTimeToLiveInput, opts ...func(*dynamodb.Options),
) (*dynamodb.UpdateTimeToLiveOutput, error) {
	return c.DynamoDBAPI.UpdateTimeToLive(ctx, in, append(opts, endSilence, c.setRegion)...)
}
