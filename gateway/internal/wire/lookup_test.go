package wire

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
)

// A key that Lookup does not vouch for, or that has no secret, verifies nothing. The header is one
// whose tab this signer keeps.
func TestLookup(t *testing.T) {
	for _, tt := range []struct {
		secret       string
		found, valid bool
	}{{"secret", true, true}, {"secret", false, false}, {"", true, false}} {
		v := &Verifier{Lookup: func(context.Context, string) (Key, bool) { return Key{Access: "ROTATED", Secret: tt.secret}, tt.found }}
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost/bucket/key", nil)
		r.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
		r.Header.Set("X-Amz-Meta-Note", "a\tb  c")
		if err := v4.NewSigner().SignHTTP(t.Context(), aws.Credentials{AccessKeyID: "ROTATED", SecretAccessKey: tt.secret}, r, "UNSIGNED-PAYLOAD", "s3", "eu-west-1", time.Now()); err != nil {
			t.Fatal(err)
		}
		if _, err := v.Verify(r); (err == nil) != tt.valid {
			t.Errorf("%+v: %v", tt, err)
		}
	}
}
