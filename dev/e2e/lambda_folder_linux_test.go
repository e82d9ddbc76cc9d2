package e2e

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/lambdaapi"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/s3store"
)

const (
	// ownerFunction owns the output file of each input.
	ownerFunction = "dev/e2e/testdata/lambda/owner/main.go"
	// lambdaDay is a folder's name that a notification must encode.
	lambdaDay = "day=1 May"
	// rewritten is the result of a folder recipe that has succeeded.
	rewritten = "response null"
	// outOfTime matches the result of a recipe that was cut off before its deadline.
	outOfTime = "error .*raise the function's timeout.*"
	// copyingConvert completes the Go recipe.
	copyingConvert = `package main; import "io"; var convert = io.ReadAll`
)

// A folderRecipe is a function that owns a prefix, with the job in testdata/lambda and the printed role.
type folderRecipe struct {
	lambdaAccount
	command []string
}

// eachFolderRecipe runs a subtest for the recipe in Go, and one for that in Python.
func eachFolderRecipe(t *testing.T, test func(*testing.T, folderRecipe)) {
	for language, build := range map[string]func(*testing.T) []string{"Go": goFolderRecipe, "Python": pythonFolderRecipe} {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			r := folderRecipe{aLambdaAccount(t), build(t)}
			r.assumeRecipesRole(t)
			test(t, r)
		})
	}
}

// assumeRecipesRole assumes the printed role of a writer, which may also perform these actions on the input.
func (a lambdaAccount) assumeRecipesRole(t *testing.T, more ...string) {
	actions := strings.Join(append(more, "s3:GetObject"), `", "`)
	readInput := fmt.Sprintf(`[{"Effect": "Allow", "Action": ["%[2]s"], "Resource": ["arn:aws:s3:::%[1]s/in/*"]},
		{"Effect": "Allow", "Action": ["s3:ListBucket"], "Resource": ["arn:aws:s3:::%[1]s"], "Condition": {"StringLike": {"s3:prefix": "in/*"}}},`, a.bucket, actions)
	printed := a.shell(t, "s3fence policy --scope s3://bucket/out/ --role writer")
	a.assume(t, strings.Replace(printed, "[", readInput, 1))
}

// The printed role also lets the function own files, in a versioned bucket. dev/handlers tests the rest.
func TestLambdaFileWithTheRole(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	r := folderRecipe{lambdaAccount: aLambdaAccount(t)}
	r.assumeRecipesRole(t)
	f := r.instance(t, buildFromSources(t, readDocs(t, ownerFunction), copyingConvert))
	first := r.addInput(t, "a.json", "a")
	wantResult(t, f.Invoke(first, processTimeout), rewritten)
	wantResult(t, f.Invoke(r.addInput(t, "b.json", "b"), processTimeout), rewritten)
	r.removeInput(t, "a.json")
	wantResult(t, f.Invoke(first, processTimeout), rewritten)
	r.wantRows(t, "out/", "b")
	wantResult(t, f.Invoke(r.addInput(t, "a.json", "again"), processTimeout), rewritten)
	r.wantRows(t, "out/", "again b")
	r.run(t, 14, "overlaps", "run", r.url+"out/", "--", "true")
}

// The variant that deletes its input needs one more permission.
func TestLambdaConsumeWithTheRole(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	r := folderRecipe{lambdaAccount: aLambdaAccount(t)}
	source := strings.Replace(readDocs(t, ownerFunction), ":= process(", ":= consume(", 1)
	f := r.instance(t, buildFromSources(t, source, readDocs(t, "dev/e2e/testdata/lambda/owner/consume.go"), copyingConvert))
	event := r.addInput(t, "a.json", "a")
	r.assumeRecipesRole(t)
	wantResult(t, f.Invoke(event, processTimeout), "error .*not authorized to perform: s3:DeleteObject.*")
	r.wantRows(t, "in/", "a")

	r.assumeRecipesRole(t, "s3:DeleteObject")
	wantResult(t, f.Invoke(event, processTimeout), rewritten)
	if left := keysUnder(t, front.Unseal(s3store.New(r.direct, r.bucket, nil)), "in/"); len(left) > 0 {
		t.Errorf("the inputs %q are left", left)
	}
	wantResult(t, f.Invoke(event, processTimeout), rewritten)
	r.wantRows(t, "out/", "a")
}

// forAFolder changes a function that owns a file into one that owns a prefix.
func forAFolder(t *testing.T, source string) string {
	t.Helper()
	return strings.NewReplacer("File: true", "", "file=True,", "", "(?s)^in/(.*[^/])$", "(?s)^in/([^/]+/).*[^/]$").Replace(source)
}

func goFolderRecipe(t *testing.T) []string {
	source := forAFolder(t, readDocs(t, ownerFunction))
	source = strings.Replace(source, "func rewrite(", "var convert func(any) ([]byte, error)\n\nfunc _(", 1) // the job has its own
	return []string{buildFromSources(t, source, readDocs(t, "dev/e2e/testdata/lambda/job.go"))}
}

// pythonFolderRecipe runs under the runtime client that Lambda itself uses.
func pythonFolderRecipe(t *testing.T) []string {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "function.py"), []byte(forAFolder(t, readDocs(t, "dev/e2e/testdata/lambda/owner.py"))), 0o600); err != nil {
		t.Fatal(err)
	}
	return []string{"env", "PYTHONDONTWRITEBYTECODE=1", "PYTHONPATH=../../python/src:testdata/lambda:" + dir,
		installed.Client(t, "awslambdaric"), "-m", "awslambdaric", "function.handler"}
}

// notification returns the event that the bucket sends for keys.
func (r folderRecipe) notification(keys ...string) string {
	var records []string
	for _, key := range keys {
		records = append(records, fmt.Sprintf(`{"s3": {"bucket": {"name": %q}, "object": {"key": %q}}}`, r.bucket, url.QueryEscape(key)))
	}
	return `{"Records": [` + strings.Join(records, ",") + `]}`
}

// addInput writes a file with one row into the day's input, and returns its notification.
func (r folderRecipe) addInput(t *testing.T, name, row string) string {
	t.Helper()
	key := "in/" + lambdaDay + "/" + name
	body := strings.NewReader(fmt.Sprintf(`{"message": %q}`, row))
	if _, err := r.direct.PutObject(t.Context(), &s3.PutObjectInput{Bucket: &r.bucket, Key: &key, Body: body}); err != nil {
		t.Fatal(err)
	}
	return r.notification(key)
}

func (r folderRecipe) removeInput(t *testing.T, name string) {
	t.Helper()
	if _, err := r.direct.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: &r.bucket, Key: new("in/" + lambdaDay + "/" + name)}); err != nil {
		t.Fatal(err)
	}
}

// wantNoWait checks that the lease is free, and that an event takes less than MinIO's full wait.
func (r folderRecipe) wantNoWait(t *testing.T, f *lambdaapi.Function, event string) {
	t.Helper()
	lease, err := r.counters().Lease(t.Context(), scopename.Of(r.url+"out/"+lambdaDay+"/"))
	if err != nil || !lease.Released {
		t.Fatalf("the lease is %+v, %v", lease, err)
	}
	wantResult(t, f.Invoke(event, processTimeout), rewritten)
}

// Two instances of each recipe take turns, through a redelivery and a crash.
func TestLambdaFolder(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	eachFolderRecipe(t, func(t *testing.T, r folderRecipe) {
		one := r.instance(t, r.command...)
		other := r.instance(t, r.command...)
		first := r.addInput(t, "a.json", "a")
		wantResult(t, one.Invoke(first, processTimeout), rewritten)
		r.wantNoWait(t, other, r.addInput(t, "b.json", "b"))
		r.wantRows(t, "out/", "a b")
		r.removeInput(t, "a.json")
		r.wantNoWait(t, one, first)
		r.wantRows(t, "out/", "b")

		// Nothing that the function has written makes it act again, and no folder marker does.
		written := []string{"in/" + lambdaDay + "/.s3fence/profile.json", "in/.s3fence/profile.json"} // under other roots
		written = append(written, "in/"+lambdaDay+"/", "in/"+lambdaDay+"/marker/")
		for _, q := range r.proxy.Requests() {
			if q.Method == http.MethodPut {
				written = append(written, q.Key)
			}
		}
		r.proxy.ClearRequests()
		wantResult(t, one.Invoke(r.notification(written...), processTimeout), rewritten)
		for _, q := range r.proxy.Requests() {
			if q.Method == http.MethodPut {
				t.Errorf("its own events made it write %s", q.Key)
			}
		}

		// A queue would delete a message that the recipe had skipped.
		wantResult(t, one.Invoke(lambdaapi.Message("1", first), processTimeout), "error .*(not a bucket's notification|KeyError).*")

		crash := r.addInput(t, "crash", "")
		wantResult(t, one.Invoke(crash, processTimeout), "error .*the job has crashed.*")
		r.removeInput(t, "crash")
		r.wantNoWait(t, other, crash)

		for _, depth := range []string{"out/", "out/" + lambdaDay + "/hour=1/"} {
			r.run(t, 14, "out/"+lambdaDay, "run", r.url+depth, "--", "true")
		}
	})
}

// A job that is too long stops before the kill, and the next delivery doesn't wait.
func TestLambdaFolderStopsEarly(t *testing.T) {
	tier.Second(t)
	if !*outwait {
		t.Skip("it must meet a real deadline: ./test long outwait")
	}
	t.Parallel()
	eachFolderRecipe(t, func(t *testing.T, r folderRecipe) {
		one := r.instance(t, r.command...)
		other := r.instance(t, r.command...)
		wantResult(t, other.Invoke(r.addInput(t, "a.json", "a"), processTimeout), rewritten)

		// The delay keeps a write in flight when the job is stopped.
		const timeout = 20 * time.Second
		r.proxy.Add(faultproxy.Rule{
			Method: http.MethodPut, Key: "out/" + lambdaDay + "/endless", Times: faultproxy.Forever,
			Fault: faultproxy.Fault{Kind: faultproxy.Delay, Delay: time.Second},
		})
		endless := r.addInput(t, "endless", "")
		wantResult(t, other.Invoke(endless, timeout), outOfTime)
		r.removeInput(t, "endless")
		r.addInput(t, "c.json", "c")
		r.wantNoWait(t, one, endless)
		r.wantRows(t, "out/", "a c")
	})
}

// A function of 30 seconds times out while a write is in flight, and its instance never runs again. Its
// redeliveries fail until the store rejects that write, but are not killed and don't prolong the wait.
func TestLambdaFolderAfterAKill(t *testing.T) {
	tier.Second(t)
	if !*outwait {
		t.Skip("it takes the full wait: ./test long outwait")
	}
	t.Parallel()
	eachFolderRecipe(t, func(t *testing.T, r folderRecipe) {
		const timeout, fullWait = 30 * time.Second, 765 * time.Second
		f := r.instance(t, r.command...)
		wantResult(t, f.Invoke(r.addInput(t, "a.json", "a"), processTimeout), rewritten)
		held := r.proxy.Hold(faultproxy.Rule{Method: http.MethodPut, Key: "out/" + lambdaDay + "/late.json"})
		event := r.addInput(t, "late.json", "late")
		wantResult(t, r.instance(t, r.command...).Invoke(event, timeout), outOfTime+"|"+lambdaapi.Killed)
		killed := time.Now()
		reached(t, held)
		r.removeInput(t, "late.json")
		r.addInput(t, "b.json", "b")

		for result := ""; result != rewritten; {
			if time.Since(killed) > fullWait+processTimeout {
				t.Fatal("the folder is still blocked")
			}
			result = f.Invoke(event, timeout)
			t.Logf("%v after the kill: %s", time.Since(killed).Round(time.Second), result)
			wantResult(t, result, "error .*|"+rewritten)
		}
		if waited := time.Since(killed); waited < fullWait-2*timeout {
			t.Errorf("it has waited only %v", waited)
		}
		letArrive(t, r.proxy, held)
		r.wantRows(t, "out/", "a b")
	})
}
