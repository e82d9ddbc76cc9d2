//go:build unix

package awsenv

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/s3store"
)

// A setup is a user's files and variables. HOME in a file stands for the home folder.
type setup struct {
	config, credentials string
	env                 []string
}

// Each setup in these tests means the same.
const (
	someKeys  = "aws_access_key_id = A\naws_secret_access_key = S\naws_session_token = T\n"
	somePlace = "region = eu-west-3\nendpoint_url = http://127.0.0.1:1\n"
	both      = somePlace + someKeys
	meaning   = "A S T eu-west-3 http://127.0.0.1:1"
)

var boto3Setups = map[string]setup{
	"legacy":                {config: "[default]\nretry_mode = legacy\n" + both},
	"legacy in a variable":  {config: "[default]\n" + both, env: []string{"AWS_RETRY_MODE=legacy"}},
	"values":                {config: "[default]\ndisable_request_compression = True\naccount_id_endpoint_mode = Disabled\nmax_attempts = 08\n" + both},
	"booleans":              {config: "[default]\n" + both, env: []string{"AWS_USE_FIPS_ENDPOINT=0", "AWS_USE_DUALSTACK_ENDPOINT=no", "AWS_S3_USE_ARN_REGION=1", "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=off"}},
	"single quotes":         {config: "[profile 'my dev']\n" + somePlace, credentials: "[my dev]\n" + someKeys, env: []string{"AWS_PROFILE=my dev"}},
	"double quotes":         {config: "[profile \"Bob's\"]\n" + both, env: []string{"AWS_PROFILE=Bob's"}},
	"backslash":             {config: "[profile my\\ dev]\n" + both, env: []string{"AWS_DEFAULT_PROFILE=my dev"}},
	"a name like a comment": {config: "[profile a#b;c]\n" + both, env: []string{"AWS_PROFILE=a#b;c"}},
	"text after a header":   {config: "[default]\n" + both + "[profile b] old\nregion = other\n"},
	"services":              {config: "[default]\nregion = eu-west-3\nservices = my s\n" + someKeys + "[services 'my s']\ns3 =\n  endpoint_url = http://127.0.0.1:1\n"},
	"carriage returns":      {config: strings.ReplaceAll("[default]\n"+somePlace, "\n", "\r"), credentials: strings.ReplaceAll("[default]\n"+someKeys, "\n", "\r")},
	"indented":              {config: strings.ReplaceAll("[default]\ncli_pager =\n"+both, "\n", "\n  ")},
	"inherited":             {config: "[default]\n" + someKeys + "[DEFAULT]\n" + somePlace},
	"endpoint beside keys":  {config: "[default]\noutput = json\n", credentials: "[default]\n" + both},
	"tilde":                 {config: "[default]\n" + somePlace, credentials: "[default]\n" + someKeys, env: []string{"AWS_SHARED_CREDENTIALS_FILE=~/credentials", "AWS_CONFIG_FILE=${HOME}/config"}},
	"security token":        {config: "[default]\n" + strings.Replace(both, "session", "security", 1)},
	"outranked":             {config: "[default]\naws_access_key_id = half\nrole_arn = r\nsource_profile = gone\n" + somePlace, env: []string{"AWS_ACCESS_KEY_ID=A", "AWS_SECRET_ACCESS_KEY=S", "AWS_SECURITY_TOKEN=T"}},
	"a source but no role":  {config: "[default]\nsource_profile = b\n" + both},
	"SSO but no role":       {config: "[default]\nsso_region = us-east-1\ncredential_process = sh 'HOME/my keys'\n" + somePlace},
	"a quoted program":      {config: "[default]\ncredential_process = \"HOME/my keys\"\n" + somePlace},
	"quoted arguments":      {config: "[default]\ncredential_process = \"sh\" \"HOME/my keys\"\n" + somePlace},
	"; in single quotes":    {config: "[default]\ncredential_process = sh -c 'cd HOME ; sh \"my keys\"'\n" + somePlace},
	"# in double quotes":    {config: "[default]\ncredential_process = env \"NOTE=a #1\t; b\" sh 'HOME/my keys'\n" + somePlace},
	"; in a script":         {config: "[default]\ncredential_process = sh -c 'cd / ; cd HOME\n  ; a comment\n  true ; sh \"my keys\"'\n" + somePlace},
	"no shell":              {config: "[default]\ncredential_process = sh -c 'test \"$0\" = a\\$b\\&c && sh \"HOME/my keys\"' a$b&c\n" + somePlace},
	"a zone without colon":  {config: "[default]\ncredential_process = sh -c 'sh \"HOME/my keys\" | sed \"s/}/,$0}/\"' '\"Expiration\":\"2099-01-01T00:00:00+0000\"'\n" + somePlace},
	"a program on lines":    {config: "[default]\ncredential_process = sh\n  'HOME/my keys' --role=x\n" + somePlace},
}

// sdkSetups are those that Go's SDK accepts.
var sdkSetups = map[string]setup{
	"comments and quotes": {config: "[ default ] ; [old]\nREGION: 'eu-west-3' # Paris\nendpoint_url = \"http://127.0.0.1:1\"\n" + someKeys},
	"no quotes":           {config: "[profile my dev]\n" + both, env: []string{"AWS_PROFILE=my dev"}},
	"quotes in the name":  {config: "[profile 'my dev']\n" + both, env: []string{"AWS_PROFILE='my dev'"}},
	"twice":               {config: "title\n[default]\nregion = old\n" + someKeys + "[default]\n" + somePlace},
	"two defaults":        {config: "[profile default]\n" + both + "[default]\nregion = other\n"},
	"indented further":    {config: "[default]\noutput = json\n  " + both},
	"a script":            {config: "[default]\ncredential_process = sh -c \"\n  cd HOME\n  sh\t\\\n  'my keys'\"\n" + somePlace},
	"flat services":       {config: "[default]\nregion = eu-west-3\nservices = s\n" + someKeys + "[services s]\n  s3 =\n  endpoint_url = http://127.0.0.1:1\n"},
	"a commented command": {config: "[default]\ncredential_process = sh 'HOME/my keys' ; it's Bob's\n" + somePlace},
	"a quoted command":    {config: "[default]\ncredential_process = \"sh 'HOME/my keys'\"\n" + somePlace},
}

func (s setup) apply(t *testing.T) (home string) {
	t.Helper()
	for _, kv := range os.Environ() {
		if name, _, _ := strings.Cut(kv, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
			os.Unsetenv(name)
		}
	}
	home = t.TempDir()
	const program = "#!/bin/sh\n" + `echo '{"Version": 1, "AccessKeyId": "A", "SecretAccessKey": "S", "SessionToken": "T"}'`
	for name, text := range map[string]string{"config": s.config, "credentials": s.credentials, "my keys": program} {
		if err := os.WriteFile(filepath.Join(home, name), []byte(strings.ReplaceAll(text, "HOME", home)), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	usual := []string{"HOME=" + home, configVariable + "=" + home + "/config", credentialsVariable + "=" + home + "/credentials", "AWS_EC2_METADATA_DISABLED=true"}
	for _, kv := range append(usual, s.env...) {
		name, value, _ := strings.Cut(kv, "=")
		t.Setenv(name, value)
	}
	return home
}

// noNetwork answers only AssumeRole, with an id that is made of the caller's.
var noNetwork = config.WithHTTPClient(smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
	_, signed, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
	if !strings.Contains(signed, "/sts/") {
		return nil, errors.ErrUnsupported
	}
	caller, _, _ := strings.Cut(signed, "/")
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(`<AssumeRoleResponse><AssumeRoleResult><Credentials>
		<AccessKeyId>role-` + caller + `</AccessKeyId><SecretAccessKey>S</SecretAccessKey><SessionToken>T</SessionToken>
		<Expiration>2099-01-01T00:00:00Z</Expiration></Credentials></AssumeRoleResult></AssumeRoleResponse>`))}, nil
}))

func meaningOf(t *testing.T, cfg aws.Config, err error) string {
	if err != nil {
		return err.Error()
	}
	c, err := cfg.Credentials.Retrieve(t.Context())
	if err != nil {
		return err.Error()
	}
	o := s3.NewFromConfig(cfg).Options()
	return strings.Join([]string{c.AccessKeyID, c.SecretAccessKey, c.SessionToken, o.Region, aws.ToString(o.BaseEndpoint)}, " ")
}

func TestLoad(t *testing.T) {
	saved := map[string]setup{
		"byte order mark": {config: "\ufeff[default]\r\n" + both},
		"UTF-16":          {config: "\xff\xfe" + strings.Join(strings.Split("[default]\r\n"+both, ""), "\x00") + "\x00"},
	}
	for _, setups := range []map[string]setup{boto3Setups, sdkSetups, saved} {
		for name, s := range setups {
			t.Run(name, func(t *testing.T) {
				s.apply(t)
				t.Setenv("TMPDIR", "/no/such/folder")
				before := Environ()
				cfg, err := Load(t.Context(), noNetwork)
				if got := meaningOf(t, cfg, err); got != meaning {
					t.Error(got)
				}
				if !slices.Equal(before, Environ()) {
					t.Error("the environment has changed")
				}
				cfg, err = config.LoadDefaultConfig(t.Context(), noNetwork)
				_, accepted := sdkSetups[name]
				if got := meaningOf(t, cfg, err); (got == meaning) != accepted {
					t.Errorf("the SDK alone reads %s", got)
				}
			})
		}
	}
}

func TestBoto3AcceptsItsSetups(t *testing.T) {
	python := installed.Boto3(t)
	cmd := exec.CommandContext(t.Context(), python, "-c", `
import botocore.loaders, botocore.session, json, os, sys
loader = botocore.loaders.Loader()
for name, env in json.load(sys.stdin).items():
    os.environ.clear()
    os.environ.update(kv.split("=", 1) for kv in env)
    session = botocore.session.Session()
    session.register_component("data_loader", loader)
    keys = session.get_credentials()
    meta = session.create_client("s3").meta
    print(name, keys.access_key, keys.secret_key, keys.token, meta.region_name, meta.endpoint_url)
`)
	cmd.Env = os.Environ()
	envs := make(map[string]Env)
	for name, s := range boto3Setups {
		s.apply(t)
		envs[name] = Environ()
	}
	input, _ := json.Marshal(envs)
	cmd.Stdin = strings.NewReader(string(input))
	if out, err := cmd.CombinedOutput(); err != nil || strings.Count(string(out), fmt.Sprintln("", meaning)) != len(envs) {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestLoadNamesWhatIsWrong(t *testing.T) {
	for want, s := range map[string]setup{
		"retry_mode":          {config: "[default]\nretry_mode = often\n"},
		"partial credentials": {credentials: "[default]\naws_access_key_id = A\n"},
		"profile, gone":       {config: "[default]\n" + both, env: []string{"AWS_PROFILE=gone"}},
		"larger than":         {env: []string{configVariable + "=/dev/zero"}},
	} {
		s.apply(t)
		if _, err := Load(t.Context(), noNetwork); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), os.Getenv(configVariable)) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestLoadFromAPipeOrACopy(t *testing.T) {
	for _, create := range []func(string) (string, func(), error){asFile, asTemporaryFile} {
		name, remove, err := create("[default]\n" + both)
		if err != nil {
			t.Fatal(err)
		}
		setup{env: []string{configVariable + "=" + name}}.apply(t)
		cfg, err := Load(t.Context(), noNetwork)
		if got := meaningOf(t, cfg, err); got != meaning {
			t.Error(got)
		}
		remove()
	}
}

// becomeJob switches to the job's copies of the files, in which its profile must be empty.
func becomeJob(t *testing.T, profile string) {
	t.Helper()
	env := Environ()
	if err := hideProfileCredentials(&env, t.TempDir()); err != nil {
		t.Fatal(err)
	}
	if left, _ := readProfiles(env).section("profile", profile); len(left) != 0 {
		t.Errorf("the profile keeps %v", left)
	}
	t.Setenv(configVariable, env.Get(configVariable))
	t.Setenv(credentialsVariable, env.Get(credentialsVariable))
}

// In the job's copy of the configuration, a profile with an unusual name stays the source of a role.
func TestHiddenProfileStaysASource(t *testing.T) {
	setup{
		config: "[profile my\\ dev]\rcredential_process = sh\r  'HOME/my keys'\r[profile b]\rrole_arn = r\rsource_profile = my dev\r" + somePlace,
		env:    []string{"AWS_PROFILE=my dev"},
	}.apply(t)
	becomeJob(t, "my dev")
	cfg, err := Load(t.Context(), noNetwork, config.WithSharedConfigProfile("b"))
	if got := meaningOf(t, cfg, err); got != "role-"+meaning {
		t.Error(got)
	}
}

func TestErrorsLeaveOutWhatAProcessPrints(t *testing.T) {
	setup{config: "[default]\ncredential_process = sh -c 'echo welcome && sh \"HOME/my keys\"'\n" + somePlace}.apply(t)
	cfg, err := Load(t.Context(), noNetwork)
	if err != nil {
		t.Fatal(err)
	}
	_, ofSDK := cfg.Credentials.Retrieve(t.Context())
	_, ofLender := (&lender{source: cfg.Credentials}).current(t.Context())
	_, ofStore := front.Unseal(s3store.New(s3.NewFromConfig(cfg), "bucket", nil)).Head(t.Context(), "k", engine.HeadOptions{})
	for _, err := range []error{sdkerr.Brief(ofSDK), ofLender, ofStore} {
		if !errors.As(err, new(*json.SyntaxError)) || strings.Contains(err.Error(), "SecretAccessKey") {
			t.Error(err)
		}
	}
}

// The SDK's copy has no secrets, and a machine that has no place for it does without.
func TestRoleWithAndWithoutACopy(t *testing.T) {
	setup{config: "[default]\nrole_arn = r\nsource_profile = b\n" + somePlace, credentials: "[b]\n" + someKeys}.apply(t)
	var signer aws.Credentials
	note := config.WithAssumeRoleCredentialOptions(func(o *stscreds.AssumeRoleOptions) {
		if client, ok := o.Client.(*sts.Client); ok {
			signer, _ = client.Options().Credentials.Retrieve(t.Context())
		}
	})
	cfg, err := Load(t.Context(), noNetwork, note)
	keys, ok := cfg.Credentials.(*Rotation)
	if !ok || signer.SecretAccessKey != "S" || signer.SessionToken != "T" {
		t.Fatalf("the role is assumed with %v: %v", signer, err)
	}
	keys.loader.asFile = func(text string) (string, func(), error) {
		if strings.ContainsAny(text, "ST") {
			t.Errorf("the copy is %s", text)
		}
		return "", nil, os.ErrPermission
	}
	cfg, err = keys.loader.load(t.Context())
	if got := meaningOf(t, cfg, err); got != "role-"+meaning {
		t.Error(got)
	}
}

// The job's profile inherits no credentials, and the other profiles keep theirs.
func TestInheritedCredentialsAreHidden(t *testing.T) {
	const others = "[profile role]\nrole_arn = r\nsource_profile = default\n" + somePlace + "[profile heir]\n" + somePlace
	for name, s := range map[string]setup{
		"keys":      {config: others, credentials: "[DEFAULT]\n" + someKeys + "[default]\n[heir]"},
		"a process": {config: "[default]\n" + others + "[DEFAULT]\ncredential_process = sh\n  'HOME/my keys'"},
		"overridden": {
			config:      others,
			credentials: "[DEFAULT]\naws_access_key_id = x\naws_secret_access_key = y\n[default]\n" + someKeys + "[heir]\n" + someKeys,
		},
	} {
		t.Run(name, func(t *testing.T) {
			s.apply(t)
			becomeJob(t, "default")
			for profile, want := range map[string]string{"role": "role-" + meaning, "heir": meaning} {
				cfg, err := Load(t.Context(), noNetwork, config.WithSharedConfigProfile(profile))
				if got := meaningOf(t, cfg, err); got != want {
					t.Errorf("%s: %s", profile, got)
				}
			}
		})
	}
}

// boto3 gives the settings of [DEFAULT] to sections of every kind, and needs a value's further lines indented.
func TestInheritedSettingsKeepTheirMeaning(t *testing.T) {
	for before, want := range map[string]string{
		"[DEFAULT]\nsso_region = r\n[default]\n[sso-session corp]\nsso_start_url = u\n":             "[sso-session corp]\nsso_region = r\nsso_start_url = u\n",
		"[DEFAULT]\ncredential_process = sh -c 'cd\n keys'\n[default]\n[profile b]\n  region = r\n": "[profile b]\n  credential_process = sh -c 'cd\n   keys'\n  region = r\n",
	} {
		if got := parseConfigFile(configVariable, before).withoutCredentials("default", "default-s3fence"); !strings.Contains(got, want) {
			t.Errorf("got\n%s\nwant in it\n%s", got, want)
		}
	}
}

// The hint for a command that was written for a shell works.
func TestProcessThatNeedsAShell(t *testing.T) {
	for command, want := range map[string]string{`~/my\ keys`: "write it as bash -o pipefail -c 'COMMAND'", `bash -o pipefail -c '~/my\ keys'`: meaning} {
		setup{config: "[default]\ncredential_process = " + command + "\n" + somePlace}.apply(t)
		cfg, err := Load(t.Context(), noNetwork)
		if got := meaningOf(t, cfg, err); !strings.HasSuffix(got, want) {
			t.Errorf("%s: %s", command, got)
		}
	}
}
