package worker_test

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-lambda-go/events"
)

// numberIn returns the number that a pattern's group matches in a page of the manual.
func numberIn(t *testing.T, page, pattern string) int {
	t.Helper()
	text, err := os.ReadFile("../" + page)
	check(t, err)
	match := regexp.MustCompile(pattern).FindSubmatch(text)
	if match == nil {
		t.Fatalf("%s lacks %s", page, pattern)
	}
	n, err := strconv.Atoi(string(match[1]))
	check(t, err)
	return n
}

// The timeout of the manual's example is enough for a whole batch of the slowest messages, and a second less is not.
func TestTimeoutOfTheManualsBatch(t *testing.T) {
	const page = "docs/reference/events.md"
	slowest := time.Duration(numberIn(t, page, `takes under (\d+) seconds`))*time.Second - time.Millisecond
	batch := events.SQSEvent{Records: make([]events.SQSMessage, numberIn(t, page, `batch size of (\d+) needs`))}
	for n := range batch.Records {
		batch.Records[n].MessageId = fmt.Sprint(n)
	}
	enough := time.Duration(numberIn(t, page, `of \d+ needs a timeout of (\d+)`)) * time.Second
	handler := newWorker(nil, nil, "", quiet).SQSEach(func(ctx context.Context, _ events.SQSMessage) error {
		select {
		case <-time.After(slowest):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
	for _, timeout := range []time.Duration{enough, enough - time.Second} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			response, err := handler(ctx, batch)
			if (err == nil) != (timeout == enough) {
				t.Errorf("with a timeout of %v, the failures are %v: %v", timeout, response.BatchItemFailures, err)
			}
		})
	}
}
