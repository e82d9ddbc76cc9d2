package main

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// likeAGuard is metadata of the size of a fence record and a ledger with one entry.
var likeAGuard = map[string]string{"fence-token": strings.Repeat("r", 100), "fence-recent": strings.Repeat("l", 35)}

// presigning returns a client like c that signs each PUT and DELETE in the query. A loop over it shows what
// the requests of time-limited replacement cost without the guard.
func presigning(c *s3.Client) *s3.Client {
	return s3.New(c.Options(), func(o *s3.Options) {
		o.AuthSchemes = nil // they hold the old signer
		o.HTTPSignerV4 = querySigner{v4.NewSigner(func(o *v4.SignerOptions) { o.DisableHeaderHoisting = true })}
	})
}

type querySigner struct{ *v4.Signer }

// SignHTTP implements s3.HTTPSignerV4.
func (s querySigner) SignHTTP(
	ctx context.Context, creds aws.Credentials, r *http.Request, payload, service, region string, at time.Time, opts ...func(*v4.SignerOptions),
) error {
	if r.Method != http.MethodPut && r.Method != http.MethodDelete {
		return s.Signer.SignHTTP(ctx, creds, r, payload, service, region, at, opts...)
	}
	r.URL.RawQuery += "&X-Amz-Expires=35"
	signed, _, err := s.PresignHTTP(ctx, creds, r, payload, service, region, at, opts...)
	_, r.URL.RawQuery, _ = strings.Cut(signed, "?")
	return err
}
