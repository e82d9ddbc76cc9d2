package publish_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

func TestDeniedDiscardNamesThePolicy(t *testing.T) {
	m, f := bucketWithGarbage(t)
	m.Before = func(op, _ string) error {
		if op == "delete" {
			return engine.ErrDenied
		}
		return nil
	}
	_, err := newPublisher(newGuard(t, m)).Discard(t.Context(), f)
	if !errors.Is(err, engine.ErrDenied) || !strings.Contains(err.Error(), "leave deletes to the administrator") {
		t.Error(err)
	}
}
