package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/guard"
)

// copyFlags are the flags of cp and mv.
type copyFlags struct {
	guard.CopyOptions
	version string
	move    bool
}

func (a *app) cpCommand() *cobra.Command {
	return a.copyCommand(false, &cobra.Command{
		Use:   "cp SRC DST",
		Short: "Copy an object to another key under a fencing token, inside the store",
		Long: `Cp writes the bytes, headers, metadata and tags of the object SRC to DST, as put
writes a file. The write carries the token, and is refused if DST holds the same number
or a higher one. Within one bucket, the store itself copies objects of 6 MiB or more, in
parts. SRC need not be fenced. Cp copies one version of SRC or fails; it never mixes two.
If DST ends in a slash or names only a bucket, the name of SRC is appended.`,
		Example: `  # 1. within a bucket, or to another one
  s3fence cp --scope nightly/report s3://bucket/reports/today.csv s3://bucket/reports/yesterday.csv

  # 2. only if the destination does not exist
  s3fence cp --if-absent --scope nightly/report s3://bucket/reports/today.csv s3://bucket/archive/`,
	})
}

func (a *app) mvCommand() *cobra.Command {
	return a.copyCommand(true, &cobra.Command{
		Use:   "mv SRC DST",
		Short: "Move an object to another key under a fencing token",
		Long: `Mv is cp, followed by rm of SRC under the same token. SRC is deleted only if it is
still the object that was copied, and gets a tombstone. If the token may not delete SRC,
nothing is copied. If the deletion fails later, both objects remain, and mv reports it.`,
		Example: `  # 1. to another key
  s3fence mv --scope nightly/report s3://bucket/reports/today.csv s3://bucket/reports/2026-12-10.csv`,
	})
}

func (a *app) copyCommand(move bool, c *cobra.Command) *cobra.Command {
	o := copyFlags{move: move}
	c.Args = nargs("SRC", "DST")
	c.ValidArgsFunction = cobra.NoFileCompletions
	f := c.Flags()
	if !move {
		f.StringVar(&o.version, "version-id", "", "copy this version of SRC")
	}
	f.BoolVar(&o.CreateOnly, "if-absent", false, "refuse if DST exists")
	f.StringVar(&o.StorageClass, "storage-class", "", "storage class of DST")
	sseFlags(c, &o.SSE, &o.SSEKMSKeyID)
	var e etagFlags
	e.add(f, &o.AcceptRepeatableETag)
	writeIDFlag(f, &o.WriteID)
	sequenceFlag(f, &o.Sequence)
	dryRunFlag(f, &o.DryRun)
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := e.check(a, &o.AcceptRepeatableETag, &o.StrictETag, &o.Wait); err != nil {
			return err
		}
		if err := checkCreateOnly(o.PutOptions); err != nil {
			return err
		}
		if err := a.fromRun(c, &o.Sequence); err != nil {
			return err
		}
		return a.copy(c.Context(), args[0], args[1], o)
	}
	return c
}

// notFile rejects a local path and suggests the command that accepts one.
func notFile(src, dst string) error {
	switch {
	case isURL(src) && isURL(dst):
		return nil
	case isURL(dst):
		return curable{usagef("%s is not an S3 URL", src), cureUpload}
	case isURL(src):
		return curable{usagef("%s is not an S3 URL", dst), cureDownload}
	}
	return usagef("neither %s nor %s is an object URL, s3://BUCKET/KEY", src, dst)
}

func (a *app) copy(ctx context.Context, src, dst string, o copyFlags) error {
	if o.version != "" && (!isURL(src) || !isURL(dst)) { // get would fetch the newest version
		return usagef("--version-id needs two S3 URLs: copy the version to another key, and get that")
	}
	if err := notFile(src, dst); err != nil {
		return err
	}
	if err := cmp.Or(notBucket(src), a.needLocalStore()); err != nil {
		return err
	}
	from, fromKey, err := a.openObject(ctx, src)
	if err != nil {
		return err
	}
	fromBucket, _, err := parseURL(src)
	if err != nil {
		return err
	}
	if _, key, err := parseURL(dst); err == nil && (key == "" || strings.HasSuffix(dst, "/")) {
		dst = strings.TrimSuffix(dst, "/") + "/" + fromKey[strings.LastIndexByte(fromKey, '/')+1:]
	}
	if src == dst {
		return usagef("%s and its copy are the same object", src)
	}
	to, toKey, err := a.openObject(ctx, dst)
	if err != nil {
		return err
	}
	bucket, _, err := parseURL(dst)
	if err != nil {
		return err
	}
	source := guard.CopyFrom{Key: fromKey, VersionID: o.version}
	if fromBucket != bucket {
		source.Store = from.Store()
	}
	op := "cp"
	if o.move {
		op = "mv"
		info, err := from.Stat(ctx, fromKey)
		if err != nil {
			return err
		}
		source.ETag = info.ETag
	}
	j := writeJSON{Op: op, URL: dst, Source: src, DryRun: o.DryRun}
	tok, fresh, err := a.token(ctx, to, o.DryRun, func(scope string) error {
		err := guard.CheckPut(scope, toKey, &o.PutOptions)
		if _, given := a.givenToken(); err == nil && !given && !o.move && o.version == "" { // a mistyped source must not use up a number
			if _, err := from.Stat(ctx, fromKey); errors.Is(err, guard.ErrNotFound) {
				return err
			}
		}
		return err
	})
	var res guard.Result
	if err == nil && o.move { // check before copying that the source can be deleted
		if _, derr := from.Delete(ctx, tok, fromKey, o.deletion(source.ETag, true)); refused(derr) {
			err = derr
		}
	}
	if err == nil {
		res, err = to.Copy(ctx, tok, toKey, source, &o.CopyOptions)
		err = a.interrupted(ctx, bucket, toKey, &res, err)
		if r, ok := errors.AsType[*guard.Refusal](err); ok && o.move { // under the destination's scope, the source would be refused
			r.Cures = slices.DeleteFunc(r.Cures, func(c guard.Cure) bool { return c.Kind == guard.CureOwnScope })
		}
	}
	j.fill(res, err)
	text := ""
	if err == nil {
		text = describe(res, o.DryRun)
	}
	if fresh {
		j.TokenText = tok.String()
		text += "\ntoken " + tok.String()
	}
	if err = a.sayEnd(j, text, err); err != nil || !o.move {
		return err
	}
	return a.removeMoved(ctx, from, tok, src, fromBucket, fromKey, source.ETag, o)
}

// deletion returns the options for deleting the source of a move.
func (o copyFlags) deletion(etag string, dryRun bool) *guard.DeleteOptions {
	return &guard.DeleteOptions{Sequence: o.Sequence, IfETag: etag, DryRun: dryRun, SSE: o.SSE, SSEKMSKeyID: o.SSEKMSKeyID}
}

// removeMoved deletes the source if it has not changed since the copy.
func (a *app) removeMoved(ctx context.Context, g *guard.Guard, tok guard.Token, url, bucket, key, etag string, o copyFlags) error {
	res, err := g.Delete(ctx, tok, key, o.deletion(etag, o.DryRun))
	err = a.interrupted(ctx, bucket, key, &res, err)
	if err != nil {
		err = fmt.Errorf("the copy was made, but deleting %s failed: %w", url, err)
	}
	j := writeJSON{Op: "rm", URL: url, DryRun: o.DryRun}
	j.fill(res, err)
	text := ""
	if err == nil {
		text = describe(res, o.DryRun)
	}
	return a.sayEnd(j, text, err)
}

// presignJSON is what presign prints.
type presignJSON struct {
	Op  string `json:"op"` // presign
	URL string `json:"url"`
	failure
	fenceJSON
	Presigned string     `json:"presigned,omitempty"`
	Until     *time.Time `json:"until,omitempty"`
}

// maxPresign is the longest time that a signature is valid.
const maxPresign = 7 * 24 * time.Hour

func (a *app) presignCommand() *cobra.Command {
	var expires time.Duration
	c := &cobra.Command{
		Use:   "presign URL",
		Short: "Print an HTTPS URL for temporary read access to an object without credentials",
		Long: `Presign prints a URL that lets anyone read the object until --expires has
elapsed or the signing credentials expire, whichever is sooner. Presign checks the object
first: a deleted object (a tombstone) is not found. The URL returns the object as it is at
the time of the request: a newer version, or the tombstone if it has since been deleted.
A presigned URL can't write, because that would bypass the guard.`,
		Example: `  # 1. for an hour
  s3fence presign --endpoint-url https://s3.example.com s3://bucket/reports/today.csv`,
		Args:              nargs("URL"),
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	c.Flags().DurationVar(&expires, "expires", time.Hour, "how long the URL is valid, at most 168h")
	c.RunE = func(c *cobra.Command, args []string) error { return a.presign(c.Context(), args[0], expires) }
	return c
}

func (a *app) presign(ctx context.Context, url string, expires time.Duration) error {
	if expires < time.Second || expires > maxPresign {
		return usagef("--expires %v is not between 1s and %v", expires, maxPresign)
	}
	if err := notBucket(url); err != nil {
		return err
	}
	g, key, err := a.openObject(ctx, url)
	if err != nil {
		return err
	}
	if a.local != nil {
		return usagef("the embedded store has no URLs to read from")
	}
	info, err := g.Stat(ctx, key)
	if err == nil && info.Record != nil && info.Record.State == guard.Deleted {
		err = fmt.Errorf("presign %s: %w: deleted with token %s", info.URL, guard.ErrNotFound, info.Record.Fence())
	}
	if err != nil {
		return err
	}
	a.warnUnfenced(ctx, info)
	bucket, _, err := parseURL(url)
	if err != nil {
		return err
	}
	client, err := a.s3Client(ctx)
	if err != nil {
		return err
	}
	until := time.Now().UTC().Add(expires).Truncate(time.Second)
	r, err := s3.NewPresignClient(client, s3.WithPresignExpires(expires)).PresignGetObject(ctx, &s3.GetObjectInput{Bucket: &bucket, Key: &key})
	if err != nil {
		return fmt.Errorf("presign %s: %w", url, errors.Join(guard.ErrNotSent, err))
	}
	j := presignJSON{Op: "presign", URL: url, failure: failure{Outcome: "presigned"}, fenceJSON: newFenceJSON(info.Record), Presigned: r.URL, Until: &until}
	return a.answer(j, r.URL)
}
