package awsenv

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func envWithConfig(t *testing.T, text string) Env {
	t.Helper()
	name := filepath.Join(t.TempDir(), "config")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return Env{configVariable + "=" + name, credentialsVariable + "=" + os.DevNull}
}

// Another profile may need the variable, and a copy of the file would not follow its keys. So these endpoints stay,
// which is an error for the job's own profile.
func TestIgnoredEndpointsThatStay(t *testing.T) {
	const (
		ignoring = ignoreKey + " = true\n"
		endpoint = "endpoint_url = http://127.0.0.1:1\n"
		keys     = "aws_access_key_id = a\naws_secret_access_key = s\n"
		variable = "AWS_ENDPOINT_URL_SQS=http://127.0.0.1:1"
	)
	for _, tt := range []struct {
		config, variable, want string
		refused                bool
	}{
		{"[default]\n" + ignoring + "[profile local]\n", variable, "AWS_ENDPOINT_URL_SQS with the AWS profile", true},
		{"[default]\n[profile real]\n" + ignoring, variable, "AWS_ENDPOINT_URL_SQS with the AWS profile", false},
		{"[default]\n" + ignoring + endpoint + keys, "A=b", "endpoint_url with the AWS profile", true},
		{"[default]\n" + endpoint + keys, ignoreVariable + "=true", "endpoint_url with the AWS profile", true},
		{"[default]\n" + ignoring + "services = s\n[services s]\nsqs =\n  " + endpoint, "A=b", "services with the AWS profile", true},
		{"[default]\n" + ignoring + "services = s\n[services s]\ns3 =\n  " + endpoint, "A=b", "", false},
		{"[default]\n" + ignoring + "[profile local]\n" + endpoint, "A=b", "", false},
	} {
		env := append(envWithConfig(t, tt.config), tt.variable)
		if err := (Job{Gateway: true, Lends: true}).Check(env); (err != nil) != tt.refused || (tt.refused && !strings.Contains(err.Error(), tt.want)) {
			t.Errorf("%q: %v", tt.config, err)
		}
		before := slices.Clone(env)
		var log strings.Builder
		err := dropIgnoredEndpoints(t.Context(), &env, Options{Dir: t.TempDir(), Log: slog.New(slog.NewTextHandler(&log, nil))})
		if err != nil || !slices.Equal(env, before) || !strings.Contains(log.String(), tt.want) || (log.Len() == 0) != (tt.want == "") {
			t.Errorf("%q: error %v, environment %q, log %q", tt.config, err, env, log.String())
		}
	}
}

func TestBothDefaultSectionsAreHidden(t *testing.T) {
	env := envWithConfig(t, "[profile default]\nregion = r\n[default]\ncredential_process = keys\n")
	if err := hideProfileCredentials(&env, t.TempDir()); err != nil {
		t.Fatal(err)
	}
	if left := readProfiles(env).values("default", processKey); left != nil {
		t.Errorf("the job still finds %q", left)
	}
}

func TestCommentInAScriptKeepsTheNextLine(t *testing.T) {
	if got := commandOf("sh -c 'cd / && # why\n./keys --format=json'"); got != "sh -c 'cd / && # why\n ./keys --format=json'" {
		t.Errorf("got %q", got)
	}
}
