package handlers

// This file runs the samples of the page for services.

import (
	"context"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/installed"
)

// The results of an order's export, and its key.
const (
	done, failed = "done", "failed"
	orderKey     = "out/7.json"
)

// A replica is one process of a sample.
type replica struct {
	*process
	// export reports that order 7 has changed, and returns the result.
	export func() string
}

// serviceAccount runs the page's commands for a counter in DynamoDB or in the bucket, and returns the policy that they print.
func serviceAccount(t *testing.T, dynamoDB bool) (a *account, policy string) {
	t.Helper()
	a = newAccount(t)
	script := setUpOn(t, a.minio, a.s3.URL())
	if dynamoDB {
		script = example(t, servicesPage, "--issuer dynamodb://")
	}
	create, flags, _ := strings.Cut(script, "s3fence policy")
	if dynamoDB {
		a.setUp(create)
	} else {
		a.shell(create)
	}
	policy = a.shell("s3fence policy" + flags)
	a.s3.ClearRequests()
	return a, policy
}

func (a *account) goReplica() replica {
	build(a.t)
	p := a.start([]string{"HANDLER=guide service"}, filepath.Join(scratch, "function"))
	url := "http://" + p.line("") + "/changed/7"
	return replica{p, func() string {
		response, err := http.Post(url, "", nil)
		if err != nil {
			return err.Error()
		}
		response.Body.Close()
		return map[int]string{http.StatusOK: done, http.StatusServiceUnavailable: failed}[response.StatusCode]
	}}
}

// pythonReplica runs a program next to the page's modules. Its Python has no boto3, which the page does not install.
func (a *account) pythonReplica(main string) replica {
	p := a.startPython(installed.Client(a.t, "celery"), map[string]string{
		"main.py":   main,
		"export.py": example(a.t, servicesPage, "def export("),
		"tasks.py":  example(a.t, servicesPage, "Celery("),
		"orders.py": program(a.t, "services/orders.py"),
	})
	return replica{p, func() string { return p.ask("7") }}
}

// begin starts an export, and returns a function that checks its result.
func (r replica) begin() (want func(result string)) {
	got := make(chan string, 1)
	go func() { got <- r.export() }()
	return func(want string) {
		r.t.Helper()
		if result := <-got; result != want {
			r.t.Fatalf("the result is %q, want %q", result, want)
		}
	}
}

// pausedAt starts an export, and returns once a request is held. After resume, the export must succeed.
func (r replica) pausedAt(held *faultproxy.Injection) (resume func()) {
	r.t.Helper()
	got := make(chan string, 1)
	go func() { got <- r.export() }()
	select {
	case <-held.Reached():
	case early := <-got:
		r.t.Fatalf("it has ended before %v: %q", held.Rule(), early)
	}
	return func() {
		r.t.Helper()
		held.Remove()
		if result := <-got; result != done {
			r.t.Fatalf("after %v, the result is %q", held.Rule(), result)
		}
	}
}

func (a *account) commitOrder(text string) {
	check(a.t, os.WriteFile(filepath.Join(a.apiFiles, "7"), []byte(text), 0o600))
}

// testReplicas checks that two replicas keep an order's output in step, and survive jobs that fail or are superseded.
// A replica makes this many attempts before it reports a failure.
func testReplicas(a *account, first, second replica, attempts int) {
	query := faultproxy.Rule{Method: http.MethodGet}
	a.commitOrder("first")
	for proxy, step := range map[*faultproxy.Proxy]faultproxy.Rule{a.api: query, a.s3: putOf(orderKey)} {
		denied := deny(proxy, step)
		first.begin()(failed)
		denied.Remove()
		if denied.Fired() < attempts {
			a.t.Errorf("%v was tried %d times, want %d", step, denied.Fired(), attempts)
		}
	}
	a.wantOutput("a failed read and a failed write", map[string]string{})

	wantFirst := first.begin()
	second.begin()(done)
	wantFirst(done)
	a.wantOutput("two concurrent jobs", map[string]string{orderKey: "first"})
	head, err := a.direct.HeadObject(a.t.Context(), &s3.HeadObjectInput{Bucket: &a.bucket, Key: new(orderKey)})
	check(a.t, err)
	if *head.ContentType != "application/json" {
		a.t.Errorf("the content type is %s", *head.ContentType)
	}

	resume := first.pausedAt(holdAnswer(a.api, query))
	a.commitOrder("newer")
	second.begin()(done)
	resume()
	a.wantOutput("a stalled job", map[string]string{orderKey: "newer"})

	resume = first.pausedAt(holdAnswer(a.api, query))
	check(a.t, os.Remove(filepath.Join(a.apiFiles, "7")))
	second.begin()(done)
	resume()
	a.wantOutput("a delete, and a stalled job", map[string]string{})

	a.commitOrder("back")
	first.begin()(done)
	a.wantOutput("a new order", map[string]string{orderKey: "back"})
}

// testShutdown checks that a replica finishes its write after SIGTERM. reacted waits until the replica has seen the signal.
func testShutdown(a *account, r replica, reacted func()) {
	a.commitOrder("last")
	resume := r.pausedAt(a.s3.Hold(putOf(orderKey)))
	check(a.t, r.cmd.Process.Signal(syscall.SIGTERM))
	reacted()
	resume()
	r.wantExit(0)
	a.wantOutput("a shutdown", map[string]string{orderKey: "last"})
}

func TestGoService(t *testing.T) {
	t.Parallel()
	for name, dynamoDB := range map[string]bool{"with DynamoDB": true, "without DynamoDB": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, policy := serviceAccount(t, dynamoDB)
			first := a.goReplica()
			testReplicas(a, first, a.goReplica(), 1)
			testShutdown(a, first, func() { first.line("stopping") })
			a.wantAllowedBy(scopename.Of("s3://"+a.bucket+"/out/"), policy)
		})
	}
}

func TestQueueConsumer(t *testing.T) {
	t.Parallel()
	a, policy := serviceAccount(t, false)
	consumer := example(t, servicesPage, "message.ack()")
	first := a.pythonReplica(consumer)
	testReplicas(a, first, a.pythonReplica(consumer), 1)
	testShutdown(a, first, func() {}) // without its signal handler, the process would be dead already
	a.wantAllowedBy("", policy)
	if sent := a.tables.Requests(); len(sent) > 0 {
		t.Errorf("DynamoDB got %d requests", len(sent))
	}
}

func TestCeleryTask(t *testing.T) {
	t.Parallel()
	a, _ := serviceAccount(t, false)
	celery := program(t, "services/celery_replica.py")
	testReplicas(a, a.pythonReplica(celery), a.pythonReplica(celery), 2)
}

// Each row of the page's table names the error that Go and Python give for its cause.
func TestErrorsOfServices(t *testing.T) {
	t.Parallel()
	a, _ := serviceAccount(t, false)
	client := s3.New(a.direct.Options(), func(o *s3.Options) { o.BaseEndpoint = new(a.s3.URL()) })
	worker, err := s3fence.NewWorker(client, "s3://"+a.bucket+"/out/", nil)
	check(t, err)
	python := a.pythonReplica(program(t, "services/reasons.py"))

	deny(a.s3, putOf("out/denied"))
	a.put(orderKey, "deleted soon")
	killed := a.goReplica()
	killed.pausedAt(a.s3.Hold(deleteOf(orderKey)))
	check(t, killed.cmd.Process.Kill())

	causes := map[string]struct {
		sentinel error
		keys     string
	}{
		"ErrLeaseHeld":     {guard.ErrLeaseHeld, orderKey},
		"ErrInvalid":       {guard.ErrInvalid, "out/twice out/twice"},
		"ErrScopeMismatch": {guard.ErrScopeMismatch, "7.json"},
		"ErrDenied":        {guard.ErrDenied, "out/denied"},
	}
	rows := regexp.MustCompile("(?m)^\\| `guard\\.(\\w+)` \\| `(.*?)`").FindAllStringSubmatch(read(t, servicesPage), -1)
	if len(rows) != len(causes) {
		t.Fatalf("the page has the rows %q", rows)
	}
	for _, row := range rows {
		cause := causes[row[1]]
		err := worker.Do(t.Context(), func(ctx context.Context, job *s3fence.Job) error {
			for key := range strings.FieldsSeq(cause.keys) {
				if _, err := job.Put(ctx, key, s3fence.Bytes([]byte(row[1])), nil); err != nil {
					return err
				}
			}
			return nil
		})
		if err == nil || !errors.Is(err, cause.sentinel) {
			t.Errorf("%s: Go's error is %v", row[0], err)
		}
		if reason := python.ask(cause.keys); reason != row[2] {
			t.Errorf("%s: Python's reason is %q", row[0], reason)
		}
	}
}
