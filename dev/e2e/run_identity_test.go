//go:build unix

package e2e

import (
	"cmp"
	"crypto/sha1"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// identityJob prints its access key, its Region and where its SQS client goes. Under run it also writes an object.
const identityJob = `
import botocore.exceptions, botocore.session, os, sys
session = botocore.session.Session()
sqs = session.create_client("sqs")
endpoint = sqs.meta.endpoint_url
if endpoint.startswith("http://127.0.0.1"):
    endpoint = sqs.list_queues()["QueueUrls"][0]
print(session.get_credentials().access_key, sqs.meta.region_name, endpoint, end="")
if "S3FENCE_ENDPOINT" in os.environ:
    try:
        session.create_client("s3").put_object(Bucket=sys.argv[1], Key=sys.argv[2])
    except botocore.exceptions.ClientError as e:
        print("", e.response["Error"]["Code"], end="")
`

// identities plays STS, SSO, a container's agent, the instance metadata service and SQS, and gives each
// identity a session of MinIO. It is also the HTTPS proxy, so that no request for AWS leaves the machine.
// fill expands the placeholders in a setting, and named replaces access keys with their identities.
func identities(t *testing.T, u user) (fill, named func(string) string) {
	t.Helper()
	const asJSON = `{"Version":1,"Code":"Success","AccessKeyId":%q,"SecretAccessKey":%q,"Token":%q,"SessionToken":%[3]q,"Expiration":%q}`
	end := time.Now().Add(time.Hour).UTC()
	sessions := make(map[string][]any)
	var names []string
	for _, name := range []string{"keys", "process", "task", "instance", "sso", "pod", "b"} {
		v := session(t, u.minio, nil)
		sessions[name] = []any{v.AccessKeyID, v.SecretAccessKey, v.SessionToken, end.Format(time.RFC3339), end.UnixMilli()}
		names = append(names, v.AccessKeyID, name)
	}
	stub := listenWith(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch name := path.Base(r.URL.Path); {
		case r.Method == http.MethodConnect:
			t.Errorf("a request for %s", r.Host)
			w.WriteHeader(http.StatusForbidden)
		case r.Header.Get("X-Amz-Target") != "":
			fmt.Fprintf(w, `{"QueueUrls":[%q]}`, name)
		case r.URL.Path == "/latest/api/token":
			w.Header().Set("X-Aws-Ec2-Metadata-Token-Ttl-Seconds", "600")
			fmt.Fprint(w, "token")
		case name == "security-credentials":
			fmt.Fprint(w, "instance")
		case r.URL.Path == "/federation/credentials":
			fmt.Fprintf(w, `{"roleCredentials":{"accessKeyId":%q,"secretAccessKey":%q,"sessionToken":%q,"expiration":%[5]d}}`, sessions["sso"]...)
		case r.Method == http.MethodPost:
			fmt.Fprintf(w, `<%sResponse><%[1]sResult><Credentials>%s</Credentials></%[1]sResult></%[1]sResponse>`, r.FormValue("Action"), fmt.Sprintf(
				`<AccessKeyId>%[1]s</AccessKeyId><SecretAccessKey>%s</SecretAccessKey><SessionToken>%s</SessionToken><Expiration>%s</Expiration>`,
				sessions[path.Base(r.FormValue("RoleArn"))]...))
		default:
			fmt.Fprintf(w, asJSON, sessions[name][:4]...)
		}
	}))
	values := []string{"$STUB", stub, "$ROLE", "arn:aws:iam::123456789012:role",
		"$KEYS", fmt.Sprintf("aws_access_key_id = %s\naws_secret_access_key = %s\naws_session_token = %s\n", sessions["keys"][:3]...),
		"$EXPORTED", fmt.Sprintf("AWS_ACCESS_KEY_ID=%s AWS_SECRET_ACCESS_KEY=%s AWS_SESSION_TOKEN=%s", sessions["keys"][:3]...),
		"$PRINTED", fmt.Sprintf(asJSON, sessions["process"][:4]...)}
	return strings.NewReplacer(values...).Replace, strings.NewReplacer(names...).Replace
}

// A boto3 job has the same identity, Region and endpoint for another service under run, and under a
// nested run, as without it. Where it would not, run refuses before it takes a token, and a further row follows the hint.
func TestJobKeepsItsSettings(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	python := installed.Boto3(t)
	u := aUser(t)
	fill, named := identities(t, u)
	const (
		base     = "[default]\nregion = eu-west-3\n"
		process  = "credential_process = cat $HOME/printed\n"
		sso      = "sso_session = work\nsso_account_id = 123456789012\nsso_role_name = job\n[sso-session work]\nsso_region = us-east-1\nsso_start_url = $STUB\n"
		roleB    = "[profile b]\nregion = eu-west-3\nrole_arn = $ROLE/b\n"
		podRoleB = roleB + "source_profile = pod\n[profile pod]\nrole_arn = $ROLE/pod\nweb_identity_token_file = $HOME/identity\n"
		pod      = "AWS_ROLE_ARN=$ROLE/pod AWS_WEB_IDENTITY_TOKEN_FILE=$HOME/identity "
		task     = "AWS_CONTAINER_CREDENTIALS_FULL_URI=$STUB/task "
		emulator = "endpoint_url = $STUB/emulator\n"
		services = "services = local\n[services local]\nsqs =\n  endpoint_url = $STUB/service\n"
		ignore   = "ignore_configured_endpoint_urls = true\n"
		aws      = " eu-west-3 https://sqs.eu-west-3.amazonaws.com"
		// A profile that ignores endpoints needs none of these.
		noVariables = "AWS_ENDPOINT_URL_STS= AWS_ENDPOINT_URL_SSO= AWS_ENDPOINT_URL_SSO_OIDC="
	)
	for name, tt := range map[string]struct {
		config, credentials, env, flag string
		want                           string // without run
		refusal                        string // if run would change that
	}{
		"exported keys":       {config: base, env: "$EXPORTED", want: "keys" + aws},
		"keys":                {config: base, credentials: "[default]\n$KEYS", want: "keys" + aws},
		"task":                {config: base, env: task, want: "task" + aws},
		"instance":            {config: base, env: "AWS_EC2_METADATA_DISABLED=false", want: "instance" + aws},
		"pod":                 {config: base, env: pod, want: "pod" + aws},
		"sso":                 {config: base + sso, want: "sso" + aws},
		"process":             {config: base + process, want: "process" + aws},
		"process with ;":      {config: base + "credential_process = sh -c 'cd $HOME ; cat printed'\n", want: "process" + aws},
		"two defaults":        {config: base + "[profile default]\nregion = eu-west-3\n" + process, want: "process" + aws},
		"role from keys":      {config: roleB + "source_profile = b\n", credentials: "[b]\n$KEYS", env: "AWS_PROFILE=b", want: "b" + aws},
		"role from task":      {config: roleB + "credential_source = EcsContainer\n", env: task + "AWS_PROFILE=b", want: "b" + aws},
		"role in a pod":       {config: podRoleB, env: pod + "AWS_PROFILE=b", want: "b" + aws, refusal: "pass --profile b"},
		"role in a pod, flag": {config: podRoleB, env: pod + "AWS_PROFILE=b", flag: "--profile=b", want: "b" + aws},
		"keys in a pod":       {config: base + "$KEYS", env: pod, want: "pod" + aws},
		"web identity":        {config: podRoleB + "region = eu-west-3\n", env: "AWS_PROFILE=pod", want: "pod" + aws},
		"web identity, split": {config: podRoleB + "region = eu-west-3\n", env: "AWS_PROFILE=pod AWS_ROLE_ARN=$ROLE/b", want: "b" + aws, refusal: "pass --profile pod"},
		"web identity, flag":  {config: podRoleB + "region = eu-west-3\n", env: "AWS_PROFILE=pod AWS_ROLE_ARN=$ROLE/pod AWS_ROLE_SESSION_NAME=name", flag: "--profile=pod", want: "pod" + aws},
		"web identity and keys": {
			config: podRoleB + "region = eu-west-3\n$KEYS", env: "AWS_PROFILE=pod", want: "pod" + aws,
			refusal: "remove either the keys or web_identity_token_file",
		},
		"exported keys above two sources": {config: base + process + "$KEYS", env: "$EXPORTED", want: "keys" + aws},
		"sso and keys": {
			config: base + sso, credentials: "[default]\n$KEYS", want: "sso" + aws,
			refusal: "remove either the keys or the SSO settings",
		},
		"process and keys": {
			config: base + process + "$KEYS", want: "process" + aws,
			refusal: "remove either the keys or credential_process",
		},
		"process below keys": {config: base + process, credentials: "[default]\n$KEYS", want: "keys" + aws},
		"two profile variables": {
			config: base + process + podRoleB, env: "AWS_PROFILE=default AWS_DEFAULT_PROFILE=b", want: "b" + aws,
			refusal: "pass --profile b",
		},
		"two profile variables, flag": {config: base + process + podRoleB, env: "AWS_PROFILE=default AWS_DEFAULT_PROFILE=b", flag: "--profile=b", want: "b" + aws},

		"profile's endpoint":  {config: base + emulator, env: task, want: "task eu-west-3 emulator"},
		"service's endpoint":  {config: base + services, env: task, want: "task eu-west-3 service"},
		"variable's endpoint": {config: base, env: task + "AWS_ENDPOINT_URL=$STUB/variable", want: "task eu-west-3 variable"},
		"ignored by variable": {config: base + process + emulator + services, env: "AWS_ENDPOINT_URL=$STUB/variable " + "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=true", want: "process" + aws},
		"ignored by profile":  {config: base + process + ignore + emulator + services, env: noVariables, want: "process" + aws},
		"not ignored":         {config: base + ignore + emulator, env: task + "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=false", want: "task eu-west-3 emulator"},
		"ignored beside keys": {
			config: base + ignore, credentials: "[default]\n$KEYS" + emulator, want: "keys" + aws,
			refusal: "remove that setting",
		},
		"ignored, and nothing to hide": {
			config: base + ignore + emulator, env: task, want: "task" + aws, refusal: "remove that setting",
		},
		"ignored variable": {
			config: base + process + ignore, env: "AWS_ENDPOINT_URL_SQS=$STUB/variable", want: "process" + aws,
			refusal: "remove that setting",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			home := t.TempDir()
			fill := func(text string) string { return fill(strings.ReplaceAll(text, "$HOME", home)) }
			for file, text := range map[string]string{
				".aws/config": tt.config, ".aws/credentials": tt.credentials, "identity": "a-jwt", "printed": "$PRINTED",
				fmt.Sprintf(".aws/sso/cache/%x.json", sha1.Sum([]byte("work"))): `{"accessToken":"t","expiresAt":"2999-01-01T00:00:00Z"}`,
			} {
				file = filepath.Join(home, file)
				if err := cmp.Or(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(fill(text)), 0o600)); err != nil {
					t.Fatal(err)
				}
			}
			env := strings.Fields(fill("HOME=$HOME AWS_EC2_METADATA_DISABLED=true AWS_EC2_METADATA_SERVICE_ENDPOINT=$STUB " +
				"AWS_ENDPOINT_URL_STS=$STUB AWS_ENDPOINT_URL_SSO=$STUB HTTPS_PROXY=$STUB https_proxy=$STUB " + tt.env))
			prefix := fmt.Sprintf("%.8x/", sha1.Sum([]byte(name)))
			job := func(dir string) []string { return []string{python, "-c", identityJob, u.bucket, prefix + dir + "k"} }

			direct := exec.CommandContext(t.Context(), python, job("")[1:]...)
			direct.Env = environment(t, env...)
			if out, err := direct.CombinedOutput(); err != nil || named(string(out)) != tt.want {
				t.Fatalf("without run: %s, %v; want %s", named(string(out)), err, tt.want)
			}
			run := []string{"run", "-q", "--fail-on-refused=false", "--endpoint-url", u.minio.URL, cmp.Or(tt.flag, "-q"), u.url + prefix + "outer/", "--"}
			nested := []string{exe(), "run", "-q", "--fail-on-refused=false", u.url + prefix + "inner/", "--"}
			if tt.refusal != "" {
				r := begin(t, nil, env, slices.Concat(run, job("outer/"))...)
				if said := r.end(2); said != "" {
					t.Errorf("the job has run: %s", named(said))
				}
				saysAll(t, r.stderr(), tt.refusal)
				u.run(t, 0, `"token":1,`, "run", "--json", u.url+prefix+"outer/", "--", "true")
				return
			}
			for how, args := range map[string][]string{"run": slices.Concat(run, job("outer/")), "nested": slices.Concat(run, nested, job("inner/"))} {
				r := begin(t, nil, env, args...)
				if got := named(r.end(0)); got != tt.want || r.stderr() != "" {
					t.Errorf("%s: %s; want %s; it said %q", how, got, tt.want, r.stderr())
				}
			}
		})
	}
}

// The endpoint of a flag is not one of the configured ones, so the job's s3fence commands still get it.
func TestRunPassesOnTheTableOfItsFlag(t *testing.T) {
	t.Parallel()
	const table = "http://127.0.0.1:1"
	u := aUser(t).with("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "true")
	u.run(t, 0, "table="+table, "run", "--endpoint-url", u.minio.URL, "--dynamodb-endpoint-url", table, u.url+"out/", "--",
		"sh", "-c", "echo table=$AWS_ENDPOINT_URL_DYNAMODB")
}
