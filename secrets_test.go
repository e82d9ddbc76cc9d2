package s3fence_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/engine"
)

func TestErrorsOmitTheSecretOfAURL(t *testing.T) {
	t.Parallel()
	check := func(what string, err error) {
		t.Helper()
		if err == nil || strings.Contains(err.Error(), "hunter") || strings.Contains(err.Error(), "AKIA") {
			t.Errorf("%s: %v", what, err)
		}
	}
	clientAt := func(endpoint string) *s3.Client {
		return s3.New(s3.Options{BaseEndpoint: aws.String(endpoint), Region: "us-east-1", UsePathStyle: true})
	}
	client := clientAt("http://127.0.0.1:1")
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	work := func(context.Context, *s3.Client) error { return nil }
	for _, url := range []string{"s3://AKIA:hunter/2@b/p", "s3a://AKIA:hunter2@b/p", "s3:/AKIA:hunter2@b/p", "https://b/p?sig=hunter2"} {
		for _, o := range []*s3fence.Options{nil, {File: true}} {
			_, err := s3fence.Own(t.Context(), client, url, o)
			check(url, err)
			if !errors.Is(err, engine.ErrInvalid) {
				t.Errorf("%s: got %v, want ErrInvalid", url, err)
			}
		}
		_, err := s3fence.Own(t.Context(), client, "named", &s3fence.Options{Root: url})
		check("the root "+url, err)
		check("the invocation of "+url, s3fence.OwnForInvocation(ended, client, url, nil, work))
		check("the name "+url, engine.CheckScope(url))
	}
	for _, endpoint := range []string{"http://AKIA:hunter/2@127.0.0.1:1", "AKIA:hunter2@127.0.0.1:1", "http://127.0.0.1:1?sig=hunter2"} {
		_, err := s3fence.Own(t.Context(), clientAt(endpoint), "s3://b/p/", nil)
		check(endpoint, err)
	}
}
