package connect

import (
	"context"
	"net/http"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/s3fence/s3fence/internal/store/sdkcall"
)

// A freshSigner uses a new signer for each request. The SDK's keeps the signing key of an access key id
// for the day, but on MinIO a user's name is that id, and a rotation may change only the secret.
type freshSigner struct{ options v4.SignerOptions }

// SignHTTP implements [v4.HTTPSigner].
func (s freshSigner) SignHTTP(
	ctx context.Context, creds aws.Credentials, r *http.Request, payload, service, region string, at time.Time, opts ...func(*v4.SignerOptions),
) error {
	signer := v4.NewSigner(func(o *v4.SignerOptions) { *o = s.options })
	return sdkcall.WithoutAcceptEncoding(r, func() error { return signer.SignHTTP(ctx, creds, r, payload, service, region, at, opts...) })
}
