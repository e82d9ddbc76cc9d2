package main

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/guard"
)

// copyFlags are the flags of cp and mv.
type copyFlags struct {
	guard.CopyOptions
	version string
	move    bool
}

func newCpCommand(a *app) *cobra.Command {
	return newCopyCommand(a, false, &cobra.Command{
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

func newMvCommand(a *app) *cobra.Command {
	return newCopyCommand(a, true, &cobra.Command{
		Use:   "mv SRC DST",
		Short: "Move an object to another key under a fencing token",
		Long: `Mv is cp, followed by rm of SRC under the same token. SRC is deleted only if it is
still the object that was copied, and in a shared scope gets a tombstone. If the token
may not delete SRC, nothing is copied. If the deletion fails later, both objects remain, and mv reports it.
Within a bucket, DST keeps the KMS key of SRC unless --sse is given.`,
		Example: `  # 1. to another key
  s3fence mv --scope nightly/report s3://bucket/reports/today.csv s3://bucket/reports/2026-12-10.csv`,
	})
}

func newCopyCommand(a *app, move bool, c *cobra.Command) *cobra.Command {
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
		return runCopy(c.Context(), a, args[0], args[1], o)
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

func runCopy(ctx context.Context, a *app, src, dst string, o copyFlags) error {
	if o.version != "" && (!isURL(src) || !isURL(dst)) { // get would fetch the newest version
		return usagef("--version-id needs two S3 URLs: copy the version to another key, and get that")
	}
	if err := notFile(src, dst); err != nil {
		return err
	}
	source, err := parseObject(src)
	if err = cmp.Or(err, a.needLocalStore()); err != nil {
		return err
	}
	at, err := parseLocation(dst)
	if err != nil {
		return err
	}
	if at.isFolder() {
		at = at.withKey(at.key + source.key[strings.LastIndexByte(source.key, '/')+1:])
	}
	if src == at.url {
		return usagef("%s and its copy are the same object", src)
	}
	if err := at.checkObject(); err != nil {
		return err
	}
	to, err := a.openWriter(ctx, at.bucket)
	if err != nil {
		return err
	}
	from, version := to, guard.CopyFrom{Key: source.key, VersionID: o.version}
	if source.bucket != at.bucket {
		if from, err = a.openGuard(ctx, source.bucket); err != nil {
			return err
		}
		version.Store = from.Store()
	}
	j := writeJSON{Op: "cp", URL: at.url, Source: src, DryRun: o.DryRun}
	info, statErr := from.Stat(ctx, source.key)
	if o.move {
		if j.Op = "mv"; statErr != nil {
			return statErr
		}
	}
	who, err := a.owner(ctx, to, at, o.DryRun, func(scope string) error {
		err := guard.CheckPut(scope, at.key, &o.PutOptions)
		switch _, given := a.givenToken(); {
		case err != nil:
			return err
		case o.move:
			return a.owned(ctx, to, scope, from.Store().URL(source.key))
		case !given && o.version == "" && errors.Is(statErr, guard.ErrNotFound):
			return statErr // a mistyped source must not use up a number
		}
		return nil
	})
	copying := o.CopyOptions
	if err == nil && o.move {
		if who.tok.Home() != "" { // the former owner may have written it during the wait
			info, err = from.Stat(ctx, source.key)
		}
		version.ETag = info.ETag
		if o.SSE == "" && hasKMS(info) && from == to { // another bucket may be out of the key's reach
			copying.SSE, copying.SSEKMSKeyID = info.SSE, info.SSEKMSKeyID
		}
	}
	var res guard.Result
	if err == nil && o.move { // check before copying that the source can be deleted
		if _, derr := from.Delete(ctx, who.tok, source.key, o.deletion(version.ETag, true)); refused(derr) {
			err = derr
		}
	}
	if err == nil {
		res, err = to.Copy(ctx, who.tok, at.key, version, &copying)
		err = a.interrupted(ctx, at.bucket, at.key, &res, err)
		if r, ok := errors.AsType[*guard.Refusal](err); ok && o.move { // under the destination's scope, the source would be refused
			r.Cures = slices.DeleteFunc(r.Cures, func(c guard.Cure) bool { return c.Kind == guard.CureOwnScope })
		}
	}
	switch {
	case err != nil:
	case o.move && res.Outcome == guard.AlreadyApplied && !o.WriteID.IsZero():
		if err = checkMoved(ctx, from, to, info, at.key); err != nil {
			res.Outcome = ""
		}
	case copying.SSE == "" && !o.DryRun && o.version == "":
		warnEncryption(ctx, a, to, at.key, info)
	}
	if err = a.sayWrite(j, who, res, err); err != nil || !o.move {
		return err
	}
	return removeMoved(ctx, a, from, who.tok, source, version.ETag, o)
}
