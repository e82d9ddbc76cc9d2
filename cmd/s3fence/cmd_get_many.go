package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/batch"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/dirsync"
	"github.com/s3fence/s3fence/internal/engine"
)

// getMany downloads all objects under url into the directory dst.
func getMany(ctx context.Context, a *reader, url, dst string, p getFlags) error {
	at, err := parseTree(url)
	if err != nil {
		return err
	}
	if dst == "-" {
		return usage.Errorf("-r needs a directory, not standard output")
	}
	if _, err := os.Stat(dst); err == nil && !isDir(dst) {
		return usage.Errorf("%s is not a directory; omit -r to download one object", dst)
	}
	g, err := a.configured.Guard(ctx, at.bucket)
	if err != nil {
		return err
	}
	bar := a.terminal.Progress("fetching", console.Unknown, console.Bytes)
	t := newTally(a.reporter, "get", url, bar)
	t.Outcomes = []string{string(dirsync.Fetched), string(dirsync.NotFound)}
	t.Always = 1
	t.DryRun = p.dryRun
	t.Sizes = true
	p.Progress = bar.Count()
	o := &dirsync.DownloadOptions{Rules: p.rules, Get: p.DownloadOptions, Concurrency: p.concurrency, FailFast: p.failFast, DryRun: p.dryRun}
	for res, err := range dirsync.Download(ctx, g, at.key, dst, o) {
		if errors.Is(err, engine.ErrNotFound) && res.Key == "" {
			err = fmt.Errorf("get %s: %w", url, err)
		}
		e := downloadResult(ctx, a.log, at.bucket, res, err, p.dryRun)
		if !t.Transferred(ctx, res, e.Err, e) {
			break
		}
	}
	return t.end()
}

// downloadResult returns the result of downloading one object.
func downloadResult(ctx context.Context, log *slog.Logger, bucket string, res dirsync.Result, err error, dryRun bool) batch.Result {
	url := "s3://" + bucket + "/" + res.Key
	if res.Outcome == dirsync.NotFound {
		j := getJSON{Op: "get", URL: url, DryRun: dryRun, Requests: res.Info.Requests}
		j.Outcome = string(res.Outcome)
		return batch.Result{JSON: j, Outcome: j.Outcome, Text: batch.OutcomeText(j.Outcome, false) + " " + console.Printable(url)}
	}
	switch {
	case err == nil:
		warnUnfenced(ctx, log, res.Info)
	case res.Key != "" && !strings.Contains(err.Error(), url):
		err = fmt.Errorf("get %s: %w", url, err)
	}
	j, text := newGetJSON(url, res.File, dryRun, res.Info, err)
	return batch.Result{JSON: j, Text: text, Outcome: j.Outcome, Err: err, Bytes: res.Bytes}
}
