package e2e

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// A keyAgent keeps a user's keys in a credentials file. The store is behind a front that can treat
// each key differently.
type keyAgent struct {
	user
	file, access string
	byKey        sync.Map // an http.Handler for an access key id
}

func proxyFor(m *servers.Server) http.Handler {
	return httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: strings.TrimPrefix(m.URL, "http://")})
}

func aKeyAgent(t *testing.T) *keyAgent {
	t.Helper()
	a := &keyAgent{user: aNewUser(t), file: filepath.Join(t.TempDir(), "credentials")}
	usual := proxyFor(a.minio)
	front := listenWith(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, signed, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
		access, _, _ := strings.Cut(signed+r.URL.Query().Get("X-Amz-Credential"), "/")
		h, _ := a.byKey.LoadOrStore(access, usual)
		h.(http.Handler).ServeHTTP(w, r)
	}))
	a.user = a.with("AWS_ENDPOINT_URL", front, "AWS_SHARED_CREDENTIALS_FILE", a.file, "S3FENCE_NO_PROOF", "1",
		"AWS_ACCESS_KEY_ID", "", "AWS_SECRET_ACCESS_KEY", "", "AWS_SESSION_TOKEN", "", "CLIENT", testClient(t), "OUT", a.url+"out/")
	a.rotate(t)
	return a
}

func (a *keyAgent) save(t *testing.T, access, secret, token string) {
	t.Helper()
	text := fmt.Appendf(nil, "[default]\naws_access_key_id = %s\naws_secret_access_key = %s\naws_session_token = %s\n", access, secret, token)
	if err := os.WriteFile(a.file, text, 0o600); err != nil {
		t.Fatal(err)
	}
}

// rotate saves new keys. expire makes the store refuse the former ones.
func (a *keyAgent) rotate(t *testing.T) (expire func()) {
	t.Helper()
	former := a.access
	v := session(t, a.minio, nil)
	a.access = v.AccessKeyID
	a.save(t, v.AccessKeyID, v.SecretAccessKey, v.SessionToken)
	return func() {
		a.byKey.Store(former, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, "<Error><Code>ExpiredToken</Code></Error>", http.StatusBadRequest)
		}))
	}
}

// start runs a job that keeps a copy of its first keys. For each line of input, it writes an object
// with the credentials file that has this suffix.
func (a *keyAgent) start(t *testing.T, flags ...string) *running {
	t.Helper()
	const job = `file=$AWS_SHARED_CREDENTIALS_FILE; cp "$file" "$file.first"; echo ready
		while read -r suffix; do
			n=$((n + 1))
			AWS_SHARED_CREDENTIALS_FILE=$file$suffix ` + clientVariable + `=1 "$CLIENT" put "$OUT$n" x >&2; echo exit $?
		done`
	return a.begin(t, append(append([]string{"run"}, flags...), "--ttl", "1h", "--", "sh", "-c", job)...)
}

func (r *running) writesWith(suffix, exit string) {
	r.t.Helper()
	io.WriteString(r.in, suffix+"\n")
	r.line("exit " + exit)
}

func TestRunFollowsRotatedKeys(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for name, flags := range map[string]string{
		"url":      "URLout/ --check-bypass",
		"numbered": "URLout/ --number 1",
		"named":    "--scope s --issuer URL",
		"table":    "--scope s --issuer dynamodb://rotated",
		"joined":   "--token",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := aKeyAgent(t)
			if name == "table" {
				a.user = a.with("AWS_ENDPOINT_URL_DYNAMODB", serverstest.SharedDynalite(t).URL)
			}
			args := strings.Fields(strings.ReplaceAll(flags, "URL", a.url))
			if args[0] == "--scope" {
				a.run(t, 0, "", append([]string{"init", "--exclusive", a.url + "out/"}, args...)...)
			}
			if name == "joined" {
				args = append(args, strings.TrimSpace(a.run(t, 0, "", "token", "issue", "-q", "--scope", a.url+"out/")))
			}
			r := a.start(t, args...)
			r.line("ready")
			for range 2 {
				a.rotate(t)()
				r.writesWith("", "0")
				r.writesWith(".first", "0")
			}
			r.in.Close()
			r.end(0)
			if strings.Contains(r.stderr(), "not released") {
				t.Error(r.stderr())
			}
		})
	}
}

// mayOnlyRead is the policy of a person who signs in to have a look.
const mayOnlyRead = `{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": ["s3:Get*", "s3:List*"], "Resource": "arn:aws:s3:::*"}]}`

// signIn saves keys that may only read.
func (a *keyAgent) signIn(t *testing.T) {
	t.Helper()
	v := session(t, a.minio, []byte(mayOnlyRead))
	a.save(t, v.AccessKeyID, v.SecretAccessKey, v.SessionToken)
}

func TestRunKeepsWorkingKeysWhenSomebodySignsIn(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a := aKeyAgent(t)
	r := a.start(t, a.url+"out/")
	r.line("ready")
	a.signIn(t)
	r.writesWith("", "0") // so the new keys have passed their trial
	r.writesWith(".first", "0")

	// Nor does a denied request make it change its keys.
	var denied atomic.Bool
	a.byKey.Store(a.access, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/out/") && !denied.Swap(true) {
			http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
			return
		}
		proxyFor(a.minio).ServeHTTP(w, r)
	}))
	r.writesWith(".first", "1")
	r.writesWith(".first", "0")
	r.in.Close()
	r.end(0)
	if strings.Contains(r.stderr(), "not released") {
		t.Error(r.stderr())
	}
}

// The first request to meet the end of the keys may be one that can't be sent twice.
func TestKeysExpireJustBeforeAPut(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a := aKeyAgent(t)
	r := a.start(t, a.url+"out/")
	r.line("ready")
	first := a.access
	var expired atomic.Bool
	a.byKey.Store(first, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if expired.Load() || r.Method == http.MethodPut {
			expired.Store(true)
			http.Error(w, "<Error><Code>InvalidAccessKeyId</Code></Error>", http.StatusForbidden)
			return
		}
		proxyFor(a.minio).ServeHTTP(w, r)
	}))
	a.rotate(t)
	r.writesWith(".first", "0")
	r.in.Close()
	r.end(0)
	if !expired.Load() || strings.Contains(r.stderr(), "not released") {
		t.Errorf("expired: %v: %s", expired.Load(), r.stderr())
	}
}

// A store that fails while new keys are tried delays the job's write, and does not deny it.
func TestRotatedKeysInAnOutage(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a := aKeyAgent(t)
	r := a.start(t, a.url+"out/")
	r.line("ready")
	v := session(t, a.minio, nil)
	var requests atomic.Int32
	a.byKey.Store(v.AccessKeyID, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch requests.Add(1) {
		case 1:
			w.WriteHeader(http.StatusServiceUnavailable)
		case 2: // an answer that breaks off
			w.Header().Set("ETag", `"e"`)
			w.Header().Set("Content-Length", "100")
		case 3, 4:
			panic(http.ErrAbortHandler)
		default:
			proxyFor(a.minio).ServeHTTP(w, r)
		}
	}))
	a.save(t, v.AccessKeyID, v.SecretAccessKey, v.SessionToken)
	r.writesWith("", "0")
	r.in.Close()
	r.end(0)
	if strings.Contains(r.stderr(), "new keys") {
		t.Error(r.stderr())
	}
}

// A standby has no token yet, and serve has no job.
func TestAStandbyAndServeFollowRotatedKeys(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a := aKeyAgent(t)
	serve := a.begin(t, "serve", "--json", "--lease", "--ttl", "1h", "--listen", "127.0.0.1:0", "--credentials-file", t.TempDir()+"/keys", a.url+"out/")
	endpoint := submatch(t, `(http://127[0-9.:]+)`, serve.line(""))
	standby := a.start(t, a.url+"out/", "--wait", "1h")
	standby.says("waiting")
	a.rotate(t)()
	if said, err := throughServe(t, endpoint, a.file, "put", a.url+"out/k", "x"); err != nil {
		t.Errorf("%v: %s", err, said)
	}
	serve.send(os.Interrupt)
	serve.end(0)
	standby.line("ready")
	standby.writesWith("", "0")
	standby.in.Close()
	standby.end(0)
}

// Keys that are half written are neither used nor accepted. Nor are those of a tenant who has a bucket
// and a scope of the same names.
func TestRunKeepsItsKeysIfTheNewOnesFail(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	a := aKeyAgent(t)
	r := a.start(t, a.url+"out/", "--fail-on-refused=false")
	r.line("ready")
	v := session(t, a.minio, nil)
	a.save(t, v.AccessKeyID, v.SecretAccessKey, v.SessionToken[:20])
	r.writesWith("", "1")
	r.writesWith(".first", "0")

	other := serverstest.MinIO(t, &servers.MinIOOptions{NoKMS: true, NoScanner: true})
	makeBuckets(t, other, a.bucket)
	v = session(t, other, nil)
	a.byKey.Store(v.AccessKeyID, proxyFor(other))
	a.with("AWS_ACCESS_KEY_ID", v.AccessKeyID, "AWS_SECRET_ACCESS_KEY", v.SecretAccessKey, "AWS_SESSION_TOKEN", v.SessionToken).run(t, 0, "", "run", a.url+"out/", "--", "true")
	a.save(t, v.AccessKeyID, v.SecretAccessKey, v.SessionToken)
	r.writesWith("", "1")
	r.writesWith(".first", "0")
	r.in.Close()
	r.end(0)
	if said := r.stderr(); !strings.Contains(said, "another store or account") || strings.Contains(said, v.SecretAccessKey) {
		t.Error(said)
	}
}
