package uploads

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/internal/base/fspath"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/dirsync"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/state"
)

// putFileJSON is the line of one file of many.
type putFileJSON struct {
	cli.WriteJSON
	File string `json:"file"`
}

// putMany uploads all files under dir with one token and one sequence, since each write is
// compared only with its own object's record.
func putMany(ctx context.Context, u *Uploader, dir, dst string, p putFlags) error {
	at, err := cli.ParseLocation(dst)
	if err != nil {
		return err
	}
	at = at.Folder()
	if !p.WriteID.IsZero() {
		return usage.Errorf("--write-id names one write; with -r there are many")
	}
	if dir == "-" {
		return usage.Errorf("-r needs a directory, not standard input")
	}
	if p.Walk, err = u.walk(ctx, dir, p.Walk, p.resume, "omit -r to upload one file"); err != nil {
		return err
	}
	journal, err := u.openJournal(p.resume, p.DryRun)
	if err != nil {
		return err
	}
	g, err := u.openWriter(ctx, at.Bucket)
	if err != nil {
		return err
	}
	run, err := p.run(dir, at.URL)
	if err != nil {
		return err
	}
	u.scopes.Journals = journal != nil
	var claimed, vacant bool
	who, j, err := u.begin(ctx, journal, p, run, func() (heldToken, error) {
		taken, err := u.takeFor(ctx, g, at, p.DryRun, func(scope string) (err error) {
			o := &dirsync.UploadOptions{Walk: p.Walk, Put: p.PutOptions}
			if err := o.Check(scope, at.Key); err != nil {
				return err
			}
			if p.Rules, err = p.CheckRules(ctx, dirsync.Dir(dir), at.URL, nil); err != nil {
				return err
			}
			if err := anySendable(ctx, dir, p.Walk, at.Key); err != nil {
				return err
			}
			vacant, err = u.checkTreeHidesNothing(ctx, g, dir, p.Walk, at)
			return err
		})
		if err == nil {
			claimed, err = taken.ClaimForUpload(ctx)
		}
		return heldToken{taken.Token, taken.Fresh}, err
	})
	if resumed := err == nil && !who.fresh && !u.scopes.Choice.HasToken(); resumed && !p.DryRun {
		u.scopes.Result, err = u.scopes.Current.ResumeRun(g, who.tok)
	}
	if err != nil && !errors.As(err, new(callError)) {
		return err
	}
	bar := u.out.Terminal.Progress("sending", console.Unknown, console.Bytes)
	t := cli.NewTally(u.reporter, "put", at.URL, bar)
	t.Outcomes = []string{string(engine.Created), string(engine.Replaced), string(engine.AlreadyApplied), string(dirsync.Vanished)}
	t.Always = 3
	t.DryRun = p.DryRun
	t.Sizes = true
	result := func(res dirsync.Result, err error) cli.Result {
		return uploadResult(u, at.Bucket, res, err, p.DryRun)
	}
	if countUnsendable(ctx, t, err, p.FailFast, result) || !beginTally(t, who, err) {
		return t.Finish()
	}
	o := uploadOptions(p, j, bar)
	o.Claimed = claimed
	o.ExpectNew = vacant
	for res, err := range dirsync.Upload(ctx, g, who.tok, dirsync.Dir(dir), at.Key, o) {
		if !t.Transferred(ctx, res, err, result(res, err)) {
			break
		}
	}
	if err := u.endJournal(ctx, j, t, p.resume); err != nil {
		t.Fail(math.MaxInt, err)
	}
	return t.Finish()
}

// walk checks that dir is a directory to upload, and completes the walk that the flags describe. stateFile, unless
// empty, is left out. orElse says what to do with a file.
func (u *Uploader) walk(ctx context.Context, dir string, w dirsync.Walk, stateFile, orElse string) (_ dirsync.Walk, err error) {
	switch fi, err := os.Stat(dir); {
	case err != nil:
		return w, fmt.Errorf("read the source: %w", err)
	case !fi.IsDir():
		return w, usage.Errorf("%s is not a directory; %s", dir, orElse)
	}
	w.LeftOut = func(path string, mode fs.FileMode) {
		u.out.Log.WarnContext(ctx, "skipped, since it is neither a file nor a directory", "file", path, "mode", mode.String())
	}
	w.Leave, err = u.ownPaths(stateFile)
	return w, err
}

// uploadOptions builds the upload options from the flags.
func uploadOptions(p putFlags, j *state.Journal, bar *console.Progress) *dirsync.UploadOptions {
	o := &dirsync.UploadOptions{Walk: p.Walk, Put: p.PutOptions, Concurrency: p.Parallel, FailFast: p.FailFast, Journal: j}
	if bar != nil { // it shows the total
		o.Progress = bar.Add
		o.Total = bar.Expect
	}
	return o
}

// uploadResult returns the result of uploading one file.
func uploadResult(u *Uploader, bucket string, res dirsync.Result, err error, dryRun bool) cli.Result {
	w := res.Write
	if w.URL == "" {
		w.URL = "s3://" + bucket + "/" + res.Key
	}
	j := putFileJSON{WriteJSON: cli.WriteJSON{Op: "put", URL: w.URL, DryRun: dryRun}, File: res.File}
	j.Fill(w, err)
	if res.Outcome == dirsync.Vanished {
		j.Outcome = string(res.Outcome)
		u.out.Log.Warn("the file or directory was removed before it could be read", "file", res.File)
		return cli.Result{JSON: j, Outcome: j.Outcome, Text: cli.OutcomeText(j.Outcome, false) + " " + console.Printable(res.File)}
	}
	e := cli.Result{JSON: j, Outcome: j.Outcome, Err: err, File: res.File}
	if err == nil {
		e.Text = cli.DescribeWrite(w, dryRun)
		e.Bytes = w.Bytes
	}
	return e
}

// run identifies a run by what is written where. How it is written (encryption, parts,
// concurrency) may change when the run is resumed, and so may the sequence, which increases
// within s3fence run.
func (p putFlags) run(dir, dst string) (state.Run, error) {
	root, err := filepath.Abs(fspath.Resolve(dir))
	if err != nil {
		return state.Run{}, err
	}
	options := map[string]string{
		"--include and --exclude": p.Rules.String(),
		"--content-type":          p.ContentType,
		"--content-encoding":      p.ContentEncoding,
		"--content-disposition":   p.ContentDisposition,
		"--content-language":      p.ContentLanguage,
		"--cache-control":         p.CacheControl,
		"--expires":               p.Expires,
		"--website-redirect":      p.WebsiteRedirect,
		"--storage-class":         p.StorageClass,
		"--metadata":              usage.PairsText(p.Metadata),
		"--tags":                  usage.PairsText(p.Tags),
	}
	if p.NoFollow {
		options["--no-follow-symlinks"] = "true"
	}
	maps.DeleteFunc(options, func(_, v string) bool { return v == "" })
	return state.Run{Op: "put -r", Source: root, Target: dst, Options: options}, nil
}
