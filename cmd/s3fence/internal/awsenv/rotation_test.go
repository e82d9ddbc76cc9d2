//go:build unix

package awsenv

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// An agent replaces the keys that a Rotation follows. The store knows those whose secret ends in S.
type agent struct {
	*Rotation
	t      *testing.T
	faults sync.Map // the error of a trial, by the key's id
}

func withAgent(t *testing.T, config string, test func(*agent)) {
	setup{config: config, credentials: "[default]\n" + someKeys}.apply(t)
	synctest.Test(t, func(t *testing.T) {
		cfg, err := Load(t.Context(), noNetwork)
		if err != nil {
			t.Fatal(err)
		}
		a := &agent{Rotation: cfg.Credentials.(*Rotation), t: t}
		a.Follow(t.Context(), a.read, slog.New(slog.DiscardHandler))
		test(a)
	})
}

func (a *agent) read(ctx context.Context, p aws.CredentialsProvider) error {
	c, err := p.Retrieve(ctx)
	if fault, ok := a.faults.Load(c.AccessKeyID); ok {
		if fault == context.DeadlineExceeded {
			<-ctx.Done()
		}
		return fault.(error)
	}
	if !strings.HasSuffix(c.SecretAccessKey, "S") {
		return errors.New("denied")
	}
	return err
}

// write replaces the keys, and leaves time to notice that.
func (a *agent) write(access, secret string) {
	text := fmt.Appendf(nil, "[default]\naws_access_key_id = %s\naws_secret_access_key = %s", access, secret)
	if err := os.WriteFile(os.Getenv(credentialsVariable), text, 0o600); err != nil {
		a.t.Fatal(err)
	}
	time.Sleep(pollInterval)
	synctest.Wait()
}

func (a *agent) uses(access string) {
	a.t.Helper()
	if c, err := a.Retrieve(a.t.Context()); err != nil || c.AccessKeyID != access {
		a.t.Errorf("it uses %s, want %s: %v", c.AccessKeyID, access, err)
	}
}

// expire makes the store refuse keys, and reports a refusal of ours.
func (a *agent) expire(access string) {
	a.faults.Store(access, errors.New("expired"))
	a.replace(a.t.Context(), a.signing(), false)
}

// accepts checks the secret that the gateway expects with an id. With "" it must refuse the id.
func (a *agent) accepts(access, secret string) {
	a.t.Helper()
	if k, ok := a.LookupKey(a.t.Context(), access); k.Secret != secret || ok != (secret != "") {
		a.t.Errorf("%s has the secret %q, want %q", access, k.Secret, secret)
	}
}

func TestRotationAdoptsOnlyKeysThatPass(t *testing.T) {
	withAgent(t, "[default]\naws_access_key_id = overridden\naws_secret_access_key = S", func(a *agent) {
		for _, half := range []string{"", "b"} {
			a.write("B", half)
			a.uses("A")
			a.accepts("B", "")
		}
		a.write("B", "bS")
		a.write("C", "cS")
		a.uses("A")
		a.expire("A")
		a.uses("C")
		a.accepts("A", "S")
		a.accepts("B", "bS")

		a.write("C", "new")
		a.accepts("C", "cS")
		a.write("C", "newS")
		a.accepts("C", "newS")

		a.faults.Store("B", errors.New("revoked"))
		a.write("B", "bS")
		a.expire("C")
		a.uses("C")
		a.faults.Delete("B")
		a.expire("C")
		a.uses("B")

		os.Remove(os.Getenv(credentialsVariable))
		a.uses("B")
	})
}

// In an outage our own requests go on with the old keys, and the job's wait for the verdict.
func TestRotationInAnOutage(t *testing.T) {
	for _, fault := range []error{context.DeadlineExceeded, &smithyhttp.RequestSendError{Err: errors.New("reset")}} {
		withAgent(t, "", func(a *agent) {
			a.faults.Store("B", fault)
			a.write("B", "bS")
			begun := time.Now()
			a.uses("A")
			a.accepts("A", "S")
			if waited := time.Since(begun); waited > 0 {
				a.t.Errorf("the old keys took %v", waited)
			}
			time.AfterFunc(5*time.Minute, a.faults.Clear)
			a.accepts("B", "bS")

			a.faults.Store("B", fault)
			a.write("B", "newS")
			time.AfterFunc(time.Minute, a.faults.Clear)
			a.accepts("B", "newS")
		})
	}
}

func TestRotationRemembersABoundedNumber(t *testing.T) {
	withAgent(t, "", func(a *agent) {
		for i := range maxLent {
			a.write(fmt.Sprint(i), "S")
		}
		a.accepts("A", "S")
		a.accepts("0", "")
		a.accepts("1", "S")

		a.write("ours", "S")
		a.expire("A")
		for i := range maxLent {
			a.write(fmt.Sprint("later", i), "S")
		}
		a.accepts("ours", "S")
	})
}

func TestRotationOfARolesSource(t *testing.T) {
	withAgent(t, "[default]\nrole_arn = r\nsource_profile = default\n"+somePlace, func(a *agent) {
		a.uses("role-A")
		a.write("B", "bS")
		a.uses("role-A")
		a.expire("role-A")
		a.uses("role-B")
		a.accepts("B", "")
	})
}

// The SDK reports a session that a server has rejected as expired, and the role must be assumed again.
func TestRotationRenewsARejectedSession(t *testing.T) {
	setup{config: "[default]\nrole_arn = r\nsource_profile = default\n" + somePlace, credentials: "[default]\n" + someKeys}.apply(t)
	var sessions atomic.Int64
	cfg, err := Load(t.Context(), noNetwork, func(o *config.LoadOptions) error {
		sts := o.HTTPClient
		o.HTTPClient = smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
			sessions.Add(1)
			return sts.Do(r)
		})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	keys := cfg.Credentials.(*Rotation)
	rejected, _ := keys.Retrieve(t.Context())
	keys.InvalidateCredentials(rejected)
	if _, err := keys.Retrieve(t.Context()); err != nil || sessions.Load() != 2 {
		t.Errorf("%d sessions, want 2: %v", sessions.Load(), err)
	}
}
