package serverstest

import (
	"cmp"
	"net/url"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/minio/minio-go/v7"
	miniocreds "github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/s3store"
)

// At returns s as it is reached through another address, such as a proxy's.
// It is for clients: it has no process, and can't be stopped.
func At(s *servers.Server, url string) *servers.Server {
	return &servers.Server{URL: url, AccessKey: s.AccessKey, SecretKey: s.SecretKey, SessionToken: s.SessionToken, Region: s.Region}
}

// endpoint returns the server's URL for an AWS SDK client. nil means AWS itself.
func endpoint(s *servers.Server) *string {
	if s.URL == "" {
		return nil
	}
	return &s.URL
}

// S3Client returns an aws-sdk-go-v2 client, set up as the SDK's configuration loader would.
func S3Client(s *servers.Server) *s3.Client {
	return s3.New(s3.Options{
		Region: s.Region, BaseEndpoint: endpoint(s), UsePathStyle: s.URL != "",
		Credentials:                credentials.NewStaticCredentialsProvider(s.AccessKey, s.SecretKey, s.SessionToken),
		RequestChecksumCalculation: aws.RequestChecksumCalculationWhenSupported,
	})
}

// MinIOClient returns a minio-go client that makes one attempt per request.
func MinIOClient(t testing.TB, s *servers.Server) *minio.Client {
	t.Helper()
	u, err := url.Parse(cmp.Or(s.URL, "https://s3.amazonaws.com"))
	if err != nil {
		t.Fatal(err)
	}
	secure := u.Scheme == "https"
	base, err := minio.DefaultTransport(secure) // a secure one parses all of SSL_CERT_FILE
	if err != nil {
		t.Fatal(err)
	}
	c, err := minio.New(u.Host, &minio.Options{
		Creds: miniocreds.NewStaticV4(s.AccessKey, s.SecretKey, s.SessionToken), Region: s.Region, MaxRetries: 1,
		Secure:    secure,
		Transport: s3store.LimitTransport(base),
	})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// DynamoDBClient returns an aws-sdk-go-v2 client.
func DynamoDBClient(s *servers.Server) *dynamodb.Client {
	return dynamodb.New(dynamodb.Options{
		Region: s.Region, BaseEndpoint: endpoint(s),
		Credentials: credentials.NewStaticCredentialsProvider(s.AccessKey, s.SecretKey, s.SessionToken),
	})
}

// KeepVersions turns a bucket's versioning on.
func KeepVersions(t testing.TB, s *servers.Server, bucket string) {
	t.Helper()
	if _, err := S3Client(s).PutBucketVersioning(t.Context(), &s3.PutBucketVersioningInput{
		Bucket: &bucket, VersioningConfiguration: &types.VersioningConfiguration{Status: types.BucketVersioningStatusEnabled},
	}); err != nil {
		t.Fatal(err)
	}
}
