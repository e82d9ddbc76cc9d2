package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"text/tabwriter"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// A takeover is one way in which the owner of an exclusive scope loses it.
type takeover struct {
	name, goal string
	// former is the shell command of the former owner. It writes under $OUT, or prints "serving",
	// an endpoint and perhaps a key and a secret, through which the benchmark writes for it.
	former string
	// leased: the scope has a counter and a lease. Otherwise it is numbered.
	leased bool
	// idle is how long it has not written when it gets the signals.
	idle    time.Duration
	signals []syscall.Signal
	// slow: the next owner waits for minutes, so it is measured once, and not with -quick.
	slow bool
}

func takeovers() []takeover {
	const (
		mirror = `s3fence sync -q --concurrency 1 --number 1 tree $OUT`
		serve  = `s3fence serve --listen 127.0.0.1:0 --credentials-file $S3FENCE_SCOPE.keys --number 1 $OUT`
		run    = `s3fence run --guard-s3 --only-s3 -- sh -c 'echo serving $AWS_ENDPOINT_URL_S3 $AWS_ACCESS_KEY_ID $AWS_SECRET_ACCESS_KEY; exec sleep 600'`
		python = `python3 -uc 'import os, s3fence, sys
with s3fence.guard(os.environ["S3FENCE_SCOPE"], os.environ["OUT"], number=1) as owner:
    print("serving", *(owner.storage_options[k] for k in ("endpoint_url", "key", "secret")))
    sys.stdin.read()'`
	)
	term := []syscall.Signal{syscall.SIGTERM, syscall.SIGTERM}
	kill := []syscall.Signal{syscall.SIGKILL}
	return []takeover{
		{name: "is writing: sync", goal: "under 3 s", former: mirror},
		{name: "is writing: run", goal: "under 3 s", former: run, leased: true},
		{name: "is writing: serve", goal: "under 3 s", former: serve},
		{name: "is writing: Python", goal: "under 3 s", former: python},
		{name: "was stopped: sync", goal: "no wait", former: mirror, signals: term[:1]},
		{name: "was stopped: run, TERM twice", goal: "no wait", former: run, leased: true, signals: term},
		{name: "was killed 10 s after its last write", goal: "no wait", former: serve, idle: 10 * time.Second, signals: kill},
		{name: "was killed while writing", goal: "766 s", former: mirror, signals: kill, slow: true},
		{name: "froze while writing", goal: "766 s", former: mirror, signals: []syscall.Signal{syscall.SIGSTOP}, slow: true},
	}
}

// takeovers prints how long a newer command takes to its first write.
func (r *runner) takeovers(ctx context.Context, out io.Writer) error {
	r.client = newClient(r.server.URL, r.server.AccessKey, r.server.SecretKey, loopConcurrency)
	if _, err := r.client.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: &r.base.bucket}); err != nil {
		return err
	}
	if err := errors.Join(r.prove(ctx, r.endpoint), makeTree(filepath.Join(r.dir, "tree"), 2000, 4<<10, 1)); err != nil {
		return err
	}
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\nthe former owner\tmedian\tlongest\twaited\tgoal")
	for _, t := range takeovers() {
		var all []time.Duration
		waits := 0
		for len(all) < r.runs && (!t.slow || (len(all) == 0 && !r.quick)) {
			fmt.Fprintln(r.progress, "the former owner", t.name)
			took, waited, err := r.takeOver(ctx, t)
			if err != nil {
				return fmt.Errorf("the former owner %s: %w", t.name, err)
			}
			all = append(all, took)
			if waited {
				waits++
			}
		}
		slices.Sort(all)
		if len(all) > 0 {
			fmt.Fprintf(table, "%s\t%.1f s\t%.1f s\t%d of %d\t%s\n", t.name, all[len(all)/2].Seconds(), all[len(all)-1].Seconds(), waits, len(all), t.goal)
		}
	}
	return table.Flush()
}

// takeOver measures one takeover, in a scope of its own. waited reports whether the newer command
// announced a wait.
func (r *runner) takeOver(ctx context.Context, t takeover) (took time.Duration, waited bool, err error) {
	r.number++
	scope := fmt.Sprint("takeover-", r.number)
	bin := filepath.Dir(r.base.cli)
	ctx, cancel := context.WithTimeout(ctx, 15*time.Minute)
	defer cancel()
	shell := func(script string) *exec.Cmd {
		cmd := exec.CommandContext(ctx, "sh", "-c", "exec "+script)
		cmd.Dir = r.dir
		cmd.WaitDelay = time.Second
		cmd.Env = append(r.environment(r.endpoint), "PATH="+bin+":"+os.Getenv("PATH"), "PYTHONPATH="+filepath.Join(bin, "python"),
			"S3FENCE_SCOPE="+scope, "OUT=s3://"+r.base.bucket+"/"+scope+"/")
		if t.leased {
			cmd.Env = append(cmd.Env, "S3FENCE_ISSUER=s3://"+r.base.bucket)
		}
		return cmd
	}
	create := `s3fence init --no-proof --numbered --exclusive $OUT`
	newer := `s3fence put --number 2 aws-config ${OUT}newer`
	if t.leased {
		create = `s3fence init --no-proof --exclusive $OUT`
		newer = `s3fence run --take-over -- s3fence put aws-config ${OUT}newer`
	}
	if said, err := shell(create).CombinedOutput(); err != nil {
		return 0, false, fmt.Errorf("%w: %s", err, said)
	}

	former := shell(t.former)
	var log strings.Builder
	former.Stderr = &log
	_, inErr := former.StdinPipe() // it stays open
	says, err := former.StdoutPipe()
	if err = errors.Join(inErr, err); err == nil {
		err = former.Start()
	}
	if err != nil {
		return 0, false, err
	}
	writing, stopWriting := context.WithCancel(ctx)
	var writer sync.WaitGroup
	writer.Go(func() { r.writeThrough(writing, says, scope+"/former") })
	defer func() {
		stopWriting()
		_ = former.Process.Kill() // it may have ended
		_ = former.Wait()
		writer.Wait()
		if err != nil {
			err = fmt.Errorf("%w; the former owner said: %s", err, &log)
		}
	}()
	if err := r.awaitKey(ctx, scope+"/", time.Minute); err != nil {
		return 0, false, err
	}
	time.Sleep(time.Second + time.Duration(r.number%5)*200*time.Millisecond) // at any point between its readings
	if t.idle > 0 {
		stopWriting()
		time.Sleep(t.idle)
	}
	for _, s := range t.signals {
		_ = former.Process.Signal(s) // the first may have ended it
	}
	if slices.Contains(t.signals, syscall.SIGTERM) {
		_ = former.Wait() // as a platform does before it starts the next
	}

	var said strings.Builder
	next := shell(newer)
	begun := time.Now()
	next.Stderr = &said
	if err := next.Start(); err != nil {
		return 0, false, err
	}
	err = r.awaitKey(ctx, scope+"/newer", 14*time.Minute)
	took = time.Since(begun)
	if err = errors.Join(err, next.Wait()); err != nil {
		return 0, false, fmt.Errorf("%w: %s", err, &said)
	}
	return took, strings.Contains(said.String(), "may still be in flight"), nil
}

// writeThrough writes key again and again through the endpoint that says names, if it names one.
func (r *runner) writeThrough(ctx context.Context, says io.Reader, key string) {
	line, _ := bufio.NewReader(says).ReadString('\n')
	words := strings.Fields(line)
	if len(words) < 2 || words[0] != "serving" {
		return
	}
	if len(words) != 4 {
		words = append(words[:2], r.server.AccessKey, r.server.SecretKey)
	}
	client := newClient(words[1], words[2], words[3], 1)
	for n := 0; ctx.Err() == nil; n++ {
		if _, err := client.PutObject(ctx, &s3.PutObjectInput{Bucket: &r.base.bucket, Key: &key, Body: strings.NewReader(fmt.Sprint(n))}); err != nil {
			return
		}
	}
}

// awaitKey returns when the server has a key that begins with prefix.
func (r *runner) awaitKey(ctx context.Context, prefix string, timeout time.Duration) error {
	for begun := time.Now(); time.Since(begun) < timeout; time.Sleep(20 * time.Millisecond) {
		page, err := r.client.ListObjectsV2(ctx, &s3.ListObjectsV2Input{Bucket: &r.base.bucket, Prefix: &prefix, MaxKeys: aws.Int32(1)})
		if err != nil || len(page.Contents) > 0 {
			return err
		}
	}
	return fmt.Errorf("nothing was written at %s within %s", prefix, timeout)
}
