package issuer

import (
	"context"
	"fmt"
	"iter"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
)

// A Lister is an issuer that can list its counters.
type Lister interface {
	// Scopes yields each scope that has a counter, even a damaged one, in no particular order. An
	// error ends it.
	Scopes(ctx context.Context) iter.Seq2[string, error]
}

var (
	_ Lister = (*DynamoDB)(nil)
	_ Lister = (*S3)(nil)
)

// Scopes implements [Lister] with a consistent Scan of the table, which also reads the items of
// events. A client without that method is [guard.ErrUnsupported].
func (d *DynamoDB) Scopes(ctx context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		fail := func(err error) { yield("", fmt.Errorf("list the counters in table %s: %w", d.table, err)) }
		client, ok := d.client.(counted).DynamoDBAPI.(dynamodb.ScanAPIClient)
		if !ok {
			fail(fmt.Errorf("%w: the client has no Scan", guard.ErrUnsupported))
			return
		}
		pages := dynamodb.NewScanPaginator(client, &dynamodb.ScanInput{
			TableName:                 &d.table,
			ConsistentRead:            aws.Bool(true),
			ProjectionExpression:      aws.String("#scope"),
			FilterExpression:          aws.String("#item = :counter"),
			ExpressionAttributeNames:  map[string]string{"#scope": attrScope, "#item": attrItem},
			ExpressionAttributeValues: map[string]types.AttributeValue{":counter": str(itemCounter)},
		})
		for pages.HasMorePages() {
			page, err := pages.NextPage(ctx, d.setRegion)
			if err != nil {
				fail(err)
				return
			}
			for _, item := range page.Items {
				if scope := text(item[attrScope]); engine.CheckScope(scope) == nil && !yield(scope, nil) {
					return
				}
			}
		}
	}
}

// Scopes implements [Lister] with a listing of the counters' prefix.
func (s *S3) Scopes(ctx context.Context) iter.Seq2[string, error] {
	return engine.New(s.store, &engine.Options{Root: s.prefix}).Scopes(ctx, "counters")
}
