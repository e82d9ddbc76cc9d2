package binding

import (
	"strings"
	"testing"
)

const event = `{"id": "a", "source": "shop", "detail-type": "order", "time": "2030-01-31T12:00:00Z"}`

func TestFailedPutFailsTheEventUnlessAccepted(t *testing.T) {
	p := startProgram(t, "eventbridge")
	for accepted := range 3 {
		job := p.ask(request{Op: "eventbridge", Millis: 3_600_000, body: []byte(event)})
		var failed []int
		for _, arguments := range []string{`{"key": "good"}`, `{"key": ""}`, `{"key": ".s3fence/own"}`} {
			if put := p.ask(request{Op: "put", Job: job.Job, Arguments: []byte(arguments)}); put.Error != "" {
				failed = append(failed, put.Write)
			}
		}
		result := p.ask(request{Op: "end", Accepted: failed[:accepted]})
		if strings.Contains(result.Error, "ignored a failed write") != (accepted < 2) {
			t.Errorf("with %d of the puts %v accepted, the error is %q", accepted, failed, result.Error)
		}
	}
}

// A thread may have passed Python's own check just before its job ended.
func TestRequestsOfEndedJobsAreRefused(t *testing.T) {
	p := startProgram(t, "eventbridge")
	begin := request{Op: "eventbridge", Millis: 3_600_000, body: []byte(event)}
	arguments := []byte(`{"key": "k"}`)
	wantRefused := func(r request) {
		t.Helper()
		if got := p.ask(r); !strings.Contains(got.Error, "the job ended") {
			t.Errorf("%s has got %+v", r.Op, got)
		}
	}
	old := p.ask(begin)
	fresh := p.ask(request{Op: "fresh", Job: old.Job})
	for _, op := range []string{"put", "delete", "update", "fresh"} {
		wantRefused(request{Op: op, Job: old.Job, Arguments: arguments})
	}
	unfinished := p.ask(request{Op: "update", Job: fresh.Job, Arguments: arguments})
	p.ask(request{Op: "end", Error: "an update was still running"})
	next := p.ask(begin)
	wantRefused(request{Op: "change", Job: unfinished.Attempt, body: []byte("late")})
	if got := p.ask(request{Op: "put", Job: next.Job, Arguments: arguments}); got.Outcome != "created" {
		t.Errorf("the next job's put has got %+v", got)
	}
}
