//go:build unix

package packaging

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
)

// sqsProgram prints the result of one call to SQS at the endpoint in its argument.
const sqsProgram = `package main

import (
	"context"
	"fmt"
	"os"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
)

func main() {
	c := sqs.New(sqs.Options{Region: "us-east-1", BaseEndpoint: &os.Args[1], Credentials: aws.AnonymousCredentials{}})
	_, err := c.PurgeQueue(context.Background(), &sqs.PurgeQueueInput{QueueUrl: &os.Args[1]})
	fmt.Println(err)
}`

// Adding s3fence breaks an old client of another service, and the command in go.md repairs it. That command asks
// for the latest modules, so this test uses the machine's module proxy.
func TestUpgradeOfAnOldSDK(t *testing.T) {
	slow(t)
	queue := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer queue.Close()
	blocks := regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(read(t, "docs/go.md"), 2)
	addS3fence, upgrade := blocks[0][1], blocks[1][1]
	proxy := shell{dir: "../.."}.run(t, "go env GOPROXY")
	user := newShell(t.TempDir(), "CLONE="+clone(t), "PROGRAM="+sqsProgram, "GOPROXY="+proxy)
	user.run(t, `
		ln -s "$CLONE" s3fence
		mkdir app
		cd app
		go mod init example.com/app
		echo "$PROGRAM" >main.go
		go get github.com/aws/aws-sdk-go-v2/service/sqs@v1.24.7`)
	for _, step := range []struct{ script, want string }{
		{"go mod tidy", "<nil>"},
		{`echo 'package main; import _ "github.com/s3fence/s3fence/guard"' >fence.go` + "\n" + addS3fence, "not found: ComputePayloadHash"},
		{upgrade, "<nil>"},
		{upgrade, "<nil>"},
	} {
		user.run(t, "cd app\n"+step.script) // alone, because bash -e goes on after a failure before &&
		if got := user.run(t, "cd app\ngo run . "+queue.URL); !strings.HasSuffix(got, step.want) {
			t.Fatalf("after %s, the program printed %q, want %q", step.script, got, step.want)
		}
	}
}
