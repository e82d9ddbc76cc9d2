package cli

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/connect"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/nested"
	"github.com/s3fence/s3fence/internal/base/redact"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/localstack"
)

// StoreAddress returns the address of the store that the command uses.
func (st *Stores) StoreAddress(ctx context.Context) (at owner.StoreAddress, err error) {
	dir, err := st.settings.LocalDir()
	if err != nil {
		return at, err
	}
	if dir != "" {
		at.Local, err = filepath.Abs(dir)
		return at, err
	}
	client, err := st.Clients.S3(ctx)
	if err != nil {
		return at, err
	}
	at.Endpoint = cmp.Or(redact.URL(aws.ToString(client.Options().BaseEndpoint)), connect.OwnEndpoint)
	at.Region = client.Options().Region
	return at, nil
}

// isElsewhere reports whether the store of a run or a block may not be the command's.
func (st *Stores) isElsewhere(ctx context.Context, place *owner.RunPlace) bool {
	ours, err := st.StoreAddress(ctx)
	return err != nil || place == nil || ours != place.Store
}

// otherStore opens the buckets of a surrounding run's store. It ignores the command's flags, which are
// about another store. The run has left its own settings in the environment.
func (st *Stores) otherStore(at owner.StoreAddress) func(context.Context, string) (site.Bucket, error) {
	clients := &connect.Clients{
		Endpoint: at.Endpoint, Region: at.Region, Addressing: st.settings.Given.Addressing.variable, Log: st.out.Log,
		CABundle: cmp.Or(st.settings.Given.CABundle.variable, st.settings.Env.caBundle), NoVerify: st.settings.Env.noVerify,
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
			st.proc.AtExit(local.Close)
		}
		return site.Bucket{Store: front.Unseal(local.Store(bucket)), Endpoint: site.Local}, nil
	}
}

// NotedStore identifies the command's store in the notes of a run. It is empty if the settings select none.
func (st *Stores) NotedStore() nested.Store {
	if st.Clients == nil {
		return ""
	}
	at, _ := st.StoreAddress(st.proc.Cmd.Context()) // whatever opens the store reports the error
	return nested.Store(at.Local + strings.TrimRight(at.Endpoint, "/"))
}
