package issuer

import (
	"context"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/dynamo"
	"github.com/s3fence/s3fence/internal/engine"
)

// A tableIdentity distinguishes a table from one that was restored or recreated under its
// name. No condition can refer to it, so it is read with DescribeTable.
type tableIdentity struct {
	id      string // TableId
	created string // creation time in milliseconds
	replica bool   // it is one replica of a strongly consistent global table
}

// identityMaxAge is how long the table's identity is cached.
const identityMaxAge = time.Minute

// identity returns the table's identity as last read, and whether it may be relied on.
func (d *DynamoDB) identity() (t tableIdentity, fresh bool) {
	d = d.describer()
	d.mu.Lock()
	defer d.mu.Unlock()
	// The monotonic clock may stand still while a process is frozen, so the wall clock counts too.
	return d.described, max(time.Since(d.describedAt), time.Since(d.describedAt.Round(0)).Abs()) <= identityMaxAge
}

// expireIdentity makes the next use of the identity read it.
func (d *DynamoDB) expireIdentity() {
	d = d.describer()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.describedAt = time.Time{}
}

// freshIdentity returns the table's identity, and reads it if the cached value is too old.
func (d *DynamoDB) freshIdentity(ctx context.Context) (tableIdentity, error) {
	return d.identityAfter(ctx, 0)
}

// currentIdentity returns the table's identity from a request that begins after the call. Concurrent callers share that
// request, so none waits for more than two.
func (d *DynamoDB) currentIdentity(ctx context.Context) (tableIdentity, error) {
	table := d.describer()
	table.mu.Lock()
	begun := table.describes
	table.mu.Unlock()
	return d.identityAfter(ctx, begun)
}

// identityAfter is [DynamoDB.freshIdentity], but does not accept the result of the first n requests for the identity.
func (d *DynamoDB) identityAfter(ctx context.Context, n int64) (tableIdentity, error) {
	if d.url != nil {
		t, err := d.url.table.identityAfter(ctx, n)
		if isMissingTable(err) {
			err = d.gone("table")
		}
		return t, err
	}
	cached := func() (tableIdentity, bool) {
		d.mu.Lock()
		recent := d.describedBy > n
		d.mu.Unlock()
		t, fresh := d.identity()
		return t, recent && fresh
	}
	if t, ok := cached(); ok {
		return t, nil
	}
	select {
	case d.describing <- struct{}{}:
		defer func() { <-d.describing }()
	case <-ctx.Done():
		return tableIdentity{}, ctx.Err()
	}
	if t, ok := cached(); ok {
		return t, nil
	}
	if _, err := d.describe(ctx); err != nil {
		d.expireIdentity() // the table may have been deleted, or have become unsuitable
		return tableIdentity{}, err
	}
	t, _ := d.identity()
	return t, nil
}

// describe reads and checks the table's description, and caches its identity.
func (d *DynamoDB) describe(ctx context.Context) (*types.TableDescription, error) {
	engine.CountRequest(ctx)
	at := time.Now()
	d.mu.Lock()
	d.describes++
	nth := d.describes
	d.mu.Unlock()
	out, err := d.client.DescribeTable(ctx, &dynamodb.DescribeTableInput{TableName: &d.table})
	if isMissingTable(err) {
		return nil, d.noTable(err)
	}
	if err != nil {
		return nil, otherServer(d.Name(), fmt.Errorf("describe table %s%s: %w", d.table, d.where.InRegion(), err))
	}
	t, err := d.check(out.Table)
	if err != nil {
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.described = t
	d.describedAt = at
	d.describedBy = nth
	return out.Table, nil
}

// noTable refuses a table that DescribeTable has not found.
func (d *DynamoDB) noTable(err error) error {
	detail := "the table does not exist" + d.where.InRegion()
	other := guard.Cure{Kind: engine.CureOtherIssuer}
	if d.where.ByARN() {
		return d.refuse("", err, detail+" (check the ARN; init creates a table only from its name)", other)
	}
	return d.refuse("", err, detail+" (check its name and Region, or create it with init)", other, makeTableCure(d.table))
}

// check returns the table's identity, and refuses a table that can't hold counters.
func (d *DynamoDB) check(t *types.TableDescription) (tableIdentity, error) {
	if t == nil || t.CreationDateTime == nil {
		return tableIdentity{}, d.refuse("", nil, "DescribeTable returned no usable description")
	}
	if err := d.checkAccount(aws.ToString(t.TableArn)); err != nil {
		return tableIdentity{}, err
	}
	if len(t.Replicas) > 0 && t.MultiRegionConsistency != types.MultiRegionConsistencyStrong {
		return tableIdentity{}, d.refuse("", nil, "it is a global table with eventual consistency: two regions would issue the same number",
			engine.Fix("use a single-Region table"))
	}
	key := make(map[string]types.KeyType)
	for _, k := range t.KeySchema {
		key[aws.ToString(k.AttributeName)] = k.KeyType
	}
	if !maps.Equal(key, map[string]types.KeyType{attrScope: types.KeyTypeHash, attrItem: types.KeyTypeRange}) {
		return tableIdentity{}, d.refuse("", nil, fmt.Sprintf("its keys%s are not the partition key %s and the sort key %s, both of type S (string): "+
			"it may be another program's table", d.where.InRegion(), attrScope, attrItem),
			engine.Fix("use another table as the issuer"))
	}
	var wrong []string
	for _, a := range t.AttributeDefinitions {
		name := aws.ToString(a.AttributeName)
		if key[name] != "" && a.AttributeType != types.ScalarAttributeTypeS {
			wrong = append(wrong, fmt.Sprintf("%s has type %s", name, a.AttributeType))
		}
	}
	if len(wrong) > 0 {
		return tableIdentity{}, d.refuse("", nil, "both of its keys must have type S (string), but "+strings.Join(wrong, " and "),
			engine.Fix("use another table as the issuer"))
	}
	return tableIdentity{aws.ToString(t.TableId), strconv.FormatInt(t.CreationDateTime.UnixMilli(), 10), len(t.Replicas) > 0}, nil
}

// checkAccount refuses the table with this ARN, if the user's ARN names another account. The Regions may differ,
// because a custom endpoint takes precedence.
func (d *DynamoDB) checkAccount(arn string) error {
	found, _ := dynamo.Parse(arn) // a malformed ARN has no account
	if !d.where.ByARN() || found.Account == d.where.Account {
		return nil
	}
	return d.refuse("", nil, "the server's table of that name is not in account "+d.where.Account+": its ARN is "+orNone(arn),
		guard.Cure{Kind: engine.CureOtherIssuer})
}

// withFreshIdentity runs do, which relies on the table's identity. The identity must be fresh afterwards
// too, since the process may have been frozen in between. If it has changed, do runs again.
func withFreshIdentity[T any](ctx context.Context, d *DynamoDB, do func() (T, error)) (none T, err error) {
	before, err := d.freshIdentity(ctx)
	for err == nil {
		v, failed := do()
		var after tableIdentity
		after, err = d.freshIdentity(ctx)
		switch {
		case err != nil && failed != nil:
			return none, failed
		case err == nil && after == before:
			return v, failed
		}
		before = after
	}
	return none, err
}
