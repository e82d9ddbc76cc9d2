package engine

import (
	"errors"
	"testing"
	"time"
)

// A later attempt keeps the date of the last delete, unless it is a delete itself.
func TestOnlyANewMarkIsDated(t *testing.T) {
	first, second := deleteMark{record: "first"}, deleteMark{record: "second"}
	for _, tt := range []struct {
		before, after deleteMark
		want          string
	}{{deleteMark{}, deleteMark{}, ""}, {deleteMark{}, first, "946684807"}, {first, first, ""}, {first, second, "946684807"}} {
		swap := itemSwap{from: keyItem{deleted: tt.before}, deleted: tt.after, observed: permitDate(7)}
		if got := swap.change().Set["deleted_at"]; got != tt.want {
			t.Errorf("%+v: got %q", tt, got)
		}
	}
}

// Older releases store no date. An unreadable one is unknown too, and does not block the key.
func TestDateOfAMarkIsOptional(t *testing.T) {
	for text, want := range map[string]time.Time{"946684807": permitDate(7), "": {}, "yesterday": {}} {
		item, err := parseKeyItem(ItemAttributes{"version": "a", "deleted_at": text})
		if err != nil || !item.deletedAt.Equal(want) {
			t.Errorf("%q: got %v, %v", text, item.deletedAt, err)
		}
	}
}

// A missing item recurs when an item is deleted, so a swap that was rejected may be confirmed later.
func TestSwapIsConfirmedAfterItsItemWasDeleted(t *testing.T) {
	table := NewMemTable(IssuerID{1})
	w := &itemWrite{write: begun(unaskedStore{}, nil), table: table}
	swap := &itemSwap{attempt: itemAttempt{id: "b", names: namesAbsent}}
	table.Plant(w.item, ItemAttributes{"version": "a"})
	if err := w.open(t.Context(), swap); !errors.Is(err, errLostSwap) {
		t.Fatalf("got %v", err)
	}
	table.Plant(w.item, nil)
	if err := w.open(t.Context(), swap); err != nil {
		t.Error(err)
	}
}
