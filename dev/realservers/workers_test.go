package realservers

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"golang.org/x/sync/errgroup"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/worker"
)

// These tests deliver each event once. A write that would have to wait for minutes fails its event instead.

var contentA, contentB = []byte("A"), []byte("B")

// largeContent returns a body that is uploaded in parts.
func largeContent() []byte { return bytes.Repeat([]byte("large"), 9<<20/5) }

func TestWorkersRepeatContent(t *testing.T) {
	onBothBuckets(t, func(m *mirror) {
		processes := []*function{m.deploy(putBytes), m.process(putBytes), m.process(putStream)}
		for _, tt := range []struct {
			name     string
			uploads  int
			contents [][]byte
		}{
			{"one file", 50, [][]byte{contentA}},
			{"two in turn", 12, [][]byte{contentA, contentB}},
			{"empty", 4, [][]byte{{}}},
		} {
			want := guard.Created
			for n := range tt.uploads {
				processes[n%len(processes)].mirrors(tt.name, tt.contents[n%len(tt.contents)], want)
				want = guard.Replaced
			}
		}
	})
}

func TestWorkersDeleteAndRestore(t *testing.T) {
	onBothBuckets(t, func(m *mirror) {
		f := m.deploy(putBytes)
		f.mirrors("kept", contentA, guard.Created)
		f.mirrors("never uploaded", nil, guard.Removed)
		for range 8 {
			f.mirrors("k", contentA, guard.Created)
			m.lists("out/k", "out/kept")
			f.mirrors("k", nil, guard.Removed)
			m.lists("out/kept")
		}
	})
}

// Deleting an input's latest version, or its delete marker, restores the version before it.
func TestWorkersFollowDeletedVersions(t *testing.T) {
	t.Parallel()
	m := newMirror(t, true)
	f := m.deploy(putBytes)
	f.mirrors("k", contentA, guard.Created)
	f.mirrors("k", contentB, guard.Replaced)
	f.mirrors("k", nil, guard.Removed)
	all, err := m.plain.ListObjectVersions(t.Context(), &s3.ListObjectVersionsInput{Bucket: &m.bucket, Prefix: new("in/k")})
	m.check(err)
	newestFirst := []*string{all.DeleteMarkers[0].VersionId, all.Versions[0].VersionId, all.Versions[1].VersionId}
	for n, restored := range [][]byte{contentB, contentA, nil} {
		_, err := m.plain.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: &m.bucket, Key: new("in/k"), VersionId: newestFirst[n]})
		m.check(err)
		_, err = f.deliver("k")
		m.check(err)
		m.holds("out/k", restored)
	}
}

func TestWorkersReplacePlainOutputs(t *testing.T) {
	onBothBuckets(t, func(m *mirror) {
		large := largeContent()
		cases := []struct {
			name         string
			plain, input []byte
			want         guard.Outcome
		}{
			{"same", contentA, contentA, guard.Replaced},
			{"changed", contentA, contentB, guard.Replaced},
			{"deleted", contentA, nil, guard.Removed},
			{"grown", contentA, large, guard.Replaced},
			{"parts, same", large, large, guard.Replaced},
			{"parts, changed", large, contentB, guard.Replaced},
			{"parts, deleted", large, nil, guard.Removed},
		}
		for _, tt := range cases {
			if strings.HasPrefix(tt.name, "parts") {
				m.storeInParts("out/"+tt.name, tt.plain)
			} else {
				m.store("out/"+tt.name, tt.plain)
			}
		}
		f := m.deploy(putBytes)
		for _, tt := range cases {
			f.mirrors(tt.name, tt.input, tt.want)
		}
	})
}

// A tombstone at album would hide album/1.png on MinIO, or block it.
func TestWorkersWriteBelowADeletedKey(t *testing.T) {
	onBothBuckets(t, func(m *mirror) {
		f := m.deploy(putBytes)
		f.mirrors("album", contentA, guard.Created)
		f.mirrors("album", nil, guard.Removed)
		f.mirrors("album/1.png", contentB, guard.Created)
		_, err := f.deliver("album") // a duplicate
		m.check(err)
		m.holds("out/album", nil)
		m.holds("out/album/1.png", contentB)
		f.mirrors("album/1.png", nil, guard.Removed)
		f.mirrors("album", contentA, guard.Created)
	})
}

func TestWorkersWriteInParts(t *testing.T) {
	onBothBuckets(t, func(m *mirror) {
		large := largeContent()
		m.deploy(nil)
		for name, put := range map[string]putter{"put": putBytes, "stream": putStream} {
			f := m.process(put)
			f.mirrors(name, large, guard.Created)
			f.mirrors(name, large, guard.Replaced)
			f.mirrors(name, contentA, guard.Replaced)
			f.mirrors(name, large, guard.Replaced)
			head, err := m.plain.HeadObject(m.Context(), &s3.HeadObjectInput{Bucket: &m.bucket, Key: new("out/" + name)})
			m.check(err)
			if !strings.Contains(*head.ETag, "-") {
				m.Errorf("%s: the ETag %s is not that of an upload in parts", name, *head.ETag)
			}
			f.mirrors(name, nil, guard.Removed)
			f.mirrors(name, large, guard.Created)
		}
		m.hasNoUploads("out/put", "out/stream")
	})
}

// hasNoUploads checks that no incomplete upload is left. MinIO lists them only by their exact key.
func (m *mirror) hasNoUploads(keys ...string) {
	m.Helper()
	for _, key := range keys {
		out, err := m.plain.ListMultipartUploads(m.Context(), &s3.ListMultipartUploadsInput{Bucket: &m.bucket, Prefix: &key})
		m.check(err)
		if len(out.Uploads) > 0 {
			m.Errorf("%s has %d incomplete uploads", key, len(out.Uploads))
		}
	}
}

// Each of 32 processes changes the input, and then handles that change's event.
func TestWorkersCrowdOneKey(t *testing.T) {
	onBothBuckets(t, func(m *mirror) {
		m.deploy(putBytes).mirrors("k", contentA, guard.Created)
		var crowd errgroup.Group
		var blocked atomic.Bool // on a slow machine, one write can outlast another's patience
		for p := range 32 {
			f := m.process(putBytes)
			crowd.Go(func() error {
				for n := range 10 {
					data := [][]byte{contentA, contentA, contentB, nil, fmt.Append(nil, p, n)}[(p+n)%5]
					if err := m.change("in/k", data); err != nil {
						return err
					}
					_, err := f.deliver("k")
					if r, ok := errors.AsType[*guard.Refusal](err); ok && !r.PossibleFrom.IsZero() {
						blocked.Store(true)
					} else if err != nil {
						return err
					}
				}
				return nil
			})
		}
		m.check(crowd.Wait())
		if blocked.Load() { // a queue redelivers such an event, and no attempt may still be open
			_, err := m.process(putBytes).deliver("k")
			m.check(err)
		}
		input, err := m.read("in/k")
		m.check(err)
		m.holds("out/k", input)
	})
}

// A delivery is an event that is handled in the background.
type delivery struct {
	outcome guard.Outcome
	err     error
	ended   chan struct{}
}

// deliverUntil starts a delivery, and returns when it has reached its pause.
func (f *function) deliverUntil(name string, paused <-chan struct{}) *delivery {
	f.Helper()
	d := &delivery{ended: make(chan struct{})}
	go func() {
		defer close(d.ended)
		d.outcome, d.err = f.deliver(name)
	}()
	select {
	case <-paused:
	case <-d.ended:
		f.Fatalf("the delivery did not pause: %q, %v", d.outcome, d.err)
	}
	return d
}

func (m *mirror) ends(d *delivery, want guard.Outcome) {
	m.Helper()
	<-d.ended
	if d.err != nil || d.outcome != want {
		m.Errorf("the paused delivery: %q, %v; want %q", d.outcome, d.err, want)
	}
}

// The older put pauses before it has opened an attempt, so the newer events don't wait for it.
func TestPausedPutLeavesAnOutputDeleted(t *testing.T) {
	onBothBuckets(t, func(m *mirror) {
		newer := m.deploy(putBytes)
		large := largeContent()
		for _, tt := range []struct {
			name         string
			before, data []byte
			put          putter
			at           string // the request of the key that is held
		}{
			{"create", nil, contentA, putBytes, "HEAD hold-answer"},
			{"replace", contentB, contentA, putBytes, "HEAD hold-answer"},
			{"identical", contentA, contentA, putBytes, "HEAD hold-answer"},
			{"parts", nil, large, putBytes, "PUT hold"},
			{"stream", contentB, large, putStream, "PUT hold"},
		} {
			if tt.before != nil {
				newer.mirrors(tt.name, tt.before, guard.Created)
			}
			m.store("in/"+tt.name, tt.data)
			rule, err := faultproxy.ParseRule(tt.at)
			m.check(err)
			rule.Key = "out/" + tt.name
			held := m.s3.Hold(rule)
			older := m.process(tt.put).deliverUntil(tt.name, held.Reached())
			newer.mirrors(tt.name, nil, guard.Removed)
			held.Release()
			m.ends(older, worker.Superseded)
			m.holds("out/"+tt.name, nil)
			m.hasNoUploads("out/" + tt.name)
		}
		m.lists()
	})
}

func TestPausedHandlerLeavesAnOutputDeleted(t *testing.T) {
	onBothBuckets(t, func(m *mirror) {
		newer := m.deploy(putBytes)
		paused, resume := make(chan struct{}), make(chan struct{})
		m.store("in/k", contentA)
		older := m.process(func(ctx context.Context, job *s3fence.Job, key string, data []byte) (guard.Result, error) {
			close(paused)
			<-resume
			return putBytes(ctx, job, key, data)
		}).deliverUntil("k", paused)
		newer.mirrors("k", contentB, guard.Created)
		newer.mirrors("k", nil, guard.Removed)
		close(resume)
		m.ends(older, worker.Superseded)
		m.holds("out/k", nil)
		m.lists()
	})
}

// The older put is in flight, and its condition would hold again after a delete. So the delete fails until it has ended.
func TestDeleteWaitsForAPutInFlight(t *testing.T) {
	onBothBuckets(t, func(m *mirror) {
		newer := m.deploy(putBytes)
		m.store("in/k", contentA)
		held := m.s3.Hold(faultproxy.Rule{Method: "PUT", Key: "out/k"})
		older := m.process(putBytes).deliverUntil("k", held.Reached())
		newer.mirrors("k", contentB, guard.Created)
		m.store("in/k", nil)
		if outcome, err := newer.deliver("k"); !errors.Is(err, guard.ErrLeaseHeld) || !strings.Contains(err.Error(), "retry from") {
			m.Errorf("the delete: %q, %v", outcome, err)
		}
		held.Release()
		m.ends(older, worker.Superseded)
		m.holds("out/k", contentB)
		newer.mirrors("k", nil, guard.Removed)
		m.lists()
	})
}
