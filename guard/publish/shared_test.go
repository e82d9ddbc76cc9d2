package publish_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
	"github.com/s3fence/s3fence/internal/testhelp/sharedscope"
)

// garbageError returns the error of a search for garbage, and fails if that finds any.
func garbageError(t *testing.T, g *engine.Guard) (err error) {
	t.Helper()
	var f publish.Garbage
	for f, err = range newPublisher(g).Garbage(t.Context(), "ds", &publish.GarbageOptions{Keep: now}) {
		if err == nil {
			t.Errorf("%s is garbage", f.Key)
		}
	}
	return err
}

// The fence is under the Guard's root, and its floor looks like the number of an owner.
func TestDataFilesHaveNoItems(t *testing.T) {
	m := mems3.New()
	iss := sharedscope.New(t, m, testIssuer, testScope)
	g := engine.New(m, &engine.Options{Issuer: iss.Of})
	fence := m.Body(engine.ScopeFenceKey("", testScope))
	mustPublish(t, g, 2, bodies{"a": "2", "b": "2"}, nil)
	mustPublish(t, g, 3, bodies{"a": "3"}, nil)
	if removed := collect(t, g, now); len(removed) != 2 || len(dataKeys(t, m)) != 1 {
		t.Errorf("removed %q, left %q", removed, dataKeys(t, m))
	}
	wantSet(t, m, bodies{"a": "3"})

	var items []string
	for item, err := range private.Lookup[engine.WorkerTable](iss).Items(t.Context(), engine.ItemKey{Scope: testScope}) {
		if err != nil {
			t.Fatal(err)
		}
		items = append(items, item.Key.Name)
	}
	if len(items) != 1 || m.Body(engine.ScopeFenceKey("", testScope)) != fence {
		t.Errorf("want only the manifest's item, and an unchanged fence: %q", items)
	}
}

// A publish with a higher number than the delete's may be in progress. Readers get their time from the delete on.
func TestGarbageUpToADelete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := mems3.New()
		mustPublish(t, newGuard(t, m), 1, bodies{"a": "1"}, nil)
		old := dataKeys(t, m)
		m.Before = denyManifest
		_, err := newPublisher(newGuard(t, m)).Publish(t.Context(), token(t, 4), "ds", toPublish(bodies{"a": "4"}), &publish.Options{WriteID: testWriteID})
		if !errors.Is(err, engine.ErrDenied) {
			t.Fatal(err)
		}
		m.Before = nil
		time.Sleep(48 * time.Hour)
		mustDelete(t, newGuard(t, m), 3, publish.ManifestKey("ds"))

		time.Sleep(time.Hour)
		if removed := collect(t, newGuard(t, m), 2*time.Hour); removed != nil {
			t.Errorf("removed %q too early", removed)
		}
		if removed := collect(t, newGuard(t, m), 30*time.Minute); !slices.Equal(removed, old) {
			t.Errorf("removed %q, want %q", removed, old)
		}
		_, err = newPublisher(newGuard(t, m)).Publish(t.Context(), token(t, 2), "ds", toPublish(bodies{"a": "2"}), nil)
		wantRefusal(t, err, engine.ErrStale)
		mustPublish(t, newGuard(t, m), 4, bodies{"a": "4"}, &publish.Options{WriteID: testWriteID})
		wantSet(t, m, bodies{"a": "4"})
	})
}

func TestGarbageOfAnExpiredManifest(t *testing.T) {
	m := mems3.New()
	mustPublish(t, newGuard(t, m), 1, bodies{"a": "1"}, nil)
	m.Remove(publish.ManifestKey("ds"))
	if err := garbageError(t, newGuard(t, m)); !errors.Is(err, engine.ErrNotFound) {
		t.Errorf("before the delete: %v", err)
	}
	mustDelete(t, newGuard(t, m), 2, publish.ManifestKey("ds"))

	withoutIssuer := sharedOptions(t, m)
	withoutIssuer.Issuer = nil
	if err := garbageError(t, engine.New(m, withoutIssuer)); !errors.Is(err, engine.ErrInvalid) || !strings.Contains(err.Error(), "set Options.Issuer") {
		t.Errorf("without the issuer: %v", err)
	}
	if removed := collect(t, newGuard(t, m), now); len(removed) != 1 {
		t.Errorf("removed %q", removed)
	}
}

// A delete whose response is lost blocks the manifest's key.
func TestPublishOfABlockedManifest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := mems3.New()
		mustPublish(t, newGuard(t, m), 1, bodies{"a": "1"}, nil)
		m.Before = manifestOnly("delete", func() error { return errLost })
		if _, err := newGuard(t, m).Delete(t.Context(), token(t, 2), publish.ManifestKey("ds"), nil); err == nil {
			t.Fatal("the delete has succeeded")
		}
		m.Before = nil

		_, err := newPublisher(newGuard(t, m)).Publish(t.Context(), token(t, 3), "ds", toPublish(bodies{"a": "3"}), nil)
		if r := wantRefusal(t, err, engine.ErrLeaseHeld); r.PossibleFrom.IsZero() || len(dataKeys(t, m)) != 1 {
			t.Errorf("%v, with the files %q", r, dataKeys(t, m))
		}
		waiting := sharedOptions(t, m)
		waiting.AwaitKeys = true
		mustPublish(t, engine.New(m, waiting), 3, bodies{"a": "3"}, nil)
		wantSet(t, m, bodies{"a": "3"})
	})
}
