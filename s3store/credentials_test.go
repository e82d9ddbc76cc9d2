package s3store_test

import (
	"crypto/sha1"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/ec2rolecreds"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/minio/minio-go/v7"
	miniocreds "github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/vouched"
	"github.com/s3fence/s3fence/s3store"
)

// A source describes a credential source for this test.
type source struct {
	name string
	// config is what the AWS configuration file says.
	config string
	// In env, URL is replaced by the test server's URL.
	env  map[string]string
	good http.HandlerFunc
	// throttled sends the source's throttling response.
	throttled http.HandlerFunc
	// itself reports whether the SDK retries the source on its own.
	itself bool
	// says is how an error names it.
	says string
}

const (
	someStart = "https://example.invalid/start"
	later     = "2099-01-01T00:00:00Z"
)

var awsSources = []source{
	{
		name: "container", env: map[string]string{"AWS_CONTAINER_CREDENTIALS_FULL_URI": "URL/creds"},
		good: func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"AccessKeyId":"AKIATEST","SecretAccessKey":%q,"Token":"t","Expiration":%q}`, secret, later)
		},
		says: "the container's credentials endpoint",
	},
	{
		name: "instance", env: map[string]string{"AWS_EC2_METADATA_SERVICE_ENDPOINT": "URL", "AWS_EC2_METADATA_DISABLED": "false"},
		good: func(w http.ResponseWriter, r *http.Request) {
			switch {
			case strings.HasSuffix(r.URL.Path, "/api/token"):
				w.Header().Set("x-aws-ec2-metadata-token-ttl-seconds", "60")
				fmt.Fprint(w, "token")
			case strings.HasSuffix(r.URL.Path, "/security-credentials/"):
				fmt.Fprint(w, "role")
			default:
				fmt.Fprintf(w, `{"Code":"Success","AccessKeyId":"AKIATEST","SecretAccessKey":%q,"Token":"t","Expiration":%q}`, secret, later)
			}
		},
		itself: true, says: "the instance's role",
	},
	{
		name:   "role",
		config: "[default]\nrole_arn=arn:aws:iam::123456789012:role/r\nsource_profile=base\n[profile base]\naws_access_key_id=AKIATEST\naws_secret_access_key=" + secret + "\n",
		env:    map[string]string{"AWS_ENDPOINT_URL_STS": "URL"},
		good: func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `<AssumeRoleResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleResult><Credentials>`+
				`<AccessKeyId>AKIATEST</AccessKeyId><SecretAccessKey>%s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>%s</Expiration>`+
				`</Credentials></AssumeRoleResult></AssumeRoleResponse>`, secret, later)
		},
		throttled: func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprint(w, `<ErrorResponse><Error><Code>Throttling</Code><Message>Rate exceeded</Message></Error></ErrorResponse>`)
		},
		says: "a role assumed through STS",
	},
	{
		name:   "single sign-on",
		config: "[default]\nsso_account_id=123456789012\nsso_role_name=r\nsso_region=us-east-1\nsso_start_url=" + someStart + "\n",
		env:    map[string]string{"AWS_ENDPOINT_URL_SSO": "URL"},
		good: func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"roleCredentials":{"accessKeyId":"AKIATEST","secretAccessKey":%q,"sessionToken":"t","expiration":4070908800000}}`, secret)
		},
		throttled: func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("X-Amzn-Errortype", "TooManyRequestsException")
			w.WriteHeader(http.StatusTooManyRequests)
			fmt.Fprint(w, `{"message":"Rate exceeded"}`)
		},
		says: "IAM Identity Center",
	},
}

// ssoFile is where the single sign-on token is kept under home.
func ssoFile(t *testing.T, home string) string {
	t.Helper()
	sum := sha1.Sum([]byte(someStart))
	name := filepath.Join(home, ".aws", "sso", "cache", hex.EncodeToString(sum[:])+".json")
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		t.Fatal(err)
	}
	return name
}

func write(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

const ssoToken = `{"accessToken":"a","expiresAt":"` + later + `"}`

// set makes src the only source, and returns its home folder.
func (src source) set(t *testing.T, url string) (home string) {
	t.Helper()
	home = t.TempDir()
	write(t, filepath.Join(home, "config"), src.config)
	write(t, ssoFile(t, home), ssoToken)
	for k, v := range map[string]string{
		"HOME": home, "USERPROFILE": home, "AWS_CONFIG_FILE": filepath.Join(home, "config"), "AWS_SHARED_CREDENTIALS_FILE": filepath.Join(home, "none"),
		"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": "", "AWS_SESSION_TOKEN": "", "AWS_PROFILE": "", "AWS_WEB_IDENTITY_TOKEN_FILE": "",
		"AWS_EC2_METADATA_DISABLED": "true", "AWS_REGION": "us-east-1",
	} {
		t.Setenv(k, v)
	}
	for k, v := range src.env {
		t.Setenv(k, strings.Replace(v, "URL", url, 1))
	}
	return home
}

// store returns a store whose credentials come from the environment.
func (src source) store(t *testing.T, url string) engine.Store {
	t.Helper()
	// The SDK's own client gives the metadata service half a second for each answer.
	longTimeout := func(o *ec2rolecreds.Options) {
		o.Client = imds.New(imds.Options{HTTPClient: &http.Client{Transport: new(http.Transport)}, DisableDefaultTimeout: true})
	}
	cfg, err := config.LoadDefaultConfig(t.Context(), config.WithRetryMaxAttempts(1), config.WithEC2RoleCredentialOptions(longTimeout))
	if err != nil {
		t.Fatal(err)
	}
	return s3store.NewAWSAdapter(s3.NewFromConfig(cfg, func(o *s3.Options) { o.BaseEndpoint, o.UsePathStyle = aws.String(url), true }), "bucket", nil)
}

// quick returns a guard that retries immediately.
func quick(s engine.Store, attempts int) *engine.Guard {
	return vouched.Guard(s, &engine.Options{MaxAttempts: attempts, Backoff: func(int) time.Duration { return time.Millisecond }})
}

// accepting accepts every write, and has no object.
func accepting(t *testing.T) *recorder {
	return serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPut {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		w.Header().Set("ETag", `"e"`)
	})
}

// TestSourcePasses: a credential source with a transient failure is retried, within
// bounds, before anything is sent.
func TestSourcePasses(t *testing.T) {
	for _, src := range awsSources {
		for what, fail := range map[string]http.HandlerFunc{
			"500":       func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) },
			"throttled": src.throttled,
		} {
			if fail == nil {
				continue // it never says so
			}
			t.Run(src.name+"/"+what, func(t *testing.T) {
				var down atomic.Bool
				down.Store(true)
				var asked atomic.Int32
				server := serve(t, func(w http.ResponseWriter, r *http.Request) {
					if n := asked.Add(1); down.Load() && (!src.itself || n < 3) {
						fail(w, r)
						return
					}
					src.good(w, r)
				})
				src.set(t, server.URL)
				store := accepting(t)
				s := src.store(t, store.URL)
				if !src.itself {
					_, err := scopedGuard(t, s, quick(s, 2).Options()).Put(t.Context(), testToken(t), "k", engine.Bytes(nil), nil)
					only(t, "put", err, engine.ErrNotSent)
					contains(t, err, "could not be fetched from their source, "+src.says)
					if n := len(store.requests()); n != 0 {
						t.Errorf("%d requests reached the store", n)
					}
				}
				// The source recovers during the write.
				g := scopedGuard(t, s, engine.Options{MaxAttempts: 3, Backoff: func(int) time.Duration {
					down.Store(false)
					return time.Millisecond
				}})
				if res, err := g.Put(t.Context(), testToken(t), "k", engine.Bytes(nil), nil); err != nil || res.Outcome != engine.Created {
					t.Errorf("%+v, %v", res, err)
				}
			})
		}
	}
}

// TestSourceFileIsRewritten: a token file is briefly incomplete while it is renewed.
func TestSourceFileIsRewritten(t *testing.T) {
	sso := awsSources[len(awsSources)-1]
	for _, half := range []string{"", ssoToken[:20]} {
		server := serve(t, sso.good)
		file := ssoFile(t, sso.set(t, server.URL))
		write(t, file, half)
		store := accepting(t)
		g := scopedGuard(t, sso.store(t, store.URL), engine.Options{MaxAttempts: 3, Backoff: func(int) time.Duration {
			write(t, file, ssoToken)
			return time.Millisecond
		}})
		if _, err := g.Put(t.Context(), testToken(t), "k", engine.Bytes(nil), nil); err != nil {
			t.Errorf("%q: %v", half, err)
		}
	}
}

// TestSourceIsFinal: a permanent failure is not retried.
func TestSourceIsFinal(t *testing.T) {
	refuse := func(status int, body string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("X-Amzn-Errortype", "UnauthorizedException")
			w.WriteHeader(status)
			fmt.Fprint(w, body)
		}
	}
	for _, c := range []struct {
		name   string
		source int
		answer http.HandlerFunc
		file   string // for single sign-on
		config string
		says   string
		cure   string
	}{
		{"container", 0, refuse(403, `{"code":"AccessDenied","message":"no"}`), ssoToken, "", "the container's", "AWS_CONTAINER_CREDENTIALS_FULL_URI"},
		{"no role", 1, refuse(404, ""), ssoToken, "", "the instance's role", "metadata service"},
		{"role", 2, refuse(403, `<ErrorResponse><Error><Code>AccessDenied</Code><Message>no</Message></Error></ErrorResponse>`), ssoToken, "", "a role assumed", "the role is assumed with"},
		{"signed out", 3, refuse(401, `{"message":"no"}`), ssoToken, "", "IAM Identity Center", "aws sso login"},
		{"session over", 3, refuse(401, ""), strings.Replace(ssoToken, "2099", "2019", 1), "", "IAM Identity Center", "aws sso login"},
		{"process", 0, refuse(500, ""), ssoToken, "[default]\ncredential_process=false\n", "a credential_process", "credential_process"},
	} {
		t.Run(c.name, func(t *testing.T) {
			src := awsSources[c.source]
			if c.config != "" {
				src.config, src.env = c.config, nil
			}
			server := serve(t, c.answer)
			write(t, ssoFile(t, src.set(t, server.URL)), c.file)
			store := accepting(t)
			waits, err := tried(t.Context(), src.store(t, store.URL))
			if !errors.Is(err, engine.ErrDenied) || !errors.Is(err, engine.ErrNotSent) {
				t.Errorf("%v", err)
			}
			contains(t, err, c.says)
			cures(t, err, c.cure)
			if waits > 0 || len(store.requests()) > 0 {
				t.Errorf("%d waits, %d requests to the store", waits, len(store.requests()))
			}
		})
	}
}

// TestNoSource: a machine outside of a cloud has no metadata service.
func TestNoSource(t *testing.T) {
	src := source{env: map[string]string{"AWS_EC2_METADATA_DISABLED": "false", "AWS_EC2_METADATA_SERVICE_ENDPOINT": "URL"}}
	src.set(t, refusing)
	store := accepting(t)
	waits, err := tried(t.Context(), src.store(t, store.URL))
	if !errors.Is(err, engine.ErrDenied) || !errors.Is(err, engine.ErrNotSent) || waits > 0 {
		t.Errorf("%d waits: %v", waits, err)
	}
	contains(t, err, "no credentials were found")
	cures(t, err, "provide AWS credentials")
}

// TestMinIOSource is TestSourcePasses and TestSourceIsFinal for minio-go's own sources.
func TestMinIOSource(t *testing.T) {
	for status, final := range map[int]bool{500: false, 503: false, 429: false, 403: true, 404: true} {
		t.Run(fmt.Sprint(status), func(t *testing.T) {
			awsSources[0].set(t, "")
			t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", "")
			var down atomic.Bool
			down.Store(true)
			server := serve(t, func(w http.ResponseWriter, _ *http.Request) {
				if down.Load() {
					w.WriteHeader(status)
					return
				}
				fmt.Fprintf(w, `{"AccessKeyId":"AKIATEST","SecretAccessKey":%q,"Token":"t","Expiration":%q,"Code":"Success"}`, secret, later)
			})
			t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", server.URL)
			store := accepting(t)
			m, err := minio.New(strings.TrimPrefix(store.URL, "http://"), &minio.Options{
				Creds: miniocreds.NewIAM(""), Region: "us-east-1", MaxRetries: 1, Transport: s3store.LimitTransport(nil),
			})
			if err != nil {
				t.Fatal(err)
			}
			var waits atomic.Int32
			g := scopedGuard(t, s3store.NewMinIOAdapter(m, "bucket", nil), engine.Options{MaxAttempts: 3, Backoff: func(int) time.Duration {
				waits.Add(1)
				down.Store(false)
				return time.Millisecond
			}})
			_, err = g.Put(t.Context(), testToken(t), "k", engine.Bytes(nil), nil)
			switch {
			case final && (!errors.Is(err, engine.ErrDenied) || !errors.Is(err, engine.ErrNotSent) || waits.Load() > 0):
				t.Errorf("%d waits: %v", waits.Load(), err)
			case !final && (err != nil || waits.Load() == 0):
				t.Errorf("%d waits: %v", waits.Load(), err)
			}
		})
	}
}
