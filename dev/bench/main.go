// Bench measures s3fence beside the raw SDK, transfermanager, mc, rclone, s5cmd and aws-cli on
// one MinIO that it starts, and prints tables of each one's cost and its ratio to the floor.
// The script run builds and starts it; docs/internals/performance.md says what it measures and how.
//
// Every contestant runs as a process of its own, in turn with the others. Its cost is the
// resource usage that the system reports when the process exits. Requests are counted
// separately, through a proxy.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
)

func main() {
	var err error
	switch {
	case len(os.Args) > 1 && os.Args[1] == "worker":
		err = workerMain(os.Args[2:])
	case len(os.Args) > 2 && os.Args[1] == "measure" && os.Args[2] == "--":
		err = measureMain(os.Args[3:])
	default:
		ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
		err = benchMain(ctx, os.Args[1:])
		stop()
	}
	switch {
	case errors.Is(err, flag.ErrHelp):
		os.Exit(2)
	case err != nil:
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

type settings struct {
	runs, concurrency        int
	small, medium, mirrored  int
	big                      int64
	only, without, source    string
	tls, uncounted           bool
	quick, takeover, calls   bool
	events, release, single  bool
	tokens, trips            bool
	delay                    time.Duration
	keys                     [2]int // of the two listings
	out, dir, profile, label string
}

func benchMain(ctx context.Context, args []string) error {
	var s settings
	f := flag.NewFlagSet("bench", flag.ContinueOnError)
	f.BoolVar(&s.quick, "quick", false, "small sizes and 2 runs, to see that it works; the ratios mean little")
	f.BoolVar(&s.takeover, "takeovers", false, "in place of the workloads, how long a newer owner of an exclusive scope takes to its first write; needs python3 and boto3")
	f.BoolVar(&s.calls, "calls", false, "in place of the workloads, puts, copies, listings and deletes through the gateway, beside the same calls made directly")
	f.BoolVar(&s.events, "events", false, "in place of the workloads, workers' events beside plain requests, and their updates beside plain If-Match; needs Node.js")
	f.BoolVar(&s.single, "single", false, "in place of the workloads, one small upload that takes its own token, beside the other tools; needs Node.js")
	f.BoolVar(&s.tokens, "tokens", false, "in place of the workloads, a token and a put, and put -r, in each kind of shared scope, beside plain PUTs and release 0.18.0; needs Node.js")
	f.BoolVar(&s.trips, "trips", false, "in place of the workloads, the sequential round trips, requests and memory of each command and library call; "+
		"-only takes rows and groups, and -out also writes FILE.requests; needs Linux, Node.js and python3")
	f.BoolVar(&s.release, "release", false, "in each workload, also run s3fence as it was in the last release, or in the commit $S3FENCE_RELEASE")
	f.IntVar(&s.runs, "runs", 0, "how many times each contestant runs (default 5, and 1 with -trips)")
	f.IntVar(&s.concurrency, "concurrency", 0, "how many files are sent at once (default: each program's own choice; the libraries send 16)")
	f.DurationVar(&s.delay, "delay", 0, "the round trip to the store, such as 25ms")
	f.StringVar(&s.only, "only", "", "the workloads to run, by name, comma-separated (default all)")
	f.StringVar(&s.without, "without", "", "the contestants to leave out, by name, comma-separated")
	f.IntVar(&s.small, "files", 0, "how many files of 4 KiB (default 2000)")
	f.StringVar(&s.source, "source", "", "a `folder` whose first files of up to 32 KiB are sent in place of the files of 4 KiB")
	f.BoolVar(&s.tls, "tls", false, "over HTTPS, with a certificate made for the run; requests are not counted")
	f.BoolVar(&s.uncounted, "no-count", false, "skip the run that counts requests")
	f.StringVar(&s.out, "out", "", "a `file` for the tables and every single measurement")
	f.StringVar(&s.dir, "dir", "", "a `folder` for the server's data and the files that are sent (default: the system's temporary folder)")
	f.StringVar(&s.profile, "profile", "", "a `folder` for CPU and allocation profiles of one more run of each library")
	f.StringVar(&s.label, "label", "", "a remark for the output, such as what else the machine was doing")
	if err := f.Parse(args); err != nil {
		return err
	}
	if f.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q; only flags are accepted: see -h", f.Arg(0))
	}
	runs := 5
	small := 2_000
	s.keys = [2]int{50_000, 500_000}
	s.medium = 2_000
	s.mirrored = 5_000
	s.big = 1 << 30
	if s.quick {
		runs = 2
		small = 500
		s.keys = [2]int{2_000, 20_000}
		s.medium = 100
		s.mirrored = 500
		s.big = 64 << 20
	}
	if s.trips {
		runs = 1
		if s.tls || s.delay > 0 {
			return errors.New("-trips counts in a proxy and measures no time; remove -tls and -delay")
		}
	}
	if s.small == 0 {
		s.small = small
	}
	if s.runs == 0 {
		s.runs = runs
	}
	if s.runs < 1 || s.concurrency < 0 || s.small < 1 || s.delay < 0 {
		return errors.New("-runs, -concurrency, -files and -delay must not be negative")
	}
	return bench(ctx, s)
}

func bench(ctx context.Context, s settings) (err error) {
	dir, err := os.MkdirTemp(s.dir, "s3fence-bench-*")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	self, err := os.Executable()
	if err != nil {
		return err
	}
	r := &runner{settings: s, dir: dir, progress: os.Stderr, populated: map[string]bool{}}
	r.base = upload{bench: self, bucket: "bench", concurrency: s.concurrency}
	if s.takeover || s.calls || s.events || s.tokens { // they need no other program
		s.without = "mc,rclone,s5cmd,aws"
	}
	if s.trips {
		s.without = "mc,aws"
		s.only = "" // it names rows, not workloads
	}
	if r.tools, err = findTools(ctx, &r.base, self, split(s.without), os.Stderr); err != nil {
		return err
	}
	if r.issuer, err = engine.ParseIssuerID("8c1d0f2ab64e97d3"); err != nil {
		return err
	}
	chosen, err := choose(workloads(r.base, s), s)
	if err != nil {
		return err
	}
	if err := servers.Install(ctx, os.Stderr, "minio"); err != nil {
		return err
	}
	if r.server, err = servers.StartMinIO(ctx, &servers.MinIOOptions{Dir: filepath.Join(dir, "minio"), TLS: s.tls, NoScanner: true}); err != nil {
		return err
	}
	if s.tls { // set the trusted roots of every Go program, including this one
		if err := os.Setenv("SSL_CERT_FILE", r.server.Roots); err != nil {
			return err
		}
	}
	defer func() { err = errors.Join(err, r.server.Stop()) }()
	r.endpoint = r.server.URL
	if s.delay > 0 {
		var stop func() error
		if r.endpoint, stop, err = delayed(r.server.URL, s.delay); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, stop()) }()
	}

	out := io.Writer(os.Stdout)
	if s.out != "" {
		file, err := os.Create(s.out)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, file.Close()) }()
		out = io.MultiWriter(os.Stdout, file)
		r.raw = file
	}
	writeHeader(out, r)
	if s.takeover {
		return r.takeovers(ctx, out)
	}
	if s.calls {
		return r.compareCalls(ctx, out)
	}
	if s.events {
		return r.compareEvents(ctx, out)
	}
	if s.tokens {
		return r.compareTokens(ctx, out)
	}
	if s.trips {
		return r.countTrips(ctx, out)
	}
	if s.single {
		return r.compareSingle(ctx, out)
	}
	all, err := r.run(ctx, chosen)
	if err != nil {
		return err
	}
	for _, res := range all {
		res.write(out)
	}
	writeGoals(out, all)
	fmt.Fprintf(out, "\nLoad average at the end: %s\n", loadAverage())
	r.writeRaw(all)
	return nil
}

// findTools fills in the paths of the programs. The s3fence command is next to this one.
func findTools(ctx context.Context, u *upload, self string, without []string, progress io.Writer) ([]*tool, error) {
	tools := pinnedTools()
	for _, t := range tools {
		if slices.Contains(without, t.name) {
			continue // it need not be built
		}
		if err := t.find(ctx, progress); err != nil {
			return nil, err
		}
	}
	u.mc = tools[0].path
	u.rclone = tools[1].path
	u.s5cmd = tools[2].path
	u.aws = tools[3].path
	u.cli = filepath.Join(filepath.Dir(self), "s3fence")
	return tools, nil
}

// choose returns the workloads and contestants that the flags name.
func choose(all []workload, s settings) ([]workload, error) {
	only := split(s.only)
	without := split(s.without)
	var chosen []workload
	for _, w := range all {
		if len(only) > 0 && !slices.Contains(only, w.name) {
			continue
		}
		w.contestants = slices.DeleteFunc(slices.Clone(w.contestants), func(c contestant) bool {
			return slices.Contains(without, strings.ReplaceAll(c.name, ",", ""))
		})
		if s.release {
			w = besideRelease(w)
		}
		chosen = append(chosen, w)
	}
	for _, name := range only {
		if !slices.ContainsFunc(all, func(w workload) bool { return w.name == name }) {
			return nil, fmt.Errorf("unknown workload %q", name)
		}
	}
	return chosen, nil
}

func split(s string) []string {
	return strings.FieldsFunc(s, func(r rune) bool { return r == ',' })
}
