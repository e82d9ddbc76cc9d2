package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
)

type runner struct {
	settings
	dir       string // holds everything created on disk
	progress  io.Writer
	raw       io.Writer // for single measurements; may be nil
	base      upload
	tools     []*tool
	server    *servers.Server
	endpoint  string          // the server, behind the delay
	counters  *servers.Server // the DynamoDB emulator, if it runs
	tables    string          // the DynamoDB emulator, behind the delay, if it runs
	client    *s3.Client
	issuer    engine.IssuerID
	number    int64
	hasURLs   bool            // urlBucket exists
	home      string          // of the exclusive scope
	populated map[string]bool // the prefixes that are filled for mode existing
}

// countTrees marks the keys of a pass that only counts requests.
const countTrees = "count-"

// earlier marks a tree with the same names and other bytes.
const earlier = "-earlier"

// makeBucket creates the bucket, with its profile and its exclusive scope.
func (r *runner) makeBucket(ctx context.Context) error {
	r.client = newClient(r.server.URL, r.server.AccessKey, r.server.SecretKey, loopConcurrency)
	if _, err := r.client.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: &r.base.bucket}); err != nil {
		return err
	}
	return errors.Join(r.prove(ctx, r.endpoint), r.makeExclusive(ctx))
}

// run creates the files and the bucket, counts requests, and measures.
func (r *runner) run(ctx context.Context, chosen []workload) ([]*results, error) {
	if err := r.makeBucket(ctx); err != nil {
		return nil, err
	}
	for _, t := range []struct {
		name  string
		files int
		size  int64
	}{
		{"4k", r.small, 4 << 10},
		{countTrees + "4k", min(r.small, 1000), 4 << 10},
		{"256k", r.medium, 256 << 10},
		{countTrees + "256k", min(r.medium, 200), 256 << 10},
		{"sync", r.mirrored, 4 << 10},
		{countTrees + "sync", min(r.mirrored, 1000), 4 << 10},
		{"big", 1, r.big},
		{"large", largeFiles, r.big / largeFiles},
	} {
		if !slices.ContainsFunc(chosen, func(w workload) bool { return w.tree == strings.TrimPrefix(t.name, countTrees) }) {
			continue
		}
		create := makeTree
		if r.source != "" && strings.HasSuffix(t.name, "4k") {
			create = r.copyTree
		}
		err := create(filepath.Join(r.dir, t.name), t.files, t.size, 1)
		if err == nil && strings.HasSuffix(t.name, "4k") {
			err = create(filepath.Join(r.dir, t.name+earlier), t.files, t.size, 2)
		}
		if err != nil {
			return nil, err
		}
	}
	if slices.ContainsFunc(chosen, func(w workload) bool { return w.usesURLScope() }) {
		if err := r.makeURLScope(ctx); err != nil {
			return nil, err
		}
	}
	var all []*results
	for i, w := range chosen {
		all = append(all, newResults(&chosen[i]))
		if w.mode == "list" {
			if err := makeListedTree(filepath.Join(r.dir, w.tree), w.objects); err != nil {
				return nil, err
			}
		}
	}
	for _, res := range all {
		if r.tls || r.uncounted || res.workload.mode == "list" {
			continue // the proxy does not support TLS
		}
		if err := r.count(ctx, res); err != nil {
			return nil, err
		}
	}
	if r.profile != "" {
		for _, res := range all {
			if err := r.profiles(ctx, res); err != nil {
				return nil, err
			}
		}
	}
	for round := range r.runs {
		for _, res := range all {
			if err := r.round(ctx, res, round); err != nil {
				return nil, err
			}
		}
	}
	return all, nil
}

// round measures each contestant once, in an order that differs from round to round, so that
// none always runs first.
func (r *runner) round(ctx context.Context, res *results, round int) error {
	if err := r.prove(ctx, r.endpoint); err != nil { // the profile keeps only the latest endpoints
		return err
	}
	w := res.workload
	n := len(w.contestants)
	for i := range w.contestants {
		c := w.contestants[(i+round)%n]
		if res.farBehind(c) || res.failed[c.name] != nil {
			continue
		}
		place := fmt.Sprintf("round%d", round+1)
		var m *measurement
		var err error
		if w.mode == "list" {
			m, err = r.overListing(ctx, w, c)
		} else if m, err = r.once(ctx, w, c, place, r.endpoint, nil); err == nil {
			err = r.stored(ctx, w, r.upload(w, c, place), w.objects, round > 0)
		}
		if err := res.note(ctx, c, m, err, r.progress); err != nil {
			return err
		}
		if err == nil {
			fmt.Fprintf(r.progress, "%s, run %d, %s: %.2f s\n", w.name, round+1, c.name, m.Wall)
		}
		if !w.keeps() {
			if err := r.remove(ctx, r.upload(w, c, place)); err != nil {
				return err
			}
		}
	}
	return nil
}

// count lets each contestant upload once through a counting proxy.
func (r *runner) count(ctx context.Context, res *results) error {
	w := *res.workload
	if most, ok := map[string]int{"4k": 1000, "256k": 200, "sync": 1000}[w.tree]; ok {
		w.objects = min(w.objects, most)
		w.tree = countTrees + w.tree
	}
	for _, c := range w.contestants {
		if c.name == awsCLI && w.tree == "big" {
			continue
		}
		proxy, err := faultproxy.New(r.server.URL)
		if err != nil {
			return err
		}
		if err = r.prove(ctx, proxy.URL()); err == nil {
			_, err = r.once(ctx, &w, c, "count", proxy.URL(), func(*upload) { proxy.ClearRequests() })
		}
		seen := proxy.Requests()
		if err = errors.Join(err, proxy.Close()); err == nil {
			err = r.stored(ctx, &w, r.upload(&w, c, "count"), w.objects, false)
		}
		if err := res.note(ctx, c, nil, err, r.progress); err != nil {
			return err
		}
		res.requests[c.name] = tally(seen, r.upload(&w, c, "count").key, w.objects)
		if !w.keeps() {
			if err := r.remove(ctx, r.upload(&w, c, "count")); err != nil {
				return err
			}
		}
	}
	return nil
}

// profiles lets each library upload once more, profiled.
func (r *runner) profiles(ctx context.Context, res *results) error {
	w := res.workload
	if err := errors.Join(r.prove(ctx, r.endpoint), os.MkdirAll(r.profile, 0o755)); err != nil {
		return err
	}
	for _, c := range w.contestants {
		if w.mode == "list" || !slices.Contains([]string{rawLoop, manager, ours, rawIf}, c.name) {
			continue
		}
		name := filepath.Join(r.profile, w.name+"-"+strings.NewReplacer(" ", "-", ",", "").Replace(c.name))
		_, err := r.once(ctx, w, c, "profile", r.endpoint, func(u *upload) {
			u.cpuProfile = name + ".cpu.prof"
			u.heapProfile = name + ".allocs.prof"
		})
		if err := res.note(ctx, c, nil, err, r.progress); err != nil {
			return err
		}
		if !w.keeps() {
			if err := r.remove(ctx, r.upload(w, c, "profile")); err != nil {
				return err
			}
		}
	}
	return nil
}

// upload describes what a contestant uploads in one run, and where.
func (r *runner) upload(w *workload, c contestant, place string) upload {
	u := r.base
	if c.released {
		u.cli += releasedProgram
		u.bench += releasedProgram
	}
	u.mode = w.mode
	u.sse = w.sse
	u.pipe = w.pipe
	u.folder = !strings.HasSuffix(w.tree, "big")
	u.source = filepath.Join(r.dir, w.tree)
	u.urlScope = c.urlScope
	if u.urlScope {
		u.bucket = urlBucket
		place = urlPrefix + place
	}
	u.key = place + "/" + w.tree + "/" + strings.NewReplacer(" ", "-", ",", "").Replace(c.name)
	switch {
	case w.mode == "list":
		u.key = listedPrefix
	case w.isMirror(): // filled only once, and once for each counting proxy
		if place != "count" {
			place = "mirror"
		} else {
			place += "-" + w.mode
		}
		u.key = place + strings.TrimPrefix(w.sse, "aws:") + "/" + w.tree + "/" + strings.NewReplacer(" ", "-", ",", "", "'", "").Replace(c.name)
		if c.is(remembering) {
			u.state = filepath.Join(r.dir, strings.ReplaceAll(u.key, "/", "-")+".db")
		}
	case w.mode == "get":
		u.source = filepath.Join(u.source, bigFile)
		u.key = "get/" + bigFile
		u.to = filepath.Join(r.dir, "got.bin")
	case w.mode == "limited", w.mode == "replace", w.mode == "new" && u.folder && w.name != "new-4k": // existing-4k replaces the objects of new-4k
		u.key += "-" + w.name
	case w.pipe:
		u.source = "-"
		u.key += "-pipe.bin"
	case !u.folder:
		u.source = filepath.Join(u.source, bigFile)
		u.key += ".bin"
	}
	return u
}

// once runs one contestant and returns its measurement. change, unless nil, is called just before the measured run.
func (r *runner) once(ctx context.Context, w *workload, c contestant, place, endpoint string, change func(*upload)) (*measurement, error) {
	u := r.upload(w, c, place)
	if slices.Contains([]string{"existing", "limited", "replace", "get"}, w.mode) {
		if err := r.populate(ctx, w, c, u, endpoint); err != nil {
			return nil, err
		}
	}
	if w.mode == "new" {
		r.populated[u.key] = true
	}
	if w.isMirror() {
		if err := r.fill(ctx, w, c, u, endpoint); err != nil {
			return nil, err
		}
	}
	if change != nil {
		change(&u)
	}
	if err := r.newToken(&u); err != nil {
		return nil, err
	}
	syscall.Sync() // don't charge this run for the previous one's pending writes
	if c.gateway {
		return r.throughGateway(ctx, u, c.argv(u), endpoint)
	}
	var stdin io.Reader
	if w.pipe {
		source, err := os.Open(filepath.Join(r.dir, w.tree, bigFile))
		if err != nil {
			return nil, err
		}
		defer source.Close()
		stdin = source
	}
	return r.process(ctx, c.argv(u), endpoint, stdin)
}

// measured returns a command that runs argv, and writes its measurement to numbers.
func (r *runner) measured(ctx context.Context, argv []string, endpoint string, numbers *os.File) (cmd *exec.Cmd, stderr *bytes.Buffer) {
	cmd = exec.CommandContext(ctx, r.base.bench, append([]string{"measure", "--"}, argv...)...)
	stderr = new(bytes.Buffer)
	cmd.Env = r.environment(endpoint)
	cmd.Stderr = stderr
	cmd.ExtraFiles = []*os.File{numbers}
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	return cmd, stderr
}

// process runs argv under measure. A source goes to it through a pipe.
func (r *runner) process(ctx context.Context, argv []string, endpoint string, source io.Reader) (*measurement, error) {
	numbers, numbersEnd, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer numbers.Close()
	cmd, stderr := r.measured(ctx, argv, endpoint, numbersEnd)
	if source != nil {
		producer := exec.CommandContext(ctx, "cat")
		producer.Stdin = source
		pipe, err := producer.StdoutPipe()
		if err != nil {
			return nil, err
		}
		cmd.Stdin = pipe
		if err := producer.Start(); err != nil {
			return nil, err
		}
		defer func() { _ = producer.Wait() }() // ignore the error from an unread pipe
		defer pipe.Close()
	}
	err = cmd.Start()
	_ = numbersEnd.Close()
	if err != nil {
		return nil, err
	}
	var m measurement
	wrong := json.NewDecoder(numbers).Decode(&m)
	if failed := cmd.Wait(); failed != nil {
		said := strings.TrimSpace(stderr.String())
		return nil, fmt.Errorf("%w: %s", failed, said[max(0, len(said)-2000):])
	}
	if err = errors.Join(err, wrong); err != nil {
		return nil, err
	}
	return &m, nil
}
