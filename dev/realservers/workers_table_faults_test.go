package realservers

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws/ratelimit"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/dynamo"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// counterItem returns the item of the scope's counter.
func (m *mirror) counterItem() map[string]types.AttributeValue {
	m.Helper()
	out, err := serverstest.DynamoDBClient(m.dynalite).Scan(m.Context(), &dynamodb.ScanInput{TableName: new(m.table.Name()), ConsistentRead: new(true)})
	m.check(err)
	for _, item := range out.Items {
		if strings.HasPrefix(item["item"].(*types.AttributeValueMemberS).Value, "counter") {
			return item
		}
	}
	m.Fatal("the table has no counter")
	return nil
}

func (m *mirror) restore(item map[string]types.AttributeValue) {
	m.Helper()
	_, err := serverstest.DynamoDBClient(m.dynalite).PutItem(m.Context(), &dynamodb.PutItemInput{TableName: new(m.table.Name()), Item: item})
	m.check(err)
}

func TestWarmWorkerKeepsRefusingARolledBackCounter(t *testing.T) {
	t.Parallel()
	for name, lostFirst := range map[string]bool{"replaced": false, "lost and then restored": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newMirror(t, false)
			warm := m.deploy(putBytes)
			warm.mirrors("k", contentA, guard.Created)
			backup := m.counterItem()
			for range 3 {
				warm.mirrors("k", contentB, guard.Replaced)
			}
			m.store("in/other", contentA)
			if lostFirst {
				m.restore(map[string]types.AttributeValue{"scope": backup["scope"], "item": backup["item"]})
				if _, err := warm.deliver("other"); !errors.Is(err, guard.ErrIssuerRefuses) {
					t.Fatalf("an event without a counter: %v", err)
				}
			}
			m.restore(backup)
			cold := m.process(putBytes)
			for n := range 6 {
				if outcome, err := warm.deliver("other"); !errors.Is(err, guard.ErrIssuerRefuses) || !strings.Contains(err.Error(), "rolled back") {
					t.Fatalf("event %d after the rollback: %q, %v", n, outcome, err)
				}
				cold.mirrors("elsewhere", nil, guard.Removed)
			}
		})
	}
}

// throttledProcess returns a process whose client has used up its retry quota. DynamoDB throttles each request for
// whose body throttles returns true.
func (m *mirror) throttledProcess(throttles func(body []byte) bool) *function {
	m.Helper()
	o := serverstest.DynamoDBClient(m.dynalite).Options()
	o.Retryer = retry.NewStandard(func(o *retry.StandardOptions) { o.RateLimiter = ratelimit.NewTokenRateLimit(0) })
	next := o.HTTPClient
	o.HTTPClient = smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return nil, err
		}
		if throttles(body) {
			const response = `{"__type": "com.amazonaws.dynamodb.v20120810#ProvisionedThroughputExceededException", "message": "slow down"}`
			return &http.Response{StatusCode: http.StatusBadRequest, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(response))}, nil
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		return next.Do(r)
	})
	table, err := issuer.AttachDynamoDB(dynamodb.New(o), dynamo.Of(m.table).ARN)
	m.check(err)
	return m.processWith(serverstest.S3Client(m.minio), table, putBytes)
}

func TestThrottledWorker(t *testing.T) {
	t.Parallel()
	m := newMirror(t, false)
	other := m.deploy(putBytes)

	var releases atomic.Int64
	m.throttledProcess(func(body []byte) bool {
		return bytes.Contains(body, []byte("REMOVE #name")) && releases.Add(1) <= 2
	}).mirrors("k", nil, guard.Removed)
	other.mirrors("k", contentA, guard.Created)
	if n := releases.Load(); n != 3 {
		t.Errorf("the release was sent %d times, want 3", n)
	}

	_, err := m.throttledProcess(func(body []byte) bool { return bytes.Contains(body, []byte("ADD #number")) }).deliver("k")
	if err == nil || !strings.Contains(err.Error(), "DynamoDB is throttling") || !strings.Contains(err.Error(), "MaximumConcurrency") {
		t.Errorf("a throttled request for a token: %v", err)
	}
}
