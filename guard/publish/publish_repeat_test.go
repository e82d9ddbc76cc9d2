package publish_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// unsummed keeps no checksums, like a bucket whose writers send them only when required.
type unsummed struct{ *mems3.Store }

func (s unsummed) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	o.Checksum = false
	return s.Store.Head(ctx, key, o)
}

// denyManifest interrupts a publish after its files.
func denyManifest(op, key string) error {
	if op == "put" && key == "ds/manifest.json" {
		return engine.ErrDenied
	}
	return nil
}

func TestRepeatWithoutChecksums(t *testing.T) {
	m := mems3.New()
	m.Bucket.DefaultSSE = "aws:kms" // so the ETag is no MD5 either
	repeat := func(body string) error {
		_, err := newPublisher(newGuard(t, unsummed{m})).Publish(t.Context(), token(t, 1), "ds", toPublish(bodies{"a": body}), &publish.Options{WriteID: testWriteID})
		return err
	}
	m.Before = denyManifest
	if err := repeat("old"); !errors.Is(err, engine.ErrDenied) {
		t.Fatal(err)
	}
	m.Before = nil
	wantRefusal(t, repeat("new"), engine.ErrReplayed)
	if err := repeat("old"); err != nil {
		t.Fatal(err)
	}
	wantSet(t, m, bodies{"a": "old"})
}

// Another publish with the same write id commits while this one sends its files.
func TestOverlappingPublishes(t *testing.T) {
	for name, tt := range map[string]struct {
		faster bodies
		want   error
	}{
		"the same files": {bodies{"a": "1"}, nil},
		"other files":    {bodies{"b": "1"}, engine.ErrReplayed},
		"more files":     {bodies{"a": "1", "b": "1"}, engine.ErrReplayed},
	} {
		t.Run(name, func(t *testing.T) {
			m := mems3.New()
			set, err := newPublisher(newGuard(t, m)).Publish(t.Context(), token(t, 1), "ds", toPublish(bodies{"a": "1"}), &publish.Options{
				WriteID: testWriteID,
				Sent: func(publish.SetFile, guard.Result, error) {
					mustPublish(t, newGuard(t, m), 1, tt.faster, &publish.Options{WriteID: testWriteID})
				},
			})
			if applied := set.Outcome == engine.AlreadyApplied && len(set.Files) == 1; !errors.Is(err, tt.want) || applied != (err == nil) {
				t.Errorf("%q with %d files, %v", set.Outcome, len(set.Files), err)
			}
			wantSet(t, m, tt.faster)
		})
	}
}

func TestLaterSequenceResumesAPublish(t *testing.T) {
	m := mems3.New()
	g := newGuard(t, m)
	var sequence int64
	repeat := func(files bodies) (publish.Published, error) {
		sequence++
		return newPublisher(g).Publish(t.Context(), token(t, 1), "ds", toPublish(files), &publish.Options{WriteID: testWriteID, Sequence: sequence})
	}
	m.Before = denyManifest
	if _, err := repeat(bodies{"a": "1"}); !errors.Is(err, engine.ErrDenied) {
		t.Fatal(err)
	}
	m.Before = nil
	_, err := repeat(bodies{"a": "2"})
	wantRefusal(t, err, engine.ErrReplayed)
	for _, want := range []engine.Outcome{engine.Created, engine.AlreadyApplied} {
		if set, err := repeat(bodies{"a": "1", "b": "2"}); err != nil || set.Outcome != want {
			t.Fatalf("%q, %v; want %q", set.Outcome, err, want)
		}
	}
	_, err = repeat(bodies{"c": "3"})
	wantRefusal(t, err, engine.ErrReplayed)
	wantSet(t, m, bodies{"a": "1", "b": "2"})
}

func TestFileWithoutFunctions(t *testing.T) {
	m := mems3.New()
	p, files := newPublisher(newGuard(t, m)), []publish.File{{Name: "a"}}
	if _, err := p.Publish(t.Context(), token(t, 1), "ds", files, nil); !errors.Is(err, engine.ErrInvalid) || !strings.Contains(err.Error(), `"a" has no Open`) {
		t.Errorf("without Open: %v", err)
	}
	files[0].Open = func() (engine.Body, func() error, error) { return engine.Bytes([]byte("1")), nil, nil }
	if _, err := p.Publish(t.Context(), token(t, 1), "ds", files, nil); err != nil {
		t.Errorf("with nothing to release: %v", err)
	}
}

// A manifest that was removed or overwritten without s3fence has lost its token.
func TestLostManifestIsReplaced(t *testing.T) {
	manifest := publish.ManifestKey("ds")
	for _, lose := range []func(*mems3.Store){
		func(m *mems3.Store) { m.Remove(manifest) },
		func(m *mems3.Store) { m.Overwrite(manifest, "another program's", nil) },
	} {
		m := mems3.New()
		m.Bucket.Versioning = engine.VersioningOn
		mustPublish(t, newGuard(t, m), 5, bodies{"a": "5"}, nil)
		repeatable := publish.Options{WriteID: testWriteID}
		for range 2 {
			lose(m)
			for range 2 {
				mustPublish(t, newGuard(t, m), 6, bodies{"b": "6"}, &repeatable)
				wantSet(t, m, bodies{"b": "6"})
			}
		}
	}
}
