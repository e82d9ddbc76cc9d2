package gateway

import (
	"net/http"
	"os"
	"regexp"
	"testing"

	"github.com/s3fence/s3fence/guard"
)

// SDKs retry a 500, which says that the write may have landed. Only one reason means that.
func TestEveryReasonHasItsAnswer(t *testing.T) {
	source, err := os.ReadFile("../../guard/errors.go")
	if err != nil {
		t.Fatal(err)
	}
	reasons := regexp.MustCompile(`Reason = "(.+)"`).FindAllSubmatch(source, -1)
	if len(reasons) < 16 {
		t.Fatalf("only %d reasons were found", len(reasons))
	}
	for _, m := range reasons {
		reason := guard.Reason(m[1])
		switch status := new(Gateway).toS3Error(&guard.Refusal{Reason: reason}).status; {
		case reason == guard.ErrOutcomeUnknown && status == http.StatusInternalServerError:
		case reason == guard.ErrLeaseHeld && status == http.StatusServiceUnavailable:
		case reason != guard.ErrOutcomeUnknown && status/100 == 4:
		default:
			t.Errorf("%s gets %d", string(reason), status)
		}
	}
}
