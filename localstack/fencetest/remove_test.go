package fencetest_test

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/localstack/fencetest"
)

var oddKeys = []string{
	"q", "q/x", "marker/", "a b+c", "100%", "%41", "a?b#c&d=e", "<&>\"'", "ü日本", "tab\t", " edge ", `back\slash`,
}

func put(t testing.TB, client *s3.Client, bucket, key string) {
	t.Helper()
	_, err := client.PutObject(t.Context(), &s3.PutObjectInput{Bucket: &bucket, Key: &key, Body: strings.NewReader("")})
	check(t, err)
}

func TestRemovalOfEveryKindOfContent(t *testing.T) {
	onEachStore(t, func(t *testing.T, server *servers.Server) {
		client := serverstest.S3Client(server)
		keys := oddKeys
		if !strings.HasSuffix(t.Name(), "moto") { // it can't store the first of these, or list versions after the last
			keys = slices.Concat(keys, []string{"line\nfeed", "return\r", "control\x01"})
		}
		for _, versioned := range []bool{false, true} {
			var bucket string
			passes(t, func(u testing.TB) {
				bucket = fencetest.Bucket(u, client)
				for _, key := range keys {
					put(u, client, bucket, key)
				}
				if versioned {
					serverstest.KeepVersions(u, server, bucket)
					for _, key := range keys {
						put(u, client, bucket, key)
						_, err := client.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: &bucket, Key: &key})
						check(u, err)
					}
				}
				for _, key := range []string{"upload", "upload", "up load+100%41ü"} {
					_, err := client.CreateMultipartUpload(t.Context(), &s3.CreateMultipartUploadInput{Bucket: &bucket, Key: &key})
					check(u, err)
				}
			})
			wantNoBucket(t, client, bucket)
		}
	})
}

func TestRemovalOfSeveralPages(t *testing.T) {
	tier.Second(t)
	onEachStore(t, func(t *testing.T, server *servers.Server) {
		client := serverstest.S3Client(server)
		var bucket string
		passes(t, func(u testing.TB) {
			bucket = fencetest.Bucket(u, client)
			for n := range 1010 {
				put(u, client, bucket, fmt.Sprint(n))
			}
		})
		wantNoBucket(t, client, bucket)
	})
}

// A failed clean-up is logged, does not fail the test, and ends.
func TestFailedRemoval(t *testing.T) {
	t.Parallel()
	s3Client := serverstest.S3Client(serverstest.SharedMinIONoKMS(t))
	dynamoClient := serverstest.DynamoDBClient(serverstest.SharedDynalite(t))
	for want, fault := range map[string]smithyhttp.ClientDoFunc{
		"the server has stopped": func(*http.Request) (*http.Response, error) { return nil, errors.New("the server has stopped") },
		"still lists": func(r *http.Request) (*http.Response, error) {
			if r.Method == http.MethodDelete {
				return &http.Response{StatusCode: http.StatusNoContent, Body: http.NoBody}, nil
			}
			return s3Client.Options().HTTPClient.Do(r)
		},
	} {
		var ended atomic.Bool
		faulty := smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
			if ended.Load() {
				return fault(r)
			}
			return s3Client.Options().HTTPClient.Do(r)
		})
		u := runUserTest(t, func(u testing.TB) {
			fencetest.Bucket(u, s3.New(s3Client.Options(), func(o *s3.Options) {
				o.HTTPClient = faulty
				o.RetryMaxAttempts = 1
			}))
			fencetest.Table(u, dynamodb.New(dynamoClient.Options(), func(o *dynamodb.Options) {
				o.HTTPClient = faulty
				o.RetryMaxAttempts = 1
			}))
			ended.Store(true)
		})
		if u.failure != "" || !strings.Contains(u.log, "was not removed") || !strings.Contains(u.log, want) {
			t.Errorf("the failure is %q and the log %q, want a log with %q", u.failure, u.log, want)
		}
	}
}
