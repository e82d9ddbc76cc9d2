//go:build unix

package e2e

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// commandsIn returns the arguments of each command that a hint offers.
func commandsIn(t *testing.T, said string, want int) (all [][]string) {
	t.Helper()
	for _, m := range regexp.MustCompile(`(?m)^s3fence: hint: .*: s3fence (.*)$`).FindAllStringSubmatch(said, -1) {
		all = append(all, strings.Fields(m[1]))
	}
	if len(all) != want {
		t.Fatalf("the hints are %q, want %d", all, want)
	}
	return all
}

// wiped returns a user who has lost all of .s3fence/, and the URL of the scope that was there.
func wiped(t *testing.T) (user, string) {
	t.Helper()
	u := aNewUser(t)
	url, client := u.url+"reports/", serverstest.S3Client(u.minio)
	u.run(t, 0, "created", "put", "--no-proof", "--scope", url, "-", url+"k")
	own, err := client.ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: &u.bucket, Prefix: new(".s3fence/")})
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range own.Contents {
		if _, err := client.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: &u.bucket, Key: o.Key}); err != nil {
			t.Fatal(err)
		}
	}
	return u, url
}

func TestInitAfterAWipeTellsOfItsProof(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	u, url := wiped(t)
	u.run(t, 13, "(?s)was saved.*token reconcile", "init", "--scope", url)
}

// The repair of a wiped bucket needs no other command than the one that is offered.
func TestCureOfAWipe(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	u, url := wiped(t)
	repair := commandsIn(t, u.run(t, 13, "not new", "run", url, "--", "true"), 1)[0]
	u.run(t, 0, "would", append(repair, "--dryrun")...)
	u.run(t, 0, "(?s)rebuilt the fence.*has not been tested: checking", append(repair, "--yes")...)
	u.run(t, 0, "nothing is wrong", "status", "--scope", url)
}

func TestCuresOnMinIO(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	newcomer := func(t *testing.T) user {
		t.Parallel()
		return aUser(t)
	}
	t.Run("left", func(t *testing.T) {
		u := newcomer(t)
		url := u.url + "reports/"
		put := []string{"put", "--scope", url, "-", url + "k"}
		u.run(t, 0, "created", put...)
		u.run(t, 0, "refused, until init", "leave", "--yes", url)
		u.run(t, 18, "#its-scope-was-left", "run", url, "--", "true")
		u.run(t, 0, "becomes an owner again", "init", "--scope", url)
		u.run(t, 0, "replaced", put...)
		u.run(t, 0, "", "run", url, "--", "true")
	})
	t.Run("whole bucket", func(t *testing.T) {
		u := newcomer(t)
		run := []string{"run", u.url, "--", "true"}
		u.run(t, 0, "it is exclusive", commandsIn(t, u.run(t, 2, "(?s)whole bucket.*: s3fence init --scope "+u.url+"\n", run...), 1)[0]...)
		u.run(t, 0, "", run...)
	})
	t.Run("empty part", func(t *testing.T) {
		u := newcomer(t)
		for _, prefix := range []string{"reports//x/", "/"} {
			u.run(t, 2, "variable is not set: remove that", "run", u.url+prefix, "--", "true")
		}
	})
	t.Run("outside", func(t *testing.T) {
		u := newcomer(t)
		job := []string{"run", u.url + "reports/", "--", "sh", "-c", `"$@"; true`, "sh", "env", clientVariable + "=1", testClient(t), "put", u.url + "other/k", "x"}
		u.run(t, 22, "add a URL such as "+u.url+"other/ ", job...)
		u.run(t, 0, "1 write through the gateway", slices.Insert(job, 2, u.url+"other/")...)
	})
	t.Run("status", func(t *testing.T) {
		u := newcomer(t)
		u = u.with("AWS_ENDPOINT_URL_DYNAMODB", u.minio.URL)
		u.run(t, 0, "created", "put", "--scope", u.url+"reports/", "-", u.url+"reports/k")
		for folder, scopes := range map[string]string{"reports/": "1 scope ", "never/": "0 scopes "} {
			if said := u.run(t, 0, scopes+".*nothing is wrong\n$", "status", u.url+folder); strings.Contains(strings.ToLower(said), "dynamodb") {
				t.Errorf("%s: it speaks of DynamoDB", folder)
			}
		}
	})
}
