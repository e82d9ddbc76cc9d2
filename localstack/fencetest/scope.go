package fencetest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	internal "github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/store/s3text"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/s3store"
)

// SharedScope creates a shared scope, as s3fence init --workers does. scope is the URL of a prefix, or a name that is
// followed by the URLs of its prefixes:
//
//	fencetest.SharedScope(t, client, table, "s3://"+bucket+"/out/")
//	fencetest.SharedScope(t, client, table, "uploads", "s3://"+bucket+"/in/", "s3://"+other+"/in/")
//
// The buckets must come from [Bucket]. The scope's root is the top level of its first bucket, so a Guard for another of its
// buckets needs that one as its RootStore. iss is the result of [Table], or an [issuer.S3] at the top level of the first bucket.
func SharedScope(t testing.TB, client *s3.Client, iss issuer.ExclusiveIssuer, scope string, prefixes ...string) {
	t.Helper()
	if err := createShared(t.Context(), client, iss, scope, prefixes); err != nil {
		t.Fatalf("fencetest: create scope %s: %v", scope, err)
	}
}

func createShared(ctx context.Context, client *s3.Client, iss issuer.ExclusiveIssuer, scope string, prefixes []string) error {
	ofURL := strings.Contains(scope, "://")
	switch {
	case iss == nil:
		return errors.New("it needs an issuer, such as the result of fencetest.Table")
	case ofURL && len(prefixes) > 0:
		return errors.New("a URL's scope owns only that prefix; to own several, give the scope a name")
	case ofURL:
		prefixes = []string{scope}
	case len(prefixes) == 0:
		return errors.New("a named scope needs the URLs of its prefixes, such as s3://bucket/out/")
	}

	var owns []string
	var first string
	stores := make(map[string]engine.Store)
	for _, url := range prefixes {
		bucket, prefix, err := s3text.ParseURL(url)
		if err != nil {
			return err
		}
		local, err := localS3(ctx, client, bucket)
		if err != nil {
			return err
		}
		if first = cmp.Or(first, bucket); bucket != first && stores[bucket] == nil { // its writers look for its profile under the root
			if err := assumeSafe(ctx, local, bucket, first); err != nil {
				return fmt.Errorf("save the profile of bucket %s: %w", bucket, err)
			}
		}
		stores[bucket] = front.Unseal(s3store.New(local, bucket, nil))
		owns = append(owns, stores[bucket].URL(s3text.Folder(prefix)))
	}
	if ofURL {
		scope = scopename.Of(owns[0])
	}

	guardOf := func(_ context.Context, url string) (*engine.Guard, error) {
		bucket, _, _ := s3text.ParseURL(url)
		if stores[bucket] == nil {
			return nil, fmt.Errorf("it may overlap the scope at %s, which is in another bucket; use new buckets", url)
		}
		return engine.New(stores[bucket], &engine.Options{RootStore: stores[first]}), nil
	}
	_, err := internal.InitShared(ctx, engine.New(stores[first], nil), iss, scope, internal.SharedOptions{Owns: owns, Guard: guardOf})
	return err
}
