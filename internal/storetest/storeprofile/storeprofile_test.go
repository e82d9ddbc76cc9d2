package storeprofile

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/storetest/probe"
	"github.com/s3fence/s3fence/localstack"
)

// The store test is repeated only if the saved profile says nothing about the time limits that a scope needs.
func TestEnsureReusesTestedLimits(t *testing.T) {
	for _, c := range []struct {
		passed bool
		failed []string
		reused bool
	}{{true, nil, true}, {false, []string{"limit-delete"}, true}, {false, nil, false}} {
		l, err := localstack.Open(t.TempDir(), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		s := Store{
			Bucket: "bucket", Endpoint: "host", Store: front.Unseal(l.Store("bucket")),
			Issuer: func(context.Context) (Issuer, error) { return l, nil },
		}
		if _, err := s.write(t.Context(), engine.Profile{
			Endpoint: s.Endpoint, Bucket: s.Bucket, Pass: true, Probe: probe.Version, LimitedWrites: c.passed, LimitedWritesFailed: c.failed,
		}); err != nil {
			t.Fatal(err)
		}
		s.Issuer = func(context.Context) (Issuer, error) { return nil, engine.ErrIssuerRefuses } // so that no probe runs
		if r, err := s.Ensure(t.Context(), "s3://bucket/", probe.Options{}, true); r.Reused != c.reused {
			t.Errorf("%+v: %+v, %v", c, r, err)
		}
	}
}

// An assumed profile is never reported as the result of a store test.
func TestAssumedProfile(t *testing.T) {
	l, err := localstack.Open(t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	var log strings.Builder
	s := Store{Bucket: "bucket", Endpoint: "host", Store: front.Unseal(l.Store("bucket")), Numbered: true, Log: slog.New(slog.NewTextHandler(&log, nil))}
	p := engine.Profile{Endpoint: s.Endpoint, Bucket: s.Bucket, Pass: true, Probe: probe.Version, TimeLimited: true, LimitedWrites: true}
	if _, err := s.write(t.Context(), p); err != nil {
		t.Fatal(err)
	}
	r, err := s.Ensure(t.Context(), "s3://bucket/", probe.Options{}, true)
	if want := "s3://bucket/: not tested; its profile only assumes that it is safe, which is meant for tests"; err != nil || !r.Assumed || r.Text() != want {
		t.Errorf("got %q, %v, want %q", r.Text(), err, want)
	}

	quick := probe.Report{Verdict: probe.Pass, Version: probe.Version, Quick: true}.Profile(s.Endpoint, s.Bucket)
	r = Result{Verdict: string(probe.Pass)}
	if err := s.save(t.Context(), quick, &r); err != nil {
		t.Fatal(err)
	}
	if r.TimeLimited || r.LimitedWrites || !strings.Contains(r.Text(), "replaces an assumed profile") || strings.Contains(log.String(), "proved") {
		t.Errorf("after a quick test: %+v\n%s\n%s", r.TimeLimits, r.Text(), &log)
	}
	r, err = s.Ensure(t.Context(), "s3://bucket/", probe.Options{Quick: true}, false)
	if err != nil || r.Assumed || !strings.Contains(r.Text(), "already proven") {
		t.Errorf("the next init: %q, %v", r.Text(), err)
	}
}
