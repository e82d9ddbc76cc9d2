package handlers

// These tests run on the real clock, so a slow machine can be cut off at an earlier step than a test aims
// for. Each verdict holds at every step. The tests of OwnForInvocation and serve check exact times.

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/lambdaapi"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

const (
	oldRows  = "old\n"
	newRows  = "first\nlast\n"
	slowRows = "first\nslow\nlast\n"
	// shortTimeout is the shortest one with the full reserve.
	shortTimeout = 15 * time.Second
)

var buildingRecipe sync.Once

// recipeCommand returns the command of the recipe's handler, with the work in testdata/deadline.
func recipeCommand(t *testing.T, language string) []string {
	build(t)
	dir := filepath.Join(scratch, "deadline")
	function := filepath.Join(dir, "function")
	buildingRecipe.Do(func() {
		check(t, os.Mkdir(dir, 0o700))
		for name, text := range map[string]string{
			"recipe.go": strings.Replace(program(t, "owned/owner.go"), "func rewrite(", "func printedRewrite(", 1),
			"recipe.py": program(t, "owned/owner.py"),
			"job.go":    read(t, "dev/handlers/testdata/deadline/job.go"),
			"job.py":    read(t, "dev/handlers/testdata/deadline/job.py"),
		} {
			check(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		}
		if out, err := exec.Command("go", "build", "-ldflags=-s -w", "-o", function, dir+"/recipe.go", dir+"/job.go").CombinedOutput(); err != nil {
			t.Fatalf("%v:\n%s", err, out)
		}
	})
	if language == "go" {
		return []string{function}
	}
	command := pythonCommand(t, "recipe.handler")
	for i := range command {
		command[i] = strings.Replace(command[i], "PYTHONPATH=", "PYTHONPATH="+dir+":", 1)
	}
	return command
}

// A timedRecipe is an instance of the recipe's handler that has converted its files once.
type timedRecipe struct {
	*account
	function *lambdaapi.Function
	names    []string
	old      map[string]string
}

func newTimedRecipe(t *testing.T, language string, names ...string) *timedRecipe {
	a := newAccount(t)
	r := &timedRecipe{account: a, names: names}
	r.function = lambdaapi.New(t, r.environment(), recipeCommand(t, language)...)
	r.function.Freeze = true
	if result := r.function.Invoke(r.upload(oldRows), timeout); !succeeded(result) {
		t.Fatal(result)
	}
	if r.old = a.files("out/"); len(r.old) != len(names) {
		t.Fatalf("the first output is %q", r.old)
	}
	a.s3.ClearRequests()
	return r
}

func (r *timedRecipe) environment() []string {
	return []string{
		"PATH=" + scratch, "HOME=" + os.DevNull, "AWS_ENDPOINT_URL=" + r.s3.URL(), "AWS_EC2_METADATA_DISABLED=true",
		"AWS_ACCESS_KEY_ID=" + r.minio.AccessKey, "AWS_SECRET_ACCESS_KEY=" + r.minio.SecretKey, "AWS_DEFAULT_REGION=" + r.minio.Region,
	}
}

// upload changes every input, and returns one event with a record for each.
func (r *timedRecipe) upload(rows string) string {
	var records []string
	for _, name := range r.names {
		r.put("in/"+name, rows)
		records = append(records, fmt.Sprintf(`{"s3": {"bucket": {"name": %q}, "object": {"key": "in/%s"}}}`, r.bucket, name))
	}
	return `{"Records": [` + strings.Join(records, ",") + `]}`
}

func (r *timedRecipe) workBegan() bool {
	return strings.Contains(r.function.Log(), "reached the slow row")
}

func (r *timedRecipe) released(name string) bool {
	leases := issuer.NewS3(front.Unseal(s3store.New(r.direct, r.bucket, nil)), "")
	lease, err := leases.Lease(r.t.Context(), scopename.Of("s3://"+r.bucket+"/out/"+name+"/"))
	check(r.t, err)
	return lease.Released
}

// outlasted reports whether the invocation ended before its release or one of its writes did.
func (r *timedRecipe) outlasted(result string) bool {
	unfinished := func(q faultproxy.Request) bool { return q.Method == http.MethodPut && q.Status == 0 }
	return result == lambdaapi.Killed || strings.Contains(r.function.Log(), "the release has not finished") || slices.ContainsFunc(r.s3.Requests(), unfinished)
}

// wantFree checks that the next owner of each file waits for neither a lease nor a request.
func (r *timedRecipe) wantFree() {
	r.t.Helper()
	for _, name := range r.names {
		if !r.released(name) {
			r.t.Errorf("the lease of %s was not released", name)
		}
		url := "s3://" + r.bucket + "/out/" + name
		next := exec.Command(filepath.Join(scratch, "s3fence"), "put", "--no-wait", "--scope", url+"/", "-", url)
		next.Env = r.environment()
		next.Stdin = strings.NewReader("next")
		if out, err := next.CombinedOutput(); err != nil {
			r.t.Errorf("the next owner of %s: %v\n%s", name, err, out)
		}
	}
}

// wantOldOrNew checks the result and the output of an invocation with newRows.
func (r *timedRecipe) wantOldOrNew(result string) {
	r.t.Helper()
	output := r.files("out/")
	r.t.Logf("%.400s\nthe output is %q", result, output)
	if !succeeded(result) && !outOfTime(result) && result != lambdaapi.Killed {
		r.t.Errorf("want success or a timeout, got %s", result)
	}
	for key := range r.old {
		if got := output[key]; got != newRows && (got != oldRows || succeeded(result)) {
			r.t.Errorf("%s holds %q", key, got)
		}
	}
}

func outOfTime(result string) bool {
	return strings.HasPrefix(result, "error ") && strings.Contains(result, "raise the function's timeout") &&
		!strings.Contains(result, "PreconditionFailed") && !strings.Contains(result, "Stale")
}

func inBothLanguages(t *testing.T, test func(t *testing.T, language string)) {
	for _, language := range []string{"go", "python"} {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			test(t, language)
		})
	}
}

// A writer that is closed after the cut-off does not store its partial output.
func TestDeadlineKeepsTheOldObject(t *testing.T) {
	t.Parallel()
	for name, language := range map[string]string{"flush": "go", "pandas": "python", "s3fs": "python", "parquet": "python"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newTimedRecipe(t, language, name)
			r.function.Freeze = false
			r.function.MayKill = afterTimeout()
			if result := r.function.Invoke(r.upload(slowRows), shortTimeout); !outOfTime(result) {
				t.Errorf("want a timeout, got %s", result)
			}
			r.wantOutput("the timeout", r.old)
			t.Log("the work began:", r.workBegan())
			if r.workBegan() {
				serverstest.Until(t, "the partial output is refused", func() bool { return strings.Contains(r.function.Log(), "code=WriteRefused") })
				serverstest.Until(t, "the file is released", func() bool { return r.released(name) })
				r.wantFree()
			}
		})
	}
}

// afterTimeout returns a function that reports whether even the slowest machine should have finished.
func afterTimeout() func() bool {
	start := time.Now()
	return func() bool { return time.Since(start) > timeout }
}

// The file is released although the work ignores its context, or holds the GIL, until it is killed.
func TestDeadlineWithStuckWork(t *testing.T) {
	t.Parallel()
	inBothLanguages(t, func(t *testing.T, language string) {
		r := newTimedRecipe(t, language, "stuck")
		hopeless := afterTimeout()
		r.function.MayKill = func() bool { return r.workBegan() && r.released("stuck") || hopeless() }
		result := r.function.Invoke(r.upload(slowRows), shortTimeout)
		t.Log(result)
		r.wantOutput("the timeout", r.old)
		if result == lambdaapi.Killed {
			r.wantFree()
		} else if r.workBegan() || !outOfTime(result) {
			t.Errorf("want a kill, or a timeout before the work, got %s", result)
		}
	})
}

func TestDeadlineOfThreeSeconds(t *testing.T) {
	t.Parallel()
	inBothLanguages(t, func(t *testing.T, language string) {
		r := newTimedRecipe(t, language, "a")
		result := r.function.Invoke(r.upload(newRows), 3*time.Second)
		r.wantOldOrNew(result)
		if !r.outlasted(result) {
			r.wantFree()
		}
	})
}

func TestDeadlineWithManyRecordsAndSlowPuts(t *testing.T) {
	t.Parallel()
	inBothLanguages(t, func(t *testing.T, language string) {
		r := newTimedRecipe(t, language, "a", "b", "c", "d", "e")
		slow := faultproxy.Fault{Kind: faultproxy.Delay, Delay: 2 * time.Second}
		puts := r.s3.Add(faultproxy.Rule{Method: http.MethodPut, Prefix: "out/", Times: faultproxy.Forever, Fault: slow})
		result := r.function.Invoke(r.upload(newRows), 10*time.Second)
		outlasted := r.outlasted(result)
		t.Log("a request outlasted the reserve:", outlasted)
		puts.Remove()
		r.wantOldOrNew(result)
		if succeeded(result) {
			t.Error("five PUTs cannot finish in time")
		}
		if !outlasted {
			r.wantFree()
		}
	})
}

// The handler reports completed work although its release hangs.
func TestDeadlineWithASlowRelease(t *testing.T) {
	t.Parallel()
	inBothLanguages(t, func(t *testing.T, language string) {
		r := newTimedRecipe(t, language, "a")
		r.function.MayKill = afterTimeout()
		event := r.upload(newRows)
		data := holdAnswer(r.s3, putOf("out/a"))
		go func() {
			select {
			case <-data.Reached():
				r.s3.Hold(faultproxy.Rule{Method: http.MethodPut, Prefix: ".s3fence/", Times: faultproxy.Forever})
				data.Remove()
			case <-t.Context().Done():
			}
		}()
		result := r.function.Invoke(event, shortTimeout)
		r.wantOldOrNew(result)
		if result == lambdaapi.Killed {
			t.Error("the handler waited for its release")
		}
		if succeeded(result) && (r.released("a") || !strings.Contains(r.function.Log(), "release")) {
			t.Error("want a warning about an unfinished release")
		}
	})
}
