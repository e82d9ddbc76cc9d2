package main

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/testhelp/bubble"
	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/vouched"
	"github.com/s3fence/s3fence/s3store"
)

// A tableJob runs commands on MinIO and dynalite from a bubble.
type tableJob struct {
	*testing.T
	minio, table *servers.Server
	via          bubble.Client
	stdout       io.Writer
	env          map[string]string
	store        *s3.Client // nil for a client with the endpoint of minio
}

// run returns the command's exit code.
func (j tableJob) run(args ...string) int {
	a := newApp(strings.NewReader(""), j.stdout, j.Output(), func(name string) string { return j.env[name] })
	a.adapt = func(s *site.Site) {
		store := s3.New(serverstest.S3Client(j.minio).Options(), func(o *s3.Options) { o.HTTPClient = j.via })
		table := dynamodb.New(serverstest.DynamoDBClient(j.table).Options(), func(o *dynamodb.Options) { o.HTTPClient = j.via })
		s.Bucket = func(_ context.Context, name string) (site.Bucket, error) {
			return site.Remote(cmp.Or(j.store, store), name, nil)
		}
		s.DynamoDB = func(context.Context, string) (*dynamodb.Client, error) { return table, nil }
		s.Table = func(ctx context.Context) (issuer.ExclusiveIssuer, error) {
			return issuer.OpenDynamoDB(ctx, table, "s3fence")
		}
	}
	return a.main(j.Context(), args)
}

func (j tableJob) succeeds(args ...string) {
	j.Helper()
	if code := j.run(args...); code != 0 {
		j.Fatalf("%q: exit code %d", args, code)
	}
}

// With -v, this test lists the requests of each round trip.
func TestRoundTripsOfPutWithDynamoDB(t *testing.T) {
	m := serverstest.MinIO(t, &servers.MinIOOptions{NoKMS: true, NoScanner: true})
	dynalite := serverstest.Dynalite(t, nil)
	client := serverstest.S3Client(m)
	if _, err := client.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: new("rounds")}); err != nil {
		t.Fatal(err)
	}
	proven.At(t, m, "rounds", m.URL)
	store := front.Unseal(s3store.New(client, "rounds", nil))
	table, _, err := issuer.InitDynamoDB(t.Context(), serverstest.DynamoDBClient(dynalite), "s3fence")
	if err != nil {
		t.Fatal(err)
	}
	for name, iss := range map[string]issuer.ExclusiveIssuer{"in-table": table, "in-bucket": issuer.NewS3(store, "")} {
		owns := []string{store.URL(name + "/")}
		if _, err := issuer.InitExclusive(t.Context(), vouched.Guard(store, nil), iss, name, issuer.ExclusiveOptions{Owns: owns}); err != nil {
			t.Fatal(err)
		}
	}
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": m.AccessKey, "AWS_SECRET_ACCESS_KEY": m.SecretKey, "AWS_REGION": m.Region, "AWS_PROFILE": "",
		"AWS_CONFIG_FILE": "nofile", "AWS_SHARED_CREDENTIALS_FILE": "nofile", "AWS_EC2_METADATA_DISABLED": "true",
		"AWS_ENDPOINT_URL": m.URL, "AWS_ENDPOINT_URL_DYNAMODB": dynalite.URL, "GOMEMLIMIT": "off",
	} {
		t.Setenv(name, value)
	}
	inBubble := func(name string, test func(j tableJob)) {
		t.Run(name, func(t *testing.T) {
			outside := bubble.Outside(t)
			now := time.Now()
			synctest.Test(t, func(t *testing.T) {
				defer time.Sleep(time.Minute) // a bubble must end empty
				time.Sleep(time.Until(now))   // MinIO checks the date of a signature
				test(tableJob{t, m, dynalite, bubble.Client{Outside: outside}, t.Output(), nil, nil})
			})
		})
	}
	const inTable = "--issuer=dynamodb://s3fence"
	const byURL, file, object = "--scope=s3://rounds/in-table/", "../../LICENSE", "s3://rounds/in-table/k"
	inBubble("first owners", func(j tableJob) {
		j.succeeds("put", byURL, file, object)
		j.succeeds("claim", "--scope=s3://rounds/in-bucket/")
		for _, key := range []string{"url/k", "other/k", "more/k"} {
			j.succeeds("put", inTable, "--scope=s3://rounds/"+path.Dir(key)+"/", file, "s3://rounds/"+key)
		}
		j.succeeds("put", inTable, "--scope=s3://rounds/files/a.csv", file, "s3://rounds/files/a.csv")
	})
	for name, c := range map[string]struct {
		args []string
		want int
	}{
		"named scope":                      {[]string{"--scope=in-table", object}, 8},
		"named scope, by URL":              {[]string{byURL, object}, 13},
		"named scope, by URL, known table": {[]string{byURL, inTable, object}, 11},
		"URL scope":                        {[]string{"--scope=s3://rounds/url/", "s3://rounds/url/k"}, 7},
		"URL scope, known table":           {[]string{"--scope=s3://rounds/url/", inTable, "s3://rounds/url/k"}, 7},
		"file scope":                       {[]string{"--scope=s3://rounds/files/a.csv", "s3://rounds/files/a.csv"}, 7},
	} {
		inBubble(name, func(j tableJob) {
			begun := time.Now()
			trips := func() int { return int(time.Since(begun) / bubble.RoundTrip) }
			j.via.Arrives = func(r *http.Request) { j.Log(trips(), r.Method, r.URL.Path, r.Header.Get("X-Amz-Target")) }
			j.succeeds(append([]string{"put", file}, c.args...)...)
			if n := trips(); n > c.want {
				j.Errorf("%d round trips in a row, want at most %d", n, c.want)
			}
		})
	}
	inBubble("an exported token needs no DynamoDB", func(j tableJob) {
		var token strings.Builder
		issuing := j
		issuing.stdout = &token
		issuing.succeeds("token", "issue", "--scope=s3://rounds/url/")
		j.via.Arrives = func(r *http.Request) {
			if call := r.Header.Get("X-Amz-Target"); call != "" {
				j.Errorf("%s was called", call)
			}
		}
		j.env = map[string]string{"S3FENCE_TOKEN": token.String()}
		j.succeeds("put", "--scope=s3://rounds/url/", file, "s3://rounds/url/k")
	})
	inBubble("a counter in the bucket needs no DynamoDB", func(j tableJob) {
		j.via.Arrives = func(r *http.Request) {
			if call := r.Header.Get("X-Amz-Target"); call != "" {
				j.Errorf("%s was called", call)
			}
		}
		j.succeeds("put", "--scope=s3://rounds/in-bucket/", file, "s3://rounds/in-bucket/k")
	})
	inBubble("a newer owner claims after the fence was read", func(j tableJob) {
		newer := j
		var overtaken atomic.Bool
		j.via.Arrives = func(r *http.Request) {
			if r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/scopes/") && !overtaken.Swap(true) {
				if code := newer.run("claim", byURL); code != 0 {
					j.Errorf("claim: exit code %d", code)
				}
			}
			if strings.HasSuffix(r.URL.Path, "/stale") && r.Method == http.MethodPut {
				j.Error("the older owner has written")
			}
		}
		if code := j.run("put", byURL, file, "s3://rounds/in-table/stale"); code != cli.ExitCode(engine.ErrStale) {
			j.Errorf("exit code %d", code)
		}
	})
}
