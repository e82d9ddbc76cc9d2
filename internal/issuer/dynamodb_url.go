package issuer

// This file has the counters of URL scopes in a table. A pointer in the scope's bucket names the table and the
// issuer id.

import (
	"context"
	"errors"
	"net/url"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/pointer"
)

// AttachDynamoDB is [OpenDynamoDB] for a table's ARN, but sends no request. The table is checked at its first use.
func AttachDynamoDB(client *dynamodb.Client, arn string) (*DynamoDB, error) {
	d, err := newDynamoDB(client, arn)
	if err != nil {
		return nil, err
	}
	d.where.ARN = arn
	if d.customEndpoint && !isAmazon(aws.ToString(client.Options().BaseEndpoint)) {
		d.table = d.where.Name // some emulators accept only names; describe refuses a table of another account
	}
	return d, nil
}

// isAmazon reports whether an endpoint, such as that of a VPC, is one of AWS's own.
func isAmazon(endpoint string) bool {
	u, err := url.Parse(endpoint)
	if err != nil {
		return false
	}
	host := strings.TrimSuffix(u.Hostname(), ".cn")
	return strings.HasSuffix(host, ".amazonaws.com") || strings.HasSuffix(host, ".amazonaws.eu") || strings.HasSuffix(host, ".api.aws")
}

// A urlCounter is the one counter of an issuer that [DynamoDB.ForURLScope] has returned.
type urlCounter struct {
	table *DynamoDB // it caches the table's identity
	scope string
	id    guard.IssuerID
}

// ForURLScope returns the issuer of the one URL scope that has this name and this issuer id. The id is part of the
// item's sort key, because buckets on two stores can have the same name.
//
// [github.com/s3fence/s3fence.Own] calls it with the id that it finds in the scope's bucket, so programs need not.
func (d *DynamoDB) ForURLScope(scope string, id guard.IssuerID) *DynamoDB {
	one := &DynamoDB{
		location: d.location, client: d.client, where: d.where, table: d.table, rand: d.rand, known: make(map[string]counter),
		url: &urlCounter{table: d.describer(), scope: scope, id: id},
	}
	one.serveWorkers()
	one.layouts.Store(scope, exclusiveLayout) // saves the request that would find that out
	return one
}

// follow returns the issuer of a URL scope in bucket whose pointer is p. It refuses a pointer that names another table, and one
// that may have been copied from another store. An issuer that is for one scope has passed these checks.
func (d *DynamoDB) follow(ctx context.Context, bucket engine.Store, scope string, p *pointer.Pointer) (*DynamoDB, error) {
	if d.url != nil && d.url.id == p.Issuer {
		return d, nil
	}
	if p.Table != d.where.ARN {
		return nil, d.refuse(scope, p, "its counter is in another table")
	}
	endpoint, err := bucket.Endpoint(ctx)
	if err == nil {
		err = p.CheckEndpoint(ctx, bucket, endpoint, scope)
	}
	if err != nil {
		return nil, err
	}
	return d.ForPointer(scope, p), nil
}

// ForPointer is [DynamoDB.ForURLScope] for the counter that p names.
func (d *DynamoDB) ForPointer(scope string, p *pointer.Pointer) *DynamoDB {
	one := d.ForURLScope(scope, p.Issuer)
	if p.Workers {
		one.layouts.Store(scope, plainLayout)
	}
	return one
}

// describer returns the issuer that caches the table's identity.
func (d *DynamoDB) describer() *DynamoDB {
	if d.url != nil {
		return d.url.table
	}
	return d
}

// sortKey returns the sort key of a counter's item.
func (d *DynamoDB) sortKey() string {
	if d.url != nil {
		return itemCounter + "#" + d.url.id.String()
	}
	return itemCounter
}

// gone refuses a URL scope whose item or table does not exist. The scope's pointer shows that it is not new.
func (d *DynamoDB) gone(what string) error {
	return d.refuse(d.url.scope, nil, "its "+what+" does not exist"+d.where.InRegion(), recreateCure(d.url.scope))
}

// checked returns the result of read. If the table has not been described yet, it does that concurrently.
func checked[T any](ctx context.Context, d *DynamoDB, read func() (T, error)) (v T, err error) {
	if t, _ := d.identity(); t != (tableIdentity{}) {
		return read()
	}
	described := make(chan error, 1)
	go func() {
		_, err := d.freshIdentity(ctx)
		described <- err
	}()
	v, err = read()
	if err := <-described; err != nil {
		return v, err
	}
	return v, err
}

func isMissingTable(err error) bool { return errors.As(err, new(*types.ResourceNotFoundException)) }
