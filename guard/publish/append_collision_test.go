package publish_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// An append that a later one of the same token has overtaken is missing from the set, so it is told to retry.
func TestOvertakenAppendMustRetry(t *testing.T) {
	m := mems3.New()
	g := newGuard(t, m)
	mustPublish(t, g, 1, bodies{"winner": "1"}, &publish.Options{Append: true, Sequence: 2})
	open := func() (guard.Body, func() error, error) { return guard.Bytes([]byte("1")), nil, nil }
	_, err := newPublisher(g).Publish(t.Context(), token(t, 1), "ds", []publish.File{{Name: "loser", Open: open}}, &publish.Options{Append: true, Sequence: 1})
	r, ok := errors.AsType[*guard.Refusal](err)
	if !ok || !strings.Contains(r.Cures[0].String(), "retry only if this write adds data, as an append does") {
		t.Fatalf("got %#v", err)
	}
	mustPublish(t, g, 1, bodies{"loser": "1"}, &publish.Options{Append: true, Sequence: 3})
	wantSet(t, m, bodies{"winner": "1", "loser": "1"})
}
