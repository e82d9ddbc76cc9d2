package binding

import (
	"strings"
	"testing"
)

func TestFailedPutFailsTheEventUnlessAccepted(t *testing.T) {
	const event = `{"id": "a", "source": "shop", "detail-type": "order", "time": "2030-01-31T12:00:00Z"}`
	p := startProgram(t)
	for accepted := range 3 {
		job := p.ask(request{Op: "eventbridge", Millis: 3_600_000, body: []byte(event)})
		var failed []int
		for _, arguments := range []string{`{"key": "good"}`, `{"key": ""}`, `{"key": ".s3fence/own"}`} {
			if put := p.ask(request{Op: "put", Job: job.Stamp, Arguments: []byte(arguments)}); put.Error != "" {
				failed = append(failed, put.Write)
			}
		}
		result := p.ask(request{Op: "end", Accepted: failed[:accepted]})
		if strings.Contains(result.Error, "ignored a failed write") != (accepted < 2) {
			t.Errorf("with %d of the puts %v accepted, the error is %q", accepted, failed, result.Error)
		}
	}
}
