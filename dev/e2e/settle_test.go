package e2e

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/faulty"
	"github.com/s3fence/s3fence/internal/testhelp/loopback"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/internal/testhelp/vouched"
	"github.com/s3fence/s3fence/s3store"
)

// Every command but sync that can exit with 16 prints a command that settles the outcome, whether
// the lost request arrives before or after that command runs.
func TestSettleUnknownOutcome(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIO(t)
	const shared, owned = "settle", "settle-owned"
	shareBucket(t, m, shared)
	makeBuckets(t, m, owned)
	tokens := map[string]string{shared: tokenOf48, owned: ownerToken(t, m, owned, 48).String()}
	client := serverstest.S3Client(m)
	file := filepath.Join(t.TempDir(), "it's a file")
	if err := os.WriteFile(file, []byte("bytes"), 0o600); err != nil {
		t.Fatal(err)
	}
	dir := folderOf(t, map[string][]byte{"a": []byte("1"), "b c": []byte("2")})
	plain := func(t *testing.T, key string) {
		t.Helper()
		if _, err := client.PutObject(t.Context(), &s3.PutObjectInput{Bucket: new(owned), Key: &key, Body: strings.NewReader("plain")}); err != nil {
			t.Fatal(err)
		}
	}
	for _, tt := range []struct {
		name  string
		args  func(at string) []string // at is the URL of a prefix of its own
		key   string                   // of the request that is held, below the prefix
		stdin string
		begin func(t *testing.T, key string) // if set, the scope is exclusive: an interrupted delete would block a shared scope's key
		done  string                         // the outcome if the request did not arrive
		body  string                         // "" for a deleted object
	}{
		{name: "put", args: func(at string) []string {
			return []string{"put", "--metadata", "who=it's me", "--sequence", "3", file, at + "k"}
		}, key: "k", done: "created", body: "bytes"},
		{name: "put into a folder", args: func(at string) []string { return []string{"put", file, at} }, key: "it's a file", done: "created", body: "bytes"},
		{name: "put if absent", args: func(at string) []string { return []string{"put", "--if-absent", file, at + "k"} }, key: "k", done: "created", body: "bytes"},
		{name: "put -", args: func(at string) []string { return []string{"put", "-", at + "k"} }, key: "k", stdin: "piped", done: "created", body: "piped"},
		{name: "put --from-command", args: func(at string) []string {
			return []string{"put", "--from-command", at + "k", "--", "sh", "-c", "printf '%s' output"}
		}, key: "k", done: "created", body: "output"},
		{name: "put -r", args: func(at string) []string {
			return []string{"put", "-r", "--cache-control", "no-store", "--exclude", "a", dir, at}
		}, key: "b c", done: "created", body: "2"},
		{name: "rm", args: func(at string) []string { return []string{"rm", at + "k"} }, key: "k", begin: plain, done: "deleted"},
		{name: "rm -r", args: func(at string) []string { return []string{"rm", "-r", at} }, key: "x/y", begin: plain, done: "deleted"},
		{name: "adopt", args: func(at string) []string { return []string{"adopt", "--sse", "aws:kms", at + "k"} }, key: "k", begin: plain, done: "adopted", body: "plain"},
		{name: "adopt -r", args: func(at string) []string { return []string{"adopt", "-r", "--sse", "aws:kms", at} }, key: "x/y", begin: plain, done: "adopted", body: "plain"},
		{name: "publish", args: func(at string) []string { return []string{"publish", dir, strings.TrimSuffix(at, "/")} }, key: "manifest.json", done: "created", body: "{"},
	} {
		for _, arrives := range []string{"before", "after"} {
			t.Run(tt.name+"/"+arrives, func(t *testing.T) {
				t.Parallel()
				prefix := tt.name + " " + arrives + "/"
				key := prefix + tt.key
				bucket := shared
				if tt.begin != nil {
					bucket = owned
					tt.begin(t, key)
				}
				g := vouched.Guard(front.Unseal(s3store.New(client, bucket, nil)), nil)
				method, nth := http.MethodPut, 1
				switch command, _, _ := strings.Cut(tt.name, " "); command {
				case "adopt": // it copies in parts: Create, then Complete
					method, nth = http.MethodPost, 2
				case "rm":
					method = http.MethodDelete
				}
				p, err := faultproxy.New(m.URL)
				if err != nil {
					t.Fatal(err)
				}
				defer p.Close()
				held := p.Hold(faultproxy.Rule{Method: method, Key: key, Nth: nth, Fault: faultproxy.Fault{Kind: faultproxy.Hold}})
				link := linkTo(t, p)
				args := tt.args("s3://" + bucket + "/" + prefix)
				args = append([]string{args[0], "--json", "--endpoint-url", link.URL, "--token", tokens[bucket]}, args[1:]...)
				env := []string{"S3FENCE_LOCAL=", "S3FENCE_NO_PROOF=1", "AWS_ENDPOINT_URL_S3=http://127.0.0.1:1",
					"AWS_ACCESS_KEY_ID=" + m.AccessKey, "AWS_SECRET_ACCESS_KEY=" + m.SecretKey, "AWS_REGION=" + m.Region}
				for name, value := range withTableOf(t, map[string]string{}) {
					env = append(env, name+"="+value)
				}
				var stderr string
				if arrives == "before" {
					stderr = cutShortAndArrive(t, p, held, env, tt.stdin, args...)
				} else {
					stderr = cutShortAndDisconnect(t, link, held, env, tt.stdin, args...)
				}
				exit, stdout, said := runHint(t, "run-again", withJob(stderr, "printf output"), tt.stdin, env...)
				want := tt.done
				if arrives == "before" && !strings.HasPrefix(tt.name, "adopt") { // whose parts were thrown away
					want = "already-applied"
				}
				if exit != 0 || !strings.Contains(stdout, `"outcome":"`+want+`"`) {
					t.Errorf("exit code %d, %s%swant %s", exit, stdout, said, want)
				}
				if arrives == "after" {
					letArrive(t, p, held)
				}
				info, err := g.Stat(t.Context(), key)
				if tt.body == "" {
					if !errors.Is(err, engine.ErrNotFound) {
						t.Errorf("it was not deleted: %v", err)
					}
					return
				}
				if err != nil || info.Record == nil || info.Record.Number != 48 || !strings.Contains(stdout, info.Record.WriteID.String()) {
					t.Fatalf("%+v, %v, and it said %s", info.Record, err, stdout)
				}
				if tt.name == "put" && (info.Metadata["who"] != "it's me" || info.Record.Sequence != 3) {
					t.Errorf("%+v, %v", info.Record, info.Metadata)
				}
				if tt.name == "put -r" && info.CacheControl != "no-store" {
					t.Errorf("cache control %q", info.CacheControl)
				}
				out, err := client.GetObject(t.Context(), &s3.GetObjectInput{Bucket: &bucket, Key: &key})
				if err != nil {
					t.Fatal(err)
				}
				defer out.Body.Close()
				var body bytes.Buffer
				if _, err := body.ReadFrom(out.Body); err != nil || !strings.HasPrefix(body.String(), tt.body) {
					t.Errorf("it holds %q, %v, want %q", &body, err, tt.body)
				}
			})
		}
	}
}

// An interrupted claim can be repeated with its token, whether its request arrives before or after that. If the request arrives
// after a newer owner's claim, it changes nothing.
func TestSettleInterruptedClaim(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIO(t)
	const bucket = "settle-claim"
	makeBuckets(t, m, bucket)
	g := vouched.Guard(front.Unseal(s3store.New(serverstest.S3Client(m), bucket, nil)), nil)
	first := ownerToken(t, m, bucket, 1)
	claim := func(n int64) []string {
		return []string{"claim", "--json", "--no-wait", "--token", laterOwner(t, first, n).String(), "s3://" + bucket}
	}
	for _, tt := range []struct {
		interrupted, next int64
		arrivesFirst      bool
		want              engine.Outcome
	}{{1, 1, true, engine.AlreadyApplied}, {2, 2, false, engine.Claimed}, {3, 4, false, engine.Claimed}} {
		p := faulty.Proxy(t, m.URL)
		held := p.Hold(faultproxy.Rule{Method: http.MethodPut, Key: engine.ScopeFenceKey("", first.Scope()), Fault: faultproxy.Fault{Kind: faultproxy.Hold}})
		if code, said := interruptAt(t, m, p, held, claim(tt.interrupted)...)(); code != 16 {
			t.Fatalf("%+v: exit code %d, want 16\n%s", tt, code, said)
		}
		if tt.arrivesFirst {
			letArrive(t, p, held)
		}
		if said := succeeds(t, m, claim(tt.next)...); !strings.Contains(said, `"outcome":"`+string(tt.want)+`"`) {
			t.Errorf("%+v: %s", tt, said)
		}
		letArrive(t, p, held)
		if r, err := g.Claimed(t.Context(), first.Scope()); err != nil || r.Number != tt.next {
			t.Errorf("%+v: the fence has %v, %v", tt, r, err)
		}
	}
}

// Rerunning the same command repeats a profile save by doctor, because that takes its own number.
func TestSettleByAnotherNumber(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIO(t)
	const bucket = "settle-anew"
	makeBuckets(t, m, bucket)
	env := []string{"S3FENCE_LOCAL=", "S3FENCE_NO_PROOF=1", "S3FENCE_ISSUER=s3://" + bucket + "/counters", "AWS_ENDPOINT_URL_S3=" + m.URL,
		"AWS_ACCESS_KEY_ID=" + m.AccessKey, "AWS_SECRET_ACCESS_KEY=" + m.SecretKey, "AWS_REGION=" + m.Region}
	for _, tt := range []struct {
		key  string
		args []string
		says string
	}{
		{engine.RootKey("", "profile.json"), []string{"doctor", "--quick", "--save", "s3://" + bucket}, "saved as "},
	} {
		t.Run(tt.args[0], func(t *testing.T) {
			p, err := faultproxy.New(m.URL)
			if err != nil {
				t.Fatal(err)
			}
			defer p.Close()
			held := p.Hold(faultproxy.Rule{Method: http.MethodPut, Key: tt.key, Nth: 1, Fault: faultproxy.Fault{Kind: faultproxy.Hold}})
			args := append([]string{tt.args[0], "--endpoint-url", p.URL()}, tt.args[1:]...)
			stderr := cutShort(t, held, env, "", args...)
			letArrive(t, p, held)
			if exit, stdout, said := runHint(t, "run-again", stderr, "", env...); exit != 0 || !strings.Contains(stdout, tt.says) {
				t.Errorf("exit code %d, %s%swant %s", exit, stdout, said, tt.says)
			}
		})
	}
}

// The text output of a failed command shows the token that it took only in the hint that
// settles the outcome. The same holds within s3fence run, whose token and sequence exist
// only in its child's environment.
func TestSettleUnderTakenToken(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIO(t)
	dir := folderOf(t, map[string][]byte{"a": []byte("1")})
	file := filepath.Join(dir, "a")
	for _, tt := range []struct {
		name string
		key  string
		args func(url string) []string
		says string
	}{
		{"put", "k", func(url string) []string { return []string{"put", "--scope", "s", file, url + "k"} }, "already applied"},
		{"put -r", "a", func(url string) []string { return []string{"put", "-r", "--scope=s", dir, url} }, "already applied"},
		{"rm", "old", func(url string) []string { return []string{"rm", "--scope", "s", url + "old"} }, "already applied"},
		{"publish", "manifest.json", func(url string) []string {
			return []string{"publish", "--scope", "s", dir, strings.TrimSuffix(url, "/")}
		}, "already published"},
		{"mv", "old", func(url string) []string { return []string{"mv", "--scope", "s", url + "old", url + "new"} }, "already applied"},
		{"run", "k", func(url string) []string {
			return []string{"run", "--scope", "s", "--guard-s3=false", "--", exe(), "put", file, url + "k"}
		}, "already applied"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			bucket := serverstest.Name(t) // in which no earlier case makes this one wait
			makeBuckets(t, m, bucket)
			g := vouched.Guard(front.Unseal(s3store.New(serverstest.S3Client(m), bucket, nil)), nil)
			p, err := faultproxy.New(m.URL)
			if err != nil {
				t.Fatal(err)
			}
			defer p.Close()
			env := []string{"S3FENCE_LOCAL=", "S3FENCE_NO_PROOF=1", "S3FENCE_ISSUER=s3://" + bucket + "/counters", "AWS_ENDPOINT_URL_S3=" + p.URL(),
				"AWS_ACCESS_KEY_ID=" + m.AccessKey, "AWS_SECRET_ACCESS_KEY=" + m.SecretKey, "AWS_REGION=" + m.Region}
			key := tt.name + "/" + tt.key
			for _, args := range [][]string{{"init", "--exclusive", "s3://" + bucket + "/"}, {"put", file, "s3://" + bucket + "/" + tt.name + "/old"}} {
				cmd := exec.CommandContext(t.Context(), exe(), append(args, "--scope", "s")...)
				cmd.Env = append(os.Environ(), env...)
				if out, err := cmd.CombinedOutput(); err != nil {
					t.Fatalf("%v: %s", err, out)
				}
			}
			deletes := tt.key == "old"
			method := map[bool]string{false: http.MethodPut, true: http.MethodDelete}[deletes]
			held := p.Hold(faultproxy.Rule{Method: method, Key: key, Nth: 1, Fault: faultproxy.Fault{Kind: faultproxy.Hold}})
			stderr := cutShortAndArrive(t, p, held, env, "", tt.args("s3://"+bucket+"/"+tt.name+"/")...)
			if tt.name == "mv" && !strings.Contains(stderr, " --if-match ") {
				t.Errorf("the hint could delete a later write:\n%s", stderr)
			}
			before, missing := g.Stat(t.Context(), key)
			if exit, stdout, said := runHint(t, "run-again", stderr, "", env...); exit != 0 || !strings.Contains(stdout, tt.says) {
				t.Errorf("exit code %d, %s%swant %s", exit, stdout, said, tt.says)
			}
			after, err := g.Stat(t.Context(), key)
			if errors.Is(err, engine.ErrNotFound) != deletes || (err == nil) != (missing == nil) || !reflect.DeepEqual(after.Record, before.Record) {
				t.Errorf("%+v, %v, want %+v", after.Record, err, before.Record)
			}
		})
	}
}

// An interrupted sync says to run it again. The destination then matches the source, whether the
// lost request arrives before or after the second sync. That sync has the given token again, or is a newer owner.
func TestSettleInterruptedSync(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	minio := serverstest.SharedMinIO(t)
	earlier := folderOf(t, map[string][]byte{"old": []byte("1")})
	source := folderOf(t, map[string][]byte{"new": []byte("2")})
	for _, tt := range []struct{ token, key string }{{"given", "new"}, {"given", "old"}, {"own", "new"}, {"own", "old"}} {
		for _, arrives := range []string{"before", "after"} {
			name := tt.token + "-" + tt.key + "-" + arrives
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				m, clock := onAClock(t, minio)
				bucket := serverstest.Name(t) // all its fences are dated by this clock
				makeBuckets(t, m, bucket)
				g := vouched.Guard(front.Unseal(s3store.New(serverstest.S3Client(m), bucket, nil)), nil)
				p, err := faultproxy.New(m.URL)
				if err != nil {
					t.Fatal(err)
				}
				defer p.Close()
				link := linkTo(t, p)
				url := "s3://" + bucket + "/" + name + "/"
				env := []string{"S3FENCE_LOCAL=", "S3FENCE_NO_PROOF=1", "S3FENCE_ISSUER=s3://" + bucket + "/counters", "AWS_ENDPOINT_URL_S3=" + link.URL,
					"AWS_ACCESS_KEY_ID=" + m.AccessKey, "AWS_SECRET_ACCESS_KEY=" + m.SecretKey, "AWS_REGION=" + m.Region}
				run := func(args ...string) string {
					t.Helper()
					cmd := exec.CommandContext(t.Context(), exe(), args...)
					cmd.Env = append(os.Environ(), env...)
					cmd.Stderr = t.Output()
					out, err := cmd.Output()
					if err != nil {
						t.Fatalf("%q: %v: %s", args, err, out)
					}
					return strings.TrimSpace(string(out))
				}
				run("init", "--scope", name, "--exclusive", url)
				run("put", "-r", "--scope", name, earlier, url)
				syncs := []string{"run", "--no-wait", "--scope", name, "--", exe(), "sync", "--delete", source, url}
				if tt.token == "given" {
					syncs = []string{"sync", "--delete", "--token", run("token", "issue", "--scope", name), source, url}
				}
				method := map[string]string{"new": http.MethodPut, "old": http.MethodDelete}[tt.key]
				held := p.Hold(faultproxy.Rule{Method: method, Key: name + "/" + tt.key, Nth: 1, Fault: faultproxy.Fault{Kind: faultproxy.Hold}})
				var said string
				if arrives == "before" {
					said = cutShortAndArrive(t, p, held, env, "", syncs...)
				} else {
					said = cutShortAndDisconnect(t, link, held, env, "", syncs...)
				}
				if !strings.Contains(said, "run the sync again") {
					t.Fatal(said)
				}
				if tt.token == "own" {
					clock.Skip(permitsExpire)
				}
				run(syncs...)
				if arrives == "after" {
					letArrive(t, p, held)
				}
				for key, deleted := range map[string]bool{"new": false, "old": true} {
					info, err := g.Stat(t.Context(), name+"/"+key)
					if errors.Is(err, engine.ErrNotFound) != deleted || (err == nil) == deleted {
						t.Errorf("%s: %+v, %v, want deleted: %t", key, info.Record, err, deleted)
					}
				}
			})
		}
	}
}

// cutShort runs s3fence, interrupts it at the held request, and expects an unknown outcome.
func cutShort(t *testing.T, held *faultproxy.Injection, env []string, stdin string, args ...string) (stderr string) {
	t.Helper()
	return cutShortInto(t, &drainWatcher{draining: func() {}}, held, env, stdin, args...)
}

// cutShortAndArrive is [cutShort], but lets the request arrive once the command has given up on it. An owner waits for
// its requests before it exits, and they expire during that wait, so its request is released when the wait begins.
func cutShortAndArrive(t *testing.T, p *faultproxy.Proxy, held *faultproxy.Injection, env []string, stdin string, args ...string) (stderr string) {
	t.Helper()
	stderr = cutShortInto(t, &drainWatcher{draining: held.Release}, held, env, stdin, args...)
	letArrive(t, p, held)
	return stderr
}

// cutShortAndDisconnect is [cutShort] for a command that reaches the proxy through link. It ends an owner's wait for its
// requests by closing their connections. The request stays held, and has not expired.
func cutShortAndDisconnect(t *testing.T, link *httptest.Server, held *faultproxy.Injection, env []string, stdin string, args ...string) (stderr string) {
	t.Helper()
	return cutShortInto(t, &drainWatcher{draining: sync.OnceFunc(link.CloseClientConnections)}, held, env, stdin, args...)
}

// linkTo starts a server that passes every request on to p.
func linkTo(t *testing.T, p *faultproxy.Proxy) *httptest.Server {
	transport := &http.Transport{DisableCompression: true}
	relay := &httputil.ReverseProxy{
		Transport: transport,
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = "http", strings.TrimPrefix(p.URL(), "http://")
		},
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
	}
	link := loopback.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body) // the response closes the original, perhaps before the relay has read its end
		if err != nil {
			panic(http.ErrAbortHandler)
		}
		r = r.Clone(r.Context())
		r.Body = io.NopCloser(bytes.NewReader(body))
		relay.ServeHTTP(w, r)
	}))
	t.Cleanup(transport.CloseIdleConnections)
	t.Cleanup(link.Close)
	return link
}

// A drainWatcher collects a command's standard error, and calls draining if the command waits for its requests.
type drainWatcher struct {
	said     strings.Builder
	draining func()
}

func (w *drainWatcher) Write(b []byte) (int, error) {
	w.said.Write(b)
	if strings.Contains(w.said.String(), "waiting for requests in flight") {
		w.draining()
	}
	return len(b), nil
}

func cutShortInto(t *testing.T, errs *drainWatcher, held *faultproxy.Injection, env []string, stdin string, args ...string) (stderr string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), exe(), args...)
	cmd.Env = append(os.Environ(), env...)
	cmd.Stdin = strings.NewReader(stdin)
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, errs
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	select {
	case <-held.Reached():
	case err := <-ended:
		t.Fatalf("%q: it ended before: %v\n%s%s", args, err, &out, &errs.said)
	}
	if err := cmd.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	<-ended
	if code := cmd.ProcessState.ExitCode(); code != 16 {
		t.Fatalf("exit code %d, want 16\n%s%s", code, &out, &errs.said)
	}
	return errs.said.String()
}
