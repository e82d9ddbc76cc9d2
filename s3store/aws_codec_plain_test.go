package s3store_test

import (
	"context"
	"net/url"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/s3store"
)

// An escapingClient escapes every metadata value as in a URL. It can also read a value that was not escaped.
type escapingClient struct{ *s3.Client }

func (c escapingClient) PutObject(ctx context.Context, in *s3.PutObjectInput, opts ...func(*s3.Options)) (*s3.PutObjectOutput, error) {
	for name, value := range in.Metadata {
		in.Metadata[name] = url.QueryEscape(value)
	}
	return c.Client.PutObject(ctx, in, opts...)
}

func (c escapingClient) HeadObject(ctx context.Context, in *s3.HeadObjectInput, opts ...func(*s3.Options)) (*s3.HeadObjectOutput, error) {
	out, err := c.Client.HeadObject(ctx, in, opts...)
	if err != nil {
		return nil, err
	}
	for name, value := range out.Metadata {
		if out.Metadata[name], err = url.QueryUnescape(value); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// The command and other programs in the bucket don't decode metadata.
func TestOtherClientsReadTheRecordOfAnEscapingClient(t *testing.T) {
	plain := s3.New(encodingServer(t))
	h := guard.Headers{Metadata: map[string]string{guard.RecordKey: "r1:record"}}
	if _, err := s3store.New(escapingClient{plain}, "bucket", nil).Put(t.Context(), "k", guard.PutRequest{Condition: guard.IfAbsent(), Headers: h}); err != nil {
		t.Fatal(err)
	}
	for _, client := range []s3store.S3API{plain, escapingClient{plain}} {
		if obj, err := s3store.New(client, "bucket", nil).Head(t.Context(), "k", guard.HeadOptions{}); err != nil || obj.Metadata[guard.RecordKey] != "r1:record" {
			t.Errorf("%T read %v, %v", client, obj.Metadata, err)
		}
	}
}
