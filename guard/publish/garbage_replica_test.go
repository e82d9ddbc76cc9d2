package publish_test

import (
	"errors"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// renamed is a store whose URLs have another bucket name, such as that of a replica or an access point.
type renamed struct{ *mems3.Store }

func (renamed) URL(key string) string { return "s3://renamed/" + key }

// bucketWithGarbage returns a bucket with two sets, and the file of the first.
func bucketWithGarbage(t *testing.T) (m *mems3.Store, f publish.Garbage) {
	t.Helper()
	m = mems3.New()
	mustPublish(t, newGuard(t, m), 1, bodies{"a": "one"}, &publish.Options{WriteID: testWriteID})
	mustPublish(t, newGuard(t, m), 2, bodies{"a": "two"}, nil)
	var err error
	for f, err = range newPublisher(newGuard(t, m)).Garbage(t.Context(), "ds", nil) {
	}
	if err != nil || f.Key == "" {
		t.Fatalf("%+v, %v", f, err)
	}
	return m, f
}

// S3 does not replicate every delete, so a clean-up discards each file in the replica too.
func TestDiscardInAReplica(t *testing.T) {
	_, f := bucketWithGarbage(t)
	other, _ := bucketWithGarbage(t)
	for range 2 {
		if _, err := newPublisher(newGuard(t, renamed{other})).Discard(t.Context(), f); err != nil || other.Body(f.Key) == "one" {
			t.Fatalf("the file has %q: %v", other.Body(f.Key), err)
		}
	}
	wantSet(t, other, bodies{"a": "two"})
}

func TestDiscardKeepsWhatAReplicaMayUse(t *testing.T) {
	_, f := bucketWithGarbage(t)
	for name, change := range map[string]func(*mems3.Store){
		"appended to": func(m *mems3.Store) {
			mustPublish(t, newGuard(t, m), 2, bodies{"b": "two"}, &publish.Options{Append: true})
		},
		"no manifest yet": func(m *mems3.Store) { m.Remove(publish.ManifestKey("ds")) },
	} {
		other := mems3.New()
		mustPublish(t, newGuard(t, other), 1, bodies{"a": "one"}, &publish.Options{WriteID: testWriteID})
		change(other)
		_, err := newPublisher(newGuard(t, renamed{other})).Discard(t.Context(), f)
		if !errors.Is(err, guard.ErrInvalid) || other.Body(f.Key) != "one" {
			t.Errorf("%s: the file has %q: %v", name, other.Body(f.Key), err)
		}
	}
}
