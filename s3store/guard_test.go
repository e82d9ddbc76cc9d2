package s3store_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyendpoints "github.com/aws/smithy-go/endpoints"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/s3store"
)

func profileOf(t *testing.T, endpoint string, pass bool) string {
	t.Helper()
	id, err := engine.NewWriteID(strings.NewReader("0123456789abcdef"))
	if err != nil {
		t.Fatal(err)
	}
	text, err := engine.Profile{Endpoint: endpoint, Bucket: "bucket", Pass: pass, LimitedWrites: pass, Probe: 1, WriteID: id}.MarshalText()
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// A store other than AWS is written to only if its saved store test passed.
func TestGuardGoesByTheProof(t *testing.T) {
	for _, sdk := range sdks {
		for _, saved := range []string{"passed", "failed", "elsewhere", "none"} {
			t.Run(sdk.name+"/"+saved, func(t *testing.T) {
				t.Parallel()
				var checked soundStore
				server := serve(t, func(w http.ResponseWriter, r *http.Request) {
					switch {
					case strings.HasPrefix(r.URL.Path, "/bucket/team/.s3fence/staging/check/"):
						checked.ServeHTTP(w, r)
					case r.Method == http.MethodPut:
						w.Header().Set("ETag", `"e"`)
					case r.URL.Path != "/bucket/team/.s3fence/profile.json" || saved == "none":
						xmlError(w, r, http.StatusNotFound, "NoSuchKey", "")
					case saved == "elsewhere":
						objectAnswer(profileOf(t, "other:9000", true), nil)(w, r)
					default:
						objectAnswer(profileOf(t, r.Host, saved == "passed"), nil)(w, r)
					}
				})
				s := sdk.open(client{url: server.URL, retries: 1}, t)
				o := inScope(t, s, engine.Options{})
				iss, _ := o.Issuer(t.Context(), "s")
				g := s3store.Guarded(front.Seal(s), &guard.Options{Root: "team", RootStore: front.Seal(o.RootStore), Issuer: iss})
				_, err := g.Put(t.Context(), testToken(t), "k", engine.Bytes(nil), nil)
				wrote := false
				for _, r := range server.requests() {
					wrote = wrote || r.Method == http.MethodPut
				}
				if ok := saved == "passed"; wrote != ok || ok && err != nil || !ok && !errors.Is(err, engine.ErrStoreUnsafe) {
					t.Errorf("wrote: %t: %v", wrote, err)
				}
			})
		}
	}
}

type resolvesTo string

func (to resolvesTo) ResolveEndpoint(context.Context, s3.EndpointParameters) (smithyendpoints.Endpoint, error) {
	u, err := url.Parse(string(to))
	return smithyendpoints.Endpoint{URI: *u}, err
}

// However a client is given its endpoint, only AWS counts as AWS. Nothing is sent to find out.
func TestProfileKnowsTheEndpoint(t *testing.T) {
	roots := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/roots/team/bucket/.s3fence/profile.json" {
			t.Errorf("read %s", r.URL.Path)
		}
		objectAnswer(profileOf(t, "store.invalid:9000", true), nil)(w, r)
	})
	rootStore := s3store.NewAWSAdapter(s3.New(s3.Options{Region: "r", BaseEndpoint: &roots.URL, UsePathStyle: true}), "roots", nil)
	for name, c := range map[string]struct {
		s3.Options
		want string
	}{
		"none":              {s3.Options{}, "aws"},
		"S3's own":          {s3.Options{BaseEndpoint: aws.String("https://s3.eu-west-1.amazonaws.com")}, "aws"},
		"resolver for AWS":  {s3.Options{EndpointResolverV2: resolvesTo("https://bucket.s3.eu-west-1.amazonaws.com")}, "aws"},
		"base":              {s3.Options{BaseEndpoint: aws.String("http://Store.invalid:9000")}, "store.invalid:9000"},
		"resolver, by path": {s3.Options{EndpointResolverV2: resolvesTo("http://store.invalid:9000/bucket")}, "store.invalid:9000"},
		"resolver, by host": {s3.Options{EndpointResolverV2: resolvesTo("http://bucket.store.invalid:9000")}, "store.invalid:9000"},
		"older resolver":    {s3.Options{EndpointResolver: s3.EndpointResolverFromURL("http://store.invalid:9000")}, "store.invalid:9000"}, //nolint:staticcheck // still in use
	} {
		c.Region = "eu-west-1"
		var checked soundStore
		c.HTTPClient = smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
			if c.want != "aws" && isCheck(r) {
				w := httptest.NewRecorder()
				checked.ServeHTTP(w, r)
				return w.Result(), nil
			}
			t.Errorf("%s: sent %s", name, r.URL)
			return nil, errors.ErrUnsupported
		})
		store := s3store.NewAWSAdapter(s3.New(c.Options), "bucket", nil)
		if got := store.OnAWS(t.Context()); got != (c.want == "aws") {
			t.Errorf("%s: OnAWS is %v", name, got)
		}
		p, err := store.Profile(rootStore, "team", nil)(t.Context())
		if err != nil || p.Endpoint != c.want {
			t.Errorf("%s: %q, %v", name, p.Endpoint, err)
		}
	}
}
