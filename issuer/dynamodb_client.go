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

// A fullClient has the optional methods too, as *dynamodb.Client does.
type fullClient interface {
	DynamoDBAPI
	dynamodb.QueryAPIClient
	dynamodb.ScanAPIClient
	timeToLive
}

// withIdleTimeoutExtras gives [endSilence] to the optional methods of a [fullClient]. Any other client stays
// as it is, because callers test which methods it has.
func withIdleTimeoutExtras(client DynamoDBAPI) DynamoDBAPI {
	if full, ok := client.(fullClient); ok {
		return idleTimeoutExtras{full}
	}
	return client
}

type idleTimeoutExtras struct{ fullClient }

// Query implements fullClient.
func (e idleTimeoutExtras) Query(ctx context.Context, in *dynamodb.QueryInput, opts ...func(*dynamodb.Options)) (*dynamodb.QueryOutput, error) {
	return e.fullClient.Query(ctx, in, append(opts, endSilence)...)
}

// Scan implements fullClient.
func (e idleTimeoutExtras) Scan(ctx context.Context, in *dynamodb.ScanInput, opts ...func(*dynamodb.Options)) (*dynamodb.ScanOutput, error) {
	return e.fullClient.Scan(ctx, in, append(opts, endSilence)...)
}

// DescribeTimeToLive implements fullClient.
func (e idleTimeoutExtras) DescribeTimeToLive(
	ctx context.Context, in *dynamodb.DescribeTimeToLiveInput, opts ...func(*dynamodb.Options),
) (*dynamodb.DescribeTimeToLiveOutput, error) {
	return e.fullClient.DescribeTimeToLive(ctx, in, append(opts, endSilence)...)
}

// UpdateTimeToLive implements fullClient.
func (e idleTimeoutExtras) UpdateTimeToLive(
	ctx context.Context, in *dynamodb.UpdateTimeToLiveInput, opts ...func(*dynamodb.Options),
) (*dynamodb.UpdateTimeToLiveOutput, error) {
	return e.fullClient.UpdateTimeToLive(ctx, in, append(opts, endSilence)...)
}
