package probe

import (
	"net/http"
	"testing"
	"time"
)

// A store passes even if one download takes longer than the check's time budget.
func TestSlowDownloads(t *testing.T) {
	got := simulate(t, safe, func(r *http.Request, serve handler) (*http.Response, error) {
		time.Sleep(200 * time.Millisecond)
		if r.Method == http.MethodGet {
			time.Sleep(6 * time.Second)
		}
		return serve(r)
	}, "get-not-torn")
	if got.err != nil || got.Verdict != Pass {
		t.Error(got)
	}
}
