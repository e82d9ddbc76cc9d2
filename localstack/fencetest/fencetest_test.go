package fencetest_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	dynamotypes "github.com/aws/aws-sdk-go-v2/service/dynamodb/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/localstack/fencetest"
	"github.com/s3fence/s3fence/s3store"
)

func TestMain(m *testing.M) { os.Exit(serverstest.Main(m)) }

// A userTest is a test that calls the package. It records what the package reports.
type userTest struct {
	testing.TB
	failure, log string
	cleanups     []func()
}

func (u *userTest) Fatalf(format string, args ...any) {
	u.failure = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func (u *userTest) Logf(format string, args ...any) { u.log += fmt.Sprintf(format, args...) }

func (u *userTest) Cleanup(f func()) { u.cleanups = append(u.cleanups, f) }

// runUserTest runs test and its clean-up.
func runUserTest(t *testing.T, test func(testing.TB)) *userTest {
	u := &userTest{TB: t}
	var done sync.WaitGroup
	done.Go(func() { test(u) })
	done.Wait()
	for _, cleanup := range slices.Backward(u.cleanups) {
		cleanup()
	}
	return u
}

// passes fails t unless test passes and its clean-up succeeds.
func passes(t *testing.T, test func(testing.TB)) {
	t.Helper()
	if u := runUserTest(t, test); u.failure != "" || u.log != "" {
		t.Fatal(u.failure, u.log)
	}
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// onEachStore runs test in parallel on each server that has S3.
func onEachStore(t *testing.T, test func(*testing.T, *servers.Server)) {
	t.Parallel()
	for name, server := range map[string]func(testing.TB) *servers.Server{
		"MinIO": serverstest.SharedMinIONoKMS, "moto": serverstest.SharedMoto, "LocalStack": serverstest.SharedLocalStack,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, server(t))
		})
	}
}

func wantNoBucket(t *testing.T, client *s3.Client, bucket string) {
	t.Helper()
	if _, err := client.HeadBucket(t.Context(), &s3.HeadBucketInput{Bucket: &bucket}); !errors.As(err, new(*types.NotFound)) {
		t.Errorf("the bucket remains: %v", err)
	}
}

// A scope needs a profile with time limits.
func TestBucket(t *testing.T) {
	onEachStore(t, func(t *testing.T, server *servers.Server) {
		for _, region := range []string{"us-east-1", "eu-west-1"} {
			if region != server.Region && strings.HasSuffix(t.Name(), "MinIO") {
				continue // it has one region
			}
			client := s3.New(serverstest.S3Client(server).Options(), func(o *s3.Options) { o.Region = region })
			var bucket string
			passes(t, func(u testing.TB) {
				bucket = fencetest.Bucket(u, client)
				g := s3store.New(client, bucket, nil).Guard(nil)
				check(u, front.Engine(g).CheckStore(t.Context(), true))
				counters := issuer.NewS3(s3store.New(client, bucket, nil), "")
				fencetest.SharedScope(u, client, counters, "reports", "s3://"+bucket)
				for n := range 2 {
					token, err := g.Issue(t.Context(), counters, "reports")
					check(u, err)
					_, err = g.Put(t.Context(), token, "report", guard.Bytes(fmt.Append(nil, n)), nil)
					check(u, err)
				}
			})
			wantNoBucket(t, client, bucket)
		}
	})
}

func TestProfileIsValidNowhereElse(t *testing.T) {
	t.Parallel()
	server := serverstest.SharedMinIONoKMS(t)
	client := serverstest.S3Client(server)
	bucket := fencetest.Bucket(t, client)
	other := fencetest.Bucket(t, client)
	const key = ".s3fence/profile.json"
	_, err := client.CopyObject(t.Context(), &s3.CopyObjectInput{Bucket: &other, Key: new(key), CopySource: new(bucket + "/" + key)})
	check(t, err)
	secondName := serverstest.S3Client(serverstest.At(server, strings.Replace(server.URL, "127.0.0.1", "localhost", 1)))
	for want, store := range map[string]*s3store.Store{
		"its profile is for the bucket " + bucket: s3store.New(client, other, nil),
		"but this one is localhost":               s3store.New(secondName, bucket, nil),
	} {
		if err := front.Engine(store.Guard(nil)).CheckStore(t.Context(), false); !errors.Is(err, guard.ErrStoreUnsafe) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want a refusal with %q", err, want)
		}
	}
	if p, err := front.Unseal(s3store.New(client, bucket, nil)).Profile(nil, "", nil)(t.Context()); err != nil || !p.Proven.IsZero() {
		t.Errorf("the profile is not assumed: %+v, %v", p, err)
	}
}

func TestBucketSuggestsPathStyle(t *testing.T) {
	for _, pathStyle := range []bool{false, true} {
		client := s3.New(s3.Options{
			Region: "us-east-1", BaseEndpoint: new("http://localhost:1"), UsePathStyle: pathStyle,
			HTTPClient: smithyhttp.ClientDoFunc(func(*http.Request) (*http.Response, error) {
				return &http.Response{StatusCode: http.StatusBadRequest, Body: io.NopCloser(strings.NewReader(""))}, nil
			}),
		})
		u := runUserTest(t, func(u testing.TB) { fencetest.Bucket(u, client) })
		if !strings.Contains(u.failure, "400") || strings.Contains(u.failure, "UsePathStyle") == pathStyle || len(u.cleanups) > 0 {
			t.Errorf("with UsePathStyle=%t: %s", pathStyle, u.failure)
		}
	}
}

func TestTable(t *testing.T) {
	t.Parallel()
	for name, server := range map[string]func(testing.TB) *servers.Server{"dynalite": serverstest.SharedDynalite, "moto": serverstest.SharedMoto} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			client := serverstest.DynamoDBClient(server(t))
			discovering := dynamodb.New(client.Options(), func(o *dynamodb.Options) {
				o.EndpointDiscovery.EnableEndpointDiscovery = aws.EndpointDiscoveryEnabled
				o.HTTPClient = smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
					if target := r.Header.Get("X-Amz-Target"); r.URL.Hostname() != "127.0.0.1" || strings.HasSuffix(target, "DescribeEndpoints") {
						t.Errorf("sent %s to %s", target, r.URL)
						return nil, errors.ErrUnsupported
					}
					return client.Options().HTTPClient.Do(r)
				})
			})
			var name string
			passes(t, func(u testing.TB) {
				table := fencetest.Table(u, discovering)
				name = table.Name()
				_, _, err := table.CreateScope(t.Context(), "reports")
				check(u, err)
				byName, err := issuer.OpenDynamoDB(t.Context(), client, name)
				check(u, err)
				if token, err := byName.Issue(t.Context(), "reports"); err != nil || token.Number() != 1 {
					t.Errorf("the first token is %v, %v", token, err)
				}
			})
			if _, err := client.DescribeTable(t.Context(), &dynamodb.DescribeTableInput{TableName: &name}); !errors.As(err, new(*dynamotypes.ResourceNotFoundException)) {
				t.Errorf("the table remains: %v", err)
			}
		})
	}
}
