package s3store_test

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/s3store"
)

const (
	notListed = `User: arn:aws:iam::123456789012:user/u is not authorized to perform: s3:ListBucket on resource: "arn:aws:s3:::bucket" because no identity-based policy allows the s3:ListBucket action`
	notGot    = `User: arn:aws:iam::123456789012:user/u is not authorized to perform: s3:GetObject on resource: "arn:aws:s3:::bucket/k" with an explicit deny in a service control policy`
	noDecrypt = `User: arn:aws:iam::123456789012:user/u is not authorized to perform: kms:Decrypt on the resource associated with this ciphertext because no identity-based policy allows the kms:Decrypt action: arn:aws:kms:eu-west-1:123456789012:key/0000-11`
)

// TestHeadNamesItsCause: an answer to HEAD has no body, so its cause is in a header,
// or in the body of the answer to a GET.
func TestHeadNamesItsCause(t *testing.T) {
	for _, c := range []struct {
		name   string
		status int // of the answer to HEAD
		header map[string]string
		// get is the answer to GET, and code and message are in its body.
		get           int
		code, message string

		want  error
		says  string
		cure  string
		asked int // total requests
	}{
		{name: "expired", status: 403, get: 400, code: "ExpiredToken", want: engine.ErrNotSent, says: "the session for the credentials", cure: "renew", asked: 2},
		{name: "expired 400", status: 400, get: 400, code: "ExpiredToken", want: engine.ErrNotSent, says: "has expired", cure: "renew", asked: 2},
		{name: "bad token", status: 400, get: 400, code: "InvalidToken", want: engine.ErrDenied, says: "session token", cure: "one store", asked: 2},
		{name: "unknown key", status: 403, get: 403, code: "InvalidAccessKeyId", want: engine.ErrDenied, says: "does not know the access key", cure: "check", asked: 2},
		{name: "wrong secret", status: 403, get: 403, code: "SignatureDoesNotMatch", want: engine.ErrDenied, says: "the secret key", cure: "check", asked: 2},
		{
			name: "clock", status: 403, header: map[string]string{"Date": time.Now().Add(-2 * time.Hour).UTC().Format(http.TimeFormat)},
			want: engine.ErrNotSent, says: "it is ahead of the store's", cure: "NTP", asked: 1,
		},
		{name: "not listed", status: 403, get: 403, code: "AccessDenied", message: notListed, want: engine.ErrDenied, says: "s3:ListBucket is not allowed (no identity-based policy allows)", asked: 2},
		{name: "explicit deny", status: 403, get: 403, code: "AccessDenied", message: notGot, want: engine.ErrDenied, says: "s3:GetObject is denied explicitly by a service control policy", cure: "explicit deny", asked: 2},
		{name: "KMS", status: 403, get: 403, code: "AccessDenied", message: noDecrypt, want: engine.ErrDenied, says: "kms:Decrypt is not allowed on the encryption key arn:aws:kms:eu-west-1:123456789012:key/0000-11", cure: "allow kms:Decrypt", asked: 2},
		{name: "SSE-C", status: 400, get: 400, code: "InvalidRequest", message: "The object was stored using a form of Server Side Encryption. The correct parameters must be provided to retrieve the object.", want: engine.ErrRejected, says: "SSE-C", cure: "another key", asked: 2},
		{name: "region 301", status: 301, header: map[string]string{"x-amz-bucket-region": "eu-west-3"}, want: engine.ErrRejected, says: "in region eu-west-3, and the request was signed for us-east-1", cure: "Region (eu-west-3)", asked: 1},
		{name: "region 400", status: 400, header: map[string]string{"x-amz-bucket-region": "eu-west-3"}, want: engine.ErrRejected, says: "in region eu-west-3", cure: "Region (eu-west-3)", asked: 1},
		{name: "region 403", status: 403, header: map[string]string{"x-amz-bucket-region": "eu-west-3"}, want: engine.ErrRejected, says: "in region eu-west-3", cure: "Region (eu-west-3)", asked: 1},
		{name: "region in the body", status: 400, get: 400, code: "AuthorizationHeaderMalformed", message: "The authorization header is malformed; the region 'us-east-1' is wrong; expecting 'eu-west-3'", want: engine.ErrRejected, says: "in region eu-west-3", cure: "Region (eu-west-3)", asked: 2},
		{name: "right region", status: 403, header: map[string]string{"x-amz-bucket-region": "us-east-1"}, get: 403, code: "InvalidAccessKeyId", want: engine.ErrDenied, says: "does not know the access key", cure: "check", asked: 2},

		// If the two answers disagree, the answer to HEAD wins.
		{name: "no words", status: 403, get: 403, code: "AccessDenied", message: "Access Denied", want: engine.ErrDenied, says: "without s3:ListBucket", asked: 2},
		{name: "allowed", status: 403, get: 206, want: engine.ErrDenied, says: "s3:GetObject", asked: 2},
		{name: "absent", status: 403, get: 404, code: "NoSuchKey", want: engine.ErrDenied, says: "s3:GetObject", asked: 2},
		{name: "broken", status: 403, get: 500, code: "InternalError", want: engine.ErrDenied, says: "s3:GetObject", asked: 2},

		// There is nothing to find out.
		{name: "not found", status: 404, want: engine.ErrNotFound, asked: 1},
		{name: "slow", status: 503, want: nil, asked: 1},
	} {
		for _, sdk := range sdks {
			t.Run(sdk.name+"/"+c.name, func(t *testing.T) {
				r := serve(t, func(w http.ResponseWriter, req *http.Request) {
					for k, v := range c.header {
						w.Header().Set(k, v)
					}
					if req.Method == http.MethodHead {
						w.WriteHeader(c.status)
						return
					}
					if got := req.Header.Get("Range"); got != "bytes=0-0" || req.URL.Query().Get("versionId") != "v1" {
						t.Errorf("GET of %q, version %q", got, req.URL.Query().Get("versionId"))
					}
					w.Header().Set("ETag", `"e"`)
					w.Header().Set("Last-Modified", time.Unix(1, 0).UTC().Format(http.TimeFormat))
					xmlError(w, req, c.get, c.code, c.message)
				})
				_, err := sdk.open(client{url: r.URL}, t).Head(t.Context(), "k", engine.HeadOptions{VersionID: "v1"})
				only(t, "head", err, c.want)
				contains(t, err, "head s3://bucket/k", c.says)
				cures(t, err, c.cure)
				if n := len(r.requests()); n != c.asked {
					t.Errorf("%d requests, want %d", n, c.asked)
				}
			})
		}
	}
}

// TestCauses checks the cause that is reported for each answer to a write.
func TestCauses(t *testing.T) {
	for _, c := range []struct {
		status        int
		code, message string
		want          error
		says, cure    string
	}{
		{403, "InvalidObjectState", "The operation is not valid for the object's storage class", engine.ErrRejected, "archived", "restore s3://bucket/k (RestoreObject)"},
		{403, "AccountProblem", "x", engine.ErrDenied, "the account", "support"},
		{403, "AllAccessDisabled", "All access to this object has been disabled", engine.ErrDenied, "disabled all access", "support"},
		{403, "NotSignedUp", "x", engine.ErrDenied, "not signed up", "get-caller-identity"},
		{403, "AccessDenied", noDecrypt, engine.ErrDenied, "kms:Decrypt is not allowed on the encryption key arn:aws:kms:eu-west-1:123456789012:key/0000-11", "allow kms:Decrypt"},
		{400, "KMS.DisabledException", "arn:aws:kms:eu-west-1:123456789012:key/0000-11 is disabled.", engine.ErrRejected, "the encryption key arn:aws:kms:eu-west-1:123456789012:key/0000-11 can't be used: arn", "the key arn:aws:kms:eu-west-1:123456789012:key/0000-11"},
		{400, "KMS.NotFoundException", "Invalid keyId x", engine.ErrRejected, "can't be used: Invalid keyId x", "encrypt with another key"},
		{400, "KMS.KMSInvalidStateException", "x is pending deletion.", engine.ErrRejected, "pending deletion", "DescribeKey"},
		{403, "AccessDenied", notGot, engine.ErrDenied, "denied explicitly by a service control policy", "explicit deny"},
		{403, "AccessDenied", strings.Replace(notGot, "a service control policy", "a permissions boundary", 1), engine.ErrDenied, "by a permissions boundary", "explicit deny"},
		{403, "AccessDenied", strings.Replace(notGot, "a service control policy", "a VPC endpoint policy", 1), engine.ErrDenied, "by a VPC endpoint policy", "explicit deny"},
		{403, "AccessDenied", strings.ReplaceAll(notListed, "s3:ListBucket", "s3:PutObject"), engine.ErrDenied, "s3:PutObject is not allowed (no identity-based policy allows)", "a bucket policy requires"},
		{403, "AccessDenied", "Access Denied because object protected by object lock.", engine.ErrDenied, "Object Lock", "retention"},
		{403, "AccessDenied", "Access Denied", engine.ErrDenied, "s3:PutObject is not allowed, or s3:GetObject", "that a bucket policy requires"},
		{403, "InvalidAccessKeyId", "x", engine.ErrDenied, "does not know the access key", "check"},
		{403, "RequestTimeTooSkewed", "x", engine.ErrNotSent, "the clock of this machine is wrong", "NTP"},
		{400, "ThrottlingException", "Rate exceeded", engine.ErrNotSent, "", ""},
		{500, "InvalidAccessKeyId", "x", nil, "", ""}, // a code alone proves nothing
	} {
		for _, sdk := range sdks {
			t.Run(fmt.Sprintf("%s/%d-%s-%.20s", sdk.name, c.status, c.code, c.message), func(t *testing.T) {
				r := serve(t, func(w http.ResponseWriter, req *http.Request) { xmlError(w, req, c.status, c.code, c.message) })
				err := create(t.Context(), sdk.open(client{url: r.URL}, t))
				only(t, "put", err, c.want)
				contains(t, err, c.says)
				cures(t, err, c.cure)
				r.one(t)
			})
		}
	}
}

// TestSourceOfTheKey: where a key came from is part of the cure.
func TestSourceOfTheKey(t *testing.T) {
	r := serve(t, func(w http.ResponseWriter, req *http.Request) { xmlError(w, req, 403, "ExpiredToken", "x") })
	for source, cure := range map[string]string{
		"EnvConfigCredentials":               "AWS_SESSION_TOKEN in the environment",
		"SharedConfigCredentials: /h/config": "renew the credentials, which come from a profile in /h/config",
		"SSOProvider":                        "aws sso login",
		"AssumeRoleProvider":                 "the role is assumed with",
		"EC2RoleProvider":                    "metadata service",
		"SomebodysOwn":                       "renew the credentials",
	} {
		err := create(t.Context(), client{url: r.URL, source: source}.aws(t))
		only(t, source, err, engine.ErrNotSent)
		cures(t, err, cure)
	}
}

// TestPolicyAgainstQueries: a harmless request determines whether a policy objects to the
// signature's location. It is never guessed.
func TestPolicyAgainstQueries(t *testing.T) {
	const own = "a policy refuses signatures in the query, which"
	for _, c := range []struct {
		name          string
		header, query int // the status of HEAD, by signature location
		own           bool
		heads         int
	}{
		{"policy", 200, 403, true, 2},
		{"policy, no object", 404, 403, true, 2},
		{"writes alone", 200, 200, false, 2},
		{"nothing allowed", 403, 403, false, 1},
		{"slow", 503, 403, false, 1},
	} {
		for _, sdk := range sdks {
			for _, w := range limitedWrites {
				t.Run(sdk.name+"/"+w.name+"/"+c.name, func(t *testing.T) {
					heads := 0
					r := serve(t, func(w http.ResponseWriter, req *http.Request) {
						if req.Method != http.MethodHead {
							xmlError(w, req, 403, "AccessDenied", "Access Denied")
							return
						}
						heads++
						w.Header().Set("ETag", `"e"`)
						w.Header().Set("Last-Modified", time.Unix(1, 0).UTC().Format(http.TimeFormat))
						if req.URL.Query().Has("X-Amz-Signature") {
							w.WriteHeader(c.query)
						} else {
							w.WriteHeader(c.header)
						}
					})
					s := sdk.open(client{url: r.URL}, t)
					_, err := w.write(t.Context(), s, engine.Limit{From: time.Now().Add(-10 * time.Second).Truncate(time.Second), For: time.Minute})
					only(t, "limited", err, engine.ErrDenied)
					if got := strings.Contains(err.Error(), own); got != c.own {
						t.Errorf("says so: %t, want %t: %v", got, c.own, err)
					}
					if c.own {
						cures(t, err, "REST-QUERY-STRING")
					} else {
						contains(t, err, "or a policy refuses signatures in the query")
					}
					if heads != c.heads {
						t.Errorf("%d HEADs, want %d", heads, c.heads)
					}
				})
			}
		}
	}
}

// For a client without a region, the SDK reports an invalid region.
func TestNoRegion(t *testing.T) {
	for region, says := range map[string]string{
		"":        "s3://bucket/k: not sent: invalid argument: the client has no region: it takes one from s3.Options, or from AWS_REGION",
		"eu west": "check the region, the credentials and the endpoint",
	} {
		store := s3store.NewAWSAdapter(s3.New(s3.Options{Region: region, Credentials: credentials.NewStaticCredentialsProvider("k", "s", "")}), "bucket", nil)
		_, head := store.Head(t.Context(), "k", engine.HeadOptions{})
		_, stat := engine.New(store, nil).Stat(t.Context(), "k")
		for _, err := range []error{head, stat} {
			if !errors.Is(err, engine.ErrNotSent) || !strings.Contains(err.Error(), says) {
				t.Errorf("%q: %v", region, err)
			}
		}
	}
}
