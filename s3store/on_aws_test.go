package s3store_test

import (
	"errors"
	"net/http"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/minio/minio-go/v7"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/s3store"
)

// OnAWS looks only at the endpoint's name, and sends no request.
func TestOnAWSInEachPartition(t *testing.T) {
	for host, want := range map[string]bool{
		"s3.eu-west-1.amazonaws.com":                           true,
		"s3.cn-north-1.amazonaws.com.cn":                       true,
		"s3.eusc-de-east-1.amazonaws.eu":                       true,
		"s3.dualstack.eusc-de-east-1.amazonaws.eu":             true,
		"bucket.vpce-1a2b.s3.eusc-de-east-1.vpce.amazonaws.eu": true,
		"s3.us-iso-east-1.c2s.ic.gov":                          true,
		"s3-fips.us-isob-east-1.sc2s.sgov.gov":                 true,
		"s3.eu-isoe-west-1.cloud.adc-e.uk":                     true,
		"s3.us-isof-south-1.csp.hci.ic.gov":                    true,
		"s3-minio-1.eusc-de-east-1.elb.amazonaws.eu":           false,
		"s3.eusc-de-east-1.amazonaws.eu.example.org":           false,
		"127.0.0.1:1": false,
	} {
		noNetwork := roundTripper(func(r *http.Request) (*http.Response, error) {
			t.Errorf("a request to %s", r.URL)
			return nil, errors.ErrUnsupported
		})
		sdk := s3.New(s3.Options{Region: "us-east-1", BaseEndpoint: new("https://" + host), HTTPClient: &http.Client{Transport: noNetwork}})
		minioGo, err := minio.New(host, &minio.Options{Secure: true, Transport: noNetwork})
		if err != nil {
			t.Fatal(err)
		}
		for _, store := range []engine.Store{front.Unseal(s3store.New(sdk, "bucket", nil)), front.Unseal(s3store.NewMinIO(minioGo, "bucket", nil))} {
			if got := store.OnAWS(t.Context()); got != want {
				t.Errorf("%T at %s: got %t, want %t", store, host, got, want)
			}
		}
	}
}
