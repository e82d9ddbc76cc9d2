package issuer

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

func TestBucketCounterMustFitItsFormat(t *testing.T) {
	read := func(format int, more string) (Counter, error) {
		const text = `{"s3fence_counter":%d,"scope":"nightly","issuer":"0700000000000000","number":7,"url":"s3://fake/.s3fence/counters/nightly.json"%s}`
		return bucketTable{NewS3(&fakeStore{body: fmt.Appendf(nil, text, format, more)}, "")}.ReadCounter(t.Context(), "nightly")
	}
	if c, err := read(5, `,"nonce":"ff"`); err != nil || c != (Counter{Issuer: engine.IssuerID{7}, Number: 7, Shared: true}) {
		t.Errorf("a shared counter without a home: %+v, %v", c, err)
	}
	for _, c := range []struct {
		format     int
		more, says string
	}{
		{0, `,"nonce":"ff"`, "the counter has format 0"},
		{4, "", `the counter is damaged: it has no "nonce"`},
		{5, `,"nonce":"ff","home":"nowhere"`, "the counter has no valid home"},
	} {
		if _, err := read(c.format, c.more); !errors.Is(err, engine.ErrIssuerRefuses) || !strings.Contains(err.Error(), c.says) {
			t.Errorf("got %v, want a refusal that says %q", err, c.says)
		}
	}
}
