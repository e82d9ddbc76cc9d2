package gateway

// If the store rejects a request for a reason of its own, the program gets the store's status and error code, as it
// would without s3fence. The request does not count as refused.

import (
	"errors"
	"net/http"
	"regexp"
	"slices"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/gateway/internal/calls"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
)

// storeResponse returns the store's response in err, or the zero value if there is none.
func storeResponse(err error) sdkerr.Response {
	if resp, ok := errors.AsType[*sdkerr.Response](err); ok {
		return *resp
	}
	return sdkerr.Response{}
}

// isRejection reports whether a status blames the request, as opposed to a failure of the store.
func isRejection(status int) bool { return status/100 == 4 || status == http.StatusNotImplemented }

// namesCondition matches the message of a store that lacks conditional writes.
var namesCondition = regexp.MustCompile(`(?i)if-(none-)?match|conditional`)

// withoutLackOfFeature returns the store's own error if the Guard has refused a write only because the store lacks a
// feature, such as an encryption. The refusal stays if that feature is the Guard's condition.
func withoutLackOfFeature(err error) error {
	why, _ := errors.AsType[*guard.Refusal](err)
	resp := storeResponse(err)
	if why == nil || !errors.Is(why.Cause, engine.ErrLacksFeature) || resp.Status == 0 || namesCondition.MatchString(resp.Message) {
		return err
	}
	return why.Err
}

// conditionConflicts are the codes of a 409 that the Guard's condition may have caused.
var conditionConflicts = []string{"", "Conflict", "ConditionalRequestConflict", "ConcurrentModification"}

// causedByGuard reports whether the store has rejected a write because of the Guard's own condition or time limit.
func causedByGuard(err error) bool {
	conflict := errors.Is(err, engine.ErrConflict) && slices.Contains(conditionConflicts, storeResponse(err).Code)
	return conflict || errors.Is(err, engine.ErrExpired) || errors.Is(err, engine.ErrNotYetValid)
}

// vagueCodes name no cause. The gateway's own code says more, such as whether the write
// may have been applied.
var vagueCodes = []string{
	"", "UnknownError", "Forbidden", "NotFound", "InternalError", "InternalServerError", "BadGateway", "ServiceUnavailable", "SlowDown", "GatewayTimeout",
}

// takeFromStore gives r the status and the code of the store's own error in err, such as InvalidPart or
// XMinioStorageFull. Programs and people act on those.
func (r *refusal) takeFromStore(err error) {
	resp := storeResponse(err)
	switch {
	case r.guarded || lateness(err) != "" || causedByGuard(err):
		return
	case isRejection(resp.Status) && !calls.InDoubt(err):
		r.status = resp.Status
	case resp.Status == http.StatusInsufficientStorage: // SDKs would retry our status, and send the body in vain
		r.status = resp.Status
	case resp.Status >= http.StatusInternalServerError && r.status >= http.StatusInternalServerError:
		// Our status says whether the write may have been applied.
	case resp.Status/100 == 3 && errors.Is(err, engine.ErrRejected):
		// A client that followed the redirect would bypass the gateway.
	default:
		return
	}
	if !slices.Contains(vagueCodes, resp.Code) {
		r.code = resp.Code
	}
}
