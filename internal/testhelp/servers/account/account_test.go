//go:build unix

package main

import (
	"errors"
	"flag"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/likeaws"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

var whole = flag.Bool("account.whole", false, "run all of ./test aws too, which takes some minutes")

func TestMain(m *testing.M) {
	os.Exit(serverstest.MainOnly(m, "./test aws, with MinIO, dynalite and moto in AWS's place"))
}

// A standIn is two servers in AWS's place, and a bucket with an object.
type standIn struct {
	s3, dynamo *faultproxy.Proxy
	direct     *s3.Client
	tables     *dynamodb.Client
	bucket     string
	cmd        *exec.Cmd // ./test aws BUCKET
	stderr     strings.Builder
}

var theirs = "theirs"

func newStandIn(t *testing.T, store, tables *servers.Server) *standIn {
	t.Helper()
	s := &standIn{s3: proxy(t, store), dynamo: proxy(t, tables), direct: serverstest.S3Client(store), tables: serverstest.DynamoDBClient(tables), bucket: serverstest.Name(t)}
	if _, err := s.direct.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &s.bucket}); err != nil {
		t.Fatal(err)
	}
	if _, err := s.direct.PutObject(t.Context(), &s3.PutObjectInput{Bucket: &s.bucket, Key: &theirs}); err != nil {
		t.Fatal(err)
	}
	s.cmd = exec.Command("../../../../test", "aws", s.bucket)
	s.cmd.Env = append(os.Environ(), "AWS_ENDPOINT_URL_S3="+likeaws.Proxy(t, s.s3.URL()), "AWS_ENDPOINT_URL_DYNAMODB="+s.dynamo.URL(),
		"AWS_ACCESS_KEY_ID="+store.AccessKey, "AWS_SECRET_ACCESS_KEY="+store.SecretKey, "AWS_REGION="+store.Region)
	s.cmd.Stderr = &s.stderr
	s.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // as a shell with a terminal does
	return s
}

func proxy(t *testing.T, s *servers.Server) *faultproxy.Proxy {
	t.Helper()
	p, err := faultproxy.New(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Close() })
	return p
}

// checkClean checks that nothing is left but the object that was there.
func (s *standIn) checkClean(t *testing.T) {
	t.Helper()
	versions, err := s.direct.ListObjectVersions(t.Context(), &s3.ListObjectVersionsInput{Bucket: &s.bucket})
	if err != nil || len(versions.Versions) != 1 || len(versions.DeleteMarkers) != 0 || *versions.Versions[0].Key != theirs {
		t.Errorf("left in the bucket: %+v, %v", versions, err)
	}
	tables, err := s.tables.ListTables(t.Context(), &dynamodb.ListTablesInput{})
	if err != nil || strings.Contains(strings.Join(tables.TableNames, " "), "s3fence-test-") {
		t.Errorf("left tables: %+v, %v", tables, err)
	}
}

// The whole run passes on a store that completes uploads as AWS does, costs no more than it says,
// and leaves nothing.
func TestAccount(t *testing.T) {
	if !*whole {
		t.Skip("left out: needs -account.whole; ./test long runs it")
	}
	s := newStandIn(t, serverstest.SharedMinIO(t), serverstest.SharedDynalite(t))
	out, err := s.cmd.Output()
	report := string(out)
	if err != nil || strings.Count(report, "| passed |") != len(steps) || strings.Contains(report, "no tests to run") {
		t.Errorf("%v\n%s\n%s", err, &s.stderr, report)
	}
	for _, suite := range []string{"counters", "events", "exclusive", "leases"} {
		if !strings.Contains(report, "--- PASS: TestIssuerAccount/"+suite+" ") {
			t.Errorf("the issuer suite %s has not passed", suite)
		}
	}
	if strings.Contains(report, s.bucket) {
		t.Errorf("the report names the bucket:\n%s", report)
	}
	s.checkClean(t)
	if usd := s.cost(t); usd > 0.20 || !strings.Contains(s.stderr.String(), "less than 0.20 USD") {
		t.Errorf("it costs %.3f USD, and says:\n%s", usd, &s.stderr)
	}
}

// cost is what the requests would cost on AWS, at us-east-1 prices in USD.
func (s *standIn) cost(t *testing.T) (usd float64) {
	t.Helper()
	count := make(map[string]int)
	for _, r := range s.s3.Requests() {
		switch {
		case r.Method == http.MethodDelete:
			count["S3 DELETE"]++ // free
		case r.Method == http.MethodPut, r.Method == http.MethodPost, r.Key == "":
			count["S3 PUT, POST, LIST"]++
			usd += 0.005 / 1000
		default:
			count["S3 GET, HEAD"]++
			usd += 0.0004 / 1000
		}
		usd += 0.03 / 10_000 // KMS, if each needs a key
	}
	for range s.dynamo.Requests() {
		count["DynamoDB"]++
		usd += 0.625 / 1e6 // as if each wrote
	}
	t.Logf("requests: %v, %.3f USD", count, usd)
	return usd
}

// Ctrl-C in the middle of the writes, in a bucket that keeps versions.
func TestInterrupted(t *testing.T) {
	tier.Second(t)
	s := newStandIn(t, serverstest.SharedMinIONoKMS(t), serverstest.SharedMoto(t))
	if _, err := s.direct.PutBucketVersioning(t.Context(), &s3.PutBucketVersioningInput{
		Bucket: &s.bucket, VersioningConfiguration: &types.VersioningConfiguration{Status: types.BucketVersioningStatusEnabled},
	}); err != nil {
		t.Fatal(err)
	}
	if err := s.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error)
	go func() { ended <- s.cmd.Wait() }()
	writes := func() (n int) {
		for _, r := range s.s3.Requests() {
			if r.Method == http.MethodPut && r.Status == 200 {
				n++
			}
		}
		return n
	}
	// The command builds its steps first, which takes as long as it takes.
	for writes() <= 20 {
		select {
		case err := <-ended:
			t.Fatalf("it ended before it wrote: %v\n%s", err, &s.stderr)
		case <-time.After(20 * time.Millisecond):
		}
	}
	if err := syscall.Kill(-s.cmd.Process.Pid, syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	var exit *exec.ExitError
	if err := <-ended; !errors.As(err, &exit) || !strings.Contains(s.stderr.String(), "./test aws: interrupted") {
		t.Errorf("%v\n%s", err, &s.stderr)
	}
	s.checkClean(t)
}

func TestRefusesDefaultRetention(t *testing.T) {
	m := serverstest.SharedMinIO(t)
	c, bucket := serverstest.S3Client(m), serverstest.Name(t)
	if _, err := c.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &bucket, ObjectLockEnabledForBucket: new(true)}); err != nil {
		t.Fatal(err)
	}
	if _, err := c.PutObjectLockConfiguration(t.Context(), &s3.PutObjectLockConfigurationInput{
		Bucket: &bucket, ObjectLockConfiguration: &types.ObjectLockConfiguration{
			ObjectLockEnabled: types.ObjectLockEnabledEnabled,
			Rule:              &types.ObjectLockRule{DefaultRetention: &types.DefaultRetention{Mode: types.ObjectLockRetentionModeCompliance, Years: new(int32(7))}},
		},
	}); err != nil {
		t.Fatal(err)
	}
	p := proxy(t, m)
	for name, value := range map[string]string{
		"AWS_ENDPOINT_URL_S3": p.URL(), "AWS_ENDPOINT_URL_DYNAMODB": p.URL(),
		"AWS_ACCESS_KEY_ID": m.AccessKey, "AWS_SECRET_ACCESS_KEY": m.SecretKey, "AWS_REGION": m.Region,
	} {
		t.Setenv(name, value)
	}
	if err := run(t.Context(), bucket); err == nil || !strings.Contains(err.Error(), "7 years") {
		t.Fatal(err)
	}
	p.Add(faultproxy.Rule{Method: http.MethodGet, Query: "object-lock", Fault: faultproxy.Fault{Kind: faultproxy.Status, Status: http.StatusForbidden}})
	if err := run(t.Context(), bucket); err == nil || !strings.Contains(err.Error(), "s3:GetBucketObjectLockConfiguration") {
		t.Error(err)
	}
	for _, r := range p.Requests() {
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			t.Errorf("it sent %s %s", r.Method, r.Path)
		}
	}
}
