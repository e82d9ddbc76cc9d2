//go:build unix

package e2e

import (
	"encoding/json"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

var printedToken = regexp.MustCompile(`x1:[^"]+`)

// The last release and this build take turns in the successive scopes of one URL.
func TestOwnedAgainBesideTheLastRelease(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	program := filepath.Join(installed.Release(t), "s3fence")
	u := aNewUser(t).asAdmin().with("S3FENCE_NO_PROOF", "1")
	old := func(want int, args ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), program, args...)
		env := u.environ()
		cmd.Env = environment(t, env...)
		cmd.Stdin = strings.NewReader("bytes")
		out, err := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != want {
			t.Fatalf("%v: %v, want exit code %d: %s", args, err, want, out)
		}
		return string(out)
	}
	makeBuckets(t, u.minio, "again") // a short name, since a session policy has little room
	url := "s3://again/site/"
	put := func(flags ...string) []string { return append([]string{"put", "-", url + "k"}, flags...) }
	first := printedToken.FindString(old(0, put("--json", "--scope", url, "--number", "9")...))
	old(0, "leave", "--yes", url)
	u.run(t, 0, "only numbers above 9,", "init", "--numbered", "--scope", url)
	old(10, put("--scope", url, "--number", "8")...)
	old(10, put("--token", first, "--sequence", "2")...)
	old(14, "run", url+"inside/", "--", "true")
	u.run(t, 0, "replaced", put("--scope", url, "--number", "10")...)
	old(0, put("--scope", url, "--number", "11")...)

	u.run(t, 0, "left 1 scope", "leave", "-r", "--yes", url)
	old(18, put("--scope", url, "--number", "12")...)
	u.run(t, 0, "created", "init", "--scope", url)
	old(14, "run", url+"inside/", "--", "true")

	// A writer's policy covers the new name, and its counter is found whatever issuer is set.
	var policy struct{ Documents map[string]json.RawMessage }
	if err := json.Unmarshal([]byte(u.run(t, 0, "", "policy", "--json", "--scope", url, "--role", "writer", "--for", "minio")), &policy); err != nil {
		t.Fatal(err)
	}
	v := session(t, u.minio, policy.Documents["writer"])
	writer := u.with("AWS_ACCESS_KEY_ID", v.AccessKeyID, "AWS_SECRET_ACCESS_KEY", v.SecretAccessKey, "AWS_SESSION_TOKEN", v.SessionToken, "S3FENCE_ISSUER", "dynamodb://other")
	writer.run(t, 0, "replaced", put("--scope", url)...)
	writer.run(t, 0, "", "run", url, "--", "true")
	old(0, put("--scope", url)...)
}

// A lifecycle rule has expired all of a bucket that keeps versions.
func TestCuresOfAnExpiredBucket(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	u := aNewUser(t).asAdmin()
	vouching := u.with("S3FENCE_NO_PROOF", "1", "AWS_ENDPOINT_URL_DYNAMODB", u.minio.URL)
	client := serverstest.S3Client(u.minio)
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(client.PutBucketVersioning(t.Context(), &s3.PutBucketVersioningInput{
		Bucket: &u.bucket, VersioningConfiguration: &types.VersioningConfiguration{Status: types.BucketVersioningStatusEnabled},
	}))
	must(client.PutBucketLifecycleConfiguration(t.Context(), &s3.PutBucketLifecycleConfigurationInput{
		Bucket: &u.bucket, LifecycleConfiguration: &types.BucketLifecycleConfiguration{Rules: []types.LifecycleRule{{
			ID: new("month"), Status: types.ExpirationStatusEnabled, Filter: &types.LifecycleRuleFilter{Prefix: new("")}, Expiration: &types.LifecycleExpiration{Days: new(int32(30))},
		}}},
	}))
	day := u.url + "days/1/"
	put := func(url string) []string { return []string{"put", "--no-wait", "--scope", url, "-", url + "k"} }
	vouching.run(t, 0, "lifecycle rule expires.*month", put(day)...)
	vouching.run(t, 0, "lifecycle rule expires.*month", "status", u.url)
	vouching.run(t, 0, "created", put(u.url+"all/")...)
	all, err := client.ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: &u.bucket})
	must(nil, err)
	for _, o := range all.Contents {
		must(client.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: &u.bucket, Key: o.Key}))
	}
	repair := commandsIn(t, vouching.run(t, 13, "not new", put(day)...), 1)[0]
	vouching.run(t, 0, "rebuilt the fence", append(repair, "--yes")...)
	vouching.run(t, 17, "too early", put(day)...)
	end := commandsIn(t, vouching.run(t, 13, "lost its fence", put(u.url+"all/part/")...), 1)[0]
	vouching.run(t, 17, "repeat this to finish", append(end, "--dryrun=false", "--yes", "--no-wait")...)

	// The store has no profile. Status offers a command that needs no table, and a job proves it by itself.
	prove := commandsIn(t, u.with("AWS_ENDPOINT_URL_DYNAMODB", u.minio.URL).run(t, 1, "has not been tested", "status", u.url+"days/"), 1)[0]
	vouching.run(t, 0, "created", put(u.url+"fresh/")...)
	u.run(t, 0, "(?s)replaced.*testing once", put(u.url+"fresh/")...)
	u.run(t, 0, "", prove...)
}
