package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
)

// A place is where a scope keeps its counter, and its key items if it has any.
type place struct {
	title string
	// scope is the scope's name and its prefix. issuer is as for the program writer.
	scope, issuer string
	// program ends the names of the programs that write there.
	program string
}

var places = []place{
	{"plain PUT", "plain", "none", ""},
	{"0.18.0, named scope in DynamoDB", "old-in-table", "table", releasedProgram},
	{"0.18.0, named scope in the bucket", "old-in-bucket", "bucket", releasedProgram},
	{"items in DynamoDB", "in-table", "table", ""},
	{"items in the bucket", "in-bucket", "bucket", ""},
}

// compareTokens measures a token and a put in each of the places, and then put -r.
func (r *runner) compareTokens(ctx context.Context, out io.Writer) error {
	return r.withTable(ctx, "s3fence", func(table *issuer.DynamoDB) error {
		inBucket := issuer.NewS3(setupGuard(r.client, r.base.bucket).Store(), "")
		for _, p := range places[1:] {
			iss := map[string]issuer.ExclusiveIssuer{"table": table, "bucket": inBucket}[p.issuer]
			var err error
			if p.program == releasedProgram { // its scope is only a counter
				_, err = iss.Reconcile(ctx, p.scope, issuer.ReconcileOptions{Create: true, Issuer: r.issuer})
			} else {
				err = r.share(ctx, iss, p.scope)
			}
			if err != nil {
				return err
			}
		}
		if err := r.comparePuts(ctx, out); err != nil {
			return err
		}
		return r.compareTrees(ctx, out)
	})
}

// A timedPut is a line of the output of the program writer.
type timedPut struct {
	Replaces bool
	Took     time.Duration
	Trips    int
	Requests requestCounts
}

func (r *runner) comparePuts(ctx context.Context, out io.Writer) error {
	puts := make(map[place][]timedPut)
	for range r.runs {
		for _, p := range places {
			writer := filepath.Join(filepath.Dir(r.base.bench), "writer"+p.program)
			cmd := exec.CommandContext(ctx, writer, r.base.bucket, p.scope, p.issuer, strconv.Itoa(r.eventsPerRun()))
			cmd.Env, cmd.Stderr = r.environment(r.endpoint), r.progress
			lines, err := cmd.Output()
			for in := json.NewDecoder(bytes.NewReader(lines)); err == nil && in.More(); {
				var put timedPut
				err = in.Decode(&put)
				puts[p] = append(puts[p], put)
			}
			if err != nil {
				return fmt.Errorf("%s: %w", p.title, err)
			}
		}
	}

	fmt.Fprintf(out, "\nA token and a put of 4 KiB by a warm process: medians of %d, and the mean requests\n\n", r.runs*r.eventsPerRun())
	fmt.Fprintf(out, "| key | scope | round trips | ms | $ a million | requests |\n|---|---|---|---|---|---|\n")
	for i, key := range []string{"new", "existing"} {
		for _, p := range places {
			var times []time.Duration
			var trips []int
			requests := make(requestCounts)
			for _, put := range puts[p] {
				if put.Replaces != (i == 1) {
					continue
				}
				times, trips = append(times, put.Took), append(trips, put.Trips)
				for kind, n := range put.Requests {
					requests[kind] += n
				}
			}
			slices.Sort(trips)
			fmt.Fprintf(out, "| %s | %s | %d | %.1f | %s |\n", key, p.title, trips[len(trips)/2], medianMillis(times), requests.cells(len(times)))
		}
	}
	return nil
}

// compareTrees times put -r, which takes one token for all files. A further run through proxies counts its requests.
func (r *runner) compareTrees(ctx context.Context, out io.Writer) error {
	trees := []string{filepath.Join(r.dir, "new"), filepath.Join(r.dir, "existing")}
	for i, tree := range trees {
		if err := makeTree(tree, r.small, 4<<10, byte(i)); err != nil {
			return err
		}
	}
	type row struct {
		place
		tree string
	}
	times := make(map[row][]time.Duration)
	for run := range r.runs {
		for _, p := range places {
			for _, tree := range trees {
				m, err := r.putTree(ctx, p, tree, fmt.Sprint("run", run), r.endpoint)
				if err != nil {
					return err
				}
				times[row{p, tree}] = append(times[row{p, tree}], time.Duration(m.Wall*float64(time.Second)))
			}
		}
	}

	requests := make(map[row]requestCounts)
	err := r.counting(ctx, func(endpoint string, take func() requestCounts) error {
		for _, p := range places {
			for _, tree := range trees {
				if _, err := r.putTree(ctx, p, tree, "counted", endpoint); err != nil {
					return err
				}
				requests[row{p, tree}] = take()
			}
		}
		return nil
	})
	if err != nil {
		return err
	}

	fmt.Fprintf(out, "\nput -r of %d files of 4 KiB: medians of %d, and the requests for each file\n\n", r.small, r.runs)
	fmt.Fprintf(out, "| keys | scope | s | $ a million | requests |\n|---|---|---|---|---|\n")
	for _, tree := range trees {
		for _, p := range places {
			of := row{p, tree}
			fmt.Fprintf(out, "| %s | %s | %.2f | %s |\n", filepath.Base(tree), p.title, medianMillis(times[of])/1000, requests[of].cells(r.small))
		}
	}
	return nil
}

// putTree uploads a tree to a prefix within the place's own.
func (r *runner) putTree(ctx context.Context, p place, tree, prefix, endpoint string) (*measurement, error) {
	u := r.base
	u.mode, u.source, u.key = "new", tree, p.scope+"/"+prefix
	iss := map[string]string{"table": "dynamodb://s3fence", "bucket": "s3://" + u.bucket}[p.issuer]
	argv := slices.Concat([]string{u.cli + p.program, "put", "-q", "-r", "--scope", p.scope, "--issuer", iss}, u.atOnce("--concurrency"), []string{tree, u.url("s3://") + "/"})
	if iss == "" {
		u.concurrency = cmp.Or(u.concurrency, pool.Most)
		argv = library("raw")(u)
	}
	m, err := r.process(ctx, argv, endpoint, nil)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", p.title, err)
	}
	return m, nil
}

// counting calls use with the endpoint of a proxy for the store, while the table is behind another. take returns the
// requests to both since its last call.
func (r *runner) counting(ctx context.Context, use func(endpoint string, take func() requestCounts) error) (err error) {
	var proxies []*faultproxy.Proxy
	for _, server := range []string{r.server.URL, r.counters.URL} {
		p, failed := faultproxy.New(server)
		if failed != nil {
			return failed
		}
		defer func() { err = errors.Join(err, p.Close()) }()
		proxies = append(proxies, p)
	}
	defer func(tables string) { r.tables = tables }(r.tables)
	r.tables = proxies[1].URL()
	if err := r.prove(ctx, proxies[0].URL()); err != nil {
		return err
	}
	return use(proxies[0].URL(), func() requestCounts {
		counts := make(requestCounts)
		for _, p := range proxies {
			for _, q := range p.Requests() {
				if strings.Contains(q.Query, "list-type") {
					q.Method = "LIST"
				}
				counts[cmp.Or(q.Op, q.Method)]++
			}
			p.ClearRequests()
		}
		return counts
	})
}

// requestCounts are by S3's method or DynamoDB's operation.
type requestCounts map[string]int

// requestPrices are in dollars for a million requests in us-east-1.
var requestPrices = map[string]float64{"PUT": 5, "POST": 5, "LIST": 5, "GET": 0.4, "HEAD": 0.4, "UpdateItem": 0.625, "PutItem": 0.625, "GetItem": 0.125}

// cells returns the price of a million objects, and the requests for one, as two cells of a table. Rare requests only add to the price.
func (c requestCounts) cells(objects int) string {
	var dollars float64
	var each []string
	for _, kind := range slices.Sorted(maps.Keys(c)) {
		n := float64(c[kind]) / float64(objects)
		dollars += n * requestPrices[kind]
		if n >= 0.01 {
			each = append(each, fmt.Sprintf("%.2f %s", n, kind))
		}
	}
	return fmt.Sprintf("%.2f | %s", dollars, strings.Join(each, ", "))
}
