package rounds

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A server takes a second to respond to /slow.
type server struct{}

func (server) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Path == "/slow" {
		time.Sleep(time.Second)
	}
	return httptest.NewRecorder().Result(), nil
}

type client struct {
	*Counter
	sync.WaitGroup
	ctx       context.Context
	computing atomic.Bool
}

// get requests the paths one after the other.
func (c *client) get(paths ...string) {
	for _, path := range paths {
		c.RoundTrip(httptest.NewRequestWithContext(c.ctx, http.MethodGet, path, nil))
	}
}

func TestCount(t *testing.T) {
	for _, tt := range []struct {
		name  string
		work  func(c *client)
		trips int
		after []int
	}{
		{"no request", func(*client) {}, 0, nil},
		{"sequential requests", func(c *client) { c.get("/a", "/a", "/a") }, 3, []int{0, 1, 2}},
		{"concurrent chains count as the longest", func(c *client) {
			c.Go(func() { c.get("/a", "/a") })
			c.get("/a", "/a", "/a")
		}, 3, []int{0, 0, 1, 1, 2}},
		{"a slow server adds no round trip", func(c *client) {
			c.Go(func() { c.get("/slow", "/a") })
			c.get("/a", "/a")
		}, 2, []int{0, 0, 1, 1}},
		{"a slow client adds no round trip", func(c *client) {
			c.computing.Store(true)
			c.Go(func() { c.get("/a") })
			time.Sleep(time.Second)
			c.computing.Store(false)
			c.get("/a")
		}, 1, []int{0, 0}},
		{"an abandoned request is no round trip", func(c *client) {
			ctx, cancel := context.WithCancel(c.ctx)
			cancel()
			c.ctx = ctx
			c.get("/a")
			time.Sleep(time.Second)
		}, 0, []int{0}},
		{"only the marked part counts", func(c *client) {
			c.Go(func() { c.get("/a", "/slow", "/a") })
			c.get(beginPath, "/a", "/a", endPath, "/a")
		}, 2, []int{0, 1}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := &client{Counter: &Counter{Next: server{}}, ctx: t.Context()}
				c.get("/set-up")
				got := c.Count(func() {
					tt.work(c)
					c.Wait()
				}, func() bool { return !c.computing.Load() })
				var after []int
				for _, r := range got.Requests {
					after = append(after, r.After)
				}
				if got.Trips != tt.trips || !slices.Equal(after, tt.after) {
					t.Errorf("%d round trips, with requests after %v; want %d and %v", got.Trips, after, tt.trips, tt.after)
				}
			})
		})
	}
}
