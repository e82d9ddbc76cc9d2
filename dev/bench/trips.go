package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/dev/bench/rounds"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/workerscope"
)

// A tripRow is a piece of work whose round trips are counted. Its scripts are Bash, with the variables and functions
// of [tripPrelude]. Each run gets an empty directory, and a bucket in which the scope $S has the object $K.
type tripRow struct {
	name, title string
	// sizes are the values of $N. Each gives a line of the table, whose title has the size in place of $N.
	sizes []size
	// shared fills a bucket once for all rows with this script and size. Such rows must not change its objects.
	// Default: each run has a new bucket.
	shared string
	// workers creates the shared scope $W, whose counter is in DynamoDB.
	workers bool
	// Only run is counted. It gives a figure only if it succeeds, and check succeeds after it.
	setUp, run, check string
	// peers do the work of run without s3fence. peerSetUp, if it is set, replaces setUp for them.
	peers     []string
	peerSetUp string
	// untilPut ends the count at the first PUT of an object.
	untilPut bool
	// shows is a kind of request whose number the table also gives.
	shows *requestKind
	// awsOnly leaves out the column for MinIO.
	awsOnly bool
}

// A size is a number of keys, scopes or records, in a full run and with -quick, which uses only a row's last size.
type size struct{ full, quick int }

// A tripGroup is a table of the output.
type tripGroup struct {
	name, title string
	rows        []tripRow
}

// A tripColumn is a build of s3fence on a kind of store.
type tripColumn struct {
	title string
	// build is a directory beside this program, with bin and python.
	build string
	aws   bool
}

// currentBuild also prepares the shared buckets and the peers' input.
var currentBuild = tripColumn{title: "MinIO", build: "current"}

// A tripBench runs rows.
type tripBench struct {
	*runner
	proxy    *tripProxy
	table    *issuer.DynamoDB
	path     []string          // the directories of the other programs
	sources  []file            // of which the inputs are made
	shared   map[string]string // the buckets, by size and script
	requests io.Writer         // gets the requests of each round trip
	buckets  int
	failed   int // runs
}

// countTrips prints the tables of -trips.
func (r *runner) countTrips(ctx context.Context, out io.Writer) error {
	groups, err := chooseTrips(split(r.only))
	if err = errors.Join(err, rounds.Supported()); err != nil {
		return err
	}
	b := &tripBench{runner: r, shared: map[string]string{}, requests: io.Discard}
	if r.out != "" {
		file, err := os.Create(r.out + ".requests")
		if err != nil {
			return err
		}
		defer file.Close()
		b.requests = file
	}
	if err := errors.Join(b.findPrograms(ctx), b.findSources(ctx)); err != nil {
		return err
	}
	return r.withTable(ctx, "s3fence", func(table *issuer.DynamoDB) error {
		b.table = table
		b.proxy = newTripProxy(r.server.URL, r.counters.URL)
		defer b.proxy.Close()
		r.tables = b.proxy.URL
		fmt.Fprint(out, tripLegend)
		for _, g := range groups {
			if err := b.writeGroup(ctx, out, g); err != nil {
				return err
			}
		}
		fmt.Fprintf(out, "\n%s\nLoad average at the end: %s\n", withoutRows, loadAverage())
		if b.failed > 0 {
			return fmt.Errorf("%d runs failed; their errors are above", b.failed)
		}
		return nil
	})
}

// chooseTrips returns the groups and rows with these names, or all if there are no names.
func chooseTrips(only []string) ([]tripGroup, error) {
	var chosen []tripGroup
	var names []string
	for _, g := range tripGroups {
		names = append(names, g.name)
		for _, row := range g.rows {
			names = append(names, row.name)
		}
		if len(only) > 0 && !slices.Contains(only, g.name) {
			g.rows = slices.DeleteFunc(slices.Clone(g.rows), func(row tripRow) bool { return !slices.Contains(only, row.name) })
		}
		if len(g.rows) > 0 {
			chosen = append(chosen, g)
		}
	}
	for _, name := range only {
		if !slices.Contains(names, name) {
			return nil, fmt.Errorf("unknown row or group %q; choose from %s", name, strings.Join(names, ", "))
		}
	}
	return chosen, nil
}

// findPrograms finds s5cmd, rclone, and a Python with boto3 and pyarrow.
func (b *tripBench) findPrograms(ctx context.Context) error {
	if b.base.s5cmd == "" || b.base.rclone == "" {
		return errors.New("-trips needs s5cmd and rclone, which also check the results")
	}
	if err := servers.InstallClients(ctx, b.progress, "pytest"); err != nil {
		return err
	}
	python, err := servers.Client("pytest")
	b.path = []string{filepath.Dir(python), filepath.Dir(b.base.s5cmd), filepath.Dir(b.base.rclone)}
	return err
}

func (b *tripBench) columns() []tripColumn {
	onAWS := tripColumn{title: "as on AWS", build: currentBuild.build, aws: true}
	if !b.release {
		return []tripColumn{currentBuild, onAWS}
	}
	released := func(c tripColumn) tripColumn { return tripColumn{c.title + asReleased, "released", c.aws} }
	return []tripColumn{released(currentBuild), currentBuild, released(onAWS), onAWS}
}

// A trial is one run of a row.
type trial struct {
	tripRow
	column tripColumn
	n      int
	bucket string
	dir    string
}

// repeat runs a trial -runs times, and returns the result with the median number of round trips. It reports a
// failure, and then returns nil.
func (b *tripBench) repeat(ctx context.Context, t trial, who string) *tripResult {
	label := fmt.Sprintf("%s, %d, %s", t.name, t.n, who)
	var all []*tripResult
	for range b.runs {
		began := time.Now()
		res, err := b.try(ctx, t)
		if err != nil {
			b.failed++
			fmt.Fprintf(b.progress, "%s fails: %v\n", label, err)
			return nil
		}
		fmt.Fprintf(b.progress, "%s: %d round trips, in %.1f s with the set-up\n", label, res.Trips, time.Since(began).Seconds())
		all = append(all, res)
	}
	slices.SortFunc(all, compareTrips)
	median := all[len(all)/2]
	b.writeRequests(label, median)
	return median
}

// try prepares a trial, counts its round trips, and checks its result.
func (b *tripBench) try(ctx context.Context, t trial) (_ *tripResult, err error) {
	if t.dir, err = os.MkdirTemp(b.dir, "trial"); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(t.dir)) }()
	if err := b.makeInputs(t.n); err != nil {
		return nil, err
	}
	if t.shared != "" {
		t.bucket, err = b.sharedBucket(ctx, t)
	} else {
		t.bucket, err = b.newBucket(ctx, t)
		defer b.discard(t.bucket)
	}
	if err == nil {
		err = b.script(ctx, t, t.setUp)
	}
	// After a write without a response, the counted command would wait minutes for that request to expire.
	if err = errors.Join(err, b.proxy.err()); err != nil {
		return nil, fmt.Errorf("set-up: %w", err)
	}
	res, err := b.counted(ctx, t)
	if err != nil {
		return nil, err
	}
	if err := b.script(ctx, t, t.check, "PUTS="+strconv.Itoa(objectPuts.count(res.Requests))); err != nil {
		return nil, fmt.Errorf("check: %w", err)
	}
	if t.untilPut {
		err = res.cutAtFirstPut()
	}
	return res, errors.Join(err, b.proxy.err())
}

// newBucket creates a bucket that is in use. Its first put also runs the race test of the store check.
func (b *tripBench) newBucket(ctx context.Context, t trial) (string, error) {
	b.buckets++
	t.bucket = fmt.Sprint("trips-", b.buckets)
	_, err := b.client.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: &t.bucket})
	if err == nil {
		err = b.saveProfile(ctx, b.proxy.URL, t.bucket)
	}
	if err == nil {
		err = b.script(ctx, t, `s3fence put --scope $S "$FILE" $K`)
	}
	if err == nil && t.workers {
		err = workerscope.Create(ctx, b.proxy.client(b.client, t.column), b.table, "s3://"+t.bucket+"/out/")
	}
	return t.bucket, err
}

func (b *tripBench) sharedBucket(ctx context.Context, t trial) (_ string, err error) {
	key := fmt.Sprint(t.n, " ", t.shared)
	if bucket, ok := b.shared[key]; ok {
		return bucket, nil
	}
	t.column = currentBuild
	if t.bucket, err = b.newBucket(ctx, t); err != nil {
		return "", err
	}
	if err := b.script(ctx, t, t.shared); err != nil {
		return "", err
	}
	b.shared[key] = t.bucket
	return t.bucket, nil
}

// discard frees the space of a bucket that is never used again. MinIO would keep deleted data for five minutes.
func (b *tripBench) discard(bucket string) {
	_ = os.RemoveAll(filepath.Join(b.dir, "minio", "data", bucket)) // what remains is removed at the end
}

// fastestPeer runs the row's peers, and returns the one with the fewest round trips.
func (b *tripBench) fastestPeer(ctx context.Context, row tripRow, n int) (name string, best *tripResult) {
	for _, script := range row.peers {
		t := trial{tripRow: row, column: currentBuild, n: n}
		t.setUp = cmp.Or(row.peerSetUp, row.setUp)
		t.run = script
		program, _, _ := strings.Cut(script, " ")
		if program == "python-call" {
			program = "unguarded"
		}
		res := b.repeat(ctx, t, program)
		if res == nil {
			return program, nil
		}
		if best == nil || compareTrips(res, best) < 0 {
			name = program
			best = res
		}
	}
	return name, best
}
