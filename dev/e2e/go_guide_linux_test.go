package e2e

import (
	"net/http"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// panickingCaller gives the first example of go.md a function that panics.
const panickingCaller = `package main

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

func main() {
	cfg, _ := config.LoadDefaultConfig(context.Background())
	client := s3.NewFromConfig(cfg)
	println("written:", Write(context.Background(), client, func(context.Context) ([]byte, error) { return []byte("rows"), nil }) == nil)
	Write(context.Background(), client, func(context.Context) ([]byte, error) { panic("no input") })
}`

func TestGoExampleAfterAPanic(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a := aLambdaAccount(t)
	example := submatch(t, "(?s)```go\n(.*?)```", readDocs(t, "docs/go.md"))
	example = strings.NewReplacer("package report", "package main", "bucket", a.bucket).Replace(example)
	cmd := exec.CommandContext(t.Context(), buildFromSources(t, example, panickingCaller))
	cmd.Env = a.environ()
	if out, err := cmd.CombinedOutput(); !strings.Contains(string(out), "written: true\npanic: ") {
		t.Fatalf("%v:\n%s", err, out)
	}
	if lease, err := a.counters().Lease(t.Context(), scopename.Of(a.url+"reports/")); err != nil || !lease.Released {
		t.Errorf("the lease is %+v, %v", lease, err)
	}
}

// releasingCaller ignores a failed release, which the godoc of Close allows, and prints whether any other error remains.
// Its argument says what happens before the call.
const releasingCaller = `package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/guard"
)

func main() {
	ctx := context.Background()
	cfg, _ := config.LoadDefaultConfig(ctx)
	client := s3.NewFromConfig(cfg)
	own := func(opts s3fence.Options) *s3fence.Owner {
		owner, err := s3fence.Own(ctx, client, "s3://bucket/"+os.Args[1]+"/", &opts)
		if err != nil {
			log.Fatal(err)
		}
		return owner
	}
	one, _ := guard.ParseNumber("1", time.Now())
	var owner *s3fence.Owner
	switch os.Args[1] {
	case "takeover":
		owner = own(s3fence.Options{})
		own(s3fence.Options{TakeOver: true})
		<-owner.Context().Done()
	case "higher-number":
		two, _ := guard.ParseNumber("2", time.Now())
		owner = own(s3fence.Options{Number: one, TTL: time.Second})
		own(s3fence.Options{Number: two})
		<-owner.Context().Done()
	case "lost-fence":
		owner = own(s3fence.Options{Number: one, TTL: time.Second})
		fences, _ := client.ListObjectsV2(ctx, &s3.ListObjectsV2Input{Bucket: new("bucket"), Prefix: new(".s3fence/scopes/")})
		for _, fence := range fences.Contents {
			client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: new("bucket"), Key: fence.Key})
		}
		<-owner.Context().Done()
	default:
		owner = own(s3fence.Options{})
		client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: new("bucket"), Key: new("work")})
	}
	fmt.Println("failed:", release(owner) != nil)
}

func release(owner *s3fence.Owner) error {
	interrupted := owner.Context().Err() != nil // also covers rarer causes, such as damaged scope state
	err := owner.Close()
	if interrupted || errors.Is(err, s3fence.ErrLeaseLost) || errors.Is(err, s3fence.ErrStale) {
		return err // the work may be incomplete
	}
	if err != nil {
		log.Printf("release failed, so the next owner may have to wait: %v", err)
	}
	return nil
}
`

func TestGoExampleTellsAFailedReleaseFromALostLease(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a := aLambdaAccount(t)
	program := buildFromSources(t, strings.ReplaceAll(releasingCaller, "bucket", a.bucket))
	run := func(scenario string, fails, logs bool) {
		cmd := exec.CommandContext(t.Context(), program, scenario)
		cmd.Env = a.environ()
		out, err := cmd.CombinedOutput()
		if err != nil || strings.Contains(string(out), "failed: true") != fails || strings.Contains(string(out), "release failed") != logs {
			t.Errorf("%s: want fails=%t and logs=%t, got %v:\n%s", scenario, fails, logs, err, out)
		}
	}
	run("nothing", false, false)
	var running sync.WaitGroup
	running.Go(func() { run("takeover", true, false) })
	run("higher-number", true, false)
	running.Wait()

	work := a.proxy.Hold(faultproxy.Rule{Key: "work"})
	running.Go(func() { run("denial", false, true) })
	reached(t, work)
	denied := a.proxy.Add(faultproxy.Rule{
		Method: http.MethodPut, Times: faultproxy.Forever,
		Fault: faultproxy.Fault{Kind: faultproxy.Status, Status: http.StatusForbidden},
	})
	work.Remove()
	running.Wait()
	denied.Remove()

	run("lost-fence", true, false)
}

// stoppedJob is the rest of go.md's main. After a write, it gets the signal that its argument names, or fails.
const stoppedJob = `package main

import (
	"context"
	"errors"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/s3fence/s3fence"
)

func run(ctx context.Context) error {
	cfg, _ := config.LoadDefaultConfig(ctx)
	owner, err := s3fence.Own(ctx, s3.NewFromConfig(cfg), "s3://bucket/reports/", nil)
	if err != nil {
		return err
	}
	defer owner.Close()
	if _, err := owner.Client().PutObject(owner.Context(), &s3.PutObjectInput{Bucket: new("bucket"), Key: new("reports/k")}); err != nil {
		return err
	}
	if s, ok := map[string]syscall.Signal{"INT": syscall.SIGINT, "TERM": syscall.SIGTERM}[os.Args[1]]; ok {
		syscall.Kill(os.Getpid(), s)
		<-owner.Context().Done()
	}
	return errors.New("stopped after a write")
}
`

func TestGoExampleAlwaysReachesClose(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	u := aUser(t)
	program := buildFromSources(t, strings.ReplaceAll(stoppedJob, "bucket", u.bucket)+blockOf(t, "docs/go.md", "Always reach Close", "go"))
	for _, cause := range []string{"INT", "TERM", "error"} {
		cmd := exec.CommandContext(t.Context(), program, cause)
		cmd.Env = u.environ()
		if out, err := cmd.CombinedOutput(); !strings.Contains(string(out), "stopped after a write") {
			t.Fatalf("%s: %v:\n%s", cause, err, out)
		}
		u.run(t, 0, "is free", "lease", "show", "--scope", u.url+"reports/")
		u.run(t, 0, "", "put", "--no-wait", "--scope", u.url+"reports/", "-", u.url+"reports/k")
	}
}
