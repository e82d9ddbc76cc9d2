package publish_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
	"github.com/s3fence/s3fence/internal/testhelp/observed"
)

// dataKeys are the keys under ds/data/ that hold something.
func dataKeys(t *testing.T, s engine.Store) (keys []string) {
	t.Helper()
	for l, err := range s.List(t.Context(), engine.ListOptions{Prefix: "ds/data/"}) {
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, l.Key)
	}
	return keys
}

// collect removes the expired garbage and returns its keys.
func collect(t *testing.T, g *engine.Guard, keep time.Duration) (removed []string) {
	t.Helper()
	for f, err := range newPublisher(g).Garbage(t.Context(), "ds", &publish.GarbageOptions{Keep: keep}) {
		if err != nil {
			t.Fatal(err)
		}
		if f.Kept > 0 {
			continue
		}
		if _, err := newPublisher(g).Discard(t.Context(), f); err != nil {
			t.Fatal(err)
		}
		removed = append(removed, f.Key)
	}
	return removed
}

const now = -1 // to keep nothing

// manifestOnly is a hook for one kind of manifest request.
func manifestOnly(op string, do func() error) func(string, string) error {
	return func(o, key string) error {
		if o == op && key == "ds/manifest.json" {
			return do()
		}
		return nil
	}
}

// On the fake clock, making the manifest is never slow enough for a second HEAD.
func TestPublish(t *testing.T) { synctest.Test(t, testPublish) }

func testPublish(t *testing.T) {
	m := mems3.New()
	set := mustPublish(t, newGuard(t, m), 48, bodies{"b/c.txt": "cc", "a": ""}, &publish.Options{WriteID: testWriteID})
	const folder = "ds/data/00000000000000000048-00000000000000000000000000000007/"
	if set.Outcome != engine.Created || set.URL != "s3://mem/ds/manifest.json" || set.Record.Number != 48 || set.Record.WriteID != testWriteID || len(set.Files) != 2 {
		t.Errorf("%+v", set)
	}
	if got, want := dataKeys(t, m), []string{folder + "a", folder + "b/c.txt"}; !slices.Equal(got, want) {
		t.Errorf("keys %q, want %q", got, want)
	}
	// The example of docs/internals/protocol.md.
	const want = `{"s3fence_manifest":1,"scope":"nightly/report","issuer":"8c1d0f2ab64e97d3","token":48,"sequence":1,` +
		`"write_id":"00000000000000000000000000000007","files":[` +
		`{"name":"a","folder":"00000000000000000048-00000000000000000000000000000007","size":0,"crc32c":"AAAAAA==","content_type":"text/plain"},` +
		`{"name":"b/c.txt","folder":"00000000000000000048-00000000000000000000000000000007","size":2,"crc32c":"N4ya2w==","content_type":"text/plain"}]}` + "\n"
	if got := m.Body("ds/manifest.json"); got != want {
		t.Errorf("the manifest is\n%s\nwant\n%s", got, want)
	}
	for _, key := range []string{"ds/manifest.json", folder + "a", folder + "b/c.txt"} {
		info, err := newGuard(t, m).Stat(t.Context(), key)
		if err != nil || info.Record == nil || *info.Record != set.Record {
			t.Errorf("%s: %+v, %v", key, info, err)
		}
		if want := map[bool]string{true: "application/json", false: "text/plain"}[key == "ds/manifest.json"]; info.ContentType != want {
			t.Errorf("%s: content type %s", key, info.ContentType)
		}
	}

	// A second one takes one request for each file, and three for the manifest.
	set = mustPublish(t, newGuard(t, m), 49, bodies{"a": "new", "d": "d", "e": "e"}, nil)
	if set.Outcome != engine.Replaced || set.Previous.Number != 48 || set.Requests != 3+3 {
		t.Errorf("%+v", set)
	}
	now := wantSet(t, m, bodies{"a": "new", "d": "d", "e": "e"})
	if now.Record.Number != 49 || now.Requests != 1 || !slices.Equal(now.Files, set.Files) {
		t.Errorf("%+v", now)
	}
	// So does an empty one.
	mustPublish(t, newGuard(t, m), 50, nil, nil)
	wantSet(t, m, bodies{})
}

// A multipart file, with the checksum of the whole file.
func TestPublishLarge(t *testing.T) {
	m := mems3.New()
	large := strings.Repeat("0123456789abcdef", 1<<20)
	mustPublish(t, newGuard(t, m), 1, bodies{"large": large, "small": "s"}, &publish.Options{PartSize: 5 << 20})
	set := wantSet(t, m, bodies{"large": large, "small": "s"})
	if etag := m.Written(set.Files[0].Key("ds"))[0].ETag; !strings.Contains(etag, "-") {
		t.Errorf("ETag %s is not one of parts", etag)
	}
	for up, err := range m.Uploads(t.Context(), "") {
		t.Errorf("upload %+v is left, %v", up, err)
	}
}

func TestPublishObserved(t *testing.T) {
	m, o := mems3.New(), &observed.Observer{}
	options := sharedOptions(t, m)
	options.Observer = o
	g := engine.New(m, options)
	mustPublish(t, g, 2, bodies{"a": "a"}, &publish.Options{WriteID: testWriteID})
	o.Want(t,
		"put nightly/report s3://mem/ds/data/00000000000000000002-00000000000000000000000000000007/a: created, token 2, 2 requests",
		"publish nightly/report s3://mem/ds/manifest.json: created, token 2, 2 requests")
	mustPublish(t, g, 3, bodies{"a": "a"}, &publish.Options{DryRun: true})
	o.Want(t)

	// Publishes that end before the manifest is written are reported too.
	mustPublish(t, g, 2, bodies{"a": "a"}, &publish.Options{WriteID: testWriteID})
	_, err := newPublisher(g).Publish(t.Context(), token(t, 1), "ds", toPublish(bodies{"a": "late"}), nil)
	wantRefusal(t, err, engine.ErrStale)
	broken := []publish.File{{Name: "a", Open: func() (engine.Body, func() error, error) { return engine.Body{}, nil, errLost }}}
	if _, err := newPublisher(g).Publish(t.Context(), token(t, 3), "ds", broken, nil); !errors.Is(err, errLost) {
		t.Error(err)
	}
	o.Want(t,
		"publish nightly/report s3://mem/ds/manifest.json: already-applied, token 2, 1 requests",
		"publish nightly/report s3://mem/ds/manifest.json: refused stale, token 1, 1 requests, held 2",
		"publish nightly/report s3://mem/ds/manifest.json: failed failed, token 3, 1 requests")
}

func TestPublishDryRun(t *testing.T) {
	m := mems3.New()
	mustPublish(t, newGuard(t, m), 2, bodies{"a": "old"}, nil)
	puts := m.Puts
	var sent atomic.Int64
	set := mustPublish(t, newGuard(t, m), 3, bodies{"a": "new", "b": "b"}, &publish.Options{
		DryRun: true, Append: true, Sent: func(publish.SetFile, guard.Result, error) { sent.Add(1) },
	})
	if set.Outcome != engine.Replaced || set.Files != nil || sent.Load() != 2 || m.Puts != puts {
		t.Errorf("%+v, %d files, %d PUTs", set, sent.Load(), m.Puts-puts)
	}
	wantSet(t, m, bodies{"a": "old"})
	_, err := newPublisher(newGuard(t, m)).Publish(t.Context(), token(t, 1), "ds", nil, &publish.Options{DryRun: true})
	wantRefusal(t, err, engine.ErrStale)
}

// An owner is refused whether it pauses before its manifest or before all its files. The files
// it sent are never referenced and become garbage.
func TestPublishLateOwner(t *testing.T) {
	m := mems3.New()
	mustPublish(t, newGuard(t, m), 1, bodies{"a": "1"}, nil)
	g := newGuard(t, m)
	m.Before = manifestOnly("put", func() error {
		m.Before = nil
		mustPublish(t, newGuard(t, m), 3, bodies{"a": "3", "b": "3"}, nil)
		return nil
	})
	_, err := newPublisher(g).Publish(t.Context(), token(t, 2), "ds", toPublish(bodies{"a": "2", "c": "2"}), nil)
	if r := wantRefusal(t, err, engine.ErrStale); r.Held.Number != 3 || r.Key != "ds/manifest.json" {
		t.Errorf("%+v", r)
	}
	wantSet(t, m, bodies{"a": "3", "b": "3"})

	puts := m.Puts
	_, err = newPublisher(newGuard(t, m)).Publish(t.Context(), token(t, 2), "ds", toPublish(bodies{"a": "late"}), nil)
	if wantRefusal(t, err, engine.ErrStale); m.Puts != puts {
		t.Error("what was sure to be refused was sent")
	}

	removed := collect(t, newGuard(t, m), now)
	if len(removed) != 3 || len(dataKeys(t, m)) != 2 {
		t.Errorf("removed %q, left %q", removed, dataKeys(t, m))
	}
	wantSet(t, m, bodies{"a": "3", "b": "3"})
}

func TestPublishAppend(t *testing.T) {
	m := mems3.New()
	add := &publish.Options{Append: true}
	if set := mustPublish(t, newGuard(t, m), 1, bodies{"a": "1", "b": "1"}, add); set.Outcome != engine.Created {
		t.Errorf("%+v", set)
	}
	mustPublish(t, newGuard(t, m), 2, bodies{"b": "2", "c": "2"}, add)
	set := wantSet(t, m, bodies{"a": "1", "b": "2", "c": "2"})
	if !strings.HasPrefix(set.Files[0].Folder, "00000000000000000001-") || !strings.HasPrefix(set.Files[1].Folder, "00000000000000000002-") {
		t.Errorf("%+v", set.Files)
	}
	if removed := collect(t, newGuard(t, m), now); len(removed) != 1 || !strings.HasSuffix(removed[0], "/b") {
		t.Errorf("removed %q", removed)
	}
	wantSet(t, m, bodies{"a": "1", "b": "2", "c": "2"})

	// A name can't be both a file and a folder, even across two publishes.
	puts := m.Puts
	_, err := newPublisher(newGuard(t, m)).Publish(t.Context(), token(t, 3), "ds", toPublish(bodies{"a/x": "3"}), add)
	if !errors.Is(err, engine.ErrInvalid) || !strings.Contains(err.Error(), `"a" can't be a file and the directory of "a/x"`) || m.Puts != puts {
		t.Errorf("%v, %d PUTs", err, m.Puts-puts)
	}
	mustPublish(t, newGuard(t, m), 4, bodies{"a/x": "4"}, nil)
	wantSet(t, m, bodies{"a/x": "4"})

	// After a delete, the set starts empty.
	mustDelete(t, newGuard(t, m), 5, "ds/manifest.json")
	mustPublish(t, newGuard(t, m), 6, bodies{"z": "6"}, add)
	wantSet(t, m, bodies{"z": "6"})
}

// Another append lands while one is in progress. At whichever manifest request that happens,
// the set has the files of both, or the late append is refused.
func TestPublishAppendRace(t *testing.T) {
	for _, op := range []string{"head", "get", "put"} {
		for _, other := range []int64{2, 4} {
			t.Run(fmt.Sprintf("%s/%d", op, other), func(t *testing.T) {
				m := mems3.New()
				mustPublish(t, newGuard(t, m), 1, bodies{"a": "1"}, nil)
				add := &publish.Options{Append: true}
				nth, at := 0, 2 // in the second round, after the files
				if op == "put" {
					at = 1
				}
				m.Before = manifestOnly(op, func() error {
					if nth++; nth == at {
						mustPublish(t, newGuard(t, m), other, bodies{"other": "o"}, add)
					}
					return nil
				})
				_, err := newPublisher(newGuard(t, m)).Publish(t.Context(), token(t, 3), "ds", toPublish(bodies{"mine": "3"}), add)
				m.Before = nil
				want := bodies{"a": "1", "other": "o", "mine": "3"}
				if other > 3 {
					wantRefusal(t, err, engine.ErrStale)
					delete(want, "mine")
				} else if err != nil {
					t.Error(err)
				}
				wantSet(t, m, want)
			})
		}
	}
}

// An older append can't retry forever: each retry means that another append succeeded.
func TestPublishAppendMany(t *testing.T) {
	m := mems3.New()
	var wg sync.WaitGroup
	var mu sync.Mutex
	want := bodies{}
	for n := range int64(12) {
		wg.Go(func() {
			name := fmt.Sprint(n)
			_, err := newPublisher(newGuard(t, m)).Publish(t.Context(), token(t, n+1), "ds", toPublish(bodies{name: "x"}), &publish.Options{Append: true})
			switch {
			case err == nil:
				mu.Lock()
				defer mu.Unlock()
				want[name] = "x"
			case engine.ReasonOf(err) != engine.ErrStale:
				t.Error(err)
			}
		})
	}
	wg.Wait()
	if want["11"] == "" {
		t.Error("the newest was refused")
	}
	wantSet(t, m, want)
	collect(t, newGuard(t, m), now)
	wantSet(t, m, want)
}

// A failed file ends the publish and is reported once. Nothing is committed.
func TestPublishFails(t *testing.T) {
	broken := errors.New("disk on fire")
	for _, tt := range []struct {
		name string
		fail func(m *mems3.Store, f *publish.File)
		want error
	}{
		{"open", func(_ *mems3.Store, f *publish.File) {
			f.Open = func() (engine.Body, func() error, error) { return engine.Body{}, nil, broken }
		}, broken},
		{"done", func(_ *mems3.Store, f *publish.File) {
			f.Open = func() (engine.Body, func() error, error) {
				return engine.Bytes(nil), func() error { return broken }, nil
			}
		}, broken},
		{"denied", func(m *mems3.Store, _ *publish.File) {
			m.Before = func(op, key string) error {
				if op == "put" && strings.HasSuffix(key, "/b") {
					return engine.ErrDenied
				}
				return nil
			}
		}, engine.ErrDenied},
		{"lost", func(m *mems3.Store, _ *publish.File) {
			sent := false
			m.Before = func(op, key string) error {
				switch {
				case !strings.HasSuffix(key, "/b"):
				case op == "put":
					sent = true
					return errLost
				case sent:
					return engine.ErrDenied
				}
				return nil
			}
		}, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := mems3.New()
			mustPublish(t, newGuard(t, m), 1, bodies{"old": "1"}, nil)
			files := toPublish(bodies{"a": "a", "b": "b", "c": "c"})
			tt.fail(m, &files[1])
			var told []string
			set, err := newPublisher(newGuard(t, m)).Publish(t.Context(), token(t, 2), "ds", files, &publish.Options{
				Concurrency: 1, Sent: func(f publish.SetFile, res guard.Result, err error) {
					told = append(told, fmt.Sprint(f.Name, res.Outcome, err != nil))
				},
			})
			if err == nil || tt.want != nil && !errors.Is(err, tt.want) || !strings.Contains(err.Error(), "nothing was committed") {
				t.Errorf("%v, want %v", err, tt.want)
			}
			// Whether a file landed doesn't matter; the set's outcome is known.
			if errors.Is(err, engine.ErrOutcomeUnknown) || set.Outcome != "" {
				t.Errorf("%v, %+v", err, set)
			}
			if want := []string{"acreatedfalse", "btrue"}; !slices.Equal(told, want) {
				t.Errorf("told %q, want %q", told, want)
			}
			m.Before = nil
			wantSet(t, m, bodies{"old": "1"})
		})
	}
}

// A publish that is repeated with its write id resumes if it was interrupted, and is otherwise
// already applied. Different files under the same id are refused.
func TestPublishAgain(t *testing.T) {
	m := mems3.New()
	opts := &publish.Options{WriteID: testWriteID, Concurrency: 1}
	files := bodies{"a": "a", "b": "b", "c": "c"}
	puts := 0
	m.Before = func(op, _ string) error {
		if op == "put" {
			if puts++; puts == 3 {
				return engine.ErrDenied
			}
		}
		return nil
	}
	if _, err := newPublisher(newGuard(t, m)).Publish(t.Context(), token(t, 2), "ds", toPublish(files), opts); !errors.Is(err, engine.ErrDenied) {
		t.Fatal(err)
	}
	_, err := newPublisher(newGuard(t, m)).Publish(t.Context(), token(t, 2), "ds", toPublish(bodies{"a": "other"}), opts)
	if r := wantRefusal(t, err, engine.ErrReplayed); !strings.Contains(r.Error(), "other bytes") || r.Cures[0] != (engine.Cure{Kind: engine.CureSequence, Fence: engine.Fence{Sequence: 1}}) {
		t.Errorf("%v, %q", r, r.Cures)
	}
	puts = 100
	if set := mustPublish(t, newGuard(t, m), 2, files, opts); set.Outcome != engine.Created || puts != 100+2 {
		t.Errorf("%+v, %d PUTs", set, puts-100)
	}
	wantSet(t, m, files)

	for _, o := range []*publish.Options{opts, {WriteID: testWriteID, Append: true}} {
		var told atomic.Int64
		again := *o
		again.Sent = func(_ publish.SetFile, res guard.Result, err error) {
			if res.Outcome == engine.AlreadyApplied && err == nil {
				told.Add(1)
			}
		}
		puts = 0
		set := mustPublish(t, newGuard(t, m), 2, files, &again)
		if set.Outcome != engine.AlreadyApplied || len(set.Files) != 3 || told.Load() != 3 || puts != 0 {
			t.Errorf("%+v, %d files, %d PUTs", set, told.Load(), puts)
		}
		for _, other := range []bodies{{"a": "a", "b": "b"}, {"a": "a", "b": "b", "c": "d"}, {"a": "a", "b": "b", "d": "c"}} {
			set, err := newPublisher(newGuard(t, m)).Publish(t.Context(), token(t, 2), "ds", toPublish(other), o)
			if wantRefusal(t, err, engine.ErrReplayed); set.Outcome != "" || set.Files != nil {
				t.Errorf("refused, and %+v", set)
			}
		}
	}
	// Another write id, or another sequence.
	_, err = newPublisher(newGuard(t, m)).Publish(t.Context(), token(t, 2), "ds", toPublish(files), nil)
	wantRefusal(t, err, engine.ErrReplayed)
	wantSet(t, m, files)
	mustPublish(t, newGuard(t, m), 2, bodies{"a": "2.2"}, &publish.Options{Sequence: 2})
	_, err = newPublisher(newGuard(t, m)).Publish(t.Context(), token(t, 2), "ds", toPublish(files), opts)
	wantRefusal(t, err, engine.ErrStale)
	wantSet(t, m, bodies{"a": "2.2"})
	// All files with the same number stay.
	if removed := collect(t, newGuard(t, m), now); removed != nil || len(dataKeys(t, m)) != 4 {
		t.Errorf("removed %q", removed)
	}
}

// The publish appears to be already applied, and then another owner publishes.
func TestPublishAgainReplaced(t *testing.T) {
	m := mems3.New()
	opts := &publish.Options{WriteID: testWriteID}
	mustPublish(t, newGuard(t, m), 2, bodies{"a": "2"}, opts)
	m.Before = manifestOnly("get", func() error {
		m.Before = nil
		mustPublish(t, newGuard(t, m), 3, bodies{"a": "3"}, nil)
		return nil
	})
	_, err := newPublisher(newGuard(t, m)).Publish(t.Context(), token(t, 2), "ds", toPublish(bodies{"a": "2"}), opts)
	wantRefusal(t, err, engine.ErrStale)
	wantSet(t, m, bodies{"a": "3"})
}

// Case 4: the answer to the manifest's PUT is lost, and nothing can be seen any more. No
// clean-up removes a file of that publish while it may be the set, whether it landed or not,
// and whoever cleans up.
func TestPublishLostAnswer(t *testing.T) {
	for _, landed := range []bool{true, false} {
		t.Run(fmt.Sprint("landed=", landed), func(t *testing.T) {
			m := mems3.New()
			mustPublish(t, newGuard(t, m), 1, bodies{"old": "1"}, nil)
			sent := false
			lost := manifestOnly("put", func() error {
				sent = true
				return errLost
			})
			m.Before = func(op, key string) error {
				if sent {
					return errLost // until the network is back
				}
				if landed {
					return nil
				}
				return lost(op, key)
			}
			if landed {
				m.After = lost
			}
			set, err := newPublisher(newGuard(t, m)).Publish(t.Context(), token(t, 2), "ds", toPublish(bodies{"a": "2", "b": "2"}), nil)
			wantRefusal(t, err, engine.ErrOutcomeUnknown)
			m.Before, m.After = nil, nil

			removed := collect(t, newGuard(t, m), now)
			if landed {
				wantSet(t, m, bodies{"a": "2", "b": "2"})
			} else {
				wantSet(t, m, bodies{"old": "1"})
			}
			if want := map[bool]int{true: 1, false: 0}[landed]; len(removed) != want {
				t.Errorf("removed %q", removed)
			}
			// It may land yet, and the files are there.
			again := mustPublish(t, newGuard(t, m), 2, bodies{"a": "2", "b": "2"}, &publish.Options{WriteID: set.Record.WriteID})
			if want := map[bool]engine.Outcome{true: engine.AlreadyApplied, false: engine.Replaced}[landed]; again.Outcome != want {
				t.Errorf("again: %+v", again)
			}
			wantSet(t, m, bodies{"a": "2", "b": "2"})
			// A newer owner keeps some of it.
			mustPublish(t, newGuard(t, m), 3, bodies{"b": "3"}, &publish.Options{Append: true})
			collect(t, newGuard(t, m), now)
			wantSet(t, m, bodies{"a": "2", "b": "3"})
		})
	}
}

func TestGarbageKeep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := mems3.New()
		mustPublish(t, newGuard(t, m), 1, bodies{"a": "1", "b": "1"}, nil)
		time.Sleep(48 * time.Hour)
		mustPublish(t, newGuard(t, m), 2, bodies{"a": "2"}, nil)
		time.Sleep(time.Hour)
		// Old as the files are, a reader may have resolved them an hour ago.
		n := 0
		for f, err := range newPublisher(newGuard(t, m)).Garbage(t.Context(), "ds", nil) {
			n++
			if err != nil || f.Kept != publish.DefaultKeep-time.Hour || f.Number != 1 || f.Size != 1 || f.URL != "s3://mem/"+f.Key {
				t.Errorf("%+v, %v", f, err)
			}
		}
		if n != 2 {
			t.Errorf("%d files are garbage", n)
		}
		if removed := collect(t, newGuard(t, m), 61*time.Minute); removed != nil {
			t.Errorf("removed %q", removed)
		}
		if removed := collect(t, newGuard(t, m), time.Hour); len(removed) != 2 {
			t.Errorf("removed %q", removed)
		}
		// A file that arrives late is judged by its own age.
		time.Sleep(24 * time.Hour)
		m.Overwrite("ds/data/00000000000000000001-00000000000000000000000000000007/late", "x", nil)
		if removed := collect(t, newGuard(t, m), 0); removed != nil {
			t.Errorf("removed %q", removed)
		}
		time.Sleep(publish.DefaultKeep)
		if removed := collect(t, newGuard(t, m), 0); len(removed) != 1 {
			t.Errorf("removed %q", removed)
		}
		wantSet(t, m, bodies{"a": "2"})
	})
}

func TestGarbage(t *testing.T) {
	m := mems3.New()
	g := newGuard(t, m)
	const old = "ds/data/00000000000000000001-00000000000000000000000000000007/"
	m.Overwrite(old+"x", "x", nil)
	for _, err := range newPublisher(g).Garbage(t.Context(), "ds", &publish.GarbageOptions{Keep: now}) {
		if !errors.Is(err, engine.ErrNotFound) {
			t.Errorf("without a manifest: %v", err)
		}
	}
	mustPublish(t, g, 2, bodies{"a": "2"}, nil)
	// Objects that are not published files stay, as do files at or above the manifest's number.
	for _, key := range []string{
		"ds/data/x", "ds/data/1-7/x", "ds/data/00000000000000000001/x", old[:len(old)-1], old,
		"ds/data/00000000000000000002-00000000000000000000000000000007/x",
		"ds/data/00000000000000000003-00000000000000000000000000000007/x",
		"ds/datax/00000000000000000001-00000000000000000000000000000007/x", "other/data/" + old[8:] + "x",
	} {
		m.Overwrite(key, "theirs", nil)
	}
	var failed atomic.Int64
	m.Before = func(op, _ string) error {
		if (op == "list" || op == "delete") && failed.Add(1)%2 == 1 {
			return errLost
		}
		return nil
	}
	if removed, want := collect(t, g, now), []string{old + "x"}; !slices.Equal(removed, want) || m.Body(old+"x") != "(absent)" {
		t.Errorf("removed %q, want %q", removed, want)
	}
	m.Before = nil
	if n := len(dataKeys(t, m)); n != 1+7 {
		t.Errorf("%d files are left", n)
	}
	for _, f := range []publish.Garbage{{Key: "k"}, {Key: "ds/manifest.json"}, {Key: old + "x", Number: 7}} {
		if _, err := newPublisher(g).Discard(t.Context(), f); !errors.Is(err, engine.ErrInvalid) {
			t.Errorf("%+v: %v", f, err)
		}
	}

	// A manifest that can't be read makes nothing garbage.
	m.Overwrite(old+"x", "x", nil)
	for _, spoil := range []func(){
		func() {
			m.Overwrite("ds/manifest.json", "{}", map[string]string{engine.RecordKey: stand(t, m, "ds/manifest.json").Metadata[engine.RecordKey]})
		},
		func() { m.Overwrite("ds/manifest.json", "{}", nil) },
		func() { m.Remove("ds/manifest.json") },
	} {
		spoil()
		for f, err := range newPublisher(g).Garbage(t.Context(), "ds", &publish.GarbageOptions{Keep: now}) {
			if err == nil {
				t.Errorf("%+v is garbage", f)
			}
		}
	}
}

// A dataset deleted through the guard leaves garbage up to the delete's number. Its bytes
// stay where versions are kept.
func TestGarbageOfDeleted(t *testing.T) {
	m := mems3.New()
	m.Bucket.Versioning = engine.VersioningOn
	mustPublish(t, newGuard(t, m), 1, bodies{"a": "1"}, nil)
	key := dataKeys(t, m)[0]
	mustDelete(t, newGuard(t, m), 2, "ds/manifest.json")
	if _, err := newPublisher(newGuard(t, m)).Resolve(t.Context(), "ds", nil); !errors.Is(err, engine.ErrNotFound) {
		t.Errorf("%v", err)
	}
	if removed := collect(t, newGuard(t, m), now); !slices.Equal(removed, []string{key}) {
		t.Errorf("removed %q", removed)
	}
	var ids []string
	for v, err := range engine.Versions(t.Context(), m, key) {
		if err != nil {
			t.Fatal(err)
		}
		ids = append(ids, fmt.Sprint(v.DeleteMarker))
	}
	if !slices.Equal(ids, []string{"true", "false"}) {
		t.Errorf("delete markers: %q", ids)
	}
	mustPublish(t, newGuard(t, m), 3, bodies{"a": "3"}, nil)
	wantSet(t, m, bodies{"a": "3"})
}

func TestPublishRefuses(t *testing.T) {
	m := mems3.New()
	for _, dataset := range []string{"", "/", "/ds", "ds/", ".s3fence/ds", "a/.s3fence", strings.Repeat("d", 1020), "\xff"} {
		if _, err := newPublisher(newGuard(t, m)).Publish(t.Context(), token(t, 1), dataset, toPublish(bodies{"a": ""}), nil); !errors.Is(err, engine.ErrInvalid) {
			t.Errorf("dataset %q: %v", dataset, err)
		}
		if _, err := newPublisher(newGuard(t, m)).Resolve(t.Context(), dataset, nil); !errors.Is(err, engine.ErrInvalid) {
			t.Errorf("resolve %q: %v", dataset, err)
		}
	}
	many := func(n int, name string) []publish.File {
		files := make([]publish.File, n)
		for i := range files {
			files[i].Name = fmt.Sprintf("%06d%s", i, name)
		}
		return files
	}
	for name, files := range map[string][]publish.File{
		"empty": {{Name: ""}}, "dot": {{Name: "."}}, "up": {{Name: "a/../b"}}, "absolute": {{Name: "/a"}}, "slash": {{Name: "a/"}},
		"double": {{Name: "a//b"}}, "utf8": {{Name: "\xff"}}, "nul": {{Name: "a\x00"}}, "long": {{Name: strings.Repeat("n", 1000)}},
		"twice": {{Name: "a"}, {Name: "b"}, {Name: "a"}}, "folder": {{Name: "a"}, {Name: "a-b"}, {Name: "a/b"}},
		"too many": many(publish.MaxFiles+1, ""), "too large": many(80_000, strings.Repeat("n", 300)),
	} {
		if _, err := newPublisher(newGuard(t, m)).Publish(t.Context(), token(t, 1), "ds", files, nil); !errors.Is(err, engine.ErrInvalid) {
			t.Errorf("%s: %v", name, err)
		}
	}
	_, err := newPublisher(newGuard(t, m)).Publish(t.Context(), engine.Token{}, "ds", nil, nil)
	wantRefusal(t, err, engine.ErrMissingToken)
	if m.Puts != 0 {
		t.Errorf("%d PUTs", m.Puts)
	}
}

func TestResolveRefuses(t *testing.T) {
	m := mems3.New()
	g := newGuard(t, m)
	if _, err := newPublisher(g).Resolve(t.Context(), "ds", nil); !errors.Is(err, engine.ErrNotFound) {
		t.Errorf("never published: %v", err)
	}
	mustPublish(t, g, 2, bodies{"a": "2"}, nil)
	if _, err := newPublisher(g).Resolve(t.Context(), "ds", &guard.GetOptions{Floor: token(t, 3).Floor()}); engine.ReasonOf(err) != engine.ErrStale {
		t.Errorf("below the floor: %v", err)
	}
	good := m.Body("ds/manifest.json")
	meta := stand(t, m, "ds/manifest.json").Metadata
	for name, body := range map[string]string{"nothing": "", "cut": good[:len(good)-3], "more": good + "{}", "object": "{}", "large": strings.Repeat(" ", publish.MaxManifest)} {
		m.Overwrite("ds/manifest.json", body, meta)
		_, err := newPublisher(g).Resolve(t.Context(), "ds", nil)
		if want := engine.ErrCorruptRecord; name != "large" && engine.ReasonOf(err) != want || err == nil {
			t.Errorf("%s: %v", name, err)
		}
		if _, err := newPublisher(g).Publish(t.Context(), token(t, 3), "ds", nil, &publish.Options{Append: true}); err == nil {
			t.Errorf("%s: it was appended to", name)
		}
	}
	m.Overwrite("ds/manifest.json", good, map[string]string{engine.RecordKey: "r1:edited"})
	_, err := newPublisher(g).Resolve(t.Context(), "ds", nil)
	if engine.ReasonOf(err) != engine.ErrCorruptRecord {
		t.Errorf("%v", err)
	}
	m.Overwrite("ds/manifest.json", good, nil)
	_, err = newPublisher(g).Resolve(t.Context(), "ds", nil)
	wantRefusal(t, err, engine.ErrUnfenced)

	// It is valid again after an append.
	mustPublish(t, g, 4, bodies{"b": "4"}, &publish.Options{Append: true})
	wantSet(t, m, bodies{"a": "2", "b": "4"})
}

func TestDataKey(t *testing.T) {
	const folder = "00000000000000000048-00000000000000000000000000000007"
	for key, want := range map[string]bool{
		"ds/data/" + folder + "/a": true, "a/data/b/data/" + folder + "/a/b": true, "data/" + folder + "/a": false,
		"ds/data/" + folder: false, "ds/data/" + folder + "/": false, "ds/data/" + folder + "x/a": false, "ds/data/48-7/a": false, "": false,
	} {
		n, id, ok := publish.DataKey(key)
		if ok != want || ok && (n != 48 || id != testWriteID) {
			t.Errorf("%q: %d, %s, %t", key, n, id, ok)
		}
	}
}

// Three nights back to back, then a clean-up while a fourth owner claims.
func TestPublishInAnExclusiveScope(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, m := t.Context(), mems3.New()
		process := func() *engine.Guard { return engine.New(m, &engine.Options{NoWait: true}) }
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		owner := func(n int64) engine.Token {
			tok, err := token(t, n).Exclusive("s3://mem/")
			must(err)
			return tok
		}
		scope := func() *engine.ExclusiveScope {
			s, err := process().ExclusiveScope(ctx, "", testScope)
			must(err)
			return s
		}
		_, err := process().MakeExclusive(ctx, testScope, engine.ExclusiveOptions{Issuer: testIssuer, Owns: []string{"s3://mem/site"}})
		must(err)
		files := oneFile(engine.Bytes([]byte("same")))
		var set publish.Published
		for n := range int64(3) {
			g := process()
			set, err = newPublisher(g).Publish(ctx, owner(n+1), "site", files, &publish.Options{Append: n == 1})
			must(err)
			must(g.Release(ctx))
		}
		_, err = newPublisher(process()).Publish(ctx, owner(2), "site", files, &publish.Options{Sequence: 2})
		wantRefusal(t, err, engine.ErrStale)
		_, err = newPublisher(process()).Publish(ctx, owner(9), "elsewhere", files, nil)
		wantRefusal(t, err, engine.ErrScopeMismatch)

		g, removed := process(), 0
		for f, err := range newPublisher(g).Garbage(ctx, "site", &publish.GarbageOptions{Keep: -1}) {
			must(err)
			_, err = newPublisher(g).Discard(ctx, f)
			must(err)
			if s := scope(); s.Number != int64(3+removed) || len(s.Permits) != 1 || m.Body(f.Key) != "(absent)" {
				t.Errorf("%s holds %q, under %+v", f.Key, m.Body(f.Key), s)
			}
			must(g.Release(ctx))
			removed++
			_, err = process().Claim(ctx, owner(4), nil)
			must(err)
		}
		if removed != 2 || m.Body(set.Files[0].Key("site")) != "same" {
			t.Errorf("removed %d files; the live one holds %q", removed, m.Body(set.Files[0].Key("site")))
		}
	})
}
