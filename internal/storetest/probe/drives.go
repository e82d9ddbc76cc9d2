package probe

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/s3store"
)

// healthTimeout is how long MinIO itself waits for its nodes before it reports their health.
const healthTimeout = 10 * time.Second

// versionedDrives fails a MinIO that has several drives, unless the bucket has versioning. Such a store can lose an
// object whose writer disconnects, but too rarely for a test to show it.
func (p *probe) versionedDrives(ctx context.Context) (finding, error) {
	if p.versioning == "Enabled" {
		return found(Info, "versioning is on"), nil
	}
	switch quorum := p.writeQuorum(ctx); {
	case quorum > 1:
		return found(Fail, "MinIO writes to at least %d drives, and the bucket's versioning is not enabled", quorum), nil
	case quorum == 1:
		return found(Info, "one drive"), nil
	}
	return found(Skipped, "the store reports no write quorum, as MinIO would"), ctx.Err()
}

// writeQuorum returns how many drives a write to MinIO must reach, or 0 if the store does not say. A proxy can hide
// which product a store is, so every store but AWS is asked. The request has no credentials.
func (p *probe) writeQuorum(ctx context.Context) int {
	client, at := p.bucketAddress(ctx)
	if name, err := s3store.EndpointName(at.String()); err != nil || name == rules.AWSEndpoint {
		return 0
	}
	at.Path = strings.TrimSuffix(strings.TrimSuffix(at.Path, "/"), "/"+p.Bucket) + "/minio/health/cluster"
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, at.String(), nil)
	if err != nil {
		return 0
	}
	resp, err := client.Do(req)
	if err != nil {
		return 0
	}
	defer resp.Body.Close()
	quorum, _ := strconv.Atoi(resp.Header.Get("X-Minio-Write-Quorum")) // an unhealthy cluster reports it too
	return quorum
}

// bucketAddress returns the HTTP client of the target, and its URL for the bucket. It sends no request, and also
// works through a wrapper of the SDK's client.
func (p *probe) bucketAddress(ctx context.Context) (client s3.HTTPClient, at url.URL) {
	_, _ = p.S3.GetBucketVersioning(ctx, &s3.GetBucketVersioningInput{Bucket: &p.Bucket}, once, func(o *s3.Options) {
		client = o.HTTPClient
		o.HTTPClient = smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
			at = url.URL{Scheme: r.URL.Scheme, Host: r.URL.Host, Path: r.URL.Path}
			return nil, errors.ErrUnsupported
		})
	})
	return client, at
}
