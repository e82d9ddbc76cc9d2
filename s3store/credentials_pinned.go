package s3store

import (
	"context"
	"net/http"
	"regexp"

	"github.com/aws/aws-sdk-go-v2/aws"
)

// pinned returns a provider for one request, which retrieves credentials from p only once. If
// they are about to expire, p may return different keys on each call.
func pinned(p aws.CredentialsProvider) aws.CredentialsProvider {
	if p == nil || aws.IsCredentialsProvider(p, (*aws.AnonymousCredentials)(nil)) {
		return p
	}
	return &pinnedProvider{source: p}
}

type pinnedProvider struct {
	source aws.CredentialsProvider
	got    aws.Credentials
}

// Retrieve implements aws.CredentialsProvider.
func (p *pinnedProvider) Retrieve(ctx context.Context) (_ aws.Credentials, err error) {
	if !p.got.HasKeys() {
		p.got, err = p.source.Retrieve(ctx)
	}
	return p.got, err
}

// InvalidateCredentials makes the source renew credentials that the store has rejected as expired. The SDK
// calls this method if a provider has it.
func (p *pinnedProvider) InvalidateCredentials(rejected aws.Credentials) {
	if cache, ok := p.source.(interface{ InvalidateCredentials(aws.Credentials) }); ok {
		cache.InvalidateCredentials(rejected)
	}
}

var expiredToken = regexp.MustCompile(`<Code>ExpiredToken(Exception)?</Code>`)

// invalidateIfExpired does what the SDK would do with the response to a request that we have sent without it.
// signer is the result of [pinned] for that request.
func invalidateIfExpired(signer aws.CredentialsProvider, resp *http.Response) {
	p, ok := signer.(*pinnedProvider)
	denied := resp.StatusCode == http.StatusBadRequest || resp.StatusCode == http.StatusForbidden
	if ok && denied && expiredToken.Match(peek(resp)) {
		p.InvalidateCredentials(p.got)
	}
}
