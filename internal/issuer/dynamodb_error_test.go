package issuer

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
)

func TestProxyDuringAnOutageIsNotAnotherServer(t *testing.T) {
	for status, other := range map[int]bool{408: false, 409: true, 429: false, 500: false, 501: true, 502: false, 503: false, 504: false, 505: true} {
		err := otherServer("fences", &awshttp.ResponseError{ResponseError: &smithyhttp.ResponseError{
			Response: &smithyhttp.Response{Response: &http.Response{StatusCode: status}}, Err: &smithy.DeserializationError{Err: errLost},
		}})
		if errors.Is(err, engine.ErrNotDynamoDB) != other {
			t.Errorf("status %d: %v", status, err)
		}
	}
}

func TestDenialKeepsItsCauseAndNamesTheTable(t *testing.T) {
	f := newRegionalTable()
	f.writeErr = &smithy.OperationError{ServiceID: "DynamoDB", Err: &smithy.GenericAPIError{Code: "AccessDeniedException"}}
	_, err := f.open(t, "fences").Issue(t.Context(), "nightly")
	if denial, _ := errors.AsType[sdkerr.TableDenial](err); denial.Table != "fences" || denial.Err != f.writeErr {
		t.Errorf("%v has the table %q and the cause %v", err, denial.Table, denial.Err)
	}
}

func TestDeletedTableIsRefusedAsItWasNamed(t *testing.T) {
	for table, says := range map[string]string{"fences": "the table is gone in Region eu-west-1", regionalARN: "check the ARN"} {
		f := newRegionalTable()
		f.writeErr = &types.ResourceNotFoundException{}
		d := f.open(t, table)
		_, issueErr := d.Issue(t.Context(), "nightly")
		_, swapErr := d.SwapLease(t.Context(), "nightly", guard.WriteID{}, LeaseRecord{Owner: "web1"}, guard.Record{})
		for _, err := range []error{issueErr, swapErr} {
			if !errors.Is(err, guard.ErrIssuerRefuses) || !strings.Contains(err.Error(), says) {
				t.Errorf("got %v, want a refusal that says %q", err, says)
			}
		}
	}
}

func TestMissingCounterNamesTheRegion(t *testing.T) {
	f := newRegionalTable()
	f.item = nil
	_, err := f.open(t, "fences").Issue(t.Context(), "nightly")
	wantRefused(t, err, "it has no counter in Region eu-west-1")
}

func TestRolledBackTableIsRecognizable(t *testing.T) {
	f := newFakeTable()
	d := open(t, f)
	if _, err := d.Issue(t.Context(), "nightly"); err != nil {
		t.Fatal(err)
	}
	f.item[attrNumber] = num("3")
	_, err := d.Issue(t.Context(), "nightly")
	if e, ok := errors.AsType[*Error](err); !ok || !e.own || !errors.Is(err, engine.ErrRolledBack) {
		t.Errorf("%#v", err)
	}
}
