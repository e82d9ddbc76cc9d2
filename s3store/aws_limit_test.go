package s3store

import (
	"io"
	"net/http"
	"strings"
	"testing"

	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// A completion's 200 can take minutes to end. If that were read ahead too, a cancellation in this time
// would reset a connection that other requests share.
func TestOnlyRefusalsAreReadAhead(t *testing.T) {
	for status, want := range map[int]bool{http.StatusOK: false, http.StatusBadRequest: true, http.StatusServiceUnavailable: true} {
		body := strings.NewReader("answer")
		c := limitClient{next: smithyhttp.ClientDoFunc(func(*http.Request) (*http.Response, error) {
			return &http.Response{StatusCode: status, Body: io.NopCloser(body)}, nil
		})}
		resp, err := c.send(&http.Request{})
		if err != nil {
			t.Fatal(err)
		}
		ahead := body.Len() == 0
		if text, err := io.ReadAll(resp.Body); err != nil || string(text) != "answer" || ahead != want {
			t.Errorf("%d: %q, %v; read ahead: %t", status, text, err, ahead)
		}
	}
}
