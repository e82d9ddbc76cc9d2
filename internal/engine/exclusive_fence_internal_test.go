package engine

import "testing"

func TestConfirmedSwapIsAReading(t *testing.T) {
	withPermit(t, func(t *testing.T, h *holder) {
		h.at = New(swappingStore{}, nil)
		if err := h.swap(t.Context(), h.last().clone()); err != nil {
			t.Fatal(err)
		}
		if f := h.last(); f.etag != `"new"` || !f.Date.Equal(permitDate(7)) || f.URL != h.url {
			t.Errorf("%+v", f)
		}
	})
}
