package issuer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"
	"github.com/aws/smithy-go"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
)

// An Error says why an issuer issued no number and what to do about it. It wraps
// [guard.ErrIssuerRefuses].
type Error struct {
	// Source names the issuer: dynamodb://TABLE, s3://BUCKET/PREFIX.
	Source string
	Scope  string
	Detail string
	Cures  []guard.Cure
	Err    error

	sentinel error // of error_causes.go, if any
	own      bool  // the error is from an issuer of this package, which sets sentinel for a missing counter
}

// Error names the issuer, the scope and what is wrong.
func (e *Error) Error() string {
	s := guard.ErrIssuerRefuses.Error() + ": " + e.Source
	if e.Scope != "" {
		s += ": scope " + e.Scope
	}
	s += ": " + e.Detail
	if e.Err != nil {
		s += ": " + e.Err.Error()
	}
	if hasFix := strings.Contains(e.Detail, "; "); !hasFix && errors.Is(e.sentinel, engine.ErrNoCounter) {
		s += "; " + engine.CreateCounter
	}
	return s
}

// Unwrap returns guard.ErrIssuerRefuses and the underlying error.
func (e *Error) Unwrap() []error {
	errs := []error{guard.ErrIssuerRefuses}
	if e.Err != nil {
		errs = append(errs, e.Err)
	}
	if e.sentinel != nil {
		errs = append(errs, e.sentinel)
	}
	return errs
}

// transientStatuses are those with which a proxy may respond for DynamoDB during an outage, in any format.
var transientStatuses = []int{
	http.StatusRequestTimeout, http.StatusTooManyRequests, http.StatusInternalServerError,
	http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout,
}

// otherServer returns err, or a refusal if the response did not come from DynamoDB.
func otherServer(table string, err error) error {
	if !errors.As(err, new(*smithy.DeserializationError)) || errors.Is(err, io.ErrUnexpectedEOF) { // a truncated response
		return err
	}
	if r, ok := errors.AsType[*awshttp.ResponseError](err); ok && slices.Contains(transientStatuses, r.HTTPStatusCode()) {
		return err
	}
	err = engine.Advise(sdkerr.Worded("it does not respond in JSON", err),
		engine.Fix("set AWS_ENDPOINT_URL_DYNAMODB, because AWS_ENDPOINT_URL applies to every service"))
	return &Error{
		Source: "dynamodb://" + table, Detail: "the server at its endpoint is not DynamoDB", Err: err, sentinel: engine.ErrNotDynamoDB, own: true,
		Cures: []guard.Cure{{Kind: engine.CureEndpoint}, {Kind: engine.CureCountInStore}},
	}
}

// withPolicy adds the fix to err, if DynamoDB has denied a request for the table.
func withPolicy(table *string, err error) error {
	if !sdkerr.IsTableDenial(err) {
		return err
	}
	return engine.Advise(sdkerr.TableDenial{Err: err, Table: *table}, sdkerr.DenialCure(err))
}

// errorCode returns the code of an error response, "" for any other error.
func errorCode(err error) string {
	if e, ok := errors.AsType[smithy.APIError](err); ok {
		return e.ErrorCode()
	}
	return ""
}

// isRefusedRequest reports whether DynamoDB denied a request, or found it invalid.
func isRefusedRequest(err error) bool {
	return errorCode(err) == "AccessDeniedException" || errorCode(err) == "ValidationException"
}

// explain finds out why DynamoDB rejected the update.
func (d *DynamoDB) explain(ctx context.Context, scope string, l layout, before counter, claim guard.Record, err error) error {
	var failed *types.ConditionalCheckFailedException
	var missing *types.ResourceNotFoundException
	switch {
	case errors.As(err, &missing):
		d.expireIdentity()
		if d.url != nil {
			return d.gone("table")
		}
		if d.where.ByARN() {
			return d.noTable(err)
		}
		return d.refuse(scope, err, "the table is gone"+d.where.InRegion(), makeTableCure(d.table), recreateCure(scope))
	case !errors.As(err, &failed):
		return fmt.Errorf("take a number of scope %s from table %s: %w", scope, d.table, err)
	}
	old, err2 := d.itemOfFailure(ctx, scope, failed)
	if err2 != nil {
		return errors.Join(err2, err)
	}
	if err := d.whyConditionFails(scope, old, before, claim); err != nil {
		return err
	}
	switch {
	case layoutOf(old) != l:
		return fmt.Errorf("take a number of scope %s from table %s: %w", scope, d.table, errOtherLayout)
	case l == exclusiveLayout:
		return errLeased
	}
	return fmt.Errorf("take a number of scope %s from table %s: the counter changed while it was read: %w", scope, d.table, err)
}

// itemOfFailure returns the item for which a condition failed.
func (d *DynamoDB) itemOfFailure(ctx context.Context, scope string, failed *types.ConditionalCheckFailedException) (map[string]types.AttributeValue, error) {
	if failed.Item != nil {
		return d.normalizeItem(scope, failed.Item), nil
	}
	return d.read(ctx, scope) // not every server returns it
}

// whyConditionFails returns why [DynamoDB.issueCondition] excludes a counter item, nil if it does not.
func (d *DynamoDB) whyConditionFails(scope string, item map[string]types.AttributeValue, before counter, claim guard.Record) error {
	if err := d.checkCounter(scope, item, before); err != nil {
		return err
	}
	switch n, err := strconv.ParseInt(digits(item[attrNumber]), 10, 64); {
	case err != nil:
		return d.refuse(scope, err, "the counter is not a number from 0 to 2^63-1", OtherScope)
	case n < before.last:
		return d.rolledBack(scope, wentBack(n, before.last))
	case text(item[attrIssuer]) == claim.Issuer.String() && n < claim.Number:
		return Behind(d.source(), n, claim)
	}
	return nil
}

// checkCounter refuses a counter item that can't be trusted.
func (d *DynamoDB) checkCounter(scope string, item map[string]types.AttributeValue, before counter) error {
	id := text(item[attrTableID])
	created := digits(item[attrTableCreated])
	is := text(item[attrIssuer])
	table, _ := d.identity()
	moved := len(item) > 0 && (id != table.id || created != table.created)
	if moved {
		d.expireIdentity() // the counter may have been reconciled in a table that this process has not seen
	}
	switch {
	case len(item) == 0 && d.url != nil:
		return d.gone("counter")
	case len(item) == 0:
		missing := NoCounter(d.source(), scope)
		missing.Detail += d.where.InRegion()
		return missing
	case table.replica && id != table.id:
		return d.refuse(scope, nil, fmt.Sprintf(
			"the counter is bound to table %s, and this one%s is %s, a replica of a global table: a counter issues numbers in one Region only. "+
				"Use that Region's endpoint, or move the counter here as if it had been restored",
			orNone(id), d.where.InRegion(), table.id), guard.Cure{Kind: engine.CureEndpoint}, reconcileCure(scope))
	case moved:
		return d.refuse(scope, nil, fmt.Sprintf(
			"the counter was created in table %s (created %s), and this one%s is %s (created %s): the table was restored or copied, so the counter may have been rolled back",
			orNone(id), orNone(created), d.where.InRegion(), orNone(table.id), table.created), reconcileCure(scope))
	case before != (counter{}) && is != before.issuer.String():
		return d.refuse(scope, nil, fmt.Sprintf("the counter was recreated: its issuer id changed from %s to %s", before.issuer, orNone(is)),
			recreateCure(scope))
	case is == "":
		return d.refuse(scope, nil, "the counter has no issuer id", reconcileCure(scope))
	}
	return nil
}

func (d *DynamoDB) refuse(scope string, err error, detail string, cures ...guard.Cure) error {
	return &Error{Source: d.source(), Scope: scope, Detail: detail, Cures: cures, Err: err, own: true}
}

func (d *DynamoDB) rolledBack(scope, detail string) error {
	return &Error{Source: d.source(), Scope: scope, Detail: detail, Cures: []guard.Cure{reconcileCure(scope)}, sentinel: engine.ErrRolledBack, own: true}
}

func orNone(s string) string {
	if s == "" {
		return "(none)"
	}
	return s
}
