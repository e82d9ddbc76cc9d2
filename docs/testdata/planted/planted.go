// Package planted has each way to change an object that the test of the core must find.
package planted

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httputil"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/minio/minio-go/v7"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/storetest/probe"
	"github.com/s3fence/s3fence/s3store"
)

type wrapped struct{ engine.Store }

type remover interface {
	Delete(context.Context, string) error
	DeleteObjects(context.Context, *s3.DeleteObjectsInput, ...func(*s3.Options)) (*s3.DeleteObjectsOutput, error)
	RemoveObject(context.Context, string, string, minio.RemoveObjectOptions) error
}

func stores[S engine.Store](ctx context.Context, g *engine.Guard, s S, r remover) {
	_, _ = g.Store().Put(ctx, "key", engine.PutRequest{}) // finds Put
	_ = s.CompleteUpload                                  // finds CompleteUpload
	_ = wrapped{}.Put                                     // finds Put
	_ = engine.Store.DeleteWithin                         // finds DeleteWithin
	_ = g.Store().DeleteVersion                           // finds DeleteVersion
	_ = front.Adapter.Put                                 // finds Put
	_ = front.Unseal(&s3store.MinIOStore{}).Delete        // finds Delete
	_ = r.Delete                                          // finds Delete
	_, _, _, _ = g.Put, g.Delete, s.Head, s.UploadPart
}

func clients(c *s3.Client, api probe.S3API, m minio.Core, r remover) {
	_ = c.CopyObject                            // finds CopyObject
	_ = c.RenameObject                          // finds RenameObject
	_ = api.PutObject                           // finds PutObject
	_ = r.DeleteObjects                         // finds DeleteObjects
	_ = s3.NewPresignClient(c).PresignPutObject // finds PresignPutObject
	_ = m.PutObject                             // finds PutObject
	_ = m.Client.FPutObject                     // finds FPutObject
	_ = m.Presign                               // finds Presign
	_ = r.RemoveObject                          // finds RemoveObject
	_, _, _ = c.GetObject, api.ListObjectVersions, m.StatObject
}

func raw(c aws.HTTPClient, f *s3store.Forwarder, r *http.Request) {
	_ = c.Do                               // finds Do
	_ = http.DefaultClient.Do              // finds Do
	_ = http.DefaultClient.Post            // finds Post
	_ = http.PostForm                      // finds PostForm
	_ = http.DefaultTransport.RoundTrip    // finds RoundTrip
	_ = f.Within                           // finds Within
	_ = httputil.NewSingleHostReverseProxy // finds NewSingleHostReverseProxy
	_ = r.Write                            // finds Write
	_ = net.Dial                           // finds Dial
	_ = new(tls.Dialer).DialContext        // finds DialContext
	_, _ = r.Header.Get, http.NewRequest
}
