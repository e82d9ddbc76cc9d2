//go:build unix

package engines

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/loopback"
)

// These tests check what docs/reference/engines.md says about each tool, with and without the setting that it names.

const checkedRun = `s3fence run "$OUT/" --check-bypass --require-guarded -- `

// secondStore starts a store that refuses every request. It returns the variable with its URL, and a count of requests.
func (s *site) secondStore() (string, *atomic.Int64) {
	var heard atomic.Int64
	replica := loopback.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		heard.Add(1)
		w.WriteHeader(http.StatusForbidden)
	}))
	s.Cleanup(replica.Close)
	return "REPLICA=" + replica.URL, &heard
}

func TestObjectStoreOptions(t *testing.T) {
	heavy(t)
	for library, client := range map[string]string{"polars": "dataframes", "delta-rs": "dataframes", "obstore": "object-store", "lance": "object-store"} {
		t.Run(library, func(t *testing.T) {
			s := newSite(t, client)
			for _, c := range []struct {
				options       string
				first, second bool // the store that gets the write
			}{
				{"path-style", true, false}, {"virtual-hosted", false, false}, {"endpoint", true, false}, {"second", false, true},
			} {
				replica, heard := s.secondStore()
				_, prefix, _ := names(library)
				p := s.start(checkedRun+"python object_store.py "+library+" "+c.options, out(prefix), replica)
				if c.first {
					p.exits(0)
				} else {
					p.fails()
				}
				if first, second := len(s.keys(prefix)) > 0, heard.Load() > 0; first != c.first || second != c.second {
					t.Errorf("%s: the first store was written: %t, the second store was asked: %t\n%s", c.options, first, second, p.output())
				}
			}
		})
	}
}

func TestObstoreFromURL(t *testing.T) {
	heavy(t)
	s := newSite(t, "object-store")
	const program = `import obstore.store as s; s.from_url("s3://bucket", aws_endpoint_url_s3="http://127.0.0.1:1")`
	if said := s.start("python -c '" + program + "'").fails(); !strings.Contains(said, "UnknownConfigurationKey") {
		t.Error(said)
	}
}

func TestDuckDBSecretWithAScope(t *testing.T) {
	heavy(t)
	for _, kind := range []string{"TEMPORARY", "PERSISTENT"} {
		t.Run(kind, func(t *testing.T) {
			s := newSite(t)
			rows := s.input(100)
			scope := "SCOPE 's3://" + bucket + "'"
			existing := fmt.Sprintf("CREATE OR REPLACE %s SECRET lake (TYPE s3, %s, ENDPOINT '%s', USE_SSL false, URL_STYLE 'path', KEY_ID '%s', SECRET '%s');\n",
				kind, scope, strings.TrimPrefix(s.variable("AWS_ENDPOINT_URL"), "http://"), s.variable("AWS_ACCESS_KEY_ID"), s.variable("AWS_SECRET_ACCESS_KEY"))
			ours, err := os.ReadFile("testdata/secret.sql")
			s.check(err)
			job := func(secret string) (*process, string) {
				s.check(os.WriteFile(filepath.Join(s.dir, "secret.sql"), []byte(existing+secret), 0o600))
				_, prefix, _ := names("duckdb")
				return s.start(checkedRun+"duckdb -bail -f job.sql", out(prefix)), prefix
			}
			bypassing, _ := job(string(ours))
			if said := bypassing.exits(21); !strings.Contains(said, "written without s3fence") {
				t.Error(said)
			}
			guarded, prefix := job(strings.Replace(string(ours), "CREATE SECRET (", "CREATE OR REPLACE SECRET lake ("+scope+", ", 1))
			guarded.exits(0)
			s.wantGuarded(prefix, nil)
			s.check(os.WriteFile(filepath.Join(s.dir, "secret.sql"), ours, 0o600))
			s.wantRows(prefix, []string{"all.csv"}, rows)
		})
	}
}

// The remote's provider is AWS, and it has no endpoint.
func TestRcloneRemoteOnAWS(t *testing.T) {
	heavy(t)
	const gateway = `(?m)^http://127\.0\.0\.1:\d+/engines-`
	for client, where := range map[string]struct{ alone, withEndpoint string }{
		"rclone":     {gateway, gateway},
		"old-rclone": {`(?m)^https://\S+\.amazonaws\.com/`, `(?m)^http://engines-\w+\.127\.0\.0\.1:`},
	} {
		t.Run(client, func(t *testing.T) {
			s := newSite(t, client)
			rows := s.input(200)
			for how, want := range map[string]string{"where": where.alone, "where-with-endpoint": where.withEndpoint} {
				_, prefix, _ := names(client)
				// On AWS, no variable names the store.
				said := s.run(`s3fence run "$OUT/" -- env -u AWS_ENDPOINT_URL sh rclone_aws.sh `+how, out(prefix))
				if !regexp.MustCompile(want).MatchString(said) {
					t.Errorf("%s: the link does not match %s:\n%s", how, want, said)
				}
			}
			for _, how := range []string{"flags", "variables", "hyphen"} {
				_, prefix, _ := names(client)
				s.run(checkedRun+"sh rclone_aws.sh "+how, out(prefix))
				s.wantRows(prefix, []string{"*.csv"}, rows)
				s.wantGuarded(prefix, nil)
			}
		})
	}
}

// The flags also redirect a remote that names a second store. The variables of one remote do not.
func TestRcloneSecondStore(t *testing.T) {
	heavy(t)
	s := newSite(t, "rclone")
	s.input(100)
	replica, heard := s.secondStore()
	config := "[second]\ntype = s3\nprovider = Minio\nenv_auth = true\nendpoint = " + strings.TrimPrefix(replica, "REPLICA=")
	s.check(os.WriteFile(filepath.Join(s.dir, ".rclone.conf"), []byte(config), 0o600))
	const copyWith = checkedRun + `sh -c 'export RCLONE_CONFIG_STORE_ENDPOINT="$S3FENCE_ENDPOINT"; rclone copy --retries 1 in "second:${OUT#s3://}" %s'`
	_, prefix, _ := names("rclone")

	s.start(fmt.Sprintf(copyWith, ""), out(prefix)).fails()
	if heard.Swap(0) == 0 || len(s.keys(prefix)) > 0 {
		t.Error("without the flag, the copy did not go to the second store")
	}
	s.run(fmt.Sprintf(copyWith, `--s3-endpoint "$S3FENCE_ENDPOINT"`), out(prefix))
	if heard.Load() > 0 || len(s.keys(prefix)) == 0 {
		t.Error("with the flag, the copy did not go to the first store")
	}
}
