//go:build unix

package e2e

import (
	"context"
	"log"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/logging"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/s3store"
)

// onStoreTest calls itself when the log says that a store test begins.
type onStoreTest func()

func (f onStoreTest) Write(p []byte) (int, error) {
	if strings.Contains(string(p), "takes up to two minutes") {
		f()
	}
	return len(p), nil
}

// Go and Python say why a first use takes long, and the SDK adds nothing. It is not parallel, since
// it replaces the default log.
//
//nolint:paralleltest
func TestFirstUseSaysWhy(t *testing.T) {
	tier.Second(t)
	u := aNewUser(t)
	client := s3.New(u.client().Options(), func(o *s3.Options) {
		o.DisableLogOutputChecksumValidationSkipped, o.ResponseChecksumValidation = false, aws.ResponseChecksumValidationWhenSupported
		o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
		o.Logger = logging.LoggerFunc(func(_ logging.Classification, format string, v ...any) { t.Errorf(format, v...) })
	})
	if _, err := client.PutObject(t.Context(), &s3.PutObjectInput{Bucket: &u.bucket, Key: new("k"), Body: strings.NewReader("x")}); err != nil {
		t.Fatal(err)
	}
	_, body, err := front.Unseal(s3store.New(client, u.bucket, nil)).Get(t.Context(), "k", engine.ReadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	body.Close()

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var told atomic.Bool
	defer log.SetOutput(log.Writer())
	log.SetOutput(onStoreTest(func() { told.Store(true); cancel() }))
	if _, err := s3fence.Own(ctx, client, u.url+"go/", nil); !told.Load() {
		t.Errorf("Own did not tell of the proof: %v", err)
	}

	r := u.begin(t, "serve", "--attached", "--json", "--log-format=text", "--listen=127.0.0.1:0", u.url+"python/")
	serverstest.Until(t, "serve tells of the proof", func() bool { return strings.Contains(r.stderr(), `level=WARN msg="first use of`) })
}
