package keepalive

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestClosingAServerKeepsOtherConnections(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Peer", r.RemoteAddr)
	}))
	defer s.Close()
	peer := func() string {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodHead, s.URL, nil)
		if err != nil {
			t.Fatal(err)
		}
		res, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		return res.Header.Get("Peer")
	}
	before := peer()
	httptest.NewServer(http.NotFoundHandler()).Close()
	if after := peer(); after != before {
		t.Errorf("the connection from %s was replaced by one from %s", before, after)
	}
}
