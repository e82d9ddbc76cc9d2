//go:build unix

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// On MinIO, the object "out" hides everything under "out/" from listings.
func TestHiddenPrefix(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	const (
		refusal    = "would hide everything under"
		incomplete = "is incomplete: the listing of"
		unlisted   = "nothing is listed under"
		remain     = "objects remain under"
		mistake    = "put --scope $OUT/ --from-command $OUT -- echo x"
		asFile     = "put --scope $OUT --from-command $OUT -- echo x"
		checked    = "run $OUT/ --check-bypass"
		bypass     = "$DIRECT put $OUT/data x"
	)
	type step struct {
		command, job string
		wantCode     int
		want         string // none of the other messages may appear
	}
	for name, tt := range map[string]struct {
		versioned bool
		steps     []step
	}{
		"a missing slash": {steps: []step{
			{checked, "true", 0, ""},
			{"put --scope $OUT/ --from-command $OUT/a -- echo x", "", 0, ""},
			{mistake, "", 2, refusal},
			{"run $OUT/", "$JOB put $OUT x", 1, refusal},
			{"run $OUT/ --check-bypass=false", "$DIRECT put $OUT x", 0, ""},
			{mistake, "", 0, ""},
			{checked, bypass, 1, incomplete},
			{"run $OUT/ -q", bypass, 1, incomplete},
			{"rm --scope $OUT/ $OUT", "", 0, ""},
			{checked, "s3fence ls $OUT/ | grep data", 0, ""},
			{checked, bypass, 21, ""},
		}},
		"the job writes the key": {steps: []step{
			{checked, "echo x | s3fence put - $OUT", 2, refusal},
			{"run $OUT/", "$JOB put $OUT x; " + bypass, 1, incomplete},
			{"run $OUT --check-bypass", "$JOB put $OUT x; $JOB put $OUT x", 0, ""},
			{checked, "$JOB put $OUT x; $JOB put $OUT/a x", 1, incomplete},
			{checked, "$JOB put $OUT x; echo x | s3fence put - $OUT/sub/a", 1, incomplete},
		}},
		"a mirror keeps the files of hidden objects": {steps: []step{
			{"put --scope $OUT/ --from-command $OUT/a -- echo x", "", 0, ""},
			{"sync $OUT/ $DIR", "", 0, ""},
			{"run $OUT/ --check-bypass=false", "$DIRECT put $OUT x", 0, ""},
			{"sync --delete --allow-empty-source $OUT/ $DIR", "", 1, "stays, because its object may exist"},
		}},
		"a folder marker": {steps: []step{
			{checked, "$JOB put $OUT/ ''", 0, ""},
			{asFile, "", 0, ""},
			{checked, bypass, 1, incomplete},
		}},
		"a file scope": {steps: []step{
			{asFile, "", 0, ""},
			{"run $OUT --check-bypass", "true", 0, ""},
			{"run $OUT --check-bypass", "s3fence rm $OUT; echo x | s3fence put - $OUT", 0, ""},
		}},
		"a named scope": {steps: []step{
			{"init --scope job --exclusive $OUT --exclusive $OUT2", "", 0, ""},
			{"put --scope job --from-command $OUT -- echo x", "", 0, ""},
			{"run --scope job --guard-s3 --check-bypass", "true", 0, "may hide"},
			{"run $OUT --check-bypass", "true", 0, "may hide"},
			{"run --scope job", "$JOB put $OUT/a x; " + bypass, 1, incomplete},
			{checked, bypass, 1, incomplete},
			{"run --scope job --guard-s3 --check-bypass", "$JOB put $OUT x; $JOB put ${OUT}2/a x", 0, ""},
		}},
		"a named scope that owns a file": {steps: []step{
			{"init --scope job --exclusive $OUT/ --exclusive $OUT.json", "", 0, ""},
			{"-q put --scope job --dryrun main_test.go $OUT.json", "", 0, "^$"},
			{"-q put --scope job main_test.go $OUT.json", "", 0, "^$"},
			{"run --scope job --guard-s3 --check-bypass", "$JOB put $OUT/a x", 0, ""},
			{checked + " -q", "true", 0, "^$"},
			{checked, "$DIRECT put $OUT.json x", 21, ""},
		}},
		"a dry run": {steps: []step{
			{"put --scope $OUT/ --dryrun main_test.go $OUT", "", 2, refusal},
		}},
		"rm of an object that hides others": {steps: []step{
			{"run $OUT/ --check-bypass=false", "$DIRECT put $OUT/d/x x put $OUT/d x", 0, ""},
			{"rm -r --dryrun --scope $OUT/ $OUT/", "", 0, "would be deleted 1,"},
			{"rm -r -q --scope $OUT/ $OUT/", "", 1, remain},
			{"rm -r --scope $OUT/ $OUT/", "", 0, "deleted .*/d/x"},
			{"rm -r --scope $OUT/ $OUT/", "", 0, "deleted 0,"},
		}},
		"rm of a hidden prefix": {steps: []step{
			{"run $OUT --check-bypass=false", "$DIRECT put $OUT/x x put $OUT x", 0, ""},
			{"rm -r --dryrun --scope $OUT/ $OUT/", "", 1, unlisted},
			{"rm -r --scope $OUT/ $OUT/", "", 1, unlisted},
			{"rm -r --scope $OUT/ $OUT", "", 1, remain},
			{"rm -r --scope $OUT/ $OUT", "", 0, "deleted .*/x"},
		}},
		"a mirror of a deeper hidden prefix": {versioned: true, steps: []step{
			{"run $OUT/", "$JOB put $OUT/data x put $OUT/d/e/x x", 0, ""},
			{"sync $OUT/ $DIR", "", 0, ""},
			{"run $OUT/ --check-bypass=false", "$DIRECT put $OUT/d x rm $OUT/d", 0, ""},
			{"sync --delete $OUT/ $DIR", "", 1, "x stays, because its object may exist"},
			{"rm --scope $OUT/ $OUT/d/e/x", "", 0, ""},
			{"sync --delete $OUT/ $DIR", "", 0, "deleted 1,"},
		}},
		"a delete marker": {versioned: true, steps: []step{
			{asFile, "", 0, ""},
			{"run $OUT --check-bypass", "s3fence rm $OUT", 0, ""},
			{"run $OUT/", "$JOB put $OUT x; $JOB rm $OUT", 1, incomplete},
			{"run $OUT/", bypass, 1, incomplete},
		}},
		"a mirror under a delete marker": {versioned: true, steps: []step{
			{"put --scope $OUT/ --from-command $OUT/data -- echo x", "", 0, ""},
			{"sync $OUT/ $DIR", "", 0, ""},
			{"run $OUT/ --check-bypass=false", "$DIRECT put $OUT x", 0, ""},
			{"rm --scope $OUT/ $OUT", "", 0, ""},
			{"sync --delete --allow-empty-source $OUT/ $DIR", "", 1, "stays, because its object may exist"},
		}},
		"the embedded store": {steps: []step{
			{"--local $DIR " + mistake, "", 0, ""},
			{"--local $DIR " + checked, "true", 0, ""},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			u := aNewUser(t)
			job := "env " + clientVariable + "=1 " + testClient(t)
			u = u.with("S3FENCE_NO_PROOF", "1", "S3FENCE_ISSUER", "s3://"+u.bucket, "OUT", u.url+"out",
				"JOB", job, "DIRECT", "env AWS_ENDPOINT_URL_S3="+u.minio.URL+" "+job)
			if tt.versioned {
				if _, err := serverstest.S3Client(u.minio).PutBucketVersioning(t.Context(), &s3.PutBucketVersioningInput{
					Bucket: &u.bucket, VersioningConfiguration: &types.VersioningConfiguration{Status: types.BucketVersioningStatusEnabled},
				}); err != nil {
					t.Fatal(err)
				}
			}
			variables := strings.NewReplacer("$OUT", u.env["OUT"], "$DIR", t.TempDir())
			for _, s := range tt.steps {
				args := strings.Fields(variables.Replace(s.command))
				if s.job != "" {
					args = append(args, "--", "sh", "-ec", s.job)
				}
				said := u.run(t, s.wantCode, s.want, args...)
				for _, text := range []string{refusal, incomplete, unlisted, remain} {
					if text != s.want && strings.Contains(said, text) {
						t.Errorf("%q says %q", args, text)
					}
				}
			}
			if tt.versioned {
				deleteVersionsOf(t, u, "out")
				u.run(t, 0, "data", "run", u.url+"out/", "--check-bypass", "--", "s3fence", "ls", u.url+"out/")
			}
		})
	}
}

// A hidden prefix fails every kind of job by default, until the user follows the page to which the error points.
func TestHiddenPrefixFailsTheJob(t *testing.T) {
	t.Parallel()
	u := aUser(t)
	client := serverstest.S3Client(u.minio)
	file := u.url + "reports"
	u.run(t, 0, "", "run", file+"/", "--", "true")
	for _, key := range []string{"reports/data", "reports"} {
		if _, err := client.PutObject(t.Context(), &s3.PutObjectInput{Bucket: &u.bucket, Key: &key, Body: strings.NewReader("content of " + key)}); err != nil {
			t.Fatal(err)
		}
	}
	const hidden = `may hide what is there, as it does on MinIO; see \\?"A hidden prefix\\?" in docs/reference/stores.md`
	says := regexp.MustCompile(hidden).MatchString

	u.run(t, 1, hidden, "run", "-q", file+"/", "--", "true")
	u.run(t, 3, "warning: .*"+hidden, "run", file+"/", "--", "sh", "-c", "exit 3")

	block := begin(t, nil, u.environ(), "serve", "--attached", "--json", "--lease", "--listen=127.0.0.1:0", "--scope", file+"/")
	block.line(`{"op":"serve","outcome":"ready"`)
	block.in.Close()
	if said := block.end(1); !says(said) {
		t.Errorf("a Python block ends with %s", said)
	}

	owner, err := s3fence.Own(t.Context(), client, file+"/", nil)
	if err == nil {
		err = owner.Finish(nil)
	}
	if !says(fmt.Sprint(err)) {
		t.Errorf("a Go owner ends with %v", err)
	}

	u.run(t, 0, "^$", "run", "-q", file, "--", "true") // the fix for a job that owns only the file

	page, err := os.ReadFile("../../docs/reference/stores.md")
	if err != nil {
		t.Fatal(err)
	}
	saved := filepath.Join(t.TempDir(), "saved")
	recipe := regexp.MustCompile("(?s)### A hidden prefix.*?```sh\n(.*?)```").FindSubmatch(page)[1]
	for command := range strings.SplitSeq(strings.NewReplacer("s3://bucket/", u.url, "reports.saved", saved).Replace(string(recipe)), "&&") {
		u.run(t, 0, "", strings.Fields(command)[1:]...)
	}
	if got, err := os.ReadFile(saved); string(got) != "content of reports" {
		t.Errorf("the saved object is %q: %v", got, err)
	}
	u.run(t, 0, "^content of reports/data", "run", "-q", file+"/", "--", "s3fence", "cat", file+"/data")
}

// deleteVersionsOf deletes the versions and the delete markers of one key, without s3fence.
func deleteVersionsOf(t *testing.T, u user, key string) {
	t.Helper()
	client := serverstest.S3Client(u.minio)
	all, err := client.ListObjectVersions(t.Context(), &s3.ListObjectVersionsInput{Bucket: &u.bucket, Prefix: &key, Delimiter: new("/")})
	if err != nil {
		t.Fatal(err)
	}
	var versions []types.ObjectIdentifier
	for _, v := range all.Versions {
		versions = append(versions, types.ObjectIdentifier{Key: &key, VersionId: v.VersionId})
	}
	for _, m := range all.DeleteMarkers {
		versions = append(versions, types.ObjectIdentifier{Key: &key, VersionId: m.VersionId})
	}
	if versions == nil {
		return
	}
	if _, err := client.DeleteObjects(t.Context(), &s3.DeleteObjectsInput{Bucket: &u.bucket, Delete: &types.Delete{Objects: versions}}); err != nil {
		t.Fatal(err)
	}
}
