package binding

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-lambda-go/events"
)

// act plays a handler, and returns its exception. The script's steps are separated by commas:
//
//	3s     works for that long
//	put    makes a put of 10 ms
//	loop   starts the script again
//	raise  raises an exception
//	catch  makes the handler return normally after a failed put
func (p program) act(job, script string) (exception string) {
	steps := strings.Split(script, ",")
	for n := 0; ; n++ {
		switch step := steps[n%len(steps)]; step {
		case "raise":
			return "the handler raised ValueError"
		case "put":
			exception = p.ask(request{Op: "put", Job: job, Arguments: fmt.Appendf(nil, `{"key": "%x-%d/10ms"}`, job, n)}).Error
		case "loop":
			continue
		case "catch":
		default:
			work, err := time.ParseDuration(step)
			check(p.t, err)
			time.Sleep(work)
		}
		switch {
		case exception != "" && steps[0] == "catch":
			return ""
		case exception != "", n%len(steps) == len(steps)-1:
			return exception
		}
	}
}

// drain delivers a batch of scripts three times, without the messages that have succeeded. For each message, it
// returns the number of the delivery that removed it, or x if it would reach the dead-letter queue.
func (p program) drain(source string, timeout time.Duration, scripts []string) string {
	removed := []byte(strings.Repeat("x", len(scripts)))
	for delivery := byte('1'); delivery <= '3' && slices.Contains(removed, 'x'); delivery++ {
		var batch events.SQSEvent
		var pending []int
		for i := range scripts {
			if removed[i] == 'x' {
				pending = append(pending, i)
				batch.Records = append(batch.Records, events.SQSMessage{
					MessageId: fmt.Sprint(i), Attributes: map[string]string{"ApproximateReceiveCount": string(delivery)},
					Body: fmt.Sprintf(`{"Records": [{"s3": {"bucket": {"name": "b"}, "object": {"key": "%d", "sequencer": "1"}}}]}`, i),
				})
			}
		}
		event, err := json.Marshal(batch)
		check(p.t, err)
		began := time.Now()
		job := p.ask(request{Op: source, Inputs: "s3://b", Millis: timeout.Milliseconds(), body: event})
		for job.Job != "" {
			job = p.ask(request{Op: "end", Error: p.act(job.Job, scripts[pending[job.Record]])})
		}
		if job.Error != "" && len(job.Response.BatchItemFailures) < len(pending) {
			p.t.Fatal(job.Error)
		}
		for _, i := range pending {
			failed := slices.Contains(job.Response.BatchItemFailures, events.SQSBatchItemFailure{ItemIdentifier: fmt.Sprint(i)})
			if !failed && time.Since(began) <= timeout {
				removed[i] = delivery
			}
		}
	}
	return string(removed)
}

type drainCase struct {
	name          string
	timeout       time.Duration
	scripts, want string
}

func testDrain(t *testing.T, cases []drainCase) {
	for _, source := range []string{"sqs", "s3_via_sqs", "s3_changes"} {
		for _, tt := range cases {
			t.Run(source+"/"+tt.name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					if got := startProgram(t, source).drain(source, tt.timeout, strings.Fields(tt.scripts)); got != tt.want {
						t.Errorf("the messages were removed in the deliveries %s, want %s", got, tt.want)
					}
				})
			})
		}
	}
}

func quick(n int) string { return strings.Repeat(" 5ms,put ", n) }

func TestHealthyMessagesBehindAFailure(t *testing.T) {
	testDrain(t, []drainCase{
		{"puts until a put fails", 8 * time.Second, "0.3s,put,loop" + quick(9), "x111111111"},
		{"puts until a put fails, and returns", 8 * time.Second, "catch,0.3s,put,loop" + quick(9), "x111111111"},
		{"puts without a pause", 1200 * time.Millisecond, "put,loop" + quick(2), "x11"},
		{"begins to put in the last tenth", 30 * time.Second, "27s" + strings.Repeat(",put,0.3s", 20) + quick(9), "x111111111"},
		{"raises late", 8 * time.Second, "4s,raise" + quick(9), "x111111111"},
		{"raises late, in the middle", 8 * time.Second, quick(2) + "4s,raise" + quick(2), "11x11"},
	})
}

func TestSlowBatchesDrain(t *testing.T) {
	testDrain(t, []drainCase{
		{"two puts", 30 * time.Second, "16s,put,8s,put 16s,put,8s,put", "12"},
		{"one put in the last tenth", 30 * time.Second, "28s,put 28s,put", "12"},
		{"three outputs in the last tenth", 30 * time.Second, "27s,put,put,put 27s,put,put,put", "12"},
		{"two messages just fit", 30 * time.Second, strings.Repeat("14s,put,put ", 6), "112233"},
		{"a failure keeps the estimate", 30 * time.Second, "11s,put 11s,raise 11s,put", "1x2"},
		{"a failure can lower the estimate", 8 * time.Second, "2.6s,put 2s,raise 1s,put", "1x1"},
	})
}

// The first delivery cannot tell that the message behind a slow failure is slow too, and overruns the timeout.
func TestOverrunBehindAFailureIsNotRepeated(t *testing.T) {
	testDrain(t, []drainCase{
		{"two failures", 8 * time.Second, quick(2) + "4.5s,raise 4.5s,raise", "22xx"},
	})
}
