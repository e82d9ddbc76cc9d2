package awsenv

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awscredentials "github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/credentials/endpointcreds"
)

// Over a day, the command never gets credentials that are about to expire, and the endpoint
// accepts those that it still holds. A source that fails does not take valid ones away.
func TestLenderRotates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		issued, down := 0, false
		process := aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
			if down {
				return aws.Credentials{}, errors.New("down")
			}
			issued++
			return aws.Credentials{AccessKeyID: strconv.Itoa(issued), SecretAccessKey: "s", CanExpire: true, Expires: time.Now().Add(time.Hour)}, nil
		})
		l := &lender{source: aws.NewCredentialsCache(process), early: process}
		var held aws.Credentials
		for minute := range 24 * 60 {
			c, err := l.current(t.Context())
			if err != nil || time.Until(c.Expires) < renewBefore-time.Minute {
				t.Fatalf("minute %d: valid until %v, %v", minute, c.Expires, err)
			}
			if _, known := l.lookup(t.Context(), held.AccessKeyID); known != held.HasKeys() {
				t.Fatalf("minute %d: key %q is known: %t", minute, held.AccessKeyID, known)
			}
			held = c
			time.Sleep(time.Minute)
		}
		if issued < 24 || issued > 2*27 {
			t.Errorf("%d credentials in a day", issued)
		}
		down = true
		time.Sleep(time.Until(held.Expires) - time.Minute)
		if c, err := l.current(t.Context()); err != nil || c.AccessKeyID != held.AccessKeyID {
			t.Errorf("key %q, %v", c.AccessKeyID, err)
		}
	})
}

// While the source is down, our own clients keep the credentials that are still valid, whatever
// the command asks for.
func TestLenderKeepsOurCredentials(t *testing.T) {
	var down atomic.Bool
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if down.Load() {
			http.Error(w, "down", http.StatusBadRequest)
			return
		}
		fmt.Fprintf(w, `{"AccessKeyId":"key","SecretAccessKey":"s","Token":"t","Expiration":%q}`, time.Now().Add(3*time.Minute).UTC().Format(time.RFC3339))
	}))
	defer agent.Close()
	ours := aws.NewCredentialsCache(endpointcreds.New(agent.URL))
	l := &lender{source: ours, log: slog.New(slog.DiscardHandler)}
	if _, err := l.current(t.Context()); err != nil {
		t.Fatal(err)
	}
	down.Store(true)
	if _, err := l.current(t.Context()); err != nil {
		t.Errorf("the command: %v", err)
	}
	if _, err := ours.Retrieve(t.Context()); err != nil {
		t.Errorf("our clients: %v", err)
	}
}

// The SDK keeps expired credentials if it can't renew them. The command does not get those, and the log has the cause.
func TestLenderReportsAFailedRenewal(t *testing.T) {
	var asked atomic.Bool
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if asked.Swap(true) {
			http.Error(w, "the role is gone", http.StatusBadRequest)
			return
		}
		fmt.Fprint(w, `{"AccessKeyId":"key","SecretAccessKey":"s","Token":"t","Expiration":"2001-01-01T00:00:00Z"}`)
	}))
	defer agent.Close()
	var log strings.Builder
	l := &lender{source: aws.NewCredentialsCache(endpointcreds.New(agent.URL)), log: slog.New(slog.NewTextHandler(&log, nil))}
	if _, err := l.current(t.Context()); err != nil {
		t.Fatal(err)
	}
	w := httptest.NewRecorder()
	l.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/credentials", nil))
	if w.Code != http.StatusServiceUnavailable || !strings.Contains(log.String(), "the role is gone") {
		t.Errorf("status %d, and the log has %s", w.Code, &log)
	}
}

// Only the command gets the credentials.
func TestLenderNeedsPassword(t *testing.T) {
	l := &lender{password: "word", source: awscredentials.NewStaticCredentialsProvider("key", "secret", "")}
	for password, want := range map[string]int{"": http.StatusForbidden, "other": http.StatusForbidden, "word": http.StatusOK} {
		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/credentials", nil)
		r.Header.Set("Authorization", password)
		l.ServeHTTP(w, r)
		if w.Code != want || strings.Contains(w.Body.String(), "secret") != (want == http.StatusOK) || strings.Contains(w.Body.String(), "AccountId") {
			t.Errorf("%q: %d %s", password, w.Code, w.Body)
		}
	}
	if _, known := l.lookup(t.Context(), "other"); known {
		t.Error("an unknown key is accepted")
	}
}

// A profile keeps its other settings, and stays the source of other profiles.
func TestWithoutCredentials(t *testing.T) {
	const before = "[profile a]\nregion = eu-west-1\nSSO_SESSION=x\ns3 =\n  use_accelerate_endpoint = false\n[profile b]\nrole_arn = r\nsource_profile = a"
	const after = "[profile a]\nregion = eu-west-1\ns3 =\n  use_accelerate_endpoint = false\n[profile b]\nrole_arn = r\nsource_profile = a-s3fence\n" +
		"\n[profile a-s3fence]\nregion = eu-west-1\nSSO_SESSION=x\ns3 =\n  use_accelerate_endpoint = false\n"
	if got := parseConfigFile(configVariable, before).withoutCredentials("a", "a-s3fence"); got != after {
		t.Errorf("got\n%s", got)
	}
	if got := parseConfigFile(configVariable, before).withoutCredentials("default", "default-s3fence"); got != before {
		t.Errorf("got\n%s", got)
	}
}
