package worker_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/worker"
)

// The handler of this file is the manual's. TestHistories runs it.
func TestManualPrintsThisHandler(t *testing.T) {
	text := func(name string) string {
		b, err := os.ReadFile(name)
		check(t, err)
		return strings.Join(strings.Fields(string(b)), " ")
	}
	_, body, _ := strings.CutLast(text("manual_test.go"), "m events.SQSMessage) error {")
	if !strings.Contains(text("../docs/reference/events.md"), strings.TrimSuffix(body, "}")) {
		t.Errorf("the manual lacks:%s", body)
	}
}

func publishExport(ctx context.Context, job *worker.Job, m events.SQSMessage) error {
	file := func(name string, b []byte) publish.File {
		return publish.File{Name: name, Open: func() (guard.Body, func() error, error) { return guard.Bytes(b), nil, nil }}
	}
	data := render(m.Body) // your code
	sum := fmt.Appendf(nil, "%x", sha256.Sum256(data))
	_, err := job.Publish(ctx, "export", []publish.File{file("data.csv", data), file("data.sha256", sum)}, nil)
	return err
}
