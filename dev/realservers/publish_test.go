package realservers

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/faulty"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

type bodies = map[string]string

// toPublish returns files with the given names and bodies.
func toPublish(files bodies) []publish.File {
	var all []publish.File
	for name, body := range files {
		all = append(all, publish.File{Name: name, Open: func() (engine.Body, func() error, error) {
			return engine.Bytes([]byte(body)), func() error { return nil }, nil
		}})
	}
	return all
}

func mustPublish(t *testing.T, s engine.Store, tok engine.Token, files bodies, opts *publish.Options) publish.Published {
	t.Helper()
	set, err := publish.New(front.Guard(guardOn(s, nil))).Publish(t.Context(), tok, "ds", toPublish(files), opts)
	if err != nil {
		t.Fatal(err)
	}
	return set
}

// wantSet downloads the set, which must consist of these files, intact.
func wantSet(t *testing.T, s engine.Store, want bodies) publish.Manifest {
	t.Helper()
	g := guardOn(s, nil)
	m, err := publish.New(front.Guard(g)).Resolve(t.Context(), "ds", nil)
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), "ds")
	if err := publish.New(front.Guard(g)).Download(t.Context(), m, dir, nil); err != nil {
		t.Fatal(err)
	}
	got := bodies{}
	err = fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		b, err := os.ReadFile(filepath.Join(dir, filepath.FromSlash(name)))
		got[name] = string(b)
		return err
	})
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("the set is %v, %v, want %v", got, err, want)
	}
	return m
}

// dataKeys are the keys that hold a file of any publish.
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

// setKeys are the keys of a set's files, sorted as in a listing.
func setKeys(files []publish.SetFile) (keys []string) {
	for _, f := range files {
		keys = append(keys, f.Key("ds"))
	}
	slices.Sort(keys)
	return keys
}

// collect removes all garbage, keeping none, and returns its keys.
func collect(ctx context.Context, g *engine.Guard) (removed []string, err error) {
	for f, err := range publish.New(front.Guard(g)).Garbage(ctx, "ds", &publish.GarbageOptions{Keep: -1}) {
		if err != nil {
			return removed, err
		}
		if _, err := publish.New(front.Guard(g)).Discard(ctx, f); err != nil {
			return removed, err
		}
		removed = append(removed, f.Key)
	}
	return removed, nil
}

func mustCollect(t *testing.T, g *engine.Guard) []string {
	t.Helper()
	removed, err := collect(t.Context(), g)
	if err != nil {
		t.Fatal(err)
	}
	return removed
}

const (
	manifest = "ds/manifest.json"
	// lost keeps every copy of a request from the store.
	lost = "times=all reset"
	// blind fails the reads that follow the manifest's PUT. Both reads before it get a response.
	blind = "\nHEAD key=" + manifest + " nth=3 times=all status=500"
)

// Case 4: the answer to the manifest's PUT is lost. No clean-up removes a file of that publish
// while it is the set or may become it, whoever cleans up. The lost request changes nothing if
// it arrives after a newer owner's.
func TestPublishLostAnswer(t *testing.T) {
	tier.Second(t)
	m := serverstest.SharedMinIO(t)
	for _, tt := range []struct {
		name, faults string
		ends         bool // the context ends before the response arrives
		err          error
		landed       bool
		late         bool // it lands after the clean-ups
	}{
		{"seen to have landed", "drop-answer", false, nil, true, false},
		{"looks fail", "drop-answer" + blind, false, engine.ErrOutcomeUnknown, true, false},
		{"context ends", "hold-answer", true, engine.ErrOutcomeUnknown, true, false},
		{"request lost", lost + blind, false, engine.ErrOutcomeUnknown, false, false},
		{"request late", lost + blind, false, engine.ErrOutcomeUnknown, false, true},
	} {
		for sdk, open := range sdks {
			t.Run(tt.name+"/"+sdk, func(t *testing.T) {
				t.Parallel()
				bucket := newBucket(t, m)
				store := open(t, m, bucket)
				toks := share(t, store).take(t, 3)
				older := guardOn(store, nil)
				old, err := publish.New(front.Guard(older)).Publish(t.Context(), toks[0], "ds", toPublish(bodies{"a": "1", "gone": "1"}), nil)
				if err != nil {
					t.Fatal(err)
				}

				through, proxy := behind(t, m, "PUT key="+manifest+" duplicate-later")
				rules, err := proxy.AddText("PUT key=" + manifest + " " + tt.faults)
				if err != nil {
					t.Fatal(err)
				}
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				if tt.ends {
					go func() {
						<-rules[0].Reached()
						cancel()
					}()
				}
				files := bodies{"a": "2", "d/b": "2"}
				writer := guardOn(faulty.Unlimited(open(t, through, bucket)), shortBackoff)
				set, err := publish.New(front.Guard(writer)).Publish(ctx, toks[1], "ds", toPublish(files), nil)
				if !errors.Is(err, tt.err) || err == nil && set.Outcome != engine.AlreadyApplied {
					t.Fatalf("told %q, %v; want %v", set.Outcome, err, tt.err)
				}

				newer := guardOn(store, nil)
				var removed, want []string
				for _, g := range []*engine.Guard{older, guardOn(store, nil), newer} {
					removed = append(removed, mustCollect(t, g)...)
				}
				if tt.landed {
					want = setKeys(old.Files)
					wantSet(t, store, files)
				} else {
					wantSet(t, store, bodies{"a": "1", "gone": "1"})
				}
				if !slices.Equal(removed, want) {
					t.Errorf("removed %q, want %q", removed, want)
				}
				if tt.late {
					if got, err := proxy.SendDuplicates(t.Context()); err != nil || !slices.Equal(got, []int{http.StatusOK}) {
						t.Errorf("the late request: %d, %v", got, err)
					}
					wantSet(t, store, files)
				}

				// A second run sends at most the manifest.
				through, wire := behind(t, m, "")
				again, err := publish.New(front.Guard(guardOn(open(t, through, bucket), nil))).Publish(t.Context(), toks[1], "ds", toPublish(files),
					&publish.Options{WriteID: set.Record.WriteID})
				puts, wantPuts := 0, 0
				for _, r := range wire.Requests() {
					if r.Method == http.MethodPut {
						puts++
						if r.Key != manifest {
							t.Errorf("%s was sent again", r.Key)
						}
					}
				}
				switch {
				case tt.landed || tt.late:
					if err != nil || again.Outcome != engine.AlreadyApplied {
						t.Errorf("again: %q, %v", again.Outcome, err)
					}
				default:
					wantPuts = 1
					if err != nil || again.Outcome != engine.Replaced {
						t.Errorf("again: %q, %v", again.Outcome, err)
					}
				}
				if puts != wantPuts {
					t.Errorf("%d PUTs, want %d", puts, wantPuts)
				}
				wantSet(t, store, files)

				// The newer owner keeps one of its files, in a set of its own.
				set, err = publish.New(front.Guard(newer)).Publish(t.Context(), toks[2], "ds", toPublish(bodies{"d/b": "3"}), &publish.Options{Append: true})
				if err != nil {
					t.Fatal(err)
				}
				mustCollect(t, newer)
				if got, want := dataKeys(t, store), setKeys(set.Files); !slices.Equal(got, want) {
					t.Errorf("left are %q, want %q", got, want)
				}
				now := maps.Clone(files)
				now["d/b"] = "3"
				wantSet(t, store, now)
				if tt.late {
					return
				}
				if got, err := proxy.SendDuplicates(t.Context()); err != nil || !slices.Equal(got, []int{http.StatusPreconditionFailed}) {
					t.Errorf("the late request: %d, %v", got, err)
				}
				wantSet(t, store, now)
			})
		}
	}
}

// The old owner is held up right before its manifest lands. Meanwhile the new one publishes,
// and a clean-up removes the files of the old one.
func TestPublishPausedOwner(t *testing.T) {
	m := serverstest.SharedMinIO(t)
	for sdk, open := range sdks {
		t.Run(sdk, func(t *testing.T) {
			bucket := newBucket(t, m)
			store := open(t, m, bucket)
			toks := share(t, store).take(t, 3)
			mustPublish(t, store, toks[0], bodies{"a": "1"}, nil)

			through, proxy := behind(t, m, "")
			held := proxy.Hold(faultproxy.Rule{Method: http.MethodPut, Key: manifest})
			end := make(chan error, 1)
			go func() {
				_, err := publish.New(front.Guard(guardOn(open(t, through, bucket), nil))).Publish(t.Context(), toks[1], "ds", toPublish(bodies{"a": "2", "b": "2"}), nil)
				end <- err
			}()
			<-held.Reached()
			set := mustPublish(t, store, toks[2], bodies{"a": "3", "c": "3"}, nil)
			if removed := mustCollect(t, guardOn(store, nil)); len(removed) != 3 {
				t.Errorf("removed %q, want the one file of the first and the two of the held one", removed)
			}
			held.Release()
			var r *engine.Refusal
			if err := <-end; !errors.As(err, &r) || r.Reason != engine.ErrStale || r.MayHaveApplied || r.Held.Number != toks[2].Number() {
				t.Errorf("the old owner got %v", err)
			}
			wantSet(t, store, bodies{"a": "3", "c": "3"})
			if got, want := dataKeys(t, store), setKeys(set.Files); !slices.Equal(got, want) {
				t.Errorf("left are %q, want %q", got, want)
			}
		})
	}
}

// Two processes append at once, under one token with sequences or with a token each time. One
// of them loses responses, and a third process cleans up throughout. Every successfully added
// file exists, unless a later one replaced it.
func TestPublishAppends(t *testing.T) {
	tier.Second(t)
	const each = 6
	m := serverstest.SharedMinIO(t)
	for sdk, open := range sdks {
		for _, sequences := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s/sequences=%v", sdk, sequences), func(t *testing.T) {
				bucket := newBucket(t, m)
				store := open(t, m, bucket)
				scope := share(t, store)
				toks := scope.take(t, 1)
				mustPublish(t, store, toks[0], bodies{"first": "0"}, nil)
				var sequence atomic.Int64
				sequence.Store(1)
				next := func() (engine.Token, int64, error) {
					if sequences {
						return toks[0], sequence.Add(1), nil
					}
					tok, err := scope.issue(t.Context())
					return tok, 1, err
				}

				lossy, _ := behind(t, m, "PUT key="+manifest+" nth=2 drop-answer\nPUT key="+manifest+" nth=3 reset\nPUT prefix=ds/data/ nth=4 drop-answer")
				var mu sync.Mutex
				want, last := bodies{"first": "0"}, engine.Record{}
				var writers, cleaner sync.WaitGroup
				for process, s := range []engine.Store{open(t, lossy, bucket), open(t, m, bucket)} {
					writers.Go(func() {
						g := guardOn(s, shortBackoff)
						for n := 0; n < each; {
							tok, seq, err := next()
							if err != nil {
								t.Error(err)
								return
							}
							own, body := fmt.Sprintf("own/%d-%d", process, n), fmt.Sprintf("%s, sequence %d", tok, seq)
							set, err := publish.New(front.Guard(g)).Publish(t.Context(), tok, "ds", toPublish(bodies{own: body, "shared": body}),
								&publish.Options{Append: true, Sequence: seq})
							if engine.ReasonOf(err) == engine.ErrStale {
								continue // with the next number
							}
							if err != nil {
								t.Error(err)
								return
							}
							n++
							mu.Lock()
							want[own] = body
							if r := set.Record; r.Number > last.Number || r.Number == last.Number && r.Sequence > last.Sequence {
								last, want["shared"] = r, body
							}
							mu.Unlock()
						}
					})
				}
				done := make(chan struct{})
				cleaner.Go(func() {
					g := guardOn(open(t, m, bucket), nil)
					for {
						if _, err := collect(t.Context(), g); err != nil {
							t.Error(err)
							return
						}
						select {
						case <-done:
							return
						default:
						}
					}
				})
				writers.Wait()
				close(done)
				cleaner.Wait()
				mustCollect(t, guardOn(store, nil))

				set := wantSet(t, store, want)
				if *set.Record != last {
					t.Errorf("the set is from %s, but the last reported success is %s", set.Record, last)
				}
				// Everything with the set's own number stays.
				for _, key := range dataKeys(t, store) {
					if n, _, ok := publish.DataKey(key); (!ok || n < last.Number) && !slices.Contains(setKeys(set.Files), key) {
						t.Errorf("%s is left", key)
					}
				}
				if sequences && strings.Count(strings.Join(dataKeys(t, store), "\n"), "/shared") < 2*each {
					t.Errorf("left are %q: too few", dataKeys(t, store))
				}
			})
		}
	}
}
