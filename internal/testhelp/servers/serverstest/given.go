package serverstest

import (
	"context"
	"os"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/testhelp/servers"
)

// These variables name the account resources that tests may use. ./test aws sets them.
const (
	// GivenStore is s3://BUCKET/PREFIX/ in an existing bucket. Tests may use only keys below
	// the prefix.
	GivenStore = "S3FENCE_GIVEN_STORE"
	// GivenTable is an issuer's table in DynamoDB.
	GivenTable = "S3FENCE_GIVEN_TABLE"
)

// A Given holds the resources that tests may use in an AWS account or a stand-in.
type Given struct {
	// S3 and DynamoDB are for clients. Without a URL they are AWS's own.
	S3, DynamoDB          *servers.Server
	Bucket, Prefix, Table string
}

// Account returns the resources that the environment names, and skips the test if it names
// none. Credentials, region and endpoints are found as AWS's own tools find them.
func Account(t testing.TB) Given {
	t.Helper()
	g := Given{Table: os.Getenv(GivenTable)}
	var ok bool
	g.Bucket, g.Prefix, ok = strings.Cut(strings.TrimPrefix(os.Getenv(GivenStore), "s3://"), "/")
	if g.Bucket == "" && g.Table == "" {
		t.Skip("left out: needs an account; run ./test aws BUCKET")
	}
	if !ok || g.Prefix == "" || g.Table == "" {
		t.Fatalf("%s must be s3://BUCKET/PREFIX/, and %s a table", GivenStore, GivenTable)
	}
	cfg, err := config.LoadDefaultConfig(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if g.S3, err = at(t.Context(), cfg, s3.NewFromConfig(cfg).Options().BaseEndpoint); err == nil {
		g.DynamoDB, err = at(t.Context(), cfg, dynamodb.NewFromConfig(cfg).Options().BaseEndpoint)
	}
	if err != nil {
		t.Fatal(err)
	}
	return g
}

func at(ctx context.Context, cfg aws.Config, url *string) (*servers.Server, error) {
	keys, err := cfg.Credentials.Retrieve(ctx)
	return &servers.Server{
		URL: aws.ToString(url), Region: cfg.Region,
		AccessKey: keys.AccessKeyID, SecretKey: keys.SecretAccessKey, SessionToken: keys.SessionToken,
	}, err
}
