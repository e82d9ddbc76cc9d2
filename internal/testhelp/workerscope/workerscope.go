// Package workerscope creates shared URL scopes on real servers, for tests and benchmarks.
package workerscope

import (
	"context"
	"log/slog"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/base/dynamo"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/storetest/storeprofile"
)

// Create does what "s3fence init --workers --scope url" does, except for the store test. The bucket must already have
// a profile for the client's endpoint.
func Create(ctx context.Context, client *s3.Client, table *issuer.DynamoDB, url string) error {
	at := site.New(site.Site{
		Bucket:  func(_ context.Context, name string) (site.Bucket, error) { return site.Remote(client, name, nil) },
		Chosen:  dynamo.Scheme + dynamo.Of(table).ARN,
		Table:   func(context.Context) (issuer.ExclusiveIssuer, error) { return table, nil },
		Options: engine.Options{Logger: slog.New(slog.DiscardHandler)},
	})
	return scope.Init(ctx, at, scope.Setup{
		Name: url, Workers: true,
		MakeIssuer:   func(context.Context, site.Site) error { return nil },
		RunStoreTest: func(context.Context, storeprofile.Store, string, bool) (bool, error) { return true, nil },
		Made:         func(scope.Made) {},
	})
}
