package worker_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/localstack"
)

// The ETag of "52" shares its hash in the ledger with an earlier one, so it is written as a single-part upload.
func TestDifferentContentGetsNoWarning(t *testing.T) {
	w, warnings := withoutKMS(t)
	var res guard.Result
	for n := range 53 {
		var err error
		res, err = begin(t, w, fmt.Sprint(n)).Put(t.Context(), "counter", engine.Bytes(fmt.Append(nil, n)), nil)
		check(t, err)
	}
	if !strings.Contains(res.ETag, "-1") || warnings.Len() > 0 {
		t.Errorf("the last ETag is %s, and the warnings are %q", res.ETag, warnings)
	}
}

// The store test is the fix only if it has not checked request expiry yet.
func TestReplacementWithoutTimeLimits(t *testing.T) {
	for _, tt := range []struct {
		profile       engine.Profile
		want, wantNot string
	}{
		{engine.Profile{Pass: true}, "store test: test the bucket", "KMS"},
		{engine.Profile{Pass: true, TimeLimitedFailed: []string{"expiry"}}, "job.Stamp()", "test the bucket"},
	} {
		l, err := localstack.Open(t.TempDir(), &localstack.Options{MD5ETags: true})
		check(t, err)
		t.Cleanup(func() { check(t, l.Close()) })
		profile := func(context.Context) (engine.Profile, error) { return tt.profile, nil }
		w := newWorker(engine.New(front.Unseal(l.Store("bucket")), &engine.Options{Profile: profile}), l, "scope", quiet)
		put(t, begin(t, w, "A"), "k", "first", nil, engine.Created)
		_, err = begin(t, w, "B").Put(t.Context(), "k", engine.Bytes([]byte("second")), nil)
		if !errors.Is(err, engine.ErrRepeatableETag) || !strings.Contains(err.Error(), tt.want) || strings.Contains(err.Error(), tt.wantNot) {
			t.Errorf("want a refusal with %q and without %q: %v", tt.want, tt.wantNot, err)
		}
	}
}
