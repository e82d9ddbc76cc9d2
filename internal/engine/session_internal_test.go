package engine

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
)

var sessionToken = partialToken(IssuerID{1}, "s", 5, "s3://here/")

// unclaimedSession returns a session that makes no request by itself.
func unclaimedSession(o SessionOptions) *Session {
	return &Session{g: New(unaskedStore{}, nil), tok: sessionToken, count: o.Next, last: o.LastSequence, busy: make(map[string]*keyLock)}
}

// Writes to one key run one at a time, in the order of their sequences. One that gives up waiting
// lets no other pass, and a key takes no memory once its writes are over.
func TestSessionOrdersTheWritesToAKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, running, finish := unclaimedSession(SessionOptions{}), make(chan int64, 9), make(chan struct{})
		start := func(ctx context.Context, key string) {
			go s.Do(ctx, key, func(_ Token, sequence int64) error { running <- sequence; <-finish; return nil })
		}
		started := func(want ...int64) {
			t.Helper()
			var got []int64
			for synctest.Wait(); len(running) > 0; {
				got = append(got, <-running)
			}
			if !slices.Equal(got, want) {
				t.Errorf("the sequences %v have started, want %v", got, want)
			}
		}
		start(t.Context(), "k")
		started(1)
		ctx, giveUp := context.WithCancel(t.Context())
		start(ctx, "k")
		started()
		giveUp()
		started()
		start(t.Context(), "k")
		started()
		finish <- struct{}{}
		started(2)
		start(t.Context(), "other")
		started(3)
		close(finish)
		if started(); len(s.busy) > 0 {
			t.Errorf("the session still has locks: %v", s.busy)
		}
	})
}

// sequenceOfDo returns the sequence that the session's next write gets, or 0 if it does not run.
func sequenceOfDo(t *testing.T, s *Session, want error) (got int64) {
	t.Helper()
	err := s.Do(t.Context(), "k", func(tok Token, sequence int64) error {
		if got = sequence; tok != sessionToken {
			t.Errorf("the token is %v", tok)
		}
		return ErrExists
	})
	if !errors.Is(err, want) {
		t.Errorf("got %v, want %v", err, want)
	}
	return got
}

func TestSessionEndsAtTheLastSequence(t *testing.T) {
	s := unclaimedSession(SessionOptions{LastSequence: MaxSequence - 1})
	if last, beyond := sequenceOfDo(t, s, ErrExists), sequenceOfDo(t, s, ErrInvalid); last != MaxSequence || beyond != 0 {
		t.Errorf("it wrote with %d, and then with %d", last, beyond)
	}
}

// Processes that share a token count their writes together. Without a sequence nothing is written.
func TestSessionTakesItsSequencesFromNext(t *testing.T) {
	var fails error
	s := unclaimedSession(SessionOptions{Next: func(context.Context) (int64, error) { return 40, fails }})
	if got := sequenceOfDo(t, s, ErrExists); got != 40 {
		t.Errorf("it wrote with %d", got)
	}
	fails = errDown
	if got := sequenceOfDo(t, s, errDown); got != 0 {
		t.Errorf("it wrote with %d", got)
	}
}

func TestSessionThatCannotOpen(t *testing.T) {
	shared := partialToken(IssuerID{1}, "s", 5, "")
	for _, tt := range []struct {
		tok  Token
		last int64
		want error
	}{{Token{}, 0, ErrMissingToken}, {sessionToken, MaxSequence, ErrInvalid}, {sessionToken, 0, ErrStoreUnsafe}, {shared, 0, ErrForWorkers}} {
		withoutLimits := func(context.Context) (Profile, error) { return Profile{Pass: true}, nil }
		_, err := New(&answeringStore{}, &Options{Profile: withoutLimits}).ResumeSession(t.Context(), tt.tok, &SessionOptions{LastSequence: tt.last})
		if !errors.Is(err, tt.want) {
			t.Errorf("got %v, want %v", err, tt.want)
		}
	}
}
