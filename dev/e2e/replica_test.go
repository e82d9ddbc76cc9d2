//go:build unix

package e2e

import (
	"fmt"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// replicated returns the user at an endpoint of its store that reports a replication rule with this status.
func replicated(t *testing.T, u user, status string) user {
	t.Helper()
	to, err := url.Parse(u.minio.URL)
	if err != nil {
		t.Fatal(err)
	}
	through := httputil.NewSingleHostReverseProxy(to)
	return u.with("AWS_ENDPOINT_URL", listenWith(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !r.URL.Query().Has("replication") {
			through.ServeHTTP(w, r)
			return
		}
		fmt.Fprintf(w, "<ReplicationConfiguration><Rule><Status>%s</Status></Rule></ReplicationConfiguration>", status)
	})))
}

func TestFirstUseWarnsOfReplication(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for status, warnings := range map[string]int{"Enabled": 1, "Disabled": 0} {
		u := replicated(t, aNewUser(t), status)
		proven.At(t, u.minio, u.bucket, u.env["AWS_ENDPOINT_URL"])
		warns := func(want int, args ...string) {
			t.Helper()
			if said := u.run(t, 0, "", args...); strings.Count(said, "write on one side only") != want {
				t.Errorf("with a rule that is %s, %q says:\n%s", status, args, said)
			}
		}
		warns(warnings, "run", u.url+"job/", "--", "true")
		warns(0, "run", u.url+"job/", "--", "true")
		warns(warnings, "run", u.url+"site/", "--number", "1", "--", "true")
		warns(warnings, "init", "--scope", u.url+"other/")

		u = u.with("S3FENCE_NO_PROOF", "1", "S3FENCE_ISSUER", "s3://"+u.bucket) // as on AWS, init now runs no store test
		warns(warnings, "init", "--scope", u.url+"untested/")
		warns(warnings, "init", "--workers", "--scope", u.url+"shared/")
	}
}

// A second site has the profile of the first, which names another endpoint.
func TestSecondSiteIsToldOfReplicas(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	first := aUser(t)
	first.run(t, 0, "", "run", first.url+"job/", "--", "true")

	second := replicated(t, first, "Enabled")
	second.run(t, 15, `hint: if this is the same store.*never write to a replica.*doctor --save`, "run", first.url+"job/", "--", "true")

	// No set-up may test the store there, since that would allow the endpoint for every scope.
	for _, args := range [][]string{
		{"run", first.url + "new/", "--", "true"},
		{"run", first.url + "new/", "--number", "1", "--", "true"},
		{"init", "--scope", first.url + "new/"},
		{"init", "--numbered", "--quick", first.url},
		{"token", "reconcile", "--yes", "--scope", first.url + "job/"},
	} {
		second.run(t, 15, `hint: if this is the same store.*never write to a replica.*doctor --save`, args...)
	}
	if said := first.run(t, 1, "", "status", "--scope", first.url+"new/"); !strings.Contains(said, "not found") {
		t.Errorf("a scope may have been created:\n%s", said)
	}
}
