package issuer_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
)

// anyAnswer has the fields of every operation's answer.
const anyAnswer = `{
	"Table": {"TableStatus": "ACTIVE", "CreationDateTime": 1, "KeySchema": [{"AttributeName": "scope", "KeyType": "HASH"}, {"AttributeName": "item", "KeyType": "RANGE"}]},
	"Attributes": {"issuer": {"S": "8c1d0f2ab64e97d3"}, "number": {"N": "1"}},
	"Item": {"issuer": {"S": "8c1d0f2ab64e97d3"}, "number": {"N": "1"}}}`

// clientOf returns a client that reaches serve only through its own HTTP client.
func clientOf(t *testing.T, serve http.HandlerFunc) *dynamodb.Client {
	server := httptest.NewTestServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		serve(w, r)
	}))
	return dynamodb.New(dynamodb.Options{
		Region: "us-east-1", BaseEndpoint: aws.String("http://127.0.0.1:1"), Credentials: aws.AnonymousCredentials{},
		HTTPClient: server.Client(),
	})
}

var silences = map[string]http.HandlerFunc{
	"no answer": func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
	"half an answer": func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, anyAnswer[:20])
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	},
}

// The first attempt of each call meets silence.
func TestDynamoDBRetriesASilentAttempt(t *testing.T) {
	for name, silence := range silences {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
				defer cancel()
				operations := strings.Fields("CreateTable DescribeTable PutItem UpdateItem GetItem Scan Query DescribeTimeToLive UpdateTimeToLive")
				var waited sync.Map
				var asked atomic.Bool
				client := clientOf(t, func(w http.ResponseWriter, r *http.Request) {
					_, operation, _ := strings.Cut(r.Header.Get("X-Amz-Target"), ".")
					if !strings.HasPrefix(r.Header.Get("Amz-Sdk-Request"), "attempt=1;") {
						if !asked.Swap(true) {
							http.Error(w, `{"__type": "ResourceNotFoundException"}`, http.StatusBadRequest)
							return
						}
						io.WriteString(w, anyAnswer)
						return
					}
					start := time.Now()
					silence(w, r)
					waited.Store(operation, time.Since(start))
				})
				d, _, err := issuer.InitDynamoDB(ctx, client, "fences")
				if err != nil {
					t.Fatal(err)
				}
				if _, _, err := d.CreateScope(ctx, "nightly"); err != nil {
					t.Error(err)
				}
				if _, err := d.Issue(ctx, "nightly"); err != nil {
					t.Error(err)
				}
				if _, err := d.Reconcile(ctx, "nightly", issuer.ReconcileOptions{AtLeast: 5}); err != nil {
					t.Error(err)
				}
				for _, err := range private.Lookup[engine.WorkerTable](d).Items(ctx, engine.ItemKey{Scope: "nightly", Name: "key#"}) {
					t.Error(err)
				}
				for _, err := range d.Scopes(ctx) {
					t.Error(err)
				}
				synctest.Wait()
				for _, operation := range operations {
					if got, _ := waited.Load(operation); got != 5*time.Second {
						t.Errorf("%s was ended after %v", operation, got)
					}
				}
			})
		})
	}
}

func TestDynamoDBStaysSilent(t *testing.T) {
	for name, silence := range silences {
		synctest.Test(t, func(t *testing.T) {
			for deadline, want := range map[time.Duration]error{time.Second: context.DeadlineExceeded, 2 * time.Minute: engine.ErrSilent} {
				ctx, cancel := context.WithTimeout(t.Context(), deadline)
				_, err := issuer.OpenDynamoDB(ctx, clientOf(t, silence), "fences")
				cancel()
				if !errors.Is(err, want) || errors.Is(err, guard.ErrIssuerRefuses) || errors.Is(err, context.Canceled) {
					t.Errorf("%s, with a deadline of %v: %v", name, deadline, err)
				}
			}
		})
	}
}

// If the deadline ends a call between two attempts, the SDK reports only the deadline.
func TestDynamoDBThrottles(t *testing.T) {
	for _, deadline := range []time.Duration{time.Nanosecond, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), deadline)
			defer cancel()
			_, err := issuer.OpenDynamoDB(ctx, clientOf(t, func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(http.StatusBadRequest)
				io.WriteString(w, `{"__type": "com.amazon.coral.availability#ThrottlingException"}`)
			}), "fences")
			if _, advised := errors.AsType[engine.GoAdvice](err); !advised || !strings.Contains(err.Error(), "DynamoDB is throttling") {
				t.Errorf("with a deadline of %v: %v", deadline, err)
			}
		})
	}
}

func TestDynamoDBIsSlowButNotSilent(t *testing.T) {
	for name, serve := range map[string]http.HandlerFunc{
		"every answer is late": func(w http.ResponseWriter, _ *http.Request) {
			time.Sleep(15 * time.Second)
			io.WriteString(w, anyAnswer)
		},
		"the answer trickles": func(w http.ResponseWriter, _ *http.Request) {
			for piece := range slices.Chunk([]byte(anyAnswer), 25) {
				time.Sleep(4 * time.Second)
				w.Write(piece)
				w.(http.Flusher).Flush()
			}
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			if _, err := issuer.OpenDynamoDB(t.Context(), clientOf(t, serve), "fences"); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

func TestDynamoDBWithoutRetriesWaitsAMinute(t *testing.T) {
	for name, off := range map[string]func(*dynamodb.Options){
		"no retryer":  func(o *dynamodb.Options) { o.Retryer = aws.NopRetryer{} },
		"one attempt": func(o *dynamodb.Options) { o.RetryMaxAttempts = 1 },
	} {
		synctest.Test(t, func(t *testing.T) {
			begun := time.Now()
			_, err := issuer.OpenDynamoDB(t.Context(), dynamodb.New(clientOf(t, silences["no answer"]).Options(), off), "fences")
			if took := time.Since(begun); !errors.Is(err, engine.ErrSilent) || took != time.Minute {
				t.Errorf("%s: %v after %v", name, err, took)
			}
		})
	}
}

// Only a call that times out without any response points to the network, also in a process that has reached the
// table before.
func TestDynamoDBMayBeUnreachable(t *testing.T) {
	slowAndFailing := func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.Header.Get("Amz-Sdk-Request"), "attempt=1;") {
			<-r.Context().Done()
		}
		http.Error(w, `{"__type": "InternalServerError"}`, http.StatusInternalServerError)
	}
	for name, c := range map[string]struct {
		serve   http.HandlerFunc
		timeout time.Duration
		want    bool
	}{
		"during the first attempt": {silences["no answer"], 2 * time.Second, true},
		"between two attempts":     {silences["no answer"], 5*time.Second + 1, true},
		"after the last attempt":   {silences["no answer"], time.Hour, true},
		"before the first attempt": {silences["no answer"], 0, false},
		"during a response":        {silences["half an answer"], 2 * time.Second, false},
		"after a response":         {slowAndFailing, 4 * time.Second, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var opened atomic.Bool
			client := clientOf(t, func(w http.ResponseWriter, r *http.Request) {
				if opened.Swap(true) {
					c.serve(w, r)
					return
				}
				io.WriteString(w, anyAnswer)
			})
			d, err := issuer.OpenDynamoDB(t.Context(), client, "fences")
			if err != nil {
				t.Fatal(err)
			}
			limited := func() context.Context {
				ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
				t.Cleanup(cancel)
				return ctx
			}
			_, warm := d.IssueFor(limited(), "nightly", "event")
			_, cold := issuer.OpenDynamoDB(limited(), client, "fences")
			for _, err := range []error{warm, cold} {
				if err == nil || strings.Contains(err.Error(), "VPC endpoint") != c.want {
					t.Errorf("%s: %v", name, err)
				}
			}
		})
	}
}
