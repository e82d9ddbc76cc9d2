//go:build unix

package e2e

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/storetest/probe"
	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

func TestProveUnderRetention(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		reads, shortens bool
		warning         string
	}{
		"allowed":    {true, true, ""},
		"unreadable": {false, true, ""},
		"denied":     {true, false, "can't be deleted for a day"},
		"usual role": {false, false, "if the bucket has a default retention"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			u := aNewUser(t).asAdmin().behind(t, func(r *http.Request) bool {
				return (!c.reads && r.URL.Query().Has("object-lock")) || (!c.shortens && r.Header.Get("x-amz-object-lock-mode") != "")
			})
			bucket := serverstest.Name(t)
			retained(t, u.minio, bucket)
			proven.At(t, u.minio, bucket, u.env["AWS_ENDPOINT_URL"])
			url := "s3://" + bucket + "/p"
			commands := [][]string{{"prove", url, "older", "real-delete"}, {"demo", url}}
			if name == "allowed" {
				commands = append(commands, []string{"prove", url, "takeover", "large"})
			}
			for _, args := range commands {
				if out := u.run(t, 0, c.warning, args...); strings.Contains(out, "default retention") == c.shortens {
					t.Errorf("%s says:\n%s", args[0], out)
				}
			}
			client := u.client()
			list, err := client.ListObjectVersions(t.Context(), &s3.ListObjectVersionsInput{Bucket: &bucket})
			if err != nil || len(list.Versions) < 5 {
				t.Fatalf("%+v, %v", list, err)
			}
			for _, v := range list.Versions {
				if strings.HasSuffix(*v.Key, "profile.json") {
					continue
				}
				out, err := client.HeadObject(t.Context(), &s3.HeadObjectInput{Bucket: &bucket, Key: v.Key, VersionId: v.VersionId})
				if err != nil {
					t.Fatal(err)
				}
				if kept := out.ObjectLockRetainUntilDate.Sub(*v.LastModified); (kept < time.Hour) != c.shortens {
					t.Fatalf("%s is retained for %s", *v.Key, kept)
				}
			}
		})
	}
}

// On a store that ignores the conditions of completions, s3fence refuses to write in parts.
func TestProveSaysNotChecked(t *testing.T) {
	t.Parallel()
	u := aNewUser(t)
	g := engine.New(front.Unseal(s3store.New(u.client(), u.bucket, nil)), nil)
	tok, _, err := g.ProfileToken(t.Context(), "")
	if err == nil {
		_, err = g.SaveProfile(t.Context(), tok, "", engine.Profile{
			Endpoint: strings.TrimPrefix(u.minio.URL, "http://"), Bucket: u.bucket, Probe: probe.Version, Pass: true, TimeLimited: true, LimitedWrites: true,
			Limits: []string{probe.LimitMultipartIfMatch}, Proven: time.Now(),
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	if out := u.run(t, 1, `(?m)^not checked large `, "prove", u.url, "large"); strings.Contains(out, "default retention") {
		t.Errorf("a warning in a bucket without Object Lock:\n%s", out)
	}
	u.run(t, 1, `"op":"prove-claim".*"outcome":"failed"`, "prove", "--json", u.url, "large")
	denied := u.behind(t, func(r *http.Request) bool { return r.Method == http.MethodPut })
	denied.run(t, 1, `(?m)^failed  older `, "prove", "--no-proof", u.url, "older")
}
