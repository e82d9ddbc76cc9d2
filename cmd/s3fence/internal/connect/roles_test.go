package connect

import (
	"errors"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/s3store"
)

const (
	role = "[default]\nrole_arn = arn:aws:iam::111122223333:role/job\n"
	keys = "source_profile = keys\n[profile keys]\naws_access_key_id = A\naws_secret_access_key = B\n"
)

// A role is assumed at the configured endpoint, and an endpoint that can't be reached is not
// a denial. The HTTP client has no dialer: it records each host and refuses.
func TestRolesUseTheEndpoint(t *testing.T) {
	const store = "http://store.invalid:9000"
	token := fileOf(t, "jwt")
	for name, c := range map[string]struct {
		config string
		env    map[string]string
		host   string
	}{
		"environment":  {role + keys, map[string]string{"AWS_ENDPOINT_URL": store}, "store.invalid:9000"},
		"profile":      {role + "endpoint_url = " + store + "\n" + keys, nil, "store.invalid:9000"},
		"web identity": {"", map[string]string{"AWS_ENDPOINT_URL": store, "AWS_ROLE_ARN": "arn:aws:iam::111122223333:role/job", "AWS_WEB_IDENTITY_TOKEN_FILE": token}, "store.invalid:9000"},
		"own STS":      {role + keys, map[string]string{"AWS_ENDPOINT_URL": store, "AWS_ENDPOINT_URL_STS": "http://sts.invalid"}, "sts.invalid"},
		"only S3":      {role + keys, map[string]string{"AWS_ENDPOINT_URL_S3": store}, "sts.eu-west-1.amazonaws.com"},
		"no region":    {role + keys, map[string]string{"AWS_REGION": ""}, "sts.us-east-1.amazonaws.com"},
		"S3 itself":    {role + keys, map[string]string{"AWS_ENDPOINT_URL": "https://s3.eu-west-1.amazonaws.com"}, "sts.eu-west-1.amazonaws.com"},
	} {
		t.Run(name, func(t *testing.T) {
			useConfig(t, c.config)
			for k, v := range c.env {
				t.Setenv(k, v)
			}
			var hosts []string
			cfg, err := loadAWS(t.Context(), config.WithHTTPClient(smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
				hosts = append(hosts, r.URL.Host)
				return nil, &net.DNSError{Err: "no such host", Name: r.URL.Hostname(), IsNotFound: true}
			})))
			if err != nil {
				t.Fatal(err)
			}
			cfg.Region = "eu-west-1" // for S3 alone
			_, err = front.Unseal(s3store.New(s3.NewFromConfig(cfg), "bucket", nil)).Head(t.Context(), "k", engine.HeadOptions{})
			if !slices.Equal(slices.Compact(hosts), []string{c.host}) {
				t.Errorf("asked %v, want %s", hosts, c.host)
			}
			if reason, _ := engine.Explain(err); reason != "not-sent" || errors.Is(err, engine.ErrDenied) || !strings.Contains(err.Error(), "can't be reached") {
				t.Errorf("%s: %v", reason, err)
			}
		})
	}
}

func TestSessionDuration(t *testing.T) {
	for setting, want := range map[string]string{"": "3600", "duration_seconds = 900\n": "900", "duration_seconds = 7200\n": "7200"} {
		useConfig(t, role+setting+keys)
		var got string
		cfg, err := loadAWS(t.Context(), config.WithHTTPClient(smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
			got = r.FormValue("DurationSeconds")
			return &http.Response{StatusCode: http.StatusForbidden, Body: http.NoBody}, nil
		})))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := cfg.Credentials.Retrieve(t.Context()); got != want {
			t.Errorf("%q: asked for %q seconds, want %s: %v", setting, got, want, err)
		}
	}
}

// The error for a role that needs an MFA code says to export its credentials, which then take the role's place.
func TestRoleWithMFA(t *testing.T) {
	useConfig(t, role+"mfa_serial = arn:aws:iam::111122223333:mfa/ada\n"+keys)
	if _, err := loadAWS(t.Context()); err == nil || !strings.Contains(err.Error(), "mfa_serial") || !strings.Contains(err.Error(), "export") {
		t.Errorf("the error is %v", err)
	}
	t.Setenv("AWS_ACCESS_KEY_ID", "session")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	t.Setenv("AWS_SESSION_TOKEN", "token")
	cfg, err := loadAWS(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if c, err := cfg.Credentials.Retrieve(t.Context()); c.AccessKeyID != "session" {
		t.Errorf("the key is %q: %v", c.AccessKeyID, err)
	}
}

// useConfig leaves the test with this configuration file and a Region, and no other AWS settings.
func useConfig(t *testing.T, text string) {
	t.Helper()
	for _, kv := range os.Environ() {
		if k, _, _ := strings.Cut(kv, "="); strings.HasPrefix(k, "AWS_") {
			t.Setenv(k, "")
			os.Unsetenv(k)
		}
	}
	file := fileOf(t, text)
	t.Setenv("AWS_CONFIG_FILE", file)
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", file+".none")
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_REGION", "eu-west-1")
}

func fileOf(t *testing.T, content string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}
