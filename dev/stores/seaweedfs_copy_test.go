//go:build linux

package stores

import (
	"bytes"
	"errors"
	"net/http"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/noise"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/vouched"
	"github.com/s3fence/s3fence/s3store"
)

// SeaweedFS splits a part of this size into chunks, and then rejects the object's own ETag in a part copy.
const chunkedPart = 10 << 20

// putInParts uploads content without s3fence in two parts, and returns its ETag.
func (b bucket) putInParts(t *testing.T, key string, content []byte) string {
	t.Helper()
	up, err := b.s3.CreateMultipartUpload(t.Context(), &s3.CreateMultipartUploadInput{Bucket: &b.name, Key: &key})
	check(t, err)
	var parts []types.CompletedPart
	for i, body := range [][]byte{content[:chunkedPart], content[chunkedPart:]} {
		n := new(int32(i + 1))
		part, err := b.s3.UploadPart(t.Context(), &s3.UploadPartInput{Bucket: &b.name, Key: &key, UploadId: up.UploadId, PartNumber: n, Body: bytes.NewReader(body)})
		check(t, err)
		parts = append(parts, types.CompletedPart{PartNumber: n, ETag: part.ETag})
	}
	out, err := b.s3.CompleteMultipartUpload(t.Context(), &s3.CompleteMultipartUploadInput{
		Bucket: &b.name, Key: &key, UploadId: up.UploadId, MultipartUpload: &types.CompletedMultipartUpload{Parts: parts},
	})
	check(t, err)
	return *out.ETag
}

func TestSeaweedFSPartCopy(t *testing.T) {
	t.Parallel()
	s := startSeaweedFS(t, shortIdle)
	b := s.newBucket(t)
	content := noise.Bytes(1, chunkedPart+1<<20)
	creator := vouched.Guard(sdks["aws"](t, b), nil)
	_, err := creator.MakeExclusive(t.Context(), "job", engine.ExclusiveOptions{Issuer: engine.IssuerID{1}, Owns: []string{b.url("")}})
	check(t, err)
	tok, err := engine.NewToken(engine.IssuerID{1}, "job", 1)
	check(t, err)
	tok, err = tok.Exclusive(creator.Home())
	check(t, err)
	holds := func(t *testing.T, key string, err error) {
		t.Helper()
		check(t, err)
		if got, metadata := b.get(t, key); got != string(content) || metadata[engine.RecordKey] == "" {
			t.Errorf("%s has %d bytes and the metadata %v", key, len(got), metadata)
		}
	}
	for sdk, store := range map[string]engine.Store{
		"aws": front.Unseal(s3store.New(b.s3, b.name, nil)), "minio-go": front.Unseal(s3store.NewMinIO(serverstest.MinIOClient(t, s.node(0)), b.name, nil)),
	} {
		g := vouched.Guard(store, nil)
		source := sdk + "/source"
		b.putInParts(t, source, content)
		t.Run(sdk+"/copy", func(t *testing.T) {
			_, err := g.Copy(t.Context(), tok, sdk+"/copy", engine.CopyFrom{Key: source}, nil)
			holds(t, sdk+"/copy", err)
		})
		t.Run(sdk+"/adopt", func(t *testing.T) {
			_, err := g.Adopt(t.Context(), tok, source, nil)
			holds(t, source, err)
		})
		t.Run(sdk+"/upload", func(t *testing.T) {
			p, err := g.NewParts(t.Context(), tok, sdk+"/upload", nil)
			check(t, err)
			first, err := p.SendPart(t.Context(), 1, bytes.NewReader(content[:chunkedPart]), chunkedPart)
			check(t, err)
			second, err := p.SendPart(t.Context(), 2, bytes.NewReader(content[chunkedPart:]), int64(len(content)-chunkedPart))
			check(t, err)
			_, err = p.Complete(t.Context(), []engine.Part{first, second}, nil)
			holds(t, sdk+"/upload", err)
		})
	}

	// The source is replaced just before one of the two requests that copy it.
	for name, conditional := range map[string]bool{"changed before the rejection": true, "changed after the rejection": false} {
		t.Run(name, func(t *testing.T) {
			etag := b.putInParts(t, "changing", content)
			replaced := false
			store := front.Unseal(s3store.New(s3.New(b.s3.Options(), func(o *s3.Options) {
				next := o.HTTPClient
				o.HTTPClient = smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
					if r.Header.Get("X-Amz-Copy-Source") != "" && (r.Header.Get("X-Amz-Copy-Source-If-Match") != "") == conditional {
						b.putInParts(t, "changing", noise.Bytes(2, len(content)))
						replaced = true
					}
					return next.Do(r)
				})
			}), b.name, nil))
			_, err := vouched.Guard(store, nil).Copy(t.Context(), tok, "refused", engine.CopyFrom{Key: "changing", ETag: etag}, nil)
			_, absent := store.Head(t.Context(), "refused", engine.HeadOptions{})
			if !replaced || !errors.Is(err, engine.ErrPreconditionFailed) || !errors.Is(absent, engine.ErrNotFound) {
				t.Errorf("replaced: %t; the copy: %v; its destination: %v", replaced, err, absent)
			}
		})
	}
}
