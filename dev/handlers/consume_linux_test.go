package handlers

import (
	"maps"
	"net/http"
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
)

var (
	checksInput  = faultproxy.Rule{Method: http.MethodHead, Prefix: "in/"}
	deletesInput = faultproxy.Rule{Method: http.MethodDelete, Prefix: "in/"}
)

func (a *account) wantInputs(want int) {
	a.t.Helper()
	if got := len(a.files("in/")); got != want {
		a.t.Fatalf("%d inputs are left, want %d", got, want)
	}
}

func (a *account) wantSuccess(result string) {
	a.t.Helper()
	if !succeeded(result) {
		a.t.Fatal(result)
	}
}

// An input is deleted only after its output is safe, and later deliveries change nothing.
func TestDeletingTheInput(t *testing.T) {
	t.Parallel()
	w := newTwins(t, "consume")
	w.both("a failure at each step, and duplicates", 1, func(a *account, f instance) {
		e := changePhoto(a, "a.jpg", 1)
		for _, step := range []faultproxy.Rule{{Key: "in/a.jpg"}, putOf("out/a.jpg"), checksInput, deletesInput} {
			f.failsAt(a.s3, step, e)
			a.wantInputs(1)
		}
		f.succeeds(e, e, e)
		a.wantInputs(0)
	})
	w.both("two at once, and a reprocessing", 2, func(a *account, _ instance) {
		e := changePhoto(a, "b.jpg", 2)
		atOnce(a.instances(2, "consume"), func(int) string { return e })
		a.instance("consume", "FIXED=1").succeeds(e)
		a.wantInputs(0)
	})
	w.both("a duplicate that deletes the input first", 2, func(a *account, f instance) {
		e := changePhoto(a, "b.jpg", 3)
		resume := f.pausedAt(a.s3.Hold(checksInput), e)
		a.instance("consume").succeeds(e)
		a.wantSuccess(resume())
		a.wantInputs(0)
	})

	a := w.guarded
	resume := w.guardedF.pausedAt(holdAnswer(readsObject(a)), changePhoto(a, "c.jpg", 3))
	a.displace("out/c.jpg")
	if succeeded(resume()) {
		t.Error("the displaced owner has reported success")
	}
	a.wantInputs(1)

	// A failed release does not undo the work.
	resume = w.guardedF.pausedAt(holdAnswer(a.s3, putOf("out/c.jpg")), a.notification("in/c.jpg"))
	_, err := a.s3.AddText("PUT prefix=.s3fence/ times=all status=403")
	check(t, err)
	a.wantSuccess(resume())
	a.wantInputs(0)
	a.wantIn("out/c.jpg", "\xff\xd8") // the start of a JPEG file
}

// An upload that reuses the name during the work is left for its own event.
func TestDeletingTheInputKeepsASecondUpload(t *testing.T) {
	t.Parallel()
	w := newTwins(t, "consume")
	first := w.both("an upload during the work", 1, func(a *account, f instance) {
		resume := f.pausedAt(holdAnswer(a.s3, putOf("out/a.jpg")), changePhoto(a, "a.jpg", 1))
		changePhoto(a, "a.jpg", 2)
		a.wantSuccess(resume())
		a.wantInputs(1)
	})
	second := w.both("the event of that upload", 1, func(a *account, f instance) {
		f.succeeds(a.notification("in/a.jpg"))
		a.wantInputs(0)
	})
	if maps.Equal(first, second) {
		t.Error("the second upload was not converted")
	}

	// Under the guard, the second invocation waits for the lease. Without it, that invocation reads immediately.
	w.both("an upload whose event arrives during the work", 1, func(a *account, f instance) {
		begins := faultproxy.Rule{Method: http.MethodGet, Prefix: ".s3fence/counters/"}
		if a.unguarded {
			begins.Prefix = "in/"
		}
		resume := f.pausedAt(holdAnswer(a.s3, putOf("out/a.jpg")), changePhoto(a, "a.jpg", 1))
		resumeSecond := a.instance("consume").pausedAt(holdAnswer(a.s3, begins), changePhoto(a, "a.jpg", 2))
		a.wantSuccess(resume())
		a.wantSuccess(resumeSecond())
		a.wantInputs(0)
	})
	w.guarded.wantOutput("both events", second)
}

// MinIO ignores If-Match on a DELETE, so the proxy gives the responses of a store that evaluates it.
func TestDeletingTheInputIsConditional(t *testing.T) {
	t.Parallel()
	a := newAccount(t)
	f := a.instance("consume")
	e := changePhoto(a, "a.jpg", 1)
	input, err := a.direct.HeadObject(t.Context(), &s3.HeadObjectInput{Bucket: &a.bucket, Key: new("in/a.jpg")})
	check(t, err)
	for _, status := range []int{http.StatusPreconditionFailed, http.StatusNotFound} {
		rejection := deletesInput
		rejection.Fault = faultproxy.Fault{Kind: faultproxy.Status, Status: status}
		rejected := a.s3.Add(rejection)
		f.succeeds(e)
		rejected.Remove()
	}
	var conditions []string
	for _, q := range a.s3.Requests() {
		if q.Method == http.MethodDelete && q.Key == "in/a.jpg" {
			conditions = append(conditions, q.Header.Get("If-Match"))
		}
	}
	if want := []string{*input.ETag, *input.ETag}; !slices.Equal(conditions, want) {
		t.Errorf("the deletes have If-Match %q, want %q", conditions, want)
	}
}
