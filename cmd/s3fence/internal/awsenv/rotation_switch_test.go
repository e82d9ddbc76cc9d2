//go:build unix

package awsenv

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/config"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/engine"
)

// signed returns a request to S3 that is signed with the present keys.
func (a *agent) signed(method string, body io.Reader) *http.Request {
	a.t.Helper()
	r, err := http.NewRequestWithContext(a.t.Context(), method, "http://127.0.0.1:1/bucket/key", body)
	if err != nil {
		a.t.Fatal(err)
	}
	creds, err := a.Retrieve(a.t.Context())
	if err == nil {
		r.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
		err = v4.NewSigner().SignHTTP(a.t.Context(), creds, r, "UNSIGNED-PAYLOAD", "s3", "eu-west-3", time.Now())
	}
	if err != nil {
		a.t.Fatal(err)
	}
	return r
}

// send sends r to a store that answers 403 to the denied keys, and returns the keys and bodies that it got.
func (a *agent) send(r *http.Request, denied string) (got string, status int, err error) {
	store := smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
		access := signedBy.FindStringSubmatch(r.Header.Get("Authorization"))[1]
		got += access + r.Header.Get("X-Amz-Security-Token")
		if r.Body != nil {
			body, _ := io.ReadAll(r.Body)
			got += string(body)
		}
		got += ";"
		if strings.Contains(denied, access) {
			return &http.Response{StatusCode: http.StatusForbidden, Body: http.NoBody}, nil
		}
		return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
	})
	resp, err := a.Client(store).Do(r)
	if err != nil {
		return got, 0, err
	}
	return got, resp.StatusCode, resp.Body.Close()
}

func (a *agent) sends(r *http.Request, denied, want string, wantStatus int) {
	a.t.Helper()
	if got, status, err := a.send(r, denied); got != want || status != wantStatus || err != nil {
		a.t.Errorf("the store got %q, want %q; status %d, want %d: %v", got, want, status, wantStatus, err)
	}
}

func TestDenialOfKeysThatPassChangesNothing(t *testing.T) {
	withAgent(t, "", func(a *agent) {
		a.write("B", "bS")
		a.sends(a.signed(http.MethodHead, nil), "A", "AT;", http.StatusForbidden)
		a.sends(a.signed(http.MethodPut, nil), "A", "AT;", http.StatusForbidden)
		a.uses("A")
	})
}

func TestRefusedRequestIsRepeatedWithNewerKeys(t *testing.T) {
	withAgent(t, "", func(a *agent) {
		a.faults.Store("A", errors.New("expired"))
		a.sends(a.signed(http.MethodHead, nil), "A", "AT;", http.StatusForbidden)

		withBody := a.signed(http.MethodPut, strings.NewReader("tags"))
		stream := a.signed(http.MethodPut, io.LimitReader(strings.NewReader("bytes"), 5))
		a.write("B", "bS")
		a.write("C", "half")
		a.sends(a.signed(http.MethodHead, nil), "A", "AT;B;", http.StatusOK)

		// These were signed before the change.
		a.sends(withBody, "A", "ATtags;Btags;", http.StatusOK)
		if got, _, err := a.send(stream, "A"); got != "ATbytes;" || !errors.Is(err, engine.ErrNotSent) {
			a.t.Errorf("the store got %q: %v", got, err)
		}
	})
}

func TestRepeatedRequestLeavesAcceptEncodingUnsigned(t *testing.T) {
	withAgent(t, "", func(a *agent) {
		a.faults.Store("A", errors.New("expired"))
		r := a.signed(http.MethodHead, nil)
		r.Header.Set("Accept-Encoding", "identity")
		a.write("B", "bS")
		var sent []http.Header
		resp, err := a.Client(smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
			sent = append(sent, r.Header)
			return &http.Response{StatusCode: http.StatusForbidden, Body: http.NoBody}, nil
		})).Do(r)
		if err != nil {
			a.t.Fatal(err)
		}
		defer resp.Body.Close()
		if len(sent) != 2 || sent[1].Get("Accept-Encoding") != "identity" || strings.Contains(sent[1].Get("Authorization"), "accept-encoding") {
			a.t.Errorf("sent %v", sent)
		}
	})
}

func TestOutageIsNoVerdictOnOurKeys(t *testing.T) {
	withAgent(t, "", func(a *agent) {
		a.write("B", "bS")
		a.faults.Store("A", &smithyhttp.RequestSendError{Err: errors.New("reset")})
		a.sends(a.signed(http.MethodHead, nil), "A", "AT;", http.StatusForbidden)
		time.AfterFunc(10*time.Second, func() { a.faults.Store("A", errors.New("expired")) })
		a.sends(a.signed(http.MethodHead, nil), "A", "AT;B;", http.StatusOK)
	})
}

// Our keys expire while the file has those of a person who may only read. Then the agent saves good ones.
func TestKeysThatOnlyReadGiveWay(t *testing.T) {
	withAgent(t, "", func(a *agent) {
		a.write("B", "bS")
		a.expire("A")
		a.write("C", "cS")
		a.sends(a.signed(http.MethodPut, nil), "B", "B;C;", http.StatusOK)

		a.sends(a.signed(http.MethodPut, nil), "", "C;", http.StatusOK)
		a.write("D", "dS")
		a.sends(a.signed(http.MethodPut, nil), "C", "C;", http.StatusForbidden)
	})
}

// The agent saves good keys, and then people sign in who may only read. Then our keys expire.
func TestKeysThatOnlyReadGiveWayToOlderOnes(t *testing.T) {
	for _, method := range []string{http.MethodPut, http.MethodPost, http.MethodDelete} {
		withAgent(t, "", func(a *agent) {
			a.write("B", "bS")
			a.write("C", "cS")
			a.write("D", "dS")
			a.faults.Store("A", errors.New("expired"))
			late := a.signed(method, nil)
			a.sends(a.signed(http.MethodHead, nil), "A", "AT;D;", http.StatusOK)
			a.sends(a.signed(method, nil), "ACD", "D;C;B;", http.StatusOK)
			a.sends(late, "ACD", "AT;B;", http.StatusOK)
		})
	}
}

func TestWriteThatAllKeysAreDeniedIsTriedOnceWithEach(t *testing.T) {
	withAgent(t, "", func(a *agent) {
		a.write("B", "bS")
		a.write("C", "cS")
		a.faults.Store("A", errors.New("expired"))
		a.sends(a.signed(http.MethodPut, nil), "ABC", "AT;C;B;", http.StatusForbidden)
		a.sends(a.signed(http.MethodPut, nil), "ABC", "B;", http.StatusForbidden)
	})
}

// A role's credentials are also those that the job is lent.
func TestRoleIsAssumedWithNewerKeysOnceSTSRefusesOurs(t *testing.T) {
	withAgent(t, "[default]\nrole_arn = r\nsource_profile = default\n"+somePlace, func(a *agent) {
		var sts config.LoadOptions
		if err := noNetwork(&sts); err != nil {
			a.t.Fatal(err)
		}
		cfg, err := Load(a.t.Context(), config.WithHTTPClient(smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
			if strings.Contains(r.Header.Get("Authorization"), "Credential=A/") {
				return &http.Response{StatusCode: http.StatusForbidden, Header: http.Header{}, Body: http.NoBody}, nil
			}
			return sts.HTTPClient.Do(r)
		})))
		if err != nil {
			a.t.Fatal(err)
		}
		keys := cfg.Credentials.(*Rotation)
		keys.Follow(a.t.Context(), a.read, a.log)
		job := &lender{source: keys}
		if _, err := job.current(a.t.Context()); err == nil {
			a.t.Error("the role was assumed with keys that STS refuses")
		}
		a.write("B", "bS")
		if lent, err := job.current(a.t.Context()); err != nil || lent.AccessKeyID != "role-B" {
			a.t.Errorf("the job is lent %q: %v", lent.AccessKeyID, err)
		}
	})
}
