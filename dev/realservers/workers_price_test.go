package realservers

import (
	"cmp"
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/base/dynamo"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/bubble"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// requestPrices are in dollars for a million requests in us-east-1.
var requestPrices = map[string]float64{"PUT": 5, "DELETE": 0, "GET": 0.4, "HEAD": 0.4, "UpdateItem": 0.625, "GetItem": 0.125}

// An event of a warm process takes at most six round trips, and a million cost under $8, even if each of them reads
// the fence. The handler's own read of its input is not counted. With -v, the test prints the figures.
func TestPriceOfAChange(t *testing.T) {
	t.Parallel()
	m := newMirror(t, false)
	m.deploy(putBytes).mirrors("first", contentA, engine.Created)
	slow := bubble.Client{Outside: bubble.Outside(t), Arrives: func(r *http.Request) {
		// On a busy machine, a fence that is read before the HEAD could have too early a date, and be read again.
		if strings.Contains(r.URL.Path, "/.s3fence/") {
			time.Sleep(bubble.RoundTrip / 100)
		}
	}}
	now := time.Now()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(now))   // MinIO checks the date of a signature
		defer time.Sleep(time.Minute) // a bubble must end empty
		client := s3.New(serverstest.S3Client(m.minio).Options(), func(o *s3.Options) { o.HTTPClient = slow })
		db := dynamodb.New(serverstest.DynamoDBClient(m.dynalite).Options(), func(o *dynamodb.Options) { o.HTTPClient = slow })
		table, err := issuer.AttachDynamoDB(db, dynamo.Of(m.table).ARN)
		if err != nil {
			t.Fatal(err)
		}
		w, err := s3fence.NewWorker(client, m.url("out/"), &s3fence.WorkerOptions{Issuer: table})
		if err != nil {
			t.Fatal(err)
		}
		deliver := func(name string, data []byte) {
			_, err := w.S3Changes(m.url("in/"), func(ctx context.Context, job *s3fence.Job, _, _ string) (err error) {
				if data == nil {
					_, err = job.Delete(ctx, "out/"+name, nil)
				} else {
					_, err = putBytes(ctx, job, "out/"+name, data)
				}
				return err
			})(t.Context(), m.notification(name))
			if err != nil {
				t.Fatal(err)
			}
		}
		deliver("cold", contentA)
		for _, tt := range []struct {
			name, commit string
			data         []byte
		}{
			{"a new key", "PUT", contentA},
			{"other content", "PUT", contentB},
			{"identical content", "PUT", contentB},
			{"a delete", "DELETE", nil},
			{"a deleted key", "PUT", contentB},
		} {
			time.Sleep(5 * time.Second) // so that the fence is read again
			m.s3.ClearRequests()
			m.tables.ClearRequests()
			begun := time.Now()
			deliver("k", tt.data)
			trips := int(time.Since(begun) / bubble.RoundTrip)
			time.Sleep(20 * bubble.RoundTrip) // for requests in the background
			requests := make(map[string]int)
			dollars := 0.0
			for _, q := range append(m.s3.Requests(), m.tables.Requests()...) {
				kind := cmp.Or(q.Op, q.Method)
				price, known := requestPrices[kind]
				if !known || (q.Op == "" && q.Key == "") {
					t.Errorf("%s: an unexpected request: %s %s", tt.name, kind, q.Path)
				}
				requests[kind]++
				dollars += price
			}
			t.Logf("%s: %d round trips, $%.2f for a million times %v", tt.name, trips, dollars, requests)
			if trips > 6 || dollars >= 8 || requests[tt.commit] != 1 {
				t.Errorf("%s: want at most 6 round trips, under $8, and one %s", tt.name, tt.commit)
			}
		}
	})
}
