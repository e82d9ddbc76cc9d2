package storefault

import (
	"net/http"
	"strings"
)

const signsAgain = "the client's transport signs requests again, and its signature can't carry "

// The texts about a transport that adds its own signature to time-limited requests.
const (
	// SignsAgainCause is for the error of a write.
	SignsAgainCause = signsAgain + "s3fence's time limit"
	// SignsAgainFix follows that cause.
	SignsAgainFix = "let the transport pass on unchanged any request whose query has X-Amz-Signature"
	// SignsAgain is what the store test reports for a check of time limits that the program's own client has spoiled.
	// Unlike SignsAgainCause, it says "a time limit".
	SignsAgain = "not tried, since " + signsAgain + "a time limit: " + SignsAgainFix
)

// SignedAgain reports whether the client's transport has signed a time-limited request again. resp is the response,
// or nil. Such a request reaches the transport with its signature in the query, and without one in a header.
func SignedAgain(resp *http.Response) bool {
	return resp != nil && resp.Request != nil && strings.HasPrefix(resp.Request.Header.Get("Authorization"), "AWS")
}
