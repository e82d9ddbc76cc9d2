package s3store_test

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

// An authorizing transport adds an Authorization header to a copy of each request.
type authorizing struct {
	next  http.RoundTripper
	value string
}

func (a authorizing) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", a.value)
	return a.next.RoundTrip(r)
}

// Without an earlier request, only the response to the write can show the cause.
func TestWriteThatWasSignedAgain(t *testing.T) {
	const signature = "AWS4-HMAC-SHA256 Credential=other/00010101/us-east-1/s3/aws4_request"
	skewed := reply{status: 403, code: "RequestTimeTooSkewed"}
	writes := map[string]func(context.Context, client) error{
		"aws":      func(ctx context.Context, c client) error { return putWithin(ctx, c.aws(t)) },
		"minio-go": func(ctx context.Context, c client) error { return putWithin(ctx, c.minio(t)) },
		"a change": func(ctx context.Context, c client) error {
			_, err := c.forwarder().Within(retag(t).WithContext(ctx), longAgo)
			return err
		},
	}
	for name, c := range map[string]struct {
		authorization string
		reply         reply
		want          error
		named         bool
	}{
		"without a date":    {signature, skewed, engine.ErrDenied, true},
		"two signatures":    {signature, reply{status: 400, code: "InvalidArgument", message: "Only one auth mechanism allowed"}, engine.ErrRejected, true},
		"a wrong signature": {signature, reply{status: 403, code: "SignatureDoesNotMatch"}, engine.ErrDenied, true},
		"another rejection": {signature, reply{status: 400, code: "InvalidArgument", message: "Invalid storage class"}, engine.ErrRejected, false},
		"a proxy's login":   {"Basic YTpi", skewed, engine.ErrExpired, false},
	} {
		for sdk, write := range writes {
			err := write(t.Context(), client{url: secureURL, transport: authorizing{script(c.reply), c.authorization}})
			named := err != nil && strings.Contains(err.Error(), "signs requests again")
			if !errors.Is(err, c.want) || named != c.named {
				t.Errorf("%s, %s: %v", name, sdk, err)
			}
		}
	}
}

// A resigning transport signs each request again, within the same second and so with an equal signature.
type resigning struct {
	next http.RoundTripper
	// skips is the documented fix. hides makes the response name the original request.
	skips, hides bool
}

func (s resigning) RoundTrip(r *http.Request) (*http.Response, error) {
	if s.skips && r.URL.Query().Has("X-Amz-Signature") {
		return s.next.RoundTrip(r)
	}
	signed := r.Clone(r.Context())
	signed.Header.Set("Authorization", strings.Clone(cmp.Or(r.Header.Get("Authorization"), "AWS4-HMAC-SHA256 Credential=again")))
	resp, err := s.next.RoundTrip(signed)
	if err == nil && s.hides {
		resp.Request = r
	}
	return resp, err
}

func TestTransportThatSignsAgainIsRefusedBeforeAnyWrite(t *testing.T) {
	writes := map[string]func(engine.Store) error{
		"PUT": func(s engine.Store) error { return putWithin(t.Context(), s) },
		"POST": func(s engine.Store) error {
			_, err := limitedWrites[1].write(t.Context(), s, longAgo)
			return err
		},
		"DELETE": func(s engine.Store) error {
			_, err := s.DeleteWithin(t.Context(), "k", engine.DeleteRequest{Limit: longAgo})
			return err
		},
	}
	plain := new(http.Transport)
	defer plain.CloseIdleConnections()
	for name, c := range map[string]struct {
		transport http.RoundTripper
		want      string // W is the write
	}{
		"an ordinary transport": {plain, "HEAD W W"},
		"it signs again":        {resigning{next: plain}, "HEAD HEAD"},
		"it hides that":         {resigning{next: plain, hides: true}, "HEAD HEAD"},
		"it skips time limits":  {resigning{next: plain, skips: true}, "HEAD HEAD W W"},
	} {
		for _, sdk := range sdks {
			for method, write := range writes {
				store := serve(t, func(w http.ResponseWriter, r *http.Request) {
					if r.Method == http.MethodDelete {
						w.WriteHeader(http.StatusNoContent)
						return
					}
					objectAnswer(limitedWrites[1].answer, nil)(w, r)
				})
				s := sdk.open(client{url: store.URL, transport: c.transport}, t)
				if _, err := s.Head(t.Context(), "k", engine.HeadOptions{}); err != nil {
					t.Fatal(err)
				}
				for range 2 {
					switch err := write(s); {
					case !strings.Contains(c.want, "W"):
						only(t, name+", "+sdk.name, err, engine.ErrUnsupported)
						contains(t, err, "signs requests again", "X-Amz-Signature")
					case err != nil:
						t.Errorf("%s, %s: %v", name, sdk.name, err)
					}
				}
				var sent []string
				for _, r := range store.requests() {
					sent = append(sent, strings.ReplaceAll(r.Method, method, "W"))
				}
				if got := strings.Join(sent, " "); got != c.want {
					t.Errorf("%s, %s, %s: sent %s, want %s", name, sdk.name, method, got, c.want)
				}
			}
		}
	}
}

func TestChangeThroughATransportThatSignsAgain(t *testing.T) {
	store := script(stored)
	f := client{url: secureURL, transport: resigning{next: store}}.forwarder()
	read, _ := http.NewRequestWithContext(t.Context(), http.MethodHead, "/k", nil)
	if _, err := f.RoundTrip(read); err != nil {
		t.Fatal(err)
	}
	_, err := f.Within(retag(t), longAgo)
	if only(t, "the change", err, engine.ErrUnsupported); store.methods() != "HEAD HEAD" {
		t.Errorf("sent %s", store.methods())
	}
}
