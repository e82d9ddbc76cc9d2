package main

import (
	"cmp"
	"context"
	"os"
	"path/filepath"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/connect"
	"github.com/s3fence/s3fence/internal/base/redact"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/localstack"
)

// place returns where the run has claimed its scope.
func (o *runOwner) place(ctx context.Context, a *app) (p owner.RunPlace, err error) {
	if o.guard == nil {
		return p, nil
	}
	p.Root = o.guard.Home()
	p.URL = a.scope.URL
	p.Store, err = a.storeAddress(ctx)
	return p, err
}

// storeAddress returns the address of the store that the command uses.
func (a *app) storeAddress(ctx context.Context) (at owner.StoreAddress, err error) {
	dir, err := a.localDir()
	if err != nil {
		return at, err
	}
	if dir != "" {
		at.Local, err = filepath.Abs(dir)
		return at, err
	}
	client, err := a.clients.S3(ctx)
	if err != nil {
		return at, err
	}
	at.Endpoint = cmp.Or(redact.URL(aws.ToString(client.Options().BaseEndpoint)), connect.OwnEndpoint)
	at.Region = client.Options().Region
	return at, nil
}

// blocksVariable is like [owner.RunsVariable], for the Python blocks around the one that has started serve.
const blocksVariable = "S3FENCE_BLOCKS"

// outerRuns returns the owners of the runs and the blocks around a command that takes a token of
// scope. It sends no request.
func (a *app) outerRuns(ctx context.Context, scope string) (outer []*owner.Outer) {
	runs := a.choice.Runs()
	for _, block := range a.env.blocks.All() {
		// A program may compete with itself for one scope, as a test of a takeover does.
		if block.Token.Scope() != scope || a.isElsewhere(ctx, block.Place) {
			runs = runs.With(block)
		}
	}
	for _, run := range runs.All() {
		o := owner.ForeignRun(run.Token, a.given.root.variable, a.configured)
		if run.Place != nil {
			o.Site.Root = run.Place.Root
			o.Foreign = a.isElsewhere(ctx, run.Place)
			if o.Foreign {
				o.Site.Bucket = a.otherStore(run.Place.Store)
			}
		}
		outer = append(outer, o)
	}
	return outer
}

// isElsewhere reports whether the store of a run or a block may not be the command's.
func (a *app) isElsewhere(ctx context.Context, place *owner.RunPlace) bool {
	ours, err := a.storeAddress(ctx)
	return err != nil || place == nil || ours != place.Store
}

// otherStore opens the buckets of a surrounding run's store. It ignores the command's flags, which are
// about another store. The run has left its own settings in the environment.
func (a *app) otherStore(at owner.StoreAddress) func(context.Context, string) (site.Bucket, error) {
	clients := &connect.Clients{
		Endpoint: at.Endpoint, Region: at.Region, Addressing: a.given.addressing.variable, Log: a.log,
		CABundle: cmp.Or(a.given.caBundle.variable, a.env.caBundle), NoVerify: a.env.noVerify,
	}
	var local *localstack.Local
	return func(ctx context.Context, bucket string) (b site.Bucket, err error) {
		if at.Local == "" {
			client, err := clients.Bucket(ctx, bucket)
			if err != nil {
				return b, err
			}
			return site.Remote(client, bucket, nil)
		}
		if local == nil {
			if _, err := os.Stat(localstack.Paths(at.Local)[0]); err != nil { // Open would create it
				return b, err
			}
			if local, err = localstack.Open(at.Local, nil); err != nil {
				return b, err
			}
			a.closers = append(a.closers, local.Close)
		}
		return site.Bucket{Store: front.Unseal(local.Store(bucket)), Endpoint: site.Local}, nil
	}
}
