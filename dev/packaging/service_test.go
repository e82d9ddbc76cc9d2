//go:build unix

package packaging

import (
	"regexp"
	"testing"
)

// TestGoServiceFromAClone builds the service of the workers guide in a new module, with that page's commands.
func TestGoServiceFromAClone(t *testing.T) {
	slow(t)
	blocks := regexp.MustCompile("(?s)```go\n(.*?)```.*?```sh\n(.*?)```").FindStringSubmatch(read(t, "docs/workers/services.md"))
	const readOrder = "func readOrder(context.Context, string) ([]byte, error) { return nil, nil }"
	user := newShell(t.TempDir(), "CLONE="+clone(t), "EXAMPLE="+blocks[1]+readOrder, "GOPROXY="+moduleProxy(t), "GOSUMDB=off")
	user.run(t, `
		ln -s "$CLONE" s3fence
		mkdir service
		cd service
		go mod init example.com/service
		printf %s "$EXAMPLE" >main.go
		`+blocks[2]+`
		test -x service`)
}
