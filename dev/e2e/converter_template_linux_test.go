package e2e

import (
	"encoding/json"
	"reflect"
	"regexp"
	"strings"
	"testing"
)

// The template of the workers guide has the settings and the policy that the reference lists, with which other tests
// run the guide's functions.
func TestConverterTemplate(t *testing.T) {
	t.Parallel()
	text := strings.NewReplacer("${Bucket}", "bucket", "${AWS::Partition}", "aws").Replace(readDocs(t, "examples/converter/template.yaml"))
	var template struct {
		Parameters map[string]any `yaml:"Parameters"`
		Resources  map[string]struct {
			Properties map[string]any `yaml:"Properties"`
		} `yaml:"Resources"`
	}
	unmarshalYAML(t, text, &template)

	reference := readDocs(t, "docs/reference/events.md")
	for setting, row := range map[string]string{
		"Timeout": "Timeout", "MemorySize": "Memory", "VisibilityTimeout": "Visibility timeout", "maxReceiveCount": "`maxReceiveCount`", "BatchSize": "Batch size",
	} {
		if got, want := submatch(t, " "+setting+`: (\d+)`, text), submatch(t, `\| `+row+` \| (\d+)`, reference); got != want {
			t.Errorf("%s is %s, but the reference says %s", setting, got, want)
		}
	}
	var want any
	if err := json.Unmarshal([]byte(blockOf(t, "docs/reference/events.md", "Set-up without the template", "json")), &want); err != nil {
		t.Fatal(err)
	}
	if got := template.Resources["Inputs"].Properties["PolicyDocument"]; !reflect.DeepEqual(got, want) {
		t.Errorf("the policy for inputs is\n%v, but the reference has\n%v", got, want)
	}

	guide := readDocs(t, "docs/workers.md")
	// The commands for FIFO messages run, and give sam only the template's parameters.
	const stubs = `aws() { for last; do :; done; grep -q bucket/latest/ <<<"$last" && echo ARN; }; sam() { echo "sam $*"; }` + "\n"
	deploy := submatch(t, "(?m)^sam (.*)", newRunner(t).shell(0, stubs+blockOf(t, "docs/reference/events.md", "Deploying the FIFO function", "sh")))
	if !strings.Contains(deploy, " WriterPolicy=ARN ") {
		t.Errorf("sam gets no policy: %s", deploy)
	}
	for _, m := range regexp.MustCompile(`(\w+)=`).FindAllStringSubmatch(deploy+submatch(t, `(?s)(sam deploy.*?)\x60`, guide), -1) {
		if template.Parameters[m[1]] == nil {
			t.Errorf("the template has no parameter %s", m[1])
		}
	}
	handlers := submatch(t, `Handler: !If \[Uploads, (.*)\]`, text)
	if handlers != "function.queue_handler, function.handler" || !strings.Contains(guide, "\nqueue_handler = worker.s3_via_sqs(") || !strings.Contains(guide, "@worker.sqs\ndef handler(") {
		t.Errorf("the guide's functions don't have the handlers %s", handlers)
	}
}
