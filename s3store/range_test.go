package s3store_test

import (
	"errors"
	"math"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/s3store"
)

func TestGetSendsOnlyValidRanges(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if got := r.Header.Get("Range"); got != "bytes=5-" {
			t.Errorf("the range is %q", got)
		}
		w.WriteHeader(http.StatusNotFound)
	}))
	defer server.Close()
	store := s3store.NewAWSAdapter(sdkClient(server.URL), "bucket", nil)
	for o, want := range map[engine.ReadOptions]error{
		{Offset: 5, Size: math.MaxInt64}: engine.ErrNotFound,
		{Offset: 5, Size: -1}:            engine.ErrNotFound,
		{Offset: -4}:                     engine.ErrRejected,
	} {
		if _, _, err := store.Get(t.Context(), "k", o); !errors.Is(err, want) {
			t.Errorf("%+v: %v, want %v", o, err, want)
		}
	}
}
