package connect

import (
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/site"
)

const describedTable = `{"Table": {"CreationDateTime": 1, "KeySchema": [{"AttributeName": "scope", "KeyType": "HASH"}, {"AttributeName": "item", "KeyType": "RANGE"}]}}`

// The issuer ends a silent attempt within seconds, but the command goes on for minutes.
func TestASilentDynamoDBIsOutlasted(t *testing.T) {
	for _, tt := range []struct {
		silence, retryBudget time.Duration
		want                 error
	}{
		{8 * time.Minute, 0, nil},
		{15 * time.Minute, 0, engine.ErrSilent},
		{15 * time.Minute, 10 * time.Minute, nil},
		{time.Hour, 10 * time.Minute, engine.ErrSilent},
	} {
		synctest.Test(t, func(t *testing.T) {
			log := slog.New(slog.DiscardHandler)
			back := time.Now().Add(tt.silence)
			c := &Clients{Log: log, RetryBudget: site.NewRetryBudget(log), cfg: &aws.Config{
				Region: "us-east-1", BaseEndpoint: new("http://127.0.0.1:1"), Credentials: aws.AnonymousCredentials{},
				HTTPClient: smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
					select {
					case <-r.Context().Done():
						return nil, r.Context().Err()
					case <-time.After(time.Until(back)):
						return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(describedTable))}, nil
					}
				}),
			}}
			c.RetryBudget.PerOutage(tt.retryBudget)
			client, err := c.DynamoDB(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if _, err := issuer.OpenDynamoDB(t.Context(), client, "fences"); !errors.Is(err, tt.want) {
				t.Errorf("silent for %v, with a patience of %v: %v", tt.silence, tt.retryBudget, err)
			}
		})
	}
}

func TestThrottlingIsOutlasted(t *testing.T) {
	for throttling, succeeds := range map[time.Duration]bool{100 * time.Second: true, time.Hour: false} {
		synctest.Test(t, func(t *testing.T) {
			end := time.Now().Add(throttling)
			c := &Clients{Log: slog.New(slog.DiscardHandler), cfg: &aws.Config{
				Region: "us-east-1", BaseEndpoint: new("http://127.0.0.1:1"), Credentials: aws.AnonymousCredentials{},
				HTTPClient: smithyhttp.ClientDoFunc(func(*http.Request) (*http.Response, error) {
					if time.Now().Before(end) {
						const body = `{"__type":"com.amazonaws.dynamodb.v20120810#ProvisionedThroughputExceededException"}`
						return &http.Response{StatusCode: http.StatusBadRequest, Body: io.NopCloser(strings.NewReader(body))}, nil
					}
					return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(`{"Table": {}}`))}, nil
				}),
			}}
			client, err := c.DynamoDB(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			_, err = client.DescribeTable(t.Context(), &dynamodb.DescribeTableInput{TableName: new("fences")})
			if (err == nil) != succeeds || (err != nil && !strings.Contains(err.Error(), "ProvisionedThroughputExceeded")) {
				t.Errorf("throttled for %v: %v", throttling, err)
			}
			if errors.Is(err, pool.ErrGaveUp) == succeeds { // otherwise a write would repeat the whole call
				t.Errorf("throttled for %v: %v, want an end of all retries", throttling, err)
			}
		})
	}
}

func TestASilentDynamoDBIsReportedOncePerOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logged strings.Builder
		var back time.Time
		c := &Clients{Log: slog.New(slog.NewTextHandler(&logged, nil)), cfg: &aws.Config{
			Region: "us-east-1", BaseEndpoint: new("http://127.0.0.1:1"), Credentials: aws.AnonymousCredentials{},
			HTTPClient: smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
				if time.Now().Before(back) {
					<-r.Context().Done()
					return nil, r.Context().Err()
				}
				return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(describedTable))}, nil
			}),
		}}
		client, err := c.DynamoDB(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, tt := range []struct {
			silence  time.Duration
			warnings int
		}{{time.Second, 0}, {time.Second, 0}, {12 * time.Second, 1}, {5 * time.Minute, 1}} {
			logged.Reset()
			back = time.Now().Add(tt.silence)
			if _, err := issuer.OpenDynamoDB(t.Context(), client, "fences"); err != nil {
				t.Fatal(err)
			}
			if strings.Count(logged.String(), "DynamoDB does not respond") != tt.warnings {
				t.Errorf("silent for %v: got %q, want %d warnings", tt.silence, logged.String(), tt.warnings)
			}
		}
	})
}
