package e2e

import (
	"encoding/json"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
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
	for setting, words := range map[string]string{
		"Timeout": "MB, a timeout of", "MemorySize": "Give the function", "VisibilityTimeout": "visibility timeout of", "maxReceiveCount": "`maxReceiveCount` of",
	} {
		if got, want := submatch(t, " "+setting+`: (\d+)`, text), submatch(t, words+` (\d+)`, reference); got != want {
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

	visibility, _ := strconv.Atoi(submatch(t, `VisibilityTimeout: (\d+)`, text))
	receives, _ := strconv.Atoi(submatch(t, `maxReceiveCount: (\d+)`, text))
	if retries := time.Duration(visibility*(receives-1)) * time.Second; retries != 12*time.Minute {
		t.Errorf("the queue retries for %v, but the guide says twelve minutes", retries)
	}
	pattern, err := json.Marshal(template.Resources["Changes"].Properties["EventPattern"])
	const changes = `{"detail":{"bucket":{"name":["Bucket"]},"object":{"key":[{"prefix":"in/"}]}},` +
		`"detail-type":["Object Created","Object Deleted"],"source":["aws.s3"]}`
	if string(pattern) != changes {
		t.Errorf("the function gets the events %s, %v", pattern, err)
	}

	// The guide's commands run, and give sam the Region, and only the template's parameters.
	guide := readDocs(t, "docs/workers.md")
	script := `aws() { for last; do :; done; grep -q bucket/out/ <<<"$last" && echo ARN; }; sam() { echo "sam $*"; }` + "\n"
	for _, step := range regexp.MustCompile("(?s)\n   ```sh\n(.*?)```").FindAllStringSubmatch(guide, -1) {
		script += step[1]
	}
	deploy := submatch(t, "(?m)^sam (.*)", newRunner(t).shell(0, script, "AWS_REGION=eu-west-1"))
	if !strings.Contains(deploy, " WriterPolicy=ARN ") || !strings.Contains(deploy, " --region eu-west-1 ") {
		t.Errorf("sam lacks the policy or the Region: %s", deploy)
	}
	for _, m := range regexp.MustCompile(`(\w+)=`).FindAllStringSubmatch(deploy+" "+submatch(t, "add `(.*?)` to the", guide), -1) {
		if template.Parameters[m[1]] == nil {
			t.Errorf("the template has no parameter %s", m[1])
		}
	}
	if handler := template.Resources["Function"].Properties["Handler"]; handler != "function.handler" {
		t.Errorf("the guide has no handler %s", handler)
	}
}
