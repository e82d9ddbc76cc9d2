package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/internal/audit"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/loopback"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/testsize"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/s3store"
)

const (
	auditScope   = "audited"
	auditNumbers = 50 // issued by its counter
)

// auditObjects is the number of objects to audit. S3FENCE_AUDIT_OBJECTS selects more than a
// normal test run has time for.
func auditObjects(t *testing.T) int {
	t.Helper()
	text := os.Getenv("S3FENCE_AUDIT_OBJECTS")
	if text == "" {
		return testsize.Pick(1100, 1500) // more than one page
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 100 {
		t.Fatalf("S3FENCE_AUDIT_OBJECTS=%s: a number from 100 up", text)
	}
	return n
}

// An audited is a versioned bucket with one regression and three incomplete uploads.
type audited struct {
	bucket, key string // the regression's
	objects     int
	store       engine.Store
}

// fillForAudit creates n objects in the guard's format, with one request each. One more
// gets two versions in order, and then one with a lower number.
func fillForAudit(t *testing.T, m *servers.Server, tokens []engine.Token, n int) audited {
	t.Helper()
	ctx := t.Context()
	client := serverstest.S3Client(m)
	a := audited{bucket: serverstest.Name(t), objects: n, key: fmt.Sprintf("data/%07d", n/2)}
	if _, err := client.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: &a.bucket}); err != nil {
		t.Fatal(err)
	}
	if _, err := client.PutBucketVersioning(ctx, &s3.PutBucketVersioningInput{
		Bucket: &a.bucket, VersioningConfiguration: &types.VersioningConfiguration{Status: types.BucketVersioningStatusEnabled},
	}); err != nil {
		t.Fatal(err)
	}
	a.store = front.Unseal(s3store.New(client, a.bucket, nil))
	keys := make(chan int)
	var wg sync.WaitGroup
	for range 16 {
		wg.Go(func() {
			for i := range keys {
				tok := tokens[i%(len(tokens)-5)]
				r := engine.Record{Issuer: tok.Issuer(), Scope: auditScope, Number: tok.Number(), Sequence: int64(i + 1), WriteID: engine.WriteID{byte(i), byte(i >> 8), byte(i >> 16), 1}, State: engine.Live}
				if _, err := a.store.Put(ctx, fmt.Sprintf("data/%07d", i), engine.PutRequest{
					Condition: engine.IfAbsent(), Body: engine.Bytes([]byte("bytes")),
					Headers: engine.Headers{Metadata: map[string]string{engine.RecordKey: r.String()}},
				}); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	for i := range n {
		if i != n/2 {
			keys <- i
		}
	}
	close(keys)
	wg.Wait()
	last := tokens[len(tokens)-3:]
	for _, tok := range []engine.Token{last[0], last[2], last[1]} {
		r := engine.Record{Issuer: tok.Issuer(), Scope: auditScope, Number: tok.Number(), Sequence: 1, WriteID: engine.WriteID{9, byte(tok.Number())}, State: engine.Live}
		if _, err := client.PutObject(ctx, &s3.PutObjectInput{
			Bucket: &a.bucket, Key: &a.key, Body: strings.NewReader("owner " + tok.String()), Metadata: map[string]string{engine.RecordKey: r.String()},
		}); err != nil {
			t.Fatal(err)
		}
	}
	for _, key := range []string{"data/big", "data/big", "left/behind"} {
		if _, err := client.CreateMultipartUpload(ctx, &s3.CreateMultipartUploadInput{Bucket: &a.bucket, Key: &key}); err != nil {
			t.Fatal(err)
		}
	}
	return a
}

// withoutMetadata is a server whose listings omit metadata, as S3's do.
func withoutMetadata(t *testing.T, m *servers.Server) *servers.Server {
	t.Helper()
	to, err := url.Parse(m.URL)
	if err != nil {
		t.Fatal(err)
	}
	extension := regexp.MustCompile(`(?s)<UserMetadata>.*?</UserMetadata>|<UserMetadata/>|<Internal>.*?</Internal>`)
	s := loopback.NewServer(&httputil.ReverseProxy{
		Transport: &http.Transport{MaxIdleConnsPerHost: 64},
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(to)
			r.Out.Host = r.In.Host // which is signed
		},
		ModifyResponse: func(r *http.Response) error {
			if r.Request.URL.Query().Get("metadata") == "" {
				return nil
			}
			page, err := io.ReadAll(r.Body)
			r.Body.Close()
			page = extension.ReplaceAll(page, nil)
			r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(page)), int64(len(page))
			r.Header.Set("Content-Length", strconv.Itoa(len(page)))
			return err
		},
	})
	t.Cleanup(s.Close)
	return serverstest.At(m, s.URL)
}

// auditResult is the result of one run of the command.
type auditJSON struct {
	Op, Outcome              string
	Complete                 bool
	All                      bool  `json:"all_versions"`
	Aborted                  int64 `json:"aborted_uploads"`
	Objects, Versions, Heads int64
	Findings                 map[audit.Kind]int64
	Seconds, Rate            float64
}

type findingJSON struct {
	URL   string
	Token int64
	Other struct{ Token int64 }
}

type auditResult struct {
	auditJSON
	findings []findingJSON
	exit     int
	rss      int64 // peak memory in KiB; 0 if unknown
}

// runAudit runs the command in a separate process.
func auditWith(t *testing.T, env map[string]string, args ...string) auditResult {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), exe(), append([]string{"audit", "--json"}, args...)...)
	cmd.Env = append(os.Environ(), "S3FENCE_LOCAL=")
	for k, v := range env {
		cmd.Env = append(cmd.Env, k+"="+v)
	}
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	peak := make(chan int64)
	go func() { peak <- peakRSS(cmd.Process.Pid, done) }()
	err := cmd.Wait()
	close(done)
	rss := <-peak
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	r := auditResult{exit: cmd.ProcessState.ExitCode(), rss: rss}
	for line := range strings.Lines(stdout.String()) {
		into := any(&r.auditJSON)
		if strings.HasPrefix(line, `{"op":"audit-finding"`) {
			r.findings = append(r.findings, findingJSON{})
			into = &r.findings[len(r.findings)-1]
		}
		if err := json.Unmarshal([]byte(line), into); err != nil {
			t.Fatalf("%v: %s", err, line)
		}
	}
	if r.Op != "audit" {
		t.Fatalf("exit %d: %s%s", r.exit, &stdout, &stderr)
	}
	return r
}

// peakRSS is the peak memory of a process over its lifetime, in KiB, or 0 if the system
// does not report it. The figure from wait4 is never below the parent's.
func peakRSS(pid int, done <-chan struct{}) int64 {
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	var peak int64
	for {
		if b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid)); err == nil {
			if _, rest, ok := strings.Cut(string(b), "VmHWM:"); ok {
				kib, err := strconv.ParseInt(strings.Fields(rest)[0], 10, 64)
				if err == nil {
					peak = max(peak, kib)
				}
			}
		}
		select {
		case <-tick.C:
		case <-done:
			return peak
		}
	}
}

// Audit finds a regression among many objects on MinIO, with and without metadata in the
// listing. Memory use does not grow with the number of objects, and no upload is left
// behind.
func TestAuditMinIO(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m, d := serverstest.SharedMinIO(t), serverstest.SharedDynalite(t)
	table := serverstest.Name(t)
	iss, _, err := issuer.InitDynamoDB(t.Context(), serverstest.DynamoDBClient(d), table)
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := iss.CreateScope(t.Context(), auditScope); err != nil {
		t.Fatal(err)
	}
	var tokens []engine.Token
	for range auditNumbers {
		tok, err := iss.Issue(t.Context(), auditScope)
		if err != nil {
			t.Fatal(err)
		}
		tokens = append(tokens, tok)
	}
	large := auditObjects(t)
	rss := map[bool][]int64{}
	for _, n := range []int{large / 10, large} {
		begun := time.Now()
		a := fillForAudit(t, m, tokens, n)
		t.Logf("%d objects made in %s", n, time.Since(begun).Round(time.Millisecond))
		for _, heads := range []bool{false, true} {
			server, how := m, "metadata in the listing"
			if heads {
				server, how = withoutMetadata(t, m), "a HEAD for each, through a proxy"
			}
			env := serverEnv(server, d)
			env["S3FENCE_ISSUER"] = "dynamodb://" + table
			page := filepath.Join(t.TempDir(), "audit.html")
			// The default window has more connections than the smaller bucket has objects.
			args := []string{"s3://" + a.bucket, "--html", page, "--concurrency", "32"}
			if heads { // the last run aborts the uploads
				args = append(args, "--abort-uploads", "--older-than", "0")
			}
			r := auditWith(t, env, args...)
			t.Logf("%d objects, %s: %.0f objects a second (%.1f s), at most %.1f MiB", n, how, r.Rate, r.Seconds, float64(r.rss)/1024)
			if r.exit != 1 || r.Outcome != "violations" || !r.Complete || !r.All || r.Objects != int64(n) || r.Versions != int64(n+2) || (r.Heads > 0) != heads {
				t.Errorf("exit %d: %+v", r.exit, r.auditJSON)
			}
			want := map[audit.Kind]int64{audit.Unconverted: 1, audit.WentDown: 1} // the scope has only a counter
			if heads {
				want[audit.Upload] = 3
			}
			regression := findingJSON{URL: "s3://" + a.bucket + "/" + a.key, Token: tokens[len(tokens)-2].Number()}
			regression.Other.Token = tokens[len(tokens)-1].Number()
			if fmt.Sprint(r.Findings) != fmt.Sprint(want) || !slices.Contains(r.findings, regression) {
				t.Errorf("found %v: %+v", r.Findings, r.findings)
			}
			if heads && r.Aborted != 3 {
				t.Errorf("%d uploads aborted", r.Aborted)
			}
			html, err := os.ReadFile(page)
			if err != nil || !bytes.Contains(html, []byte("▼ went down")) {
				t.Errorf("the page of %d bytes does not show it: %v", len(html), err)
			}
			rss[heads] = append(rss[heads], r.rss)
		}
		for up, err := range a.store.Uploads(t.Context(), "") {
			t.Errorf("left behind: %v, %v", up, err)
		}
		if n == large {
			auditHeads(t, a, iss)
		}
	}
	room := int64(48 << 10) // KiB of noise: 90,000 more objects would take many times that
	if raceChildren {
		room *= 5 // the detector keeps several bytes for each byte of the heap
	}
	for heads, r := range rss {
		if r[1] > r[0]+room {
			t.Errorf("heads %t: %d KiB for %d objects, %d KiB for %d", heads, r[0], large/10, r[1], large)
		}
	}
}

// auditHeads reports the rate with one HEAD per object and no proxy.
func auditHeads(t *testing.T, a audited, iss *issuer.DynamoDB) {
	t.Helper()
	sum, err := audit.Run(t.Context(), plainStore{a.store}, &audit.Options{Counter: iss.Peek}, func(audit.Finding) error { return nil })
	if err != nil || sum.Violations != 1 || sum.Heads != sum.Versions {
		t.Errorf("%v, %+v", err, sum)
	}
	t.Logf("%d objects, a HEAD for each, in this process: %.0f objects a second (%.1f s)", sum.Objects, sum.Rate(), sum.Elapsed.Seconds())
}

// A plainStore omits metadata from its listings.
type plainStore struct{ engine.Store }

// List implements engine.Store.
func (s plainStore) List(ctx context.Context, o engine.ListOptions) iter.Seq2[engine.Listed, error] {
	o.Metadata = false
	return s.Store.List(ctx, o)
}
