package e2e

import (
	"os"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// replicaCommands returns the recipe's command for a deploy, and the one that starts a replica.
func replicaCommands(t *testing.T) (deploy, replica string) {
	t.Helper()
	deploy, replica, _ = strings.Cut(earlierRecipe(t, "replicas.sh"), "\n")
	return deploy + "\n", replica
}

// replicaService follows the recipe's function. It adds $NAME to a list $TIMES times. Its first attempt waits for the
// file "go" between its read and its write. It ignores TERM, so that only the recipe's loop can end a stale update.
const replicaService = `
import os, pathlib, signal, time

signal.signal(signal.SIGTERM, signal.SIG_IGN)
name, attempts = os.environ["NAME"], 0

def add(data):
    global attempts
    attempts += 1
    pathlib.Path(name + ".read").touch()
    while not os.path.exists("go"):
        time.sleep(0.05)
    if name == "broken":
        raise ValueError("no change")
    return (data or b"") + name.encode() + b"\n"

try:
    for _ in range(int(os.environ.get("TIMES", 1))):
        update("state/list", add)
except ClientError as error:
    print(name, "stopped at attempt", attempts, "as", error.response["Error"].get("Reason"), flush=True)
    raise
`

func TestRecipeReplicas(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	deploy, replica := replicaCommands(t)
	service := earlierRecipe(t, "replicas.py") + replicaService
	for name, tt := range map[string]struct {
		script string
		prints []string
	}{
		"no update is lost": {script: `
			start one TIMES=10; one=$!
			start two TIMES=10; two=$!
			touch go
			wait $one
			wait $two
			test "$(list | grep -c one) $(list | grep -c two)" = '10 10'`},
		"a change fails": {script: `
			touch go
			replica first
			replica broken && exit 1
			replica second
			test "$(echo $(list))" = 'first second'`},
		"a newer deploy takes over": {script: `
			touch go; replica first; rm go
			start old; old=$!
			previous=$TOKEN
			` + deploy + `
			touch go
			wait $old && exit 1 || test $? = 10
			replica new
			replica restarted TOKEN=$previous && exit 1 || test $? = 10
			test "$(echo $(list))" = 'first new'`, prints: []string{"old stopped at attempt 1 as stale"}},
		"a newer deploy has written": {script: `
			start old; old=$!
			` + deploy + `
			(mkdir new; cp service.py new; cd new; touch go; replica new)
			touch go
			wait $old && exit 1 || test $? = 10
			test "$(list)" = new`, prints: []string{"old stopped at attempt [12] as stale"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			u := anUploader(t).asAdmin()
			inBucket := strings.NewReplacer("s3://bucket/", u.url, `"bucket"`, `"`+u.bucket+`"`).Replace
			u = u.with("SERVICE", inBucket(service), "REPLICA", inBucket(replica), "PYTHON", installed.Client(t, "pytest"))
			followWithPath(t, os.Getenv("PATH"), inBucket(`
				printf '#!/bin/sh\nexec "$PYTHON" "$@"\n' >python; chmod +x python; PATH=$PWD:$PATH
				printenv SERVICE >service.py
				replica() { env TOKEN="$TOKEN" NAME="$@" sh -c "$REPLICA"; }
				start() { replica "$@" & until [ -e $1.read ]; do kill -0 $!; sleep 0.05; done; }
				list() { s3fence cat s3://bucket/state/list; }
				s3fence init --scope s3://bucket/state/ --issuer dynamodb://s3fence
				`+deploy+tt.script), u.environ(), tt.prints...)
		})
	}
}
