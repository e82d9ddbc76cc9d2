package site

// This file opens the DynamoDB tables that have the counters of URL scopes.

import (
	"context"
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb"

	"github.com/s3fence/s3fence/internal/base/dynamo"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/store/pointer"
)

// A Table is an issuer in DynamoDB.
type Table interface {
	ForURLScope(scope string, id engine.IssuerID) *issuer.DynamoDB
	ForPointer(scope string, p *pointer.Pointer) *issuer.DynamoDB
}

// ErrNoTableEndpoint keeps the credentials of another store from being sent to AWS, unless the user asks for that.
var ErrNoTableEndpoint = usage.Errorf("the store is not AWS, and DynamoDB has no endpoint: " +
	"set AWS_ENDPOINT_URL_DYNAMODB, or if the table is in AWS, pass it as the issuer")

// ChoseTable reports whether [Site.Chosen] is a table.
func (s Site) ChoseTable() bool { return strings.HasPrefix(s.Chosen, dynamo.Scheme) }

// CheckNoIssuer refuses a [Site.Chosen] issuer, for a scope that is numbered.
func (s Site) CheckNoIssuer() error {
	if s.Chosen == "" {
		return nil
	}
	return usage.Errorf("a numbered scope has no counter, so it can't get its tokens from %s: leave out the issuer", s.Chosen)
}

// OwnTable opens, for the site's URL scope, the table that [Site.Table] opens. That is the [Site.Chosen] table, if
// there is one.
func (s Site) OwnTable(ctx context.Context) (Table, error) {
	if _, err := s.tableClient(ctx, ""); err != nil {
		return nil, err
	}
	own := s.InBucket()
	own.Counters = ""
	iss, err := own.Issuer(ctx)
	if err != nil {
		return nil, err
	}
	table := issuer.TableOf(iss)
	arn := dynamo.Of(iss).ARN
	if t, _ := dynamo.Parse(arn); table == nil || !t.ByARN() {
		return nil, fmt.Errorf("%w: the issuer is not a DynamoDB table with a valid ARN", engine.ErrUnsupported)
	}
	s.tables.LoadOrStore(arn, table)
	return table, nil
}

// tableAt opens the table with this ARN, once. It sends no request.
func (s Site) tableAt(ctx context.Context, arn string) (Table, error) {
	if known, ok := s.tables.Load(arn); ok {
		return known.(Table), nil
	}
	if s.DynamoDB == nil {
		table, err := s.OwnTable(ctx)
		if err == nil && dynamo.Of(table).ARN != arn {
			err = usage.Errorf("the issuer is another table, %s", dynamo.Of(table).ARN)
		}
		return table, err
	}
	where, _ := dynamo.Parse(arn) // AttachDynamoDB reports the error
	client, err := s.tableClient(ctx, where.Region)
	if err != nil {
		return nil, err
	}
	table, err := issuer.AttachDynamoDB(client, arn)
	if err != nil {
		return nil, err
	}
	known, _ := s.tables.LoadOrStore(arn, Table(table))
	return known.(Table), nil
}

// tableClient returns the client for the tables of the site's URL scope, or nil if the site has no [Site.DynamoDB].
func (s Site) tableClient(ctx context.Context, region string) (*dynamodb.Client, error) {
	if s.DynamoDB == nil {
		return nil, nil
	}
	client, err := s.DynamoDB(ctx, region)
	if err != nil || s.NamesTable || client.Options().BaseEndpoint != nil {
		return client, err
	}
	bucket, _, _ := s.CounterBucket() // that of a URL scope is valid
	b, err := s.Bucket(ctx, bucket)
	if err == nil && b.Endpoint != AWS {
		err = ErrNoTableEndpoint
	}
	return client, err
}
