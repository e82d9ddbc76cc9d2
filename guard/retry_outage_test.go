package guard

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/sentinel"
)

// A patientStore has a Patience that always gives the same answer.
type patientStore struct {
	answeringStore
	patient bool
}

func (s *patientStore) Outlasts(context.Context, error) bool { return s.patient }

func TestWhichOutagesAreOutlasted(t *testing.T) {
	const long = 3 * defaultAttempts
	for name, tt := range map[string]struct {
		cause                 error
		failures, maxAttempts int
		patient, succeeds     bool
	}{
		"no answer":           {cause: errDown, failures: long, patient: true, succeeds: true},
		"not sent":            {cause: ErrNotSent, failures: long, patient: true, succeeds: true},
		"unreachable":         {cause: ErrUnreachable, failures: long, patient: true, succeeds: true},
		"denied":              {cause: ErrDenied, failures: 1, patient: true},
		"out of order":        {cause: sentinel.ErrOutOfOrder, failures: 1, patient: true},
		"patience at its end": {cause: errDown, failures: long},
		"few attempts":        {cause: errDown, failures: long, maxAttempts: defaultAttempts - 1, patient: true},
		"silent once":         {cause: sentinel.ErrSilent, failures: 1, succeeds: true},
		"silent twice":        {cause: sentinel.ErrSilent, failures: 2},
		"silent, one attempt": {cause: sentinel.ErrSilent, failures: 1, maxAttempts: 1},
	} {
		s := &patientStore{answeringStore{errs: slices.Repeat([]error{tt.cause}, tt.failures)}, tt.patient}
		g := New(s, &Options{MaxAttempts: tt.maxAttempts, Backoff: func(int) time.Duration { return 0 }})
		want := tt.cause
		if tt.succeeds {
			want = nil
		}
		if err := g.Retry(t.Context(), func(context.Context) error { return s.next() }); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", name, err, want)
		}
	}
}
