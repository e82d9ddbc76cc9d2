package engine

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// The completion of many parts gets 15 more minutes, both for its response and in the key's item.
func TestLongAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := NewMemTable(IssuerID{1})
		w := &itemWrite{write: begun(unaskedStore{}, nil), table: table}
		v := verdict{action: create, swap: &itemSwap{attempt: itemAttempt{names: namesAbsent, dead: permitDate(165)}}}
		_, _ = w.commit(t.Context(), v, true, func(ctx context.Context, _ Condition) (PutResult, error) {
			<-ctx.Done()
			return PutResult{}, ctx.Err()
		})
		if took := time.Since(permitDate(0)); took != 16*time.Minute {
			t.Errorf("it waited for %s", took)
		}
		item, _ := table.Stored(w.item)
		if want := fmt.Sprint(permitDate(165+900).Unix(), " absent"); item[attrOpen+item[ItemVersion]] != want {
			t.Errorf("the item is %v, want the attempt %q", item, want)
		}
	})
}

// A store may spell an ETag in capitals.
func TestIdenticalContentInAnySpelling(t *testing.T) {
	if got := (itemProposal{etag: "ab"}).names(observation{exists: true, etag: `"AB"`}); got != namesAny {
		t.Errorf("the attempt names %q", got)
	}
}
