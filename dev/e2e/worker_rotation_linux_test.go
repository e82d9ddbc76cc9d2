package e2e

import (
	"bufio"
	"io"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// rotatingWorker handles one message for each line of its input. Its arguments are a URL and a name, which may be empty.
const rotatingWorker = `
import s3fence, sys
worker = s3fence.Worker(sys.argv[1], scope=sys.argv[2] or None)
handler = worker.sqs(lambda job, _: print(job.put("out/k%d" % n, b"data"), flush=True))
for n, _ in enumerate(sys.stdin):
    message = {"eventSource": "aws:sqs", "eventSourceARN": "queue", "messageId": str(n), "body": ""}
    if handler({"Records": [message]}, None)["batchItemFailures"]:
        sys.exit(1)
`

func TestPythonWorkerFollowsRotatedKeys(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	t.Run("named", func(t *testing.T) { testRotatingWorker(t, "convert") })
	t.Run("URL", func(t *testing.T) { testRotatingWorker(t, "") })
}

func testRotatingWorker(t *testing.T, name string) {
	python := installed.Boto3(t)
	source, err := filepath.Abs("../../python/src")
	if err != nil {
		t.Fatal(err)
	}
	a := aKeyAgent(t)
	a.user = a.with("AWS_ENDPOINT_URL_DYNAMODB", serverstest.SharedDynalite(t).URL, "S3FENCE_ISSUER", "dynamodb://rotated-worker")
	url := a.url
	if name == "" {
		url += "out/"
		a.run(t, 0, "", "init", "--workers", "--scope", url)
	} else {
		a.run(t, 0, "", "init", "--workers", "--scope", name, url+"out/")
	}
	cmd := exec.CommandContext(t.Context(), python, "-B", "-c", rotatingWorker, url, name)
	cmd.Env = environment(t, a.with("PYTHONPATH", source).environ()...)
	var said strings.Builder
	cmd.Stderr = &said
	in, _ := cmd.StdinPipe()
	out, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	outcomes := bufio.NewScanner(out)
	created := 0
	for range 3 {
		io.WriteString(in, "\n")
		if outcomes.Scan() && outcomes.Text() == "created" {
			created++
		}
		a.rotate(t)()
	}
	in.Close()
	if err := cmd.Wait(); err != nil || created != 3 {
		t.Errorf("%d of 3 objects were created: %v\n%s", created, err, &said)
	}
}
