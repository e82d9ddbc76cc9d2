//go:build unix

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// twoStores is a main store and a replica with the same keys and the same bucket, and an AWS
// configuration with profiles for both.
type twoStores struct {
	main, replica *servers.Server
	env           []string
}

const twoStoresConfig = `# stores
[default]
endpoint_url = $MAIN

[profile replica] ; the second site
endpoint_url = $REPLICA
sdk_ua_app_id = backup
[profile other-keys]
endpoint_url = $REPLICA
[profile by-service]
endpoint_url = $MAIN
services = second
[services second]
dynamodb =
  endpoint_url = $MAIN
s3 =
  endpoint_url = $REPLICA
[profile "two words"]
  # indented
  Endpoint_URL: $REPLICA
  region = us-east-1
[profile process]
endpoint_url = $REPLICA
credential_process = cat $HOME/keys.json
[profile role]
endpoint_url = $REPLICA
role_arn = arn:aws:iam::123456789012:role/job
source_profile = default

[profile spelled]
endpoint_url = $SPELLED
[profile no-endpoint]
region = us-east-1
[profile tables]
endpoint_url = $MAIN
services = tables
[services tables]
dynamodb =
  endpoint_url = $REPLICA
`

func startTwoStores(t *testing.T) twoStores {
	t.Helper()
	main := serverstest.SharedMinIO(t)
	home := t.TempDir()
	keys := fmt.Sprintf("aws_access_key_id = %s\naws_secret_access_key = %s\n", main.AccessKey, main.SecretKey)
	credentials := "[other-keys]\naws_access_key_id = other\naws_secret_access_key = other\n[in-credentials]\nendpoint_url = $REPLICA\n" + keys
	for _, name := range []string{"default", "replica", "by-service", "two words", "spelled", "no-endpoint", "tables"} {
		credentials += "[" + name + "]\n" + keys
	}
	save := func(name, text string) {
		name = filepath.Join(home, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	save("minio/credentials.json", fmt.Sprintf(`{"access_key":%q,"secret_key":%q,"kms_key":%q}`, main.AccessKey, main.SecretKey, strings.Repeat("A", 43)+"="))
	replica := serverstest.MinIO(t, &servers.MinIOOptions{Dir: filepath.Join(home, "minio"), NoKMS: true})
	fill := strings.NewReplacer("$MAIN", main.URL, "$REPLICA", replica.URL, "$HOME", home, "\n", "\r\n",
		"$SPELLED", strings.Replace(main.URL, "127.0.0.1", "LocalHost", 1)+"/").Replace
	save(".aws/config", fill(twoStoresConfig))
	save(".aws/credentials", fill(credentials))
	save("keys.json", fmt.Sprintf(`{"Version":1,"AccessKeyId":%q,"SecretAccessKey":%q}`, main.AccessKey, main.SecretKey))
	makeBuckets(t, main, "two-stores")
	makeBuckets(t, replica, "two-stores")
	return twoStores{main, replica, []string{
		"HOME=" + home, "AWS_EC2_METADATA_DISABLED=true", "AWS_REGION=us-east-1", "AWS_DEFAULT_REGION=us-east-1", "S3FENCE_NO_PROOF=1",
		"CLIENT=" + testClient(t), "REPLICA=" + replica.URL,
	}}
}

// run runs a script that owns a prefix, which is its $0, and returns what the script and run said.
func (s twoStores) run(t *testing.T, want int, prefix, script string, env ...string) string {
	t.Helper()
	url := "s3://two-stores/" + prefix + "/"
	r := begin(t, nil, append(env, s.env...), "run", url, "--", "sh", "-ec", script, url)
	return r.end(want) + r.stderr()
}

// holds checks the names under a prefix in the two stores.
func (s twoStores) holds(t *testing.T, prefix, main, replica string) {
	t.Helper()
	for store, want := range map[*servers.Server]string{s.main: main, s.replica: replica} {
		out, err := serverstest.S3Client(store).ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: aws.String("two-stores"), Prefix: aws.String(prefix + "/")})
		if err != nil {
			t.Fatal(err)
		}
		var names []string
		for _, o := range out.Contents {
			names = append(names, strings.TrimPrefix(*o.Key, prefix+"/"))
		}
		if got := strings.Join(names, ","); got != want {
			t.Errorf("main store: %t: it has %q, want %q", store == s.main, got, want)
		}
	}
}

func saysAll(t *testing.T, said string, wants ...string) {
	t.Helper()
	for _, want := range wants {
		if !strings.Contains(said, want) {
			t.Errorf("no %q in:\n%s", want, said)
		}
	}
}

// A request of a profile that names another store is not applied to the run's.
func TestRunRefusesProfilesOfOtherStores(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	s := startTwoStores(t)

	t.Run("aws", func(t *testing.T) {
		cli := installed.Client(t, "aws")
		env := []string{"AWS=" + cli, "EMPTY=" + t.TempDir()}
		said := s.run(t, 1, "aws", `echo x | s3fence put - $0kept; $AWS --profile replica s3 sync --delete $EMPTY $0`, env...)
		saysAll(t, said, `profile "replica"`, "--endpoint-url "+s.replica.URL)
		s.holds(t, "aws", "kept", "")
		s.run(t, 0, "aws", `echo x | $AWS --profile replica --endpoint-url $REPLICA s3 cp - $0copy`, env...)
		s.holds(t, "aws", "kept", "copy")
	})

	t.Run("boto3", func(t *testing.T) {
		python := installed.Boto3(t)
		const job = `
import boto3, botocore, os
for name in "replica,other-keys,by-service,two words,process,role,in-credentials,default,spelled,no-endpoint,tables".split(","):
    c = boto3.Session(profile_name=name).client("s3")
    said = []
    for call in (lambda: c.put_object(Bucket="two-stores", Key="boto3/" + name, Body=b"x" * 2_000_000),
                 lambda: c.put_object(Bucket="two-stores", Key="boto3/" + name, Body=b""),
                 lambda: c.get_object(Bucket="two-stores", Key="unfenced")):
        try:
            call()
            said.append("done")
        except botocore.exceptions.ClientError as e:
            said.append("named" if 'profile "%s"' % name in str(e) else str(e))
    print(name + ":", *said, c.meta.config.user_agent_appid)
boto3.Session(profile_name="replica").client("s3", endpoint_url=os.environ["REPLICA"]).put_object(Bucket="two-stores", Key="boto3/copy")`
		said := s.run(t, 22, "boto3", `$PYTHON -c "$JOB"`, "PYTHON="+python, "JOB="+job, "AWS_SDK_UA_APP_ID=nightly")
		for _, name := range []string{"replica", "other-keys", "by-service", "two words", "process", "role", "in-credentials"} {
			saysAll(t, said, name+": named named named")
		}
		for _, name := range []string{"default", "spelled", "no-endpoint", "tables"} {
			saysAll(t, said, name+": done done done nightly")
		}
		s.holds(t, "boto3", "default,no-endpoint,spelled,tables", "copy")
	})

	t.Run("go", func(t *testing.T) {
		said := s.run(t, 22, "go", "export "+clientVariable+`=1; $CLIENT put $0own x; AWS_PROFILE=replica $CLIENT put $0other x || true`)
		saysAll(t, said, `profile "replica"`, "1 write through the gateway, 1 refused")
		s.holds(t, "go", "own", "")
	})

	t.Run("listing", func(t *testing.T) {
		said := s.run(t, 22, "listing", clientVariable+`=1 AWS_PROFILE=replica $CLIENT ls $0 || true`)
		saysAll(t, said, `profile "replica"`, "1 refused")
		s.run(t, 0, "listing", clientVariable+`=1 AWS_PROFILE=replica $CLIENT get $0k || true`)
		// The same key in the run's store is another object.
		s.run(t, 22, "listing", clientVariable+`=1 AWS_PROFILE=replica $CLIENT put $0k x || echo x | s3fence put - $0k`)
	})

	t.Run("the run's profile decides", func(t *testing.T) {
		said := s.run(t, 22, "own", "export "+clientVariable+`=1; $CLIENT put $0own x; AWS_PROFILE=default $CLIENT put $0other x || true`, "AWS_PROFILE=replica")
		saysAll(t, said, `profile "default"`)
		s.holds(t, "own", "", "own")
		s.run(t, 0, "overridden", clientVariable+`=1 $CLIENT put $0own x`, "AWS_PROFILE=replica", "AWS_ENDPOINT_URL_S3="+s.main.URL)
		s.holds(t, "overridden", "own", "")
	})

	t.Run("s3fence", func(t *testing.T) {
		s.run(t, 0, "inner", `echo x | s3fence --profile spelled put - $0kept`)
		for _, command := range []string{"s3fence --profile replica rm $0kept", "AWS_PROFILE=in-credentials s3fence cat $0kept"} {
			saysAll(t, s.run(t, 2, "inner", command), "names another store", "--endpoint-url "+s.replica.URL)
		}
		// A job that ignores the refusal of a write fails, as it does with any other client.
		saysAll(t, s.run(t, 22, "inner", "s3fence --profile replica rm $0kept || true"), "refused: rm s3://two-stores/inner/kept")
		s.run(t, 0, "inner", "s3fence --profile replica cat $0kept || true")
		// A run of the replica inside a run of the main store.
		said := s.run(t, 22, "inner", `s3fence --profile replica --endpoint-url $REPLICA run s3://two-stores/inner/b/ -- sh -ec "$JOB" $0b/`,
			"JOB=echo x | s3fence put - $0one; export "+clientVariable+"=1; $CLIENT put $0two x; AWS_PROFILE=default $CLIENT put $0three x || true")
		saysAll(t, said, `profile "default"`)
		s.holds(t, "inner", "kept", "b/one,b/two")
	})
}

// Without a gateway nothing can refuse the requests of such a profile, so run warns of it.
func TestRunWithoutAGatewayWarnsOfASecondStore(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	main := serverstest.SharedMinIO(t)
	makeBuckets(t, main, "no-gateway")
	config := filepath.Join(t.TempDir(), "config")
	text := "[profile replica]\nendpoint_url = http://127.0.0.1:1\n[profile same]\nendpoint_url = " + main.URL + "\n"
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	env := []string{
		"AWS_CONFIG_FILE=" + config, "AWS_ACCESS_KEY_ID=" + main.AccessKey, "AWS_SECRET_ACCESS_KEY=" + main.SecretKey,
		"AWS_EC2_METADATA_DISABLED=true", "AWS_REGION=us-east-1", "S3FENCE_NO_PROOF=1", "S3FENCE_ISSUER=s3://no-gateway",
	}
	begin(t, nil, env, "init", "--endpoint-url", main.URL, "--scope", "job", "--exclusive", "s3://no-gateway/out/").end(0)
	r := begin(t, nil, env, "run", "--guard-s3=false", "--endpoint-url", main.URL, "--scope", "job", "--", "true")
	r.end(0)
	if said := r.stderr(); !strings.Contains(said, `profile "replica" names another store`) || strings.Contains(said, `"same"`) {
		t.Errorf("run said: %s", said)
	}
}
