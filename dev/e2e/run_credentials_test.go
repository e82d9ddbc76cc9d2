//go:build unix

package e2e

import (
	"cmp"
	"crypto/sha1"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// credentialSource plays STS, SSO, a container's agent and the instance metadata service. Each
// answer is a new session of MinIO, soon due for renewal. It is also the HTTPS proxy, so
// that no request for AWS leaves the machine.
func credentialSource(t *testing.T, m *servers.Server) (url string, issued *atomic.Int64) {
	t.Helper()
	issued = new(atomic.Int64)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodConnect:
			t.Errorf("a request for %s", r.Host)
			w.WriteHeader(http.StatusForbidden)
			return
		case r.URL.Path == "/latest/api/token":
			w.Header().Set("X-Aws-Ec2-Metadata-Token-Ttl-Seconds", "600")
			fallthrough
		case strings.HasSuffix(r.URL.Path, "/security-credentials/"):
			fmt.Fprint(w, "name")
			return
		}
		v, err := (&credentials.STSAssumeRole{
			STSEndpoint: m.URL, Options: credentials.STSAssumeRoleOptions{AccessKey: m.AccessKey, SecretKey: m.SecretKey},
		}).RetrieveWithCredContext(&credentials.CredContext{Client: http.DefaultClient})
		if err != nil {
			t.Error(err)
		}
		issued.Add(1)
		end := time.Now().Add(4 * time.Minute).UTC() // run renews them five minutes before their end
		args := []any{v.AccessKeyID, v.SecretAccessKey, v.SessionToken, end.Format(time.RFC3339), end.UnixMilli(), r.FormValue("Action")}
		format := `{"Version":1,"Code":"Success","AccessKeyId":%q,"SecretAccessKey":%q,"Token":%q,"SessionToken":%[3]q,"Expiration":%q}`
		if r.URL.Path == "/federation/credentials" {
			format = `{"roleCredentials":{"accessKeyId":%q,"secretAccessKey":%q,"sessionToken":%q,"expiration":%[5]d}}`
		} else if r.Method == http.MethodPost {
			format = `<%[6]sResponse><%[6]sResult><Credentials><AccessKeyId>%[1]s</AccessKeyId><SecretAccessKey>%s</SecretAccessKey>` +
				`<SessionToken>%s</SessionToken><Expiration>%s</Expiration></Credentials></%[6]sResult></%[6]sResponse>`
		}
		fmt.Fprintf(w, format, args...)
	}))
	t.Cleanup(s.Close)
	return s.URL, issued
}

// The command can write through the endpoint, and reach other services, with each source of
// credentials and across their rotations.
func TestRunWithRoles(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIO(t)
	makeBuckets(t, m, "run-roles")
	const role = "arn:aws:iam::123456789012:role/job"
	const process = "credential_process = env " + clientVariable + "=1 $CLIENT fetch $STUB\n"
	for name, tt := range map[string]struct{ config, keys, env, flag string }{
		"web-identity": {env: "AWS_ROLE_ARN=" + role + " AWS_WEB_IDENTITY_TOKEN_FILE=$HOME/identity"},
		"process":      {config: "[default]\n" + process},
		"process-keys": {keys: "[default]\r\n" + process},
		"assumed": {
			config: "[profile job] ; a comment\nrole_arn=" + role + "\nsource_profile = job\n",
			keys:   "[job]\naws_access_key_id = long\naws_secret_access_key = lived\n", env: "AWS_PROFILE=job",
		},
		"sso": {
			config: "[profile job]\nsso_session = work\nsso_account_id = 123456789012\nsso_role_name = job\n" +
				"[sso-session work]\nsso_region = us-east-1\nsso_start_url = $STUB\n",
			env: "AWS_PROFILE=job",
		},
		"container":      {env: "AWS_CONTAINER_CREDENTIALS_FULL_URI=$STUB/task"},
		"instance":       {env: "AWS_EC2_METADATA_DISABLED=false"},
		"flag-over-keys": {config: "[profile job]\n" + process, env: "AWS_ACCESS_KEY_ID=other AWS_SECRET_ACCESS_KEY=other", flag: "--profile=job"},
	} {
		for _, client := range []string{"go", "boto3"} {
			if client == "boto3" && name != "web-identity" && name != "assumed" && name != "sso" {
				continue // it starts slowly, and the others look the same to it
			}
			t.Run(name+"/"+client, func(t *testing.T) {
				job := clientVariable + `=1 "$CLIENT" put $0 two get $0`
				if client == "boto3" {
					job = installed.Boto3(t) + ` -c 'import boto3, sys; c = boto3.Session(profile_name=sys.argv[2] or None).client("s3")
c.put_object(Bucket="run-roles", Key=sys.argv[1], Body=b"two"); print("two")' ${0#s3://run-roles/} "$AWS_PROFILE"`
				}
				home, scope := t.TempDir(), name+"-"+client
				stub, issued := credentialSource(t, m)
				fill := strings.NewReplacer("$STUB", stub, "$HOME", home, "$CLIENT", testClient(t)).Replace
				for file, text := range map[string]string{
					".aws/config": tt.config, ".aws/credentials": tt.keys, "identity": "jwt",
					fmt.Sprintf(".aws/sso/cache/%x.json", sha1.Sum([]byte("work"))): `{"accessToken":"t","expiresAt":"2999-01-01T00:00:00Z"}`,
				} {
					file = filepath.Join(home, file)
					if err := cmp.Or(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(fill(text)), 0o600)); err != nil {
						t.Fatal(err)
					}
				}
				env := strings.Fields(fill("HOME=$HOME CLIENT=$CLIENT AWS_EC2_METADATA_DISABLED=true AWS_EC2_METADATA_SERVICE_ENDPOINT=$STUB " +
					"AWS_ENDPOINT_URL_STS=$STUB AWS_ENDPOINT_URL_SSO=$STUB HTTPS_PROXY=$STUB https_proxy=$STUB AWS_REGION=us-east-1 S3FENCE_NO_PROOF=1 " +
					"S3FENCE_ISSUER=s3://run-roles S3FENCE_ROOT=s3://run-roles S3FENCE_SCOPE=" + scope + " AWS_ENDPOINT_URL_S3=" + m.URL + " " + tt.env))
				begin(t, nil, env, append([]string{"init", "--exclusive", "s3://run-roles/" + scope + "/"}, strings.Fields(tt.flag)...)...).end(0)
				issued.Store(0)
				// s3fence cat goes to the store itself, as a request to another service would.
				r := begin(t, nil, env, "run", cmp.Or(tt.flag, "--quiet=false"), "--guard-s3", "--require-guarded", "--",
					"sh", "-ec", job+"\ns3fence cat $0", "s3://run-roles/"+scope)
				if out := r.end(0); out != "two\ntwo" || issued.Load() < 2 {
					t.Errorf("it said %q, with %d credentials", out, issued.Load())
				}
			})
		}
	}
}

// On EC2, the command's own DynamoDB client can resolve its endpoint with the credentials that it
// was lent. An override of the endpoint would skip that, so the call is stopped before it is sent.
func TestLentCredentialsServeDynamoDB(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIO(t)
	python := installed.Boto3(t)
	makeBuckets(t, m, "run-dynamodb")
	stub, _ := credentialSource(t, m)
	env := strings.Fields("HOME=" + t.TempDir() + " AWS_EC2_METADATA_SERVICE_ENDPOINT=" + stub + " HTTPS_PROXY=" + stub + " https_proxy=" + stub +
		" AWS_REGION=us-east-1 AWS_DEFAULT_REGION=us-east-1 S3FENCE_NO_PROOF=1 S3FENCE_ISSUER=s3://run-dynamodb S3FENCE_SCOPE=s AWS_ENDPOINT_URL_S3=" + m.URL)
	begin(t, nil, env, "init", "--exclusive", "s3://run-dynamodb/out/").end(0)
	r := begin(t, nil, env, "run", "--guard-s3", "--root", "s3://run-dynamodb", "--", python, "-c", `
import boto3, sys
def stop(request, **_):
    print("signed for", request.url)
    sys.exit(0)
client = boto3.client("dynamodb")
client.meta.events.register("before-send", stop)
client.describe_table(TableName="jobs")`)
	r.line("signed for https://dynamodb.us-east-1.amazonaws.com")
	r.end(0)
}
