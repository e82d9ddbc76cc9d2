package storesuite

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

// settled retries a rejected completion under a condition that holds. Either the upload becomes the
// object, or it is gone and the key still holds before.
func settled(t *testing.T, s engine.Store, a assembled, c engine.Condition, before *written) {
	t.Helper()
	res, err := a.complete(t, s, c)
	switch {
	case err == nil:
		stands(t, s, a.up.Key, written{a.body, a.h, res})
	case !errors.Is(err, engine.ErrNoUpload):
		t.Errorf("a refused upload, completed again: %v, want success or %v", err, engine.ErrNoUpload)
	case before == nil:
		absent(t, s, a.up.Key)
	default:
		stands(t, s, a.up.Key, *before)
	}
}

func (h Harness) multipartConditions(t *testing.T) {
	h.run(t, "MultipartConditions/if-absent", func(t *testing.T) {
		s := h.Open(t)
		w := put(t, s, "k", engine.IfAbsent(), "first", meta("n", "1"))
		a := assemble(t, s, "k", meta("n", "2"), []byte("first"))
		_, err := a.complete(t, s, engine.IfAbsent())
		refused(t, err, engine.ErrPreconditionFailed)
		stands(t, s, "k", w)
		settled(t, s, a, engine.IfMatch(w.res.ETag), &w)
	})
	h.run(t, "MultipartConditions/if-match", func(t *testing.T) {
		s := h.Open(t)
		other := put(t, s, "other", engine.IfAbsent(), "other", meta())
		w := put(t, s, "k", engine.IfAbsent(), "first", meta("n", "1"))
		a := assemble(t, s, "k", meta("n", "2"), []byte("second"))
		_, err := a.complete(t, s, engine.IfMatch(other.res.ETag))
		refused(t, err, engine.ErrPreconditionFailed)
		stands(t, s, "k", w)
		settled(t, s, a, engine.IfMatch(w.res.ETag), &w)

		// A multipart ETag works like any other, and stops matching once it is gone.
		obj, err := s.Head(t.Context(), "k", engine.HeadOptions{})
		if err != nil {
			t.Fatal(err)
		}
		w = assemble(t, s, "k", meta("n", "3"), []byte("third")).become(t, s, engine.IfMatch(obj.ETag))
		w2 := assemble(t, s, "k", meta("n", "4"), []byte("fourth")).become(t, s, engine.IfMatch(w.res.ETag))
		_, err = assemble(t, s, "k", meta("n", "5"), []byte("fifth")).complete(t, s, engine.IfMatch(w.res.ETag))
		refused(t, err, engine.ErrPreconditionFailed)
		stands(t, s, "k", w2)
	})
	h.run(t, "MultipartConditions/if-match-missing", func(t *testing.T) {
		s := h.Open(t)
		other := put(t, s, "other", engine.IfAbsent(), "other", meta())
		a := assemble(t, s, "k", meta("n", "1"), []byte("x"))
		_, err := a.complete(t, s, engine.IfMatch(other.res.ETag))
		refused(t, err, engine.ErrNotFound, engine.ErrPreconditionFailed)
		absent(t, s, "k")
		settled(t, s, a, engine.IfAbsent(), nil)
	})
}

func (h Harness) multipartRounds() int { return h.size(2, 1) }

// contest has writers write to key concurrently, and checks that one of them won and that key holds the
// winner's write. A loser's upload may be gone. Several completions of one upload may all succeed, with
// the same result.
func contest(t *testing.T, s engine.Store, key string, writers []func() (written, error)) written {
	t.Helper()
	var (
		wg    sync.WaitGroup
		start = make(chan struct{})
		ws    = make([]written, len(writers))
		errs  = make([]error, len(writers))
	)
	for i, write := range writers {
		wg.Go(func() {
			<-start
			ws[i], errs[i] = write()
		})
	}
	close(start)
	wg.Wait()
	winner := -1
	for i, err := range errs {
		switch {
		case err == nil && winner >= 0 && !sameWrite(ws[i], ws[winner]):
			t.Fatalf("writers %d and %d both won", winner, i)
		case err == nil:
			winner = i
		default:
			refused(t, err, engine.ErrPreconditionFailed, engine.ErrConflict, engine.ErrNoUpload)
		}
	}
	if winner < 0 {
		t.Fatalf("nobody won: %v", errors.Join(errs...))
	}
	stands(t, s, key, ws[winner])
	return ws[winner]
}

func sameWrite(a, b written) bool {
	return bytes.Equal(a.body, b.body) && a.res.ETag == b.res.ETag && a.res.VersionID == b.res.VersionID
}

// completions returns n uploads of key, each ready to be completed under c. Their bytes are
// unique to the round: if ETags are hashes, a repeated one would let a loser in.
func completions(t *testing.T, s engine.Store, key string, c engine.Condition, round, n int) []func() (written, error) {
	t.Helper()
	var writers []func() (written, error)
	for i := range n {
		name := fmt.Sprintf("upload %d.%d", round, i)
		// Bodies of different lengths: a mix of two would show.
		a := assemble(t, s, key, meta("writer", name), bytes.Repeat([]byte(name+"\n"), 1+i*50))
		writers = append(writers, func() (written, error) {
			res, err := a.complete(t, s, c)
			return written{a.body, a.h, res}, err
		})
	}
	return writers
}

func (h Harness) multipartRace(t *testing.T) {
	completers := h.size(32, 8)
	h.run(t, "MultipartRace/creators", func(t *testing.T) {
		s := h.Open(t)
		for round := range h.multipartRounds() {
			key := fmt.Sprint("k", round)
			contest(t, s, key, completions(t, s, key, engine.IfAbsent(), round, completers))
		}
	})
	h.run(t, "MultipartRace/replacers", func(t *testing.T) {
		s := h.Open(t)
		w := put(t, s, "k", engine.IfAbsent(), "first", meta())
		for round := range h.multipartRounds() {
			w = contest(t, s, "k", completions(t, s, "k", engine.IfMatch(w.res.ETag), round, completers))
		}
	})
	// Several callers complete one upload concurrently, as with a duplicated request.
	h.run(t, "MultipartRace/one-upload", func(t *testing.T) {
		s := h.Open(t)
		for round := range h.multipartRounds() {
			key := fmt.Sprint("k", round)
			one := completions(t, s, key, engine.IfAbsent(), round, 1)
			contest(t, s, key, slices.Repeat(one, 8))
		}
	})
}

func (h Harness) multipartAgainstPut(t *testing.T) {
	against := func(t *testing.T, s engine.Store, key string, c engine.Condition, round int) written {
		t.Helper()
		each := h.size(racers, 6)
		writers := completions(t, s, key, c, round, each)
		for i := range each {
			name := fmt.Sprintf("put %d.%d", round, i)
			w := written{body: bytes.Repeat([]byte(name+"\n"), 1+i*50), h: meta("writer", name)}
			writers = slices.Insert(writers, 2*i, func() (written, error) {
				var err error
				w.res, err = s.Put(t.Context(), key, request(c, w.body, w.h))
				return w, err
			})
		}
		return contest(t, s, key, writers)
	}
	h.run(t, "MultipartAgainstPut/creators", func(t *testing.T) {
		s := h.Open(t)
		for round := range h.multipartRounds() {
			against(t, s, fmt.Sprint("k", round), engine.IfAbsent(), round)
		}
	})
	h.run(t, "MultipartAgainstPut/replacers", func(t *testing.T) {
		s := h.Open(t)
		w := put(t, s, "k", engine.IfAbsent(), "first", meta())
		for round := range h.multipartRounds() {
			w = against(t, s, "k", engine.IfMatch(w.res.ETag), round)
		}
	})
}
