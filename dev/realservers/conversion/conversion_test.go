//go:build unix

package conversion

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// The exit codes of a stale token, and of a scope that takes no writes.
const (
	exitStale         = 10
	exitIssuerRefuses = 18
)

var setUps = []setUp{
	{name: "table, versions, two buckets", issuer: "table", versioned: true, twoBuckets: true},
	{name: "table, another root", issuer: "table", otherRoot: true},
	{name: "bucket", issuer: "bucket"},
	{name: "bucket, versions, another root, two buckets", issuer: "bucket", versioned: true, otherRoot: true, twoBuckets: true},
	{name: "embedded", issuer: "embedded"},
}

func TestConversion(t *testing.T) {
	tier.Second(t)
	for _, u := range setUps {
		t.Run(u.name, func(t *testing.T) {
			t.Parallel()
			h := writeHistory(newSite(t, u))
			if code, _ := h.try(current, "new", "put", "--scope", scope, "-", h.url("kept")); code != exitIssuerRefuses {
				t.Errorf("a write in the unconverted scope: exit code %d", code)
			}
			h.checkOrder(false)
			h.convert(never)
			h.checkConverted()
		})
	}
}

// maxSteps ends the search for further steps, even if -run selects only some.
const maxSteps = 40

// The conversion is killed after each request that changes something, before it gets the response, until it has deleted
// two tombstones. The embedded store has no requests, so there it is killed only during its wait.
func TestKilledConversion(t *testing.T) {
	tier.Second(t)
	for _, u := range []setUp{setUps[0], setUps[3], setUps[4]} {
		t.Run(u.name, func(t *testing.T) {
			t.Parallel()
			for n, last := 1, false; !last && n <= maxSteps; n++ {
				t.Run(fmt.Sprint("step ", n), func(t *testing.T) {
					last = true // even if the subtest fails
					h := writeHistory(newSite(t, u))
					steps, deletes := 0, 0
					finished := h.convert(func(step string) bool {
						if strings.HasPrefix(step, http.MethodDelete) {
							deletes++
						}
						steps++
						return steps == n
					})
					if finished {
						t.Fatalf("the conversion has finished after %d steps", steps)
					}
					h.checkInterrupted()
					h.convert(never)
					h.checkConverted()
					last = deletes >= 2 || u.issuer == "embedded"
					if !last && n == maxSteps {
						t.Error("the conversion has further steps")
					}
				})
			}
		})
	}
}

// A history is a scope in which 0.18.0 has written, with what must hold from then on.
type history struct {
	*site
	// objects has the content of each object by its URL, and "" for one that was deleted.
	objects map[string]string
	// stale has the writes that must never succeed. late has such lines for the writer.
	stale []staleWrite
	late  []string
	// oldWriter is a process of 0.18.0 that keeps running, and oldToken the last token that its command has taken.
	oldWriter func(line string) string
	oldToken  string
}

type staleWrite struct{ token, url string }

func (h *history) hasEvents() bool { return h.issuer != "bucket" }

func (h *history) token(r release) string {
	h.Helper()
	return h.run(r, "", "token", "issue", "-q", "--scope", scope)
}

func (h *history) put(r release, url, content string) {
	h.Helper()
	h.run(r, content, "put", "--no-wait", "--scope", scope, "-", url)
	h.objects[url] = content
}

func (h *history) remove(r release, url string) {
	h.Helper()
	h.run(r, "", "rm", "--absent", "--no-wait", "--scope", scope, url)
	h.objects[url] = ""
}

// delivers gives a writer each line, which must get the response that follows its " => ".
func (h *history) delivers(writer func(string) string, lines ...string) {
	h.Helper()
	for _, line := range lines {
		delivery, want, _ := strings.Cut(line, " => ")
		if got := writer(delivery); got != want {
			h.Errorf("%s: %q, want %q", delivery, got, want)
		}
	}
}

// publish publishes a file in the set.
func (h *history) publish(r release, name string, flags ...string) {
	h.Helper()
	dir := h.TempDir()
	h.check(os.WriteFile(filepath.Join(dir, name), []byte(name), 0o600))
	h.run(r, "", append([]string{"publish", "--scope", scope, dir, h.url("set")}, flags...)...)
}

func writeHistory(s *site) *history {
	h := &history{site: s, objects: make(map[string]string)}
	h.run(old, "", "init", "--scope", scope)

	fencedOut := h.token(old)
	for _, bucket := range h.buckets {
		h.run(old, "", "claim", "--scope", scope, "s3://"+bucket)
	}
	older := h.token(old)
	for _, bucket := range h.buckets {
		prefix := "s3://" + bucket + "/out/"
		h.put(old, prefix+"kept", "first")
		h.put(old, prefix+"kept", "second")
		h.put(old, prefix+"gone", "gone")
		h.remove(old, prefix+"gone")
		h.objects[prefix+"untouched"] = ""
		h.stale = append(h.stale, staleWrite{older, prefix + "kept"}, staleWrite{older, prefix + "gone"}, staleWrite{fencedOut, prefix + "untouched"})
	}
	h.put(old, h.url("gone twice"), "gone")
	h.remove(old, h.url("gone twice"))
	h.put(old, h.url("doomed"), "doomed")
	h.publish(old, "replaced")
	h.publish(old, "a")

	h.oldWriter = h.startWriter(old)
	h.delivers(h.oldWriter, "token 1 put out/by-program => created")
	h.objects[h.url("by-program")] = "token 1"
	if h.hasEvents() {
		h.delivers(h.oldWriter,
			"event 1 begin out/pending => begun",
			"event 2 put out/event => created", "event 2 delete out/event-gone => deleted",
			"record 5 put out/record => created", "record 5 delete out/record-gone => deleted")
		h.objects[h.url("event")], h.objects[h.url("event-gone")] = "event 2", ""
		h.objects[h.url("record")], h.objects[h.url("record-gone")] = "record 5", ""
		// The event keeps its older token. The record gets a newer one, but has an earlier position.
		h.late = []string{"event 1 put out/event", "event 1 delete out/event", "event 1 put out/event-gone", "record 4 put out/record", "record 4 put out/record-gone"}
	}
	h.oldToken = h.token(old)
	return h
}

// checkOrder tries the writes that must not succeed, and then reads all objects. Until the conversion has finished,
// any refusal will do, and a deleted key may still have its tombstone.
func (h *history) checkOrder(converted bool) {
	h.Helper()
	for _, w := range h.stale {
		if code, _ := h.try(current, "stale", "put", "--no-wait", "--token", w.token, "-", w.url); code == 0 || (converted && code != exitStale) {
			h.Errorf("%s at %s: exit code %d", w.token, w.url, code)
		}
	}
	writer := h.startWriter(current)
	for _, line := range h.late {
		if got := writer(line); got != "superseded" && (converted || !strings.HasPrefix(got, "refused: ")) {
			h.Errorf("%s: %s", line, got)
		}
	}
	for url, want := range h.objects {
		got, found := h.read(url)
		if !converted && strings.HasPrefix(got, `{"s3fence_tombstone":`) {
			got, found = "", false
		}
		if got != want || found != (want != "") {
			h.Errorf("%s holds %q, want %q", url, got, want)
		}
	}
}

// checkInterrupted follows a kill. Whichever release can write then must not lose its writes to the rest of the conversion.
func (h *history) checkInterrupted() {
	h.Helper()
	if h.oldWriter("token 2 put out/meanwhile") == "created" {
		h.objects[h.url("meanwhile")] = "token 2"
	}
	h.pass()
	h.checkOrder(false)
	if code, _ := h.try(current, "", "token", "issue", "--scope", scope); code == 0 {
		h.deleteMore()
	}
}

// deleteMore deletes an object, and a key that 0.18.0 has deleted. A token from just before must stay stale at both.
func (h *history) deleteMore() {
	h.Helper()
	before := h.token(current)
	for _, url := range []string{h.url("doomed"), h.url("gone twice")} {
		h.remove(current, url)
		h.stale = append(h.stale, staleWrite{before, url})
	}
}

// checkConverted follows a conversion that has finished. It also repeats that after new deletes.
func (h *history) checkConverted() {
	h.Helper()
	h.pass()
	h.checkOldRefused()
	h.checkOrder(true)
	h.deleteMore()
	h.convert(never)
	h.checkOrder(true)

	if h.hasEvents() {
		h.delivers(h.startWriter(current),
			"event 2 put out/event => already-applied", "event 1 put out/pending => created",
			"event 3 put out/event-gone => created", "record 6 put out/record => replaced", "record 6 put out/record-gone => created")
	}
	for _, bucket := range h.buckets {
		h.put(current, "s3://"+bucket+"/out/kept", "second")
		h.put(current, "s3://"+bucket+"/out/gone", "gone")
	}
	h.publish(current, "b", "--append")
	h.run(current, "", "publish", "gc", "--keep", "0s", h.url("set"))
	set := filepath.Join(h.TempDir(), "set")
	h.run(current, "", "publish", "get", h.url("set"), set)
	if files, err := os.ReadDir(set); err != nil || len(files) != 2 || files[0].Name() != "a" || files[1].Name() != "b" {
		h.Errorf("the set has %v, %v", files, err)
	}
	for _, bucket := range h.buckets {
		h.run(current, "", "audit", "s3://"+bucket+"/out/")
	}
}

// checkOldRefused checks that 0.18.0 writes nothing, with a new token or with one that it has kept.
func (h *history) checkOldRefused() {
	h.Helper()
	lines := []string{"token 3 put out/untouched"}
	if h.hasEvents() {
		lines = append(lines, "event 9 put out/untouched", "event 1 put out/untouched")
	}
	for _, line := range lines {
		if got := h.oldWriter(line); !strings.HasPrefix(got, "refused: ") {
			h.Errorf("the running 0.18.0, %s: %s", line, got)
		}
	}
	for _, bucket := range h.buckets {
		url := "s3://" + bucket + "/out/untouched"
		for _, args := range [][]string{
			{"put", "--scope", scope, "-", url},
			{"put", "--token", h.oldToken, "-", url},
			{"token", "reconcile", "--yes", "--scope", scope, "--scan", "s3://" + bucket + "/out/"},
		} {
			if code, _ := h.try(old, "old", args...); code < exitStale {
				h.Errorf("0.18.0, %q: exit code %d", args, code)
			}
		}
	}
}
