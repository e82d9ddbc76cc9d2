package publish_test

import (
	"errors"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// A replica is a store with another bucket's URLs.
type replica struct{ *mems3.Store }

func (replica) URL(key string) string { return "s3://replica/" + key }

// One bucket's garbage may be a current file in another.
func TestDiscardRefusesAnotherBucketsGarbage(t *testing.T) {
	m, other := mems3.New(), mems3.New()
	o := &publish.Options{WriteID: testWriteID}
	mustPublish(t, newGuard(t, other), 1, bodies{"a": "one"}, o)
	mustPublish(t, newGuard(t, m), 1, bodies{"a": "one"}, o)
	mustPublish(t, newGuard(t, m), 2, bodies{"a": "two"}, nil)
	p := newPublisher(newGuard(t, m))
	var f publish.Garbage
	var err error
	for f, err = range p.Garbage(t.Context(), "ds", nil) {
	}
	if err != nil || f.Key == "" {
		t.Fatalf("%+v, %v", f, err)
	}
	if _, err := newPublisher(newGuard(t, replica{other})).Discard(t.Context(), f); !errors.Is(err, guard.ErrInvalid) {
		t.Errorf("in another bucket: %v", err)
	}
	wantSet(t, other, bodies{"a": "one"})
	if _, err := p.Discard(t.Context(), publish.Garbage{Key: f.Key, Number: f.Number}); err != nil || m.Body(f.Key) == "one" {
		t.Errorf("without a URL: %v", err)
	}
}
