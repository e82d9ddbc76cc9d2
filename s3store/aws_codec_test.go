package s3store_test

import (
	"context"
	"encoding/base64"
	"errors"
	"maps"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/s3store"
)

func encodeValues(metadata map[string]string) {
	for name, value := range metadata {
		metadata[name] = base64.StdEncoding.EncodeToString([]byte(value))
	}
}

func decodeValues(metadata map[string]string) error {
	for name, value := range metadata {
		decoded, err := base64.StdEncoding.DecodeString(value)
		if err != nil {
			return err
		}
		metadata[name] = string(decoded)
	}
	return nil
}

// codec returns middleware that encodes every metadata value of a PUT and, with decodes, decodes those of a HEAD.
func codec(decodes bool) func(*s3.Options) {
	return s3.WithAPIOptions(func(stack *middleware.Stack) error {
		return stack.Initialize.Add(middleware.InitializeMiddlewareFunc("codec", func(
			ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler,
		) (middleware.InitializeOutput, middleware.Metadata, error) {
			if put, ok := in.Parameters.(*s3.PutObjectInput); ok {
				encodeValues(put.Metadata)
			}
			out, metadata, err := next.HandleInitialize(ctx, in)
			if head, ok := out.Result.(*s3.HeadObjectOutput); ok && decodes {
				err = errors.Join(err, decodeValues(head.Metadata))
			}
			return out, metadata, err
		}), middleware.After)
	})
}

// A codecClient is a wrapper that encodes and decodes every metadata value.
type codecClient struct{ *s3.Client }

func (c codecClient) PutObject(ctx context.Context, in *s3.PutObjectInput, opts ...func(*s3.Options)) (*s3.PutObjectOutput, error) {
	encodeValues(in.Metadata)
	return c.Client.PutObject(ctx, in, opts...)
}

func (c codecClient) HeadObject(ctx context.Context, in *s3.HeadObjectInput, opts ...func(*s3.Options)) (*s3.HeadObjectOutput, error) {
	out, err := c.Client.HeadObject(ctx, in, opts...)
	if err != nil {
		return nil, err
	}
	return out, decodeValues(out.Metadata)
}

// encodingServer returns the options of a client whose server keeps one object's fence record.
func encodingServer(t *testing.T) s3.Options {
	var stored http.Header
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			stored = http.Header{"X-Amz-Meta-Fence-Token": r.Header["X-Amz-Meta-Fence-Token"], "Etag": {`"e"`}}
		}
		maps.Copy(w.Header(), stored)
	}))
	t.Cleanup(server.Close)
	return s3.Options{
		Region: "us-east-1", BaseEndpoint: &server.URL, UsePathStyle: true,
		Credentials: credentials.NewStaticCredentialsProvider("key", "secret", ""),
	}
}

// A copyingClient replaces the record of the key "copy" with another object's, and encodes it like any value.
type copyingClient struct{ codecClient }

func (c copyingClient) PutObject(ctx context.Context, in *s3.PutObjectInput, opts ...func(*s3.Options)) (*s3.PutObjectOutput, error) {
	if *in.Key == "copy" {
		in.Metadata = map[string]string{guard.RecordKey: "r1:older"}
	}
	return c.codecClient.PutObject(ctx, in, opts...)
}

func TestClientThatEncodesMetadataStoresNoOtherRecord(t *testing.T) {
	o := encodingServer(t)
	s := s3store.New(copyingClient{codecClient{s3.New(o)}}, "bucket", nil)
	for _, key := range []string{"k", "copy"} {
		h := guard.Headers{Metadata: map[string]string{guard.RecordKey: "r1:newer"}}
		if _, err := s.Put(t.Context(), key, guard.PutRequest{Condition: guard.IfAbsent(), Headers: h}); err != nil {
			t.Fatal(err)
		}
	}
	obj, err := s3store.New(s3.New(o), "bucket", nil).Head(t.Context(), "copy", guard.HeadOptions{})
	if err != nil || obj.Metadata[guard.RecordKey] != "r1:newer" {
		t.Errorf("the store has %v, %v", obj.Metadata, err)
	}
}

// A client that encodes metadata reads back the record that it wrote, whether or not it decodes.
func TestClientThatEncodesMetadata(t *testing.T) {
	for name, client := range map[string]func(s3.Options) s3store.S3API{
		"middleware":       func(o s3.Options) s3store.S3API { return s3.New(o, codec(true)) },
		"wrapper":          func(o s3.Options) s3store.S3API { return codecClient{s3.New(o)} },
		"without decoding": func(o s3.Options) s3store.S3API { return s3.New(o, codec(false)) },
	} {
		t.Run(name, func(t *testing.T) {
			s := s3store.New(client(encodingServer(t)), "bucket", nil)
			for record, limit := range map[string]guard.Limit{"r1:plain": {}, "r1:limited": longAgo} {
				h := guard.Headers{Metadata: map[string]string{guard.RecordKey: record}}
				if _, err := s.Put(t.Context(), "k", guard.PutRequest{Condition: guard.IfAbsent().Within(limit), Headers: h}); err != nil {
					t.Fatal(err)
				}
				if obj, err := s.Head(t.Context(), "k", guard.HeadOptions{}); err != nil || obj.Metadata[guard.RecordKey] != record {
					t.Errorf("wrote %s, and read %v, %v", record, obj.Metadata, err)
				}
			}
		})
	}
}
