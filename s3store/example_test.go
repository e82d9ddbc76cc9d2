package s3store_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/minio/minio-go/v7"
	miniocredentials "github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/s3store"
)

// emptyBucket stands in for a store. It has no objects, and prints each write instead of keeping it.
func emptyBucket() *httptest.Server {
	return httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPut {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		_, _ = io.Copy(io.Discard, r.Body)
		fmt.Println("PUT", r.URL.Path, "with If-None-Match:", r.Header.Get("If-None-Match"))
		w.Header().Set("ETag", `"1"`)
	}))
}

// sdkClient stands in for s3.NewFromConfig.
func sdkClient(endpoint string) *s3.Client {
	return s3.New(s3.Options{
		Region: "us-east-1", BaseEndpoint: &endpoint, UsePathStyle: true, Credentials: credentials.NewStaticCredentialsProvider("access", "secret", ""),
	})
}

// exampleToken stands in for a token from an issuer.
func exampleToken() guard.Token {
	tok, err := guard.NewToken(guard.IssuerID{1}, "nightly/report", 48)
	if err != nil {
		log.Fatal(err)
	}
	return tok
}

// A Guard writes to AWS, and to any other store once s3fence init has tested it.
func ExampleStore_Guard() {
	server := emptyBucket()
	defer server.Close()
	store := s3store.New(sdkClient(server.URL), "bucket", nil)
	ctx, report := context.Background(), guard.Bytes([]byte("all is well"))

	_, err := store.Guard(nil).Put(ctx, exampleToken(), "report.csv", report, nil)
	fmt.Println("refused as unproven:", errors.Is(err, guard.ErrStoreUnsafe))

	likeAWS := &guard.Options{Profile: s3store.AWSProfile("bucket")} // only for a mock
	if _, err := store.Guard(likeAWS).Put(ctx, exampleToken(), "report.csv", report, nil); err != nil {
		log.Fatal(err)
	}
	// Output:
	// refused as unproven: true
	// PUT /bucket/report.csv with If-None-Match: *
}

// A minio-go client needs LimitTransport to replace small objects, and in exclusive scopes.
func ExampleNewMinIO() {
	server := emptyBucket()
	defer server.Close()
	client, err := minio.New(strings.TrimPrefix(server.URL, "http://"), &minio.Options{
		Region: "us-east-1", Creds: miniocredentials.NewStaticV4("access", "secret", ""), Transport: s3store.LimitTransport(nil),
	})
	if err != nil {
		log.Fatal(err)
	}
	g := s3store.NewMinIO(client, "bucket", nil).Guard(&guard.Options{Profile: s3store.AWSProfile("bucket")}) // on a tested store: Guard(nil)
	if _, err := g.Put(context.Background(), exampleToken(), "report.csv", guard.Bytes([]byte("all is well")), nil); err != nil {
		log.Fatal(err)
	}
	// Output:
	// PUT /bucket/report.csv with If-None-Match: *
}
