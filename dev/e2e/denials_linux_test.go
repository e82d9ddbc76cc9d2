package e2e

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/policytest"
	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

const companyKey = "arn:aws:kms:us-east-1:111122223333:key/1234abcd-12ab-34cd-56ef-1234567890ab"

// needingKey returns the account with a service that denies requests with this message, unless the role may use
// companyKey. If prefix is empty, that service is DynamoDB. Otherwise S3 denies the PUTs under the prefix.
func (a account) needingKey(t *testing.T, prefix, message string) account {
	t.Helper()
	variable := "AWS_ENDPOINT_URL_DYNAMODB"
	target := a.env[variable]
	if prefix != "" {
		variable = "AWS_ENDPOINT_URL"
		target = a.front.URL
	}
	through := proxyTo(t, target)
	url := listenWith(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch d, _ := policytest.Decide(policytest.Request{Action: "kms:Decrypt", Resource: companyKey}, a.role.Load()); {
		case d != policytest.Allowed && strings.HasSuffix(r.Header.Get("X-Amz-Target"), "Item"):
			http.Error(w, fmt.Sprintf(`{"__type": "AccessDeniedException", "Message": %q}`, message), http.StatusBadRequest)
		case d != policytest.Allowed && r.Method == http.MethodPut && strings.HasPrefix(r.URL.Path, "/"+a.bucket+"/"+prefix):
			_, _ = io.Copy(io.Discard, r.Body)
			http.Error(w, "<Error><Code>AccessDenied</Code><Message>"+message+"</Message></Error>", http.StatusForbidden)
		default:
			through.ServeHTTP(w, r)
		}
	}))
	a.user = a.with(variable, url)
	if prefix != "" {
		proven.At(t, a.minio, a.bucket, url)
		a.front = serverstest.At(a.front, url)
	}
	return a
}

// pythonWorker writes reports/k in the shared scope "events". Its argument is the bucket's URL.
const pythonWorker = `import s3fence, sys, uuid
event = {"Records": [{"s3": {"bucket": {"name": "in"}, "object": {"key": uuid.uuid4().hex, "sequencer": "01"}}}]}
try:
    s3fence.Worker(sys.argv[1], scope="events").s3(lambda job, record: job.put("reports/k", b"x"))(event, None)
except s3fence.Error as error:
    print(error)
    sys.exit(1)`

// Every audience is offered a policy that has the KMS key of a denial, and none after an explicit deny.
func TestDenialsInACompany(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	const denied = "User: arn:aws:sts::111122223333:assumed-role/job/1 is not authorized to perform: "
	const keyDenied = denied + "kms:Decrypt on resource: " + companyKey
	const byOrganization = " with an explicit deny in a service control policy"

	command := func(t *testing.T, a account) error {
		cmd := exec.CommandContext(t.Context(), exe(), upload(a.url+"reports/", a.url+"reports/k")...)
		cmd.Env = append(a.environ(), "HOME="+t.TempDir())
		if out, err := cmd.CombinedOutput(); err != nil {
			return errors.New(string(out))
		}
		return nil
	}
	worker := func(t *testing.T, a account) error {
		cmd := exec.CommandContext(t.Context(), installed.OnPath(t, "python3"), "-B", "-c", pythonWorker, "s3://"+a.bucket)
		cmd.Env = append(a.environ(), "PYTHONPATH=../../python/src", "PATH="+filepath.Dir(exe())+":"+os.Getenv("PATH"))
		cmd.Stderr = t.Output()
		if out, err := cmd.Output(); err != nil {
			return errors.New(string(out))
		}
		return nil
	}
	own := func(t *testing.T, a account) error { return a.own(t, a.url+"reports/", nil) }
	ownNamed := func(t *testing.T, a account) error {
		return a.own(t, a.url+"reports/", &s3fence.Options{Issuer: a.table(t, "s3fence")})
	}
	issue := func(t *testing.T, a account) error {
		_, err := a.table(t, "s3fence").IssueFor(t.Context(), "events", "e")
		return err
	}
	const named, shared = "--scope reports --exclusive URL", "--workers --scope events URL"
	for name, c := range map[string]struct {
		scope, prefix string
		try           func(*testing.T, account) error
	}{
		"command/bucket": {"", "reports/", command},
		"command/table":  {named, "", command},
		"Own/bucket":     {"", ".s3fence/", own},
		"Own/table":      {named, "", ownNamed},
		"gateway":        {"", "reports/", own},
		"gateway/named":  {named, "reports/", ownNamed},
		"issuer":         {shared, "", issue},
		"worker/bucket":  {shared, "reports/", worker},
		"worker/table":   {shared, "", worker},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := aTableAccount(t)
			filled := strings.NewReplacer("URL", a.url+"reports/")
			if c.scope != "" {
				a.paste(t, "s3fence init "+filled.Replace(c.scope))
			}
			a.assume(t, strings.Replace(anyRequest, `"*"`, `"s3:*", "dynamodb:*"`, 1))
			for _, message := range []string{keyDenied + byOrganization, denied + "service:Action" + byOrganization} {
				said := fmt.Sprint(c.try(t, a.needingKey(t, c.prefix, message)))
				if !strings.Contains(said, "explicit deny") || strings.Contains(said, "s3fence policy") {
					t.Error(said)
				}
			}
			unnamed := c.try(t, a.needingKey(t, c.prefix, denied+"kms:Decrypt on the resource associated with this ciphertext"))
			// A Go program gets no command, so its user takes that from the manual.
			policy := func(said error) string {
				if key := regexp.MustCompile(`for the KMS key (\S+), ` + seePolicy).FindStringSubmatch(fmt.Sprint(said)); key != nil {
					flags := map[string]string{"": "--scope URL", named: named, shared: "--scope events URL"}[c.scope]
					return "s3fence policy --role writer " + flags + " --kms-key " + key[1]
				}
				return offered(t, said, 1)[0]
			}
			if !strings.Contains(policy(unnamed), " --kms-key KEY_ARN") {
				t.Error(unnamed)
			}

			a = a.needingKey(t, c.prefix, keyDenied+" because no identity-based policy allows the kms:Decrypt action")
			a.assume(t, a.paste(t, filled.Replace(policy(c.try(t, a)))))
			if err := c.try(t, a); err != nil {
				t.Errorf("with the offered policy: %v", err)
			}
		})
	}
}
