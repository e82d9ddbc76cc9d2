package connect

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/s3store"
)

// The clock stands still and the SDK's random id is left out, so only the secret can change a signature.
func TestANewSecretUnderTheSameID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		var secret, signature string
		c := &Clients{Log: slog.New(slog.DiscardHandler), cfg: &aws.Config{
			Region: "us-east-1", BaseEndpoint: new("http://127.0.0.1:1"), RetryMaxAttempts: 1,
			Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
				return aws.Credentials{AccessKeyID: "user", SecretAccessKey: secret}, nil
			}),
			HTTPClient: smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
				signature = cmp.Or(r.Header.Get("Authorization"), r.URL.Query().Get("X-Amz-Signature"))
				return nil, errors.New("not sent")
			}),
		}}
		c.cfg.APIOptions = append(c.cfg.APIOptions, smithyhttp.SetHeaderValue("Amz-Sdk-Invocation-Id", "same"))
		client, err := c.S3(ctx)
		if err != nil {
			t.Fatal(err)
		}
		table, err := c.DynamoDB(ctx)
		if err != nil {
			t.Fatal(err)
		}
		store := front.Unseal(s3store.New(client, "bucket", nil))
		forwarder := s3store.NewForwarder(client, "bucket", nil)
		limit := engine.Limit{From: time.Now(), For: time.Minute}
		for name, send := range map[string]func(){
			"a read":             func() { store.Head(ctx, "k", engine.HeadOptions{}) },
			"a limited write":    func() { store.DeleteWithin(ctx, "k", engine.DeleteRequest{Limit: limit}) },
			"a forwarded read":   func() { forwarder.RoundTrip(httptest.NewRequest(http.MethodGet, "/k", nil)) },
			"a forwarded change": func() { forwarder.Within(httptest.NewRequest(http.MethodDelete, "/k?tagging", nil), limit) },
			"DynamoDB":           func() { table.ListTables(ctx, &dynamodb.ListTablesInput{}) },
		} {
			var got []string
			for _, secret = range []string{"old", "old", "new"} {
				send()
				got = append(got, signature)
			}
			if got[0] != got[1] || got[1] == got[2] {
				t.Errorf("%s is signed with %q", name, got)
			}
		}
	})
}
