package handlers

import (
	"fmt"
	"image/jpeg"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/lambdaapi"
)

// A reader is a handler that makes its output from what it reads.
type reader struct {
	handler string
	// format is that of the output, and the extension of the files.
	format string
	change change
	// reading selects the request that reads the input.
	reading func(*account) (*faultproxy.Proxy, faultproxy.Rule)
}

func readsObject(a *account) (*faultproxy.Proxy, faultproxy.Rule) {
	return a.s3, faultproxy.Rule{Method: http.MethodGet, Prefix: "in/"}
}

var (
	thumbnail = reader{"thumbnail", "jpg", changePhoto, readsObject}
	parquet   = reader{"parquet.handler", "parquet", changeCSV, readsObject}
	readers   = []reader{
		thumbnail,
		parquet,
		{"refresh", "csv", changeAPI, func(a *account) (*faultproxy.Proxy, faultproxy.Rule) { return a.api, faultproxy.Rule{} }},
		{"mirror", "json", changeItem, func(a *account) (*faultproxy.Proxy, faultproxy.Rule) { return a.tables, faultproxy.Rule{} }},
	}
)

func forEach(t *testing.T, readers []reader, test func(*testing.T, reader)) {
	t.Parallel()
	for _, r := range readers {
		t.Run(r.handler, func(t *testing.T) {
			t.Parallel()
			test(t, r)
		})
	}
}

// twins are a handler under the guard and the same one without it, each in an account of its own.
type twins struct {
	guarded, plain   *account
	guardedF, plainF instance
}

func newTwins(t *testing.T, handler string) twins {
	w := twins{guarded: newAccount(t), plain: newAccount(t)}
	w.plain.unguarded = true
	w.guardedF = w.guarded.instance(handler)
	w.plainF = w.plain.instance(handler)
	return w
}

// both takes a step in each account. The outputs must then be equal, and have so many files. It returns them.
func (w twins) both(step string, files int, do func(*account, instance)) map[string]string {
	t := w.plain.t
	t.Helper()
	do(w.plain, w.plainF)
	do(w.guarded, w.guardedF)
	want := w.plain.files("out/")
	if len(want) != files {
		t.Fatalf("after %s the twin has %d files, want %d", step, len(want), files)
	}
	w.guarded.wantOutput(step, want)
	return want
}

// wantReadable checks that thumbnails decode, or that DuckDB reads exactly these totals from the files.
func wantReadable(t *testing.T, format string, files map[string]string, totals string) {
	t.Helper()
	if format == "jpg" {
		for _, body := range files {
			_, err := jpeg.Decode(strings.NewReader(body))
			check(t, err)
		}
		return
	}
	cmd := exec.CommandContext(t.Context(), installed.Client(t, "duckdb"), "-list", "-noheader", "-c",
		"SET autoinstall_known_extensions = false; SELECT total FROM '*."+format+"' ORDER BY ALL")
	cmd.Dir = t.TempDir()
	for key, body := range files {
		check(t, os.WriteFile(filepath.Join(cmd.Dir, path.Base(key)), []byte(body), 0o600))
	}
	if out, err := cmd.CombinedOutput(); err != nil || string(out) != totals {
		t.Errorf("DuckDB reads %q, want %q: %v", out, totals, err)
	}
}

// While deliveries don't overlap, a handler leaves the same bytes as its twin.
func TestReadersEqualTheirTwins(t *testing.T) {
	forEach(t, readers, func(t *testing.T, r reader) {
		w := newTwins(t, r.handler)
		one := "a." + r.format
		other := "b." + r.format
		w.both("five equal deliveries", 1, func(a *account, f instance) {
			e := r.change(a, one, 1)
			f.succeeds(e, e, e, e, e)
		})
		w.both("an output from before the guard", 2, func(a *account, f instance) {
			a.put("out/"+other, "old")
			f.succeeds(r.change(a, other, 2))
		})
		w.both("a failed read and a failed write", 2, func(a *account, f instance) {
			e := r.change(a, one, 3)
			p, read := r.reading(a)
			f.failsAt(p, read, e)
			f.failsAt(a.s3, putOf("out/"+one), e)
		})
		w.both("a retry", 2, func(a *account, f instance) { f.succeeds(r.change(a, one, 3)) })
		left := w.both("a removal", 1, func(a *account, f instance) {
			e := r.change(a, other, removed)
			f.failsAt(a.s3, faultproxy.Rule{Method: http.MethodDelete, Key: "out/" + other}, e)
			f.succeeds(e, e)
		})
		before := w.both("the same input again", 2, func(a *account, f instance) { f.succeeds(r.change(a, other, 2)) })
		after := w.both("a reprocessing", 2, func(a *account, _ instance) { a.instance(r.handler, "FIXED=1").succeeds(r.change(a, one, 3)) })
		if maps.Equal(before, after) {
			t.Error("the bug fix has changed nothing")
		}
		wantReadable(t, r.format, left, "3\n")
	})
}

// The printed functions take any file's name, and skip folder markers and their own writes.
func TestNotifications(t *testing.T) {
	forEach(t, []reader{thumbnail, parquet}, func(t *testing.T, r reader) {
		w := newTwins(t, r.handler)
		w.both("folder markers", 0, func(a *account, f instance) {
			a.put("in/album/", "")
			f.succeeds(a.notification("in/"), a.notification("in/album/"))
		})
		names := []string{"album/a", "album/a.b", "album/ü +%41?#*[1].x", "album/ends with a space ", "two\nlines", strings.Repeat("long/", 150) + "name"}
		w.both("odd names", len(names), func(a *account, f instance) {
			for _, name := range names {
				f.succeeds(r.change(a, name, 1))
			}
		})
		w.both("an input that can't be converted", len(names), func(a *account, f instance) { f.fails(changeObject(a, "album/a", 2, "")) })

		a := w.guarded
		written := a.files("")
		written["in/.s3fence/profile.json"] = ""
		a.s3.ClearRequests()
		for key := range written {
			if engine.IsOwn(key) || strings.HasPrefix(key, "out/") {
				w.guardedF.succeeds(a.notification(key))
			}
		}
		for _, q := range a.s3.Requests() {
			if q.Method == http.MethodPut {
				t.Errorf("its own events made it write %s", q.Key)
			}
		}
		w.guardedF.fails(lambdaapi.Message("1", a.notification("in/album/a.b"))) // a queue would delete a skipped message
		w.guardedF.fails(`{"detail-type": "Object Created"}`)
	})
}

// Ten files at once don't hinder each other, and a burst for one new file ends with its newest input.
func TestBursts(t *testing.T) {
	forEach(t, readers, func(t *testing.T, r reader) {
		w := newTwins(t, r.handler)
		instances := w.guarded.instances(10, r.handler)
		atOnce(instances, func(n int) string { return r.change(w.guarded, fmt.Sprint(n, ".", r.format), n+1) })
		atOnce(instances[:4], func(n int) string { return r.change(w.guarded, "busy", n+1) })
		for n := range instances {
			w.plainF.succeeds(r.change(w.plain, fmt.Sprint(n, ".", r.format), n+1))
		}
		w.plainF.succeeds(r.change(w.plain, "busy", 4))
		w.guarded.wantOutput("the bursts", w.plain.files("out/"))
	})
}

// A paused delivery never leaves its older input in the file. Its twin does.
func TestPauses(t *testing.T) {
	forEach(t, readers, func(t *testing.T, r reader) {
		w := newTwins(t, r.handler)
		name := "a." + r.format
		outputOf := func(version int) map[string]string {
			w.plainF.succeeds(r.change(w.plain, name, version))
			return w.plain.files("out/")
		}
		resume := w.plain.instance(r.handler).pausedAt(holdAnswer(r.reading(w.plain)), r.change(w.plain, name, 1))
		outputOf(2)
		resume()
		if late := w.plain.files("out/"); !maps.Equal(late, outputOf(1)) {
			t.Fatal("the pause does no harm without the guard")
		}

		a := w.guarded
		older := w.guardedF
		newer := a.instance(r.handler)
		lease := faultproxy.Rule{Method: http.MethodPut, Prefix: ".s3fence/counters/"}
		older.succeeds(r.change(a, name, 1))
		resume = older.pausedAt(a.s3.Hold(lease), r.change(a, name, 2))
		newer.succeeds(r.change(a, name, 3))
		if result := resume(); !succeeded(result) {
			t.Error(result)
		}
		a.wantOutput("a pause before Own", outputOf(3))

		resume = older.pausedAt(holdAnswer(r.reading(a)), r.change(a, name, 4))
		lease.Method = http.MethodGet
		resumeNewer := newer.pausedAt(holdAnswer(a.s3, lease), r.change(a, name, 5))
		go resume()
		if results := []string{resumeNewer(), resume()}; !succeeded(results[0]) || !succeeded(results[1]) {
			t.Error(results)
		}
		a.wantOutput("a pause that the newer delivery waits out", outputOf(5))

		resume = older.pausedAt(holdAnswer(r.reading(a)), r.change(a, name, 6))
		thaw := a.freezeOwner("out/" + name)
		newer.succeeds(r.change(a, name, 7))
		thaw()
		if succeeded(resume()) {
			t.Error("the displaced owner has reported success")
		}
		a.wantOutput("a pause that costs the lease", outputOf(7))
	})
}

// A delivery that can't wait any longer must fail, because the holder goes on to write older input.
func TestHeldLeaseFailsTheEvent(t *testing.T) {
	t.Parallel()
	w := newTwins(t, "thumbnail")
	a := w.guarded
	resume := w.guardedF.pausedAt(holdAnswer(readsObject(a)), changePhoto(a, "a.jpg", 1))
	if result := a.instance("thumbnail", "IMPATIENT=1").fails(changePhoto(a, "a.jpg", 2)); !strings.Contains(result, engine.ErrLeaseHeld.Error()) {
		t.Error(result)
	}
	resume()
	older := a.files("out/")
	if maps.Equal(older, w.both("the retry", 1, func(a *account, f instance) { f.succeeds(changePhoto(a, "a.jpg", 2)) })) {
		t.Error("the retry was not needed")
	}
}

// Completed work succeeds even if the store never responds to the release of the lease.
func TestStalledReleaseIsOnlyLogged(t *testing.T) {
	t.Parallel()
	a := newAccount(t)
	f := a.instance("thumbnail")
	resume := f.pausedAt(holdAnswer(a.s3, putOf("out/a.jpg")), changePhoto(a, "a.jpg", 1))
	release := a.s3.Hold(faultproxy.Rule{Method: http.MethodPut, Prefix: ".s3fence/counters/", Times: faultproxy.Forever})
	defer release.Remove()
	if result := resume(); !succeeded(result) {
		t.Error(result)
	}
	if !strings.Contains(f.Log(), "the lease was not released") {
		t.Error("the failed release was not logged")
	}
}

func TestPythonBlockOfTheGuide(t *testing.T) {
	t.Parallel()
	w := newTwins(t, "block.handler")
	w.both("a delivery, and a failed one", 1, func(a *account, f instance) {
		f.succeeds(changeCSV(a, "cat.jpg", 1))
		f.failsAt(a.s3, putOf("out/cat.jpg"), changeCSV(a, "cat.jpg", 2))
	})
	w.both("two at once", 1, func(a *account, f instance) {
		e := changeCSV(a, "cat.jpg", 3)
		atOnce([]instance{f, a.instance("block.handler")}, func(int) string { return e })
	})
}
