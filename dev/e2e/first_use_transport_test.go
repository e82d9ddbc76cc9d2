//go:build unix

package e2e

import (
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

// The store test names a transport that signs requests again, and its profile does not blame the store.
func TestFirstUseWithATransportThatSignsAgain(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	m := serverstest.SharedMinIONoKMS(t)
	bucket := serverstest.Name(t)
	makeBuckets(t, m, bucket)
	client := s3.New(serverstest.S3Client(m).Options(), signAgain(func(*http.Request) time.Time { return time.Now() }, false))
	_, err := s3fence.Own(ctx, client, "s3://"+bucket+"/out/", &s3fence.Options{Logger: slog.New(slog.DiscardHandler)})
	if !errors.Is(err, engine.ErrStoreUnsafe) || !strings.Contains(err.Error(), "transport signs requests again") {
		t.Errorf("Own: %v", err)
	}
	store := front.Unseal(s3store.New(client, bucket, nil))
	source := store.Profile(nil, "", nil)
	if p, err := source(ctx); err != nil || len(p.Limits)+len(p.TimeLimitedFailed)+len(p.LimitedWritesFailed) > 0 || p.TimeLimited || p.LimitedWrites {
		t.Errorf("the profile: %+v, %v", p, err)
	}
}
