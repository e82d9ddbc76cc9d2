package endpoint

import (
	"net/http"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/store/address"
	"github.com/s3fence/s3fence/s3store"
)

// A publicForwarder lets a gateway pass unsigned reads on, as programs send them to public buckets.
type publicForwarder struct {
	*s3store.Forwarder
	anonymous func() (http.RoundTripper, engine.Store)
}

// Forwarder returns the transport to a remote bucket, for [owner.Assembly].
func Forwarder(b site.Bucket, name string) http.RoundTripper {
	return publicForwarder{s3store.NewForwarder(b.Client, name, b.Options), sync.OnceValues(func() (http.RoundTripper, engine.Store) {
		client := address.Clone(b.Client, func(o *s3.Options) { o.Credentials = aws.AnonymousCredentials{} })
		return s3store.NewForwarder(client, name, b.Options), front.Unseal(s3store.New(client, name, b.Options))
	})}
}

// Anonymous returns the bucket as somebody without credentials reaches it.
func (f publicForwarder) Anonymous() (http.RoundTripper, engine.Store) { return f.anonymous() }
