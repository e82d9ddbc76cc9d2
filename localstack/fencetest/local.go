package fencetest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/store/address"
)

// awsDomains are the DNS suffixes of AWS's partitions, and of their dual-stack endpoints. FIPS, VPC and
// account-based endpoints are under these too. The SDK has this list, but does not export it.
var awsDomains = []string{
	"amazonaws.com", "aws", // commercial and GovCloud; .aws is Amazon's own top-level domain
	"amazonaws.com.cn", "amazonwebservices.com.cn", // China
	"amazonaws.eu", "amazonwebservices.eu", // European Sovereign Cloud
	"c2s.ic.gov", "aws.ic.gov", // ISO
	"sc2s.sgov.gov", "aws.scloud", // ISO-B
	"cloud.adc-e.uk", "cloud-aws.adc-e.uk", // ISO-E
	"csp.hci.ic.gov", "aws.hci.ic.gov", // ISO-F
}

// checkHost returns an error if the host, which has no port, belongs to AWS.
func checkHost(host string) error {
	name := strings.ToLower(strings.TrimRight(host, "."))
	if slices.ContainsFunc(awsDomains, func(domain string) bool { return strings.HasSuffix(name, "."+domain) }) {
		return fmt.Errorf("%s is AWS; point the client at a test server with BaseEndpoint, or with AWS_ENDPOINT_URL_S3 and AWS_ENDPOINT_URL_DYNAMODB", host)
	}
	return nil
}

// refuseAWS fails each request to AWS just before it would be sent. That is too late for a client's first
// request, because loading its credentials may already have called AWS, so localS3 and localDynamoDB begin with
// a dry run that has no credentials.
func refuseAWS(stack *middleware.Stack) error {
	return stack.Finalize.Add(middleware.FinalizeMiddlewareFunc("s3fence:fencetest", func(
		ctx context.Context, in middleware.FinalizeInput, next middleware.FinalizeHandler,
	) (middleware.FinalizeOutput, middleware.Metadata, error) {
		if r, ok := in.Request.(*smithyhttp.Request); ok {
			if err := checkHost(r.URL.Hostname()); err != nil {
				return middleware.FinalizeOutput{}, middleware.Metadata{}, err
			}
		}
		return next.HandleFinalize(ctx, in)
	}), middleware.After)
}

// localS3 returns a copy of client that sends nothing to AWS, or an error if the bucket would be there.
func localS3(ctx context.Context, client *s3.Client, bucket string) (*s3.Client, error) {
	url, err := address.Bucket(ctx, client, bucket)
	if err != nil {
		return nil, err
	}
	return address.Clone(client, s3.WithAPIOptions(refuseAWS)), checkHost(url.Hostname())
}

// localDynamoDB is localS3 for a table.
func localDynamoDB(ctx context.Context, client *dynamodb.Client, table string) (*dynamodb.Client, error) {
	options := client.Options()
	options.EndpointDiscovery.EnableEndpointDiscovery = aws.EndpointDiscoveryDisabled // an emulator may return a host of AWS
	var host string
	_, err := dynamodb.New(options).DescribeTable(ctx, &dynamodb.DescribeTableInput{TableName: &table}, func(o *dynamodb.Options) {
		o.Retryer = aws.NopRetryer{}
		o.Credentials = nil
		o.AccountIDEndpointMode = aws.AccountIDEndpointModeDisabled // the account is part of the credentials
		o.HTTPClient = smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
			host = r.URL.Hostname()
			return nil, errors.ErrUnsupported
		})
	})
	if host == "" {
		return nil, fmt.Errorf("find the client's endpoint: %w", err)
	}
	return dynamodb.New(options, dynamodb.WithAPIOptions(refuseAWS)), checkHost(host)
}
