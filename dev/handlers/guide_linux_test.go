package handlers

// This file runs the programs of the workers guide, whose scope is a URL.

import (
	"archive/zip"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/lambdaapi"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// guideSources returns the Go programs of the guide, with names that let them share a package.
func guideSources(t *testing.T) map[string]string {
	return map[string]string{
		"guide_converter.go": strings.NewReplacer("func main(", "func guideMain(", "convert(", "guideConvert(").Replace(example(t, goPage, "func main(")),
		"guide_service.go": strings.NewReplacer(
			"func main(", "func serviceMain(", "export(", "serviceExport(", `"s3://bucket`, `"s3://"+bucket+"`, "ListenAndServe()", "Serve(listenFor(server))",
		).Replace(example(t, servicesPage, "func main(")),
	}
}

const readOrderInPython = `
import urllib.error, urllib.request

def read_order(name):
    try:
        return urllib.request.urlopen(os.environ["API"] + "/" + name).read()
    except urllib.error.HTTPError as error:
        if error.code != 404:
            raise
`

// guideModules returns the Python programs of the README and the guide, and the named converter with a URL as its scope.
func guideModules(t *testing.T) map[string]string {
	converter := example(t, guidePage, "s3fence.Worker(")
	inAccount := strings.NewReplacer(`"s3://bucket`, `"s3://" + os.environ["BUCKET"] + "`).Replace
	return map[string]string{
		"worker_converter.py": converter,
		"worker_keeper.py":    regexp.MustCompile(`print\(output, job\.delete.*`).ReplaceAllString(converter, "return"),
		"worker_fifo.py":      converter + example(t, guidePage, "MessageGroupId"),
		"worker_fresh.py":     converter + readOrderInPython + example(t, guidePage, "job.fresh()"),
		"worker_update.py":    converter + example(t, guidePage, "job.update("),
		"worker_pages.py":     program(t, "worker_pages.py"),
		"worker_archive.py":   archiveConverter(t, converter),
		"worker_front.py":     "import os, boto3, s3fence\nconvert = bytes.upper\n" + inAccount(example(t, "README.md", "@worker.")),
		"worker_moved.py":     regexp.MustCompile(`s3fence\.Worker.*`).ReplaceAllLiteralString(program(t, "named/convert.py"), inAccount(`s3fence.Worker("s3://bucket/out/")`)),
	}
}

// archiveConverter returns the converter with the guide's change for archived inputs. An input counts as archived if it has
// the length of that word, because MinIO has no Glacier.
func archiveConverter(t *testing.T, converter string) string {
	caught := regexp.MustCompile("catch `(s3.exceptions.\\w+)`, and return").FindStringSubmatch(read(t, guidePage))
	if caught == nil {
		t.Fatal("the guide has no change for archived inputs")
	}
	return strings.Replace(converter, "    else:", "    except "+caught[1]+":\n        return\n    else:", 1) + `
def refuse_archived(http_response, parsed, **_):
    if parsed.get("ContentLength") == len("archived"):
        http_response.status_code = 403
        parsed["Error"] = {"Code": "InvalidObjectState"}

s3.meta.events.register("after-call.s3.GetObject", refuse_archived)
`
}

func guideAccount(t *testing.T) *account {
	t.Helper()
	return newAccount(t).setUp(listItem(t, guidePage, "init --workers"))
}

// inEachLanguage runs a test with two instances of a function of the guide.
func inEachLanguage(t *testing.T, name string, test func(a *account, f []instance)) {
	t.Parallel()
	for language, handler := range map[string]string{"Go": "guide " + name, "Python": "worker_" + name + ".handler"} {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			a := guideAccount(t)
			test(a, a.instances(2, handler))
		})
	}
}

// wantAllowedByGuide checks that the guide's role allows every request that functions have sent.
func (a *account) wantAllowedByGuide() {
	a.t.Helper()
	a.wantAllowedBy(scopename.Of("s3://"+a.bucket+"/out/"),
		a.shell(lastArgumentOfAWS+listItem(a.t, guidePage, "--role writer")+`echo "$policy"`),
		strings.ReplaceAll(example(a.t, eventsPage, `"s3:GetObject"`), ":::bucket", ":::"+a.bucket))
}

// uploadVersion stores an object in a versioned bucket, and returns a function that deletes that version.
func (a *account) uploadVersion(key, body string) (undo func()) {
	a.t.Helper()
	out, err := a.direct.PutObject(a.t.Context(), &s3.PutObjectInput{Bucket: &a.bucket, Key: &key, Body: strings.NewReader(body)})
	check(a.t, err)
	return func() {
		_, err := a.direct.DeleteObject(a.t.Context(), &s3.DeleteObjectInput{Bucket: &a.bucket, Key: &key, VersionId: out.VersionId})
		check(a.t, err)
	}
}

// changed returns an event as the template delivers it: from EventBridge, through a queue.
func (a *account) changed(detailType, key string) string {
	id := fmt.Sprint(lastSequencer.Add(1))
	return lambdaapi.Message(id, fmt.Sprintf(`{"id": %q, "source": "aws.s3", "detail-type": %q, "time": "2030-01-31T12:00:00Z",
		"detail": {"bucket": {"name": %q}, "object": {"key": %q}}}`, id, detailType, a.bucket, key))
}

func readOf(key string) faultproxy.Rule { return faultproxy.Rule{Method: http.MethodGet, Key: key} }

func deleteOf(key string) faultproxy.Rule {
	return faultproxy.Rule{Method: http.MethodDelete, Key: key}
}

func TestGuideConverter(t *testing.T) { inEachLanguage(t, "converter", testMirror) }

func TestREADMEConverter(t *testing.T) {
	t.Parallel()
	a := newAccount(t).setUp(example(t, "README.md", "init --workers"))
	testMirror(a, a.instances(2, "worker_front.handler"))
}

// testMirror checks that a converter's outputs mirror its inputs, and that it needs only the guide's role.
func testMirror(a *account, f []instance) {
	const in, out = "in/a+b c%20%.txt", "out/a+b c%20%.txt"
	serverstest.KeepVersions(a.t, a.minio, a.bucket)
	holds := func(after, want string) {
		a.t.Helper()
		a.wantOutput(after, map[string]string{out: want})
	}
	upload := func(text string) string {
		a.put(in, text)
		return a.changed("Object Created", in)
	}
	remove := func() string {
		a.remove(in)
		return a.changed("Object Deleted", in)
	}

	a.put(out, "written without s3fence")
	first := upload("one")
	f[0].failsAt(a.s3, readOf(in), first)
	f[0].failsAt(a.s3, putOf(out), first)
	holds("a failed read and a failed write", "written without s3fence")
	atOnce(f, func(int) string { return first })
	f[0].succeeds(upload("one"), upload("one"), a.upload(in, "one"))
	holds("duplicates, and repeated content", "ONE")

	resume := f[0].pausedAt(a.s3.Hold(putOf(out)), upload("older"))
	f[1].succeeds(upload("newer"))
	a.wantSuccess(resume())
	holds("a delayed write", "NEWER")

	undo := a.uploadVersion(in, "mistake")
	late := a.changed("Object Created", in)
	f[0].succeeds(late)
	holds("a mistake", "MISTAKE")
	undo()
	f[0].succeeds(a.changed("Object Deleted", in))
	holds("the delete of a version", "NEWER")
	f[1].succeeds(late)
	holds("the late event of a deleted version", "NEWER")

	resume = f[0].pausedAt(holdAnswer(a.s3, readOf(in)), upload("deleted soon"))
	removal := remove()
	f[1].failsAt(a.s3, deleteOf(out), removal)
	holds("a failed delete", "NEWER")
	f[1].succeeds(removal)
	a.wantSuccess(resume())
	atOnce(f, func(n int) string { return []string{first, removal}[n] })
	a.wantOutput("a delete, a paused upload and late events", map[string]string{})

	resume = f[0].pausedAt(holdAnswer(a.s3, readOf(in)), removal)
	f[1].succeeds(upload("back"))
	a.wantSuccess(resume())
	holds("a paused delete", "BACK")
	a.wantAllowedByGuide()
}

// With the guide's change, an output outlives its input.
func TestGuideConverterThatKeepsOutputs(t *testing.T) {
	t.Parallel()
	a := guideAccount(t)
	f := a.instance("worker_keeper.handler")
	e := a.upload("in/a", "kept")
	f.succeeds(e)
	a.remove("in/a")
	f.succeeds(a.changed("Object Deleted", "in/a"), e)
	a.wantOutput("a delete", map[string]string{"out/a": "KEPT"})
}

// With the guide's change, an archived input keeps its output, and its events succeed.
func TestGuideConverterWithArchivedInputs(t *testing.T) {
	t.Parallel()
	a := guideAccount(t)
	f := a.instance("worker_archive.handler")
	f.succeeds(a.upload("in/a", "text"))
	a.put("in/a", "archived")
	f.succeeds(a.changed("Object Deleted", "in/a")) // of an old version
	f.failsAt(a.s3, readOf("in/a"), a.changed("Object Deleted", "in/a"))
	a.wantOutput("the expiry of an old version", map[string]string{"out/a": "TEXT"})
}

// A handler that follows the guide's rule for a varying number of outputs leaves only those of the current input.
func TestGuideRuleForVaryingOutputs(t *testing.T) {
	t.Parallel()
	a := guideAccount(t)
	f := a.instances(2, "worker_pages.handler")
	if rule := "read the input again, and raise an error if it has changed"; !strings.Contains(read(t, guidePage), rule) {
		t.Errorf("the guide lacks %q", rule)
	}
	f[0].succeeds(a.upload("in/book", "a b"))
	shorter := a.upload("in/book", "c")
	f[0].failsAt(a.s3, deleteOf("out/book/1"), shorter)
	atOnce(f, func(int) string { return shorter })
	a.wantOutput("a shorter input", map[string]string{"out/book/0": "c"})

	longer := a.upload("in/book", "d e f")
	resume := f[0].pausedAt(holdAnswer(a.s3, readOf("in/book")), longer)
	a.remove("in/book")
	f[1].succeeds(a.changed("Object Deleted", "in/book"))
	if succeeded(resume()) {
		t.Error("the stalled call has brought back pages, and is not retried")
	}
	f[0].succeeds(longer)
	a.wantOutput("a delete, and the retry of a stalled call", map[string]string{})
	a.wantAllowedByGuide()
}

// With a URL as its scope, the named converter needs only another constructor.
func TestMovedConverter(t *testing.T) {
	t.Parallel()
	a := guideAccount(t)
	f := a.instance("worker_moved.handler")
	for range 4 {
		f.succeeds(a.upload("in/a", "same"))
	}
	a.wantOutput("four uploads", map[string]string{"out/a": "SAME"})
}

func TestGuideFIFOMessages(t *testing.T) {
	inEachLanguage(t, "fifo", func(a *account, f []instance) {
		f[0].failsAt(a.s3, putOf("out/today"), message(1))
		atOnce(f, func(int) string { return message(1) })
		resume := f[0].pausedAt(a.s3.Hold(putOf("out/today")), message(2))
		f[1].succeeds(message(3))
		a.wantSuccess(resume())
		f[0].succeeds(message(1))
		for n := 4; n < 8; n++ {
			f[0].succeeds(lambdaapi.FIFOMessage("other", n, "same"))
		}
		f[0].fails(lambdaapi.Message("standard", "text"))
		a.wantOutput("all messages", map[string]string{"out/today": "event-3", "out/other": "same"})
		a.wantAllowedByGuide()
	})
}

func TestGuideDatabase(t *testing.T) {
	inEachLanguage(t, "fresh", func(a *account, f []instance) {
		row := filepath.Join(a.apiFiles, "7")
		change := func(text string) string {
			check(a.t, os.WriteFile(row, []byte(text), 0o600))
			return lambdaapi.Message(text, "7")
		}
		first := change("first")
		f[0].failsAt(a.api, faultproxy.Rule{Method: http.MethodGet}, first)
		f[0].failsAt(a.s3, putOf("out/7"), first)
		atOnce(f, func(int) string { return first })
		resume := f[0].pausedAt(a.s3.Hold(putOf("out/7")), change("older"))
		f[1].succeeds(change("newer"))
		a.wantSuccess(resume())
		a.wantOutput("a delayed write", map[string]string{"out/7": "newer"})
		change("newest")
		f[0].succeeds(first)
		a.wantOutput("a redelivery", map[string]string{"out/7": "newest"})

		resume = f[0].pausedAt(holdAnswer(a.api, faultproxy.Rule{Method: http.MethodGet}), first)
		check(a.t, os.Remove(row))
		f[1].succeeds(lambdaapi.Message("removal", "7"))
		a.wantSuccess(resume())
		a.wantOutput("a delete, and a paused reader", map[string]string{})
		a.wantAllowedByGuide()
	})
}

func TestGuideUpdates(t *testing.T) {
	inEachLanguage(t, "update", func(a *account, f []instance) {
		const key = "out/7.json"
		f[0].failsAt(a.s3, putOf(key), order(2))
		atOnce(f, func(n int) string { return order(2 - n) })
		a.wantIn(key, "event-2")
		for _, tt := range []struct{ paused, other, want int }{{3, 4, 4}, {6, 5, 6}} {
			resume := f[0].pausedAt(holdAnswer(a.s3, readOf(key)), order(tt.paused))
			f[1].succeeds(order(tt.other))
			a.wantSuccess(resume())
			f[0].succeeds(order(1))
			a.wantIn(key, fmt.Sprint("event-", tt.want))
		}
		a.wantAllowedByGuide()
	})
}

// The reference's sequence and its replay write again.
func TestGuideReprocessing(t *testing.T) {
	t.Parallel()
	a := guideAccount(t)
	a.instance("guide fifo").succeeds(message(1), message(2))
	a.instance("guide sequence").succeeds(message(2), message(1))
	a.instance("guide stream").succeeds(kafkaRecord(1), kafkaRecord(2))
	replay := a.instance("guide replay")
	replay.succeeds(kafkaRecord(1))
	a.wantOutput("an earlier record", map[string]string{"out/today": "fixed event-2", "out/today.txt": "guide stream"})
	replay.succeeds(kafkaRecord(2))
	a.wantIn("out/today.txt", "guide replay")
}

// Go's local trial passes beside its function.
func TestGuideTrialInGo(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	args := []string{"test", "-vet=off", "-ldflags=-s -w"}
	dir := t.TempDir()
	for name, words := range map[string]string{"main.go": "func main(", "main_test.go": "func TestConvert("} {
		args = append(args, filepath.Join(dir, name))
		check(t, os.WriteFile(filepath.Join(dir, name), []byte(example(t, goPage, words)), 0o600))
	}
	if out, err := exec.CommandContext(t.Context(), "go", args...).CombinedOutput(); err != nil {
		t.Errorf("%v:\n%s", err, out)
	}
}

// The function's user did not build the layer, so everybody must be able to read it, whatever the builder's umask was.
func TestLayerIsReadable(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	build(t)
	pythonWithLayer(t)
	layer, err := zip.OpenReader(filepath.Join(scratch, "task/layer.zip"))
	check(t, err)
	defer layer.Close()
	for _, file := range layer.File {
		if mode := file.Mode().Perm(); mode>>6&0o5 != mode&0o5 {
			t.Errorf("%s has the mode %v", file.Name, mode)
		}
	}
}
