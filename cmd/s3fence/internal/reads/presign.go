package reads

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/tombstone"
)

// presignJSON is what presign prints.
type presignJSON struct {
	Op  string `json:"op"` // presign
	URL string `json:"url"`
	cli.Failure
	cli.FenceJSON
	Presigned string     `json:"presigned,omitempty"`
	Until     *time.Time `json:"until,omitempty"`
}

// maxPresign is the longest time that a signature is valid.
const maxPresign = 7 * 24 * time.Hour

// PresignCommand returns the presign command.
func (rd *Reader) PresignCommand() *cli.Command {
	var expires time.Duration
	c := cli.Declare(traits.Command{NeedsExistingStore: true}, &cobra.Command{
		Use:   "presign URL",
		Short: "Print an HTTPS URL for temporary read access to an object without credentials",
		Long: `Presign prints a URL that lets anyone read the object until --expires has elapsed or the
signing credentials expire, whichever is sooner. It does not create URLs for writing,
because those writes would bypass s3fence.

Presign checks the object first, and reports a tombstone (the placeholder that a delete
has left in an unconverted scope) as not found. The URL returns whatever the key holds when
the URL is used, which may be a newer version.`,
		Example: `  # 1. print a URL that is valid for an hour
  s3fence presign --endpoint-url https://s3.example.com s3://bucket/reports/today.csv`,
		Args:              cli.NamedArgs("URL"),
		ValidArgsFunction: cobra.NoFileCompletions,
	})
	c.Flags().DurationVar(&expires, "expires", time.Hour, "how long the URL is valid, at most 168h")
	c.RunE = func(c *cobra.Command, args []string) error { return runPresign(c.Context(), rd, args[0], expires) }
	return c
}

func runPresign(ctx context.Context, rd *Reader, url string, expires time.Duration) error {
	if expires < time.Second || expires > maxPresign {
		return usage.Errorf("--expires %v is not between 1s and %v", expires, maxPresign)
	}
	g, at, err := rd.openObject(ctx, url)
	if err != nil {
		return err
	}
	if rd.stores.Local != nil {
		return usage.Errorf("the embedded store has no URLs to read from")
	}
	info, err := g.Stat(ctx, at.Key)
	if err == nil && tombstone.Is(info.Record) {
		err = fmt.Errorf("presign %s: %w: deleted with token %s", info.URL, engine.ErrNotFound, info.Record.Label())
	}
	if err != nil {
		return err
	}
	warnUnfenced(ctx, rd.out.Log, info)
	client, err := rd.stores.Clients.Bucket(ctx, at.Bucket)
	if err != nil {
		return err
	}
	until := time.Now().UTC().Add(expires).Truncate(time.Second)
	r, err := s3.NewPresignClient(client, s3.WithPresignExpires(expires)).PresignGetObject(ctx, &s3.GetObjectInput{Bucket: &at.Bucket, Key: &at.Key})
	if err != nil {
		return fmt.Errorf("presign %s: %w", url, errors.Join(engine.ErrNotSent, err))
	}
	j := presignJSON{Op: "presign", URL: url, Failure: cli.Failure{Outcome: "presigned"}, FenceJSON: cli.NewFenceJSON(info.Record), Presigned: r.URL, Until: &until}
	return rd.out.Answer(j, r.URL)
}
