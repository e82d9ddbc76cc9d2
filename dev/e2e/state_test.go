package e2e

import (
	"database/sql"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// The file becomes unwritable during a run. A run that --resume could not continue ends immediately.
func TestLastingGivesUp(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIO(t)
	const bucket, files = "lasting-gives-up", 40
	shareBucket(t, m, bucket)
	src := t.TempDir()
	for i := range files {
		if err := os.WriteFile(filepath.Join(src, fmt.Sprintf("%02d", i)), []byte("x"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, tt := range []struct {
		name, include string
		nth           int    // PUT, after which it can't be written
		counts        string // a pattern
		says          string
		exit          int
	}{
		{"resume", "*", 4, `"counts":{"created":[1-9],"failed":[1-4]}`, "no more files are started, since the run could not be continued", 1},
		{"at the end", "00", 1, `"outcome":"failed","reason":"failed",.*"counts":{"created":1}`, "write to state file ", 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p, err := faultproxy.New(m.URL)
			if err != nil {
				t.Fatal(err)
			}
			defer p.Close()
			file := filepath.Join(t.TempDir(), "file")
			db, err := sql.Open("sqlite", file+"?_pragma=busy_timeout(5000)")
			if err != nil {
				t.Fatal(err)
			}
			defer db.Close()
			// The later PUTs are held too, or the other workers would go on until the lock is taken.
			held := p.Hold(faultproxy.Rule{Method: http.MethodPut, Nth: tt.nth, Times: faultproxy.Forever, Fault: faultproxy.Fault{Kind: faultproxy.HoldAnswer}})
			locked := make(chan error, 1)
			go func() {
				<-held.Reached()
				_, err := db.Exec("BEGIN IMMEDIATE")
				locked <- err
				held.Release()
			}()
			run := minioApp(t, p.URL(), serverEnv(m, m))
			exit, stdout, stderr := run("put", "-r", "--json", "--concurrency", "4", "--token", tokenOf48, "--resume", file, "--include", tt.include, src, "s3://"+bucket+"/"+tt.name)
			if err := <-locked; err != nil {
				t.Fatal(err)
			}
			if exit != tt.exit || !regexp.MustCompile(tt.counts).MatchString(stdout) {
				t.Errorf("exit code %d, %s", exit, stdout)
			}
			if strings.Count(stderr, file) != 1 || strings.Count(stderr, "\n") != 1 || !strings.Contains(stderr, tt.says) {
				t.Errorf("said %q, want %q", stderr, tt.says)
			}
		})
	}
}
