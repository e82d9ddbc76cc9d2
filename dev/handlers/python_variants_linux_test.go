package handlers

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/lambdaapi"
)

// pythonVariants returns the variants of the Python function owner, by their file names.
func pythonVariants(t *testing.T, owner string) map[string]string {
	inAccount := func(source string) string {
		return "import os\nBUCKET = os.environ['BUCKET']\n" + strings.NewReplacer(`"bucket"`, "BUCKET", `"s3://bucket/`, `f"s3://{BUCKET}/`).Replace(source)
	}
	consumer := regexp.MustCompile(`(?s)with s3fence\.guard.*`).ReplaceAllLiteralString(owner, "consume(bucket, match[1], context)\n")
	return map[string]string{
		"variant_queue.py":   owner + program(t, "owned/queue.py"),
		"variant_status.py":  inAccount(program(t, "owned/status.py")) + "work = int\n", // fails unless the message is a number
		"variant_index.py":   inAccount(program(t, "owned/index.py")),
		"variant_version.py": inAccount(program(t, "owned/version.py")),
		"variant_batch.py":   inAccount(program(t, "owned/batch.py")),
		"variant_consume.py": strings.Replace(consumer, "from printed_job import rewrite", "", 1) + program(t, "owned/consume.py"),
	}
}

// Each variant survives a failed write, two concurrent deliveries, and a redelivery.
func TestPythonVariants(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		handler, key string
		event        func(a *account, n int) string
		want         string
	}{
		{"variant_queue.queue_handler", "out/a", func(a *account, _ int) string {
			return lambdaapi.Message("id", a.upload("in/a", "text"))
		}, "TEXT"},
		{"variant_status.handler", "out/job", func(*account, int) string { return lambdaapi.Message("job", "1") }, "DONE"},
		{"variant_index.handler", "out/index.txt", func(_ *account, n int) string {
			return lambdaapi.Message(fmt.Sprint(n), "row")
		}, "rows/0\nrows/1"},
		{"variant_version.handler", "out/7.json", func(_ *account, n int) string { return order(n) }, `{"id": "7", "state": "event-1", "version": 1}`},
		{"variant_batch.handler", "out/shardId-0:1", func(*account, int) string { return kinesisBatch(1, 2) }, "a,b\na,b"},
	} {
		t.Run(tt.handler, func(t *testing.T) {
			t.Parallel()
			a := newAccount(t)
			f := a.instances(2, tt.handler)
			first := tt.event(a, 0)
			f[0].failsAt(a.s3, putOf(tt.key), first)
			atOnce(f, func(n int) string { return tt.event(a, n) })
			f[0].succeeds(first)
			a.wantOutput("a redelivery", map[string]string{tt.key: tt.want})
		})
	}
}

func TestPythonVariantSkipsTheTestEvent(t *testing.T) {
	t.Parallel()
	f := newAccount(t).instance("variant_queue.queue_handler")
	f.succeeds(lambdaapi.Message("1", `{"Event": "s3:TestEvent"}`))
	f.fails(lambdaapi.Message("2", `{"Event": "other"}`))
}

func TestPythonVariantReportsFailedWork(t *testing.T) {
	t.Parallel()
	a := newAccount(t)
	a.instance("variant_status.handler").fails(lambdaapi.Message("job", "not a number"))
	a.wantOutput("failed work", map[string]string{"out/job": "FAILED"})
}

// An input is deleted only after its output is safe, and only if no upload has replaced it.
func TestPythonVariantDeletesTheInput(t *testing.T) {
	t.Parallel()
	a := newAccount(t)
	f := a.instances(2, "variant_consume.handler")
	e := a.upload("in/a", "first")
	for _, step := range []faultproxy.Rule{putOf("out/a"), checksInput, deletesInput} {
		f[0].failsAt(a.s3, step, e)
		a.wantInputs(1)
	}

	resume := f[0].pausedAt(a.s3.Hold(checksInput), e)
	second := a.upload("in/a", "second")
	a.wantSuccess(resume())
	a.wantInputs(1)

	resume = f[0].pausedAt(a.s3.Hold(checksInput), second)
	f[1].succeeds(second)
	a.wantSuccess(resume())
	f[0].succeeds(e)
	a.wantInputs(0)
	a.wantOutput("duplicates", map[string]string{"out/a": "SECOND"})
}
