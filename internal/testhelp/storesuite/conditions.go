package storesuite

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/base/storefault"
	"github.com/s3fence/s3fence/internal/engine"
)

func (h Harness) noCondition(t *testing.T) {
	s := h.Open(t)
	if _, err := s.Put(t.Context(), "k", request(engine.Condition{}, []byte("x"), engine.Headers{})); err == nil {
		t.Error("a write without a condition was made")
	}
	absent(t, s, "k")
	w := put(t, s, "k", engine.IfAbsent(), "x", meta())
	if _, err := s.Put(t.Context(), "k", request(engine.Condition{}, []byte("y"), engine.Headers{})); err == nil {
		t.Error("a write without a condition was made")
	}
	stands(t, s, "k", w)
}

func (h Harness) ifAbsent(t *testing.T) {
	s := h.Open(t)
	w := put(t, s, "k", engine.IfAbsent(), "first", meta("n", "1"))
	for _, body := range []string{"second", "first", ""} {
		_, err := s.Put(t.Context(), "k", request(engine.IfAbsent(), []byte(body), meta("n", "2")))
		refused(t, err, engine.ErrPreconditionFailed)
		stands(t, s, "k", w)
	}
}

func (h Harness) ifMatch(t *testing.T) {
	s := h.Open(t)
	w := put(t, s, "k", engine.IfAbsent(), "first", meta("n", "1"))
	other := put(t, s, "other", engine.IfAbsent(), "other", meta())
	_, err := s.Put(t.Context(), "k", request(engine.IfMatch(other.res.ETag), []byte("no"), meta("n", "no")))
	refused(t, err, engine.ErrPreconditionFailed)
	stands(t, s, "k", w)

	w2 := put(t, s, "k", engine.IfMatch(w.res.ETag), "second", meta("n", "2"))
	_, err = s.Put(t.Context(), "k", request(engine.IfMatch(w.res.ETag), []byte("no"), meta("n", "no")))
	refused(t, err, engine.ErrPreconditionFailed)
	stands(t, s, "k", w2)

	_, err = s.Put(t.Context(), "missing", request(engine.IfMatch(w2.res.ETag), []byte("no"), meta()))
	refused(t, err, engine.ErrNotFound, engine.ErrPreconditionFailed)
	absent(t, s, "missing")
}

const racers = 16

func (h Harness) rounds() int { return h.size(10, 2) }

// race has racers write to key concurrently under the same condition, and checks that one of them won
// and that key holds the winner's write.
func (h Harness) race(t *testing.T, s engine.Store, key string, c engine.Condition, round int) written {
	t.Helper()
	writers := h.size(racers, 8)
	var (
		wg    sync.WaitGroup
		start = make(chan struct{})
		ws    = make([]written, writers)
		errs  = make([]error, writers)
	)
	for i := range writers {
		wg.Go(func() {
			name := fmt.Sprintf("%d.%d", round, i)
			// Bodies of different lengths: a mix of two would show.
			w := written{body: []byte(strings.Repeat(name+"\n", 1+i*50)), h: meta("writer", name)}
			<-start
			w.res, errs[i] = s.Put(t.Context(), key, request(c, w.body, w.h))
			ws[i] = w
		})
	}
	close(start)
	wg.Wait()
	winner := -1
	for i, err := range errs {
		switch {
		case err == nil && winner >= 0:
			t.Fatalf("round %d: writers %d and %d both won", round, winner, i)
		case err == nil:
			winner = i
		case !errors.Is(err, engine.ErrPreconditionFailed) && !errors.Is(err, engine.ErrConflict):
			t.Fatalf("round %d: writer %d lost with %v, want %v or %v", round, i, err, engine.ErrPreconditionFailed, engine.ErrConflict)
		}
	}
	if winner < 0 {
		t.Fatalf("round %d: nobody won: %v", round, errors.Join(errs[:]...))
	}
	stands(t, s, key, ws[winner])
	return ws[winner]
}

func (h Harness) racingCreators(t *testing.T) {
	s := h.Open(t)
	for round := range h.rounds() {
		h.race(t, s, fmt.Sprintf("k%d", round), engine.IfAbsent(), round)
	}
}

func (h Harness) racingReplacers(t *testing.T) {
	s := h.Open(t)
	w := put(t, s, "k", engine.IfAbsent(), "first", meta())
	for round := range h.rounds() {
		w = h.race(t, s, "k", engine.IfMatch(w.res.ETag), round)
	}
}

func (h Harness) readAfterWrite(t *testing.T) {
	s := h.Open(t)
	c := engine.IfAbsent()
	for i := range h.size(50, 10) {
		w := put(t, s, "k", c, fmt.Sprint("body ", i), meta("n", fmt.Sprint(i)))
		stands(t, s, "k", w)
		c = engine.IfMatch(w.res.ETag)
	}
}

// notTorn: the result of one read must come from one write. A Head with the old metadata and
// the new ETag would let a stale writer through.
func (h Harness) notTorn(t *testing.T) {
	s := h.Open(t)
	const readers = 4
	writes := h.size(60, 20)
	bodies := make([][]byte, writes+1)
	for i := range bodies {
		bodies[i] = []byte(strings.Repeat(fmt.Sprintf("%03d ", i), 64+i*16))
	}
	var (
		wg    sync.WaitGroup
		done  = make(chan struct{})
		read  = make(chan struct{})      // a read ended while the writer waited
		ended = make(chan struct{})      // nothing more follows
		etags = make([]string, writes+1) // indexed by write; read only after the readers have ended
		seen  [2 * readers]map[string]string
	)
	begin := time.Now()
	w := put(t, s, "k", engine.IfAbsent(), string(bodies[0]), meta("n", "0"))
	pacer := storefault.NewPacer(time.Since(begin))
	etags[0] = w.res.ETag
	for r := range 2 * readers {
		seen[r] = map[string]string{}
		wg.Go(func() {
			for {
				select {
				case <-done:
					return
				default:
				}
				pacer.GiveWay()
				var obj engine.Object
				var err error
				if r < readers {
					obj, err = s.Head(t.Context(), "k", engine.HeadOptions{})
				} else {
					var body []byte
					obj, body, err = get(t.Context(), s, "k")
					var n int
					if _, serr := fmt.Sscan(obj.Metadata["n"], &n); err == nil && (serr != nil || !bytes.Equal(body, bodies[n])) {
						t.Errorf("get: torn: metadata of write %q, body %.12q (%d bytes)", obj.Metadata["n"], body, len(body))
					}
				}
				if err != nil {
					t.Errorf("read under overwrites: %v", err)
					return
				}
				seen[r][obj.Metadata["n"]+" "+obj.ETag] = fmt.Sprint(obj.Size)
				select {
				case read <- struct{}{}:
				default:
				}
			}
		})
	}
	go func() {
		wg.Wait()
		close(ended)
	}()
	for i := 1; i <= writes; i++ {
		end := pacer.Begin()
		res, err := s.Put(t.Context(), "k", request(engine.IfMatch(etags[i-1]), bodies[i], meta("n", fmt.Sprint(i))))
		end()
		if err != nil {
			t.Errorf("write %d: %v", i, err)
			break
		}
		etags[i] = res.ETag
		if i%(writes/6) == 0 { // a fast store may finish before the readers start
			select {
			case <-read:
			case <-ended:
			}
		}
	}
	close(done)
	<-ended
	reads := 0
	for r := range seen {
		for k, size := range seen[r] {
			reads++
			n, etag, _ := strings.Cut(k, " ")
			var i int
			if _, err := fmt.Sscan(n, &i); err != nil || etags[i] != etag || size != fmt.Sprint(len(bodies[i])) {
				t.Errorf("torn: metadata of write %q with ETag %s and size %s; that write's ETag was %s", n, etag, size, etags[i])
			}
		}
	}
	if reads < readers {
		t.Errorf("only %d reads fell between the writes", reads)
	}
}
