package issuer

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
)

// The lease's attributes. They are on the counter's own item, so that one update takes both the
// lease and a number.
const (
	attrLeaseOwner     = "lease_owner"
	attrLeaseNumber    = "lease_number"
	attrLeaseVersion   = "lease_version"
	attrLeaseTTL       = "lease_ttl"   // in milliseconds
	attrLeaseSince     = "lease_since" // RFC 3339, by the owner's clock
	attrLeaseHeartbeat = "lease_beat"
	attrLeaseReleased  = "lease_released"  // 1 or 0
	attrLeaseAbandoned = "lease_abandoned" // the version of the last lease that was abandoned
	attrLeaseRoot      = "lease_root"
)

var _ LeaseStore = (*DynamoDB)(nil)

// Lease implements [LeaseStore] with one consistent read.
func (d *DynamoDB) Lease(ctx context.Context, scope string) (LeaseRecord, error) {
	if err := engine.CheckScope(scope); err != nil {
		return LeaseRecord{}, err
	}
	item, err := d.read(ctx, scope)
	if err != nil {
		return LeaseRecord{}, err
	}
	if len(item) == 0 {
		return LeaseRecord{}, d.checkCounter(scope, item, counter{})
	}
	return d.lease(scope, item)
}

// SwapLease implements [LeaseStore] with one UpdateItem. If it takes a number, it refuses in
// the same cases as [DynamoDB.IssueAfter].
func (d *DynamoDB) SwapLease(ctx context.Context, scope string, over guard.WriteID, next LeaseRecord, claim guard.Record) (LeaseRecord, error) {
	if err := engine.CheckScope(scope); err != nil {
		return LeaseRecord{}, err
	}
	swap := func() (LeaseRecord, error) {
		standing, err := d.swapLease(ctx, scope, over, next, claim)
		if errors.Is(err, errOtherLayout) {
			return d.swapLease(ctx, scope, over, next, claim)
		}
		return standing, err
	}
	if !next.Token.IsZero() { // it takes no number
		return swap()
	}
	return withFreshIdentity(ctx, d, swap)
}

func (d *DynamoDB) swapLease(ctx context.Context, scope string, over guard.WriteID, next LeaseRecord, claim guard.Record) (LeaseRecord, error) {
	l := d.layout(scope)
	before := d.knownCounter(scope)
	names := map[string]string{
		"#issuer": l.issuer, "#owner": attrLeaseOwner, "#taken": attrLeaseNumber, "#version": attrLeaseVersion, "#ttl": attrLeaseTTL,
		"#since": attrLeaseSince, "#beat": attrLeaseHeartbeat, "#released": attrLeaseReleased, "#root": attrLeaseRoot,
	}
	values := map[string]types.AttributeValue{
		":owner": str(next.Owner), ":version": str(next.Version.String()),
		":ttl":   num(strconv.FormatInt(next.TTL.Milliseconds(), 10)),
		":since": str(next.Since.UTC().Format(time.RFC3339Nano)), ":beat": str(next.Beat.UTC().Format(time.RFC3339Nano)),
		":released": num("0"),
	}
	if next.Released {
		values[":released"] = num("1")
	}
	cond := "attribute_exists(#issuer) AND attribute_not_exists(#version)"
	if !over.IsZero() {
		cond = "attribute_exists(#issuer) AND #version = :over"
		values[":over"] = str(over.String())
	}
	set := "SET #owner = :owner, #version = :version, #ttl = :ttl, #since = :since, #beat = :beat, #released = :released, #taken = "
	take := next.Token.IsZero()
	if take {
		// An update expression reads all values as they were before the update.
		set += "#number + :one, #number = #number + :one"
		values[":one"] = num("1")
		cond += d.issueCondition(l, before, claim, names, values)
	} else {
		set += ":taken"
		values[":taken"] = num(strconv.FormatInt(next.Token.Number(), 10))
	}
	if next.Abandoned { // it names the version, so no later write has to remove it
		set += ", #abandoned = :version"
		names["#abandoned"] = attrLeaseAbandoned
	}
	if next.Root == "" {
		set += " REMOVE #root"
	} else {
		set += ", #root = :root"
		values[":root"] = str(next.Root)
	}
	out, err := d.client.UpdateItem(ctx, &dynamodb.UpdateItemInput{
		TableName:                           &d.table,
		Key:                                 d.key(scope),
		UpdateExpression:                    &set,
		ConditionExpression:                 &cond,
		ExpressionAttributeNames:            names,
		ExpressionAttributeValues:           values,
		ReturnValues:                        types.ReturnValueAllNew,
		ReturnValuesOnConditionCheckFailure: types.ReturnValuesOnConditionCheckFailureAllOld,
	})
	var item map[string]types.AttributeValue
	var failed *types.ConditionalCheckFailedException
	switch {
	case err == nil:
		item = d.normalizeItem(scope, out.Attributes)
	case isMissingTable(err):
		return LeaseRecord{}, d.explain(ctx, scope, l, before, claim, err)
	case !errors.As(err, &failed):
		return LeaseRecord{}, fmt.Errorf("write the lease of scope %s in table %s: %w", scope, d.table, err)
	default:
		if item, err = d.itemOfFailure(ctx, scope, failed); err == nil && take {
			err = d.whyConditionFails(scope, item, before, claim)
		}
		if err == nil && layoutOf(item) != l {
			err = fmt.Errorf("write the lease of scope %s in table %s: %w", scope, d.table, errOtherLayout)
		}
		if err != nil {
			return LeaseRecord{}, err
		}
	}
	standing, err := d.lease(scope, item)
	if err == nil && take && failed == nil {
		err = d.recordIssued(before, standing.Token)
	}
	if err != nil {
		return LeaseRecord{}, err
	}
	return standing, nil
}

// lease reads the lease of a counter's item.
func (d *DynamoDB) lease(scope string, item map[string]types.AttributeValue) (LeaseRecord, error) {
	if item[attrLeaseVersion] == nil {
		return LeaseRecord{}, nil
	}
	r := LeaseRecord{Owner: text(item[attrLeaseOwner]), Released: digits(item[attrLeaseReleased]) == "1", Root: text(item[attrLeaseRoot])}
	r.Abandoned = r.Released && text(item[attrLeaseAbandoned]) == text(item[attrLeaseVersion])
	id, err := engine.ParseIssuerID(text(item[attrIssuer]))
	if err != nil {
		return LeaseRecord{}, d.refuse(scope, err, "the counter's issuer id is damaged", reconcileCure(scope))
	}
	n, numberErr := strconv.ParseInt(digits(item[attrLeaseNumber]), 10, 64)
	r.Token, err = guard.NewToken(id, scope, n)
	var versionErr, sinceErr, heartbeatErr error
	r.Version, versionErr = engine.ParseWriteID(text(item[attrLeaseVersion]))
	ttl, ttlErr := strconv.ParseInt(digits(item[attrLeaseTTL]), 10, 32)
	r.TTL = time.Duration(ttl) * time.Millisecond
	r.Since, sinceErr = time.Parse(time.RFC3339Nano, text(item[attrLeaseSince]))
	r.Beat, heartbeatErr = time.Parse(time.RFC3339Nano, text(item[attrLeaseHeartbeat]))
	if err = errors.Join(numberErr, err, versionErr, ttlErr, sinceErr, heartbeatErr, r.check()); err != nil {
		return LeaseRecord{}, d.refuse(scope, err, "its lease is damaged", dropLeaseCure(scope))
	}
	r.Token, err = d.withHome(r.Token, item)
	return r, err
}

// dropLeaseCure returns the fix for a damaged lease.
func dropLeaseCure(scope string) guard.Cure {
	return guard.Cure{Kind: engine.CureDropLease, Scope: scope}
}
