package reads

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/dirsync"
	"github.com/s3fence/s3fence/internal/engine"
)

// getMany downloads all objects under url into the directory dst.
func getMany(ctx context.Context, rd *Reader, url, dst string, p getFlags) error {
	at, err := cli.ParseTree(url)
	if err != nil {
		return err
	}
	if dst == "-" {
		return usage.Errorf("-r needs a directory, not standard output")
	}
	if _, err := os.Stat(dst); err == nil && !cli.IsDir(dst) {
		return usage.Errorf("%s is not a directory; omit -r to download one object", dst)
	}
	g, err := rd.stores.Site.Guard(ctx, at.Bucket)
	if err != nil {
		return err
	}
	bar := rd.out.Terminal.Progress("fetching", console.Unknown, console.Bytes)
	t := cli.NewTally(rd.reporter, "get", url, bar)
	t.Outcomes = []string{string(dirsync.Fetched), string(dirsync.NotFound)}
	t.Always = 1
	t.DryRun = p.dryRun
	t.Sizes = true
	p.Progress = bar.Count()
	o := &dirsync.DownloadOptions{Rules: p.rules, Get: p.DownloadOptions, Concurrency: p.Parallel, FailFast: p.FailFast, DryRun: p.dryRun}
	for res, err := range dirsync.Download(ctx, g, at.Key, dst, o) {
		if errors.Is(err, engine.ErrNotFound) && res.Key == "" {
			err = fmt.Errorf("get %s: %w", url, err)
		}
		e := DownloadResult(ctx, rd.out.Log, at.Bucket, res, err, p.dryRun)
		if !t.Transferred(ctx, res, e.Err, e) {
			break
		}
	}
	return t.Finish()
}

// DownloadResult returns the result of downloading one object.
func DownloadResult(ctx context.Context, log *slog.Logger, bucket string, res dirsync.Result, err error, dryRun bool) cli.Result {
	url := "s3://" + bucket + "/" + res.Key
	if res.Outcome == dirsync.NotFound {
		j := GetJSON{Op: "get", URL: url, DryRun: dryRun, Requests: res.Info.Requests}
		j.Outcome = string(res.Outcome)
		return cli.Result{JSON: j, Outcome: j.Outcome, Text: cli.OutcomeText(j.Outcome, false) + " " + console.Printable(url)}
	}
	switch {
	case err == nil:
		warnUnfenced(ctx, log, res.Info)
	case res.Key != "" && !strings.Contains(err.Error(), url):
		err = fmt.Errorf("get %s: %w", url, err)
	}
	j, text := newGetJSON(url, res.File, dryRun, res.Info, err)
	return cli.Result{JSON: j, Text: text, Outcome: j.Outcome, Err: err, Bytes: res.Bytes}
}
