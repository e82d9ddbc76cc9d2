package probe

import (
	"context"
	"errors"
	"net/http"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// An oddKeyStore has one object. odd answers a HEAD of any other key: with the key that it is read
// as, or with an error.
type oddKeyStore struct {
	engine.Store // nil: what the check does not call
	odd          func(key string) (string, error)

	key    string
	object engine.Object
}

func (s *oddKeyStore) Put(_ context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	s.key = key
	s.object.Headers = req.Headers
	return engine.PutResult{ETag: `"e"`}, nil
}

func (s *oddKeyStore) Head(_ context.Context, key string, _ engine.HeadOptions) (_ engine.Object, err error) {
	if key != s.key {
		if key, err = s.odd(key); err != nil {
			return engine.Object{}, err
		}
	}
	if key != s.key {
		return engine.Object{}, engine.ErrNotFound
	}
	return s.object, nil
}

// unavailable is the error for the answer 503.
type unavailable struct{}

func (unavailable) Error() string       { return "slow down" }
func (unavailable) HTTPStatusCode() int { return http.StatusServiceUnavailable }

func TestKeysAsGiven(t *testing.T) { synctest.Test(t, testKeysAsGiven) }

func testKeysAsGiven(t *testing.T) {
	type reading = func(string) (string, error)
	literal := func(key string) (string, error) { return key, nil }
	dots := func(key string) (string, error) { return path.Clean(key), nil }
	answers := func(err error) reading { return func(string) (string, error) { return "", err } }
	errReset := errors.New("connection reset")
	afterOutage := func(then reading) reading {
		failures := 2
		return func(key string) (string, error) {
			if failures--; failures >= 0 {
				return "", errReset
			}
			return then(key)
		}
	}
	var begun time.Time
	afterThrottling := func(then reading) reading {
		return func(key string) (string, error) {
			if time.Since(begun) < 5*time.Second {
				return "", unavailable{}
			}
			return then(key)
		}
	}
	// everyOther never answers two requests in a row, as under a tight rate limit.
	throttled := false
	everyOther := func(key string) (string, error) {
		throttled = !throttled
		if throttled {
			return "", unavailable{}
		}
		return key, nil
	}
	for name, c := range map[string]struct {
		odd   reading
		paths bool
	}{
		"as given":                 {literal, false},
		"rejected":                 {answers(engine.ErrRejected), false},
		"denied by a proxy":        {answers(engine.ErrDenied), false},
		"as given after an outage": {afterOutage(literal), false},
		"dots":                     {dots, true},
		"dots after an outage":     {afterOutage(dots), true},
		"backslashes":              {func(key string) (string, error) { return strings.ReplaceAll(key, `\`, "/"), nil }, true},
		"as given after 503":       {afterThrottling(literal), false},
		"as given between 503s":    {everyOther, false},
		"dots after 503":           {afterThrottling(dots), true},
		"always 503":               {answers(unavailable{}), true},
		"never answered":           {answers(errReset), true},
	} {
		begun = time.Now()
		p := &probe{Target: Target{Store: &oddKeyStore{odd: c.odd}}, root: ".s3fence/probe-1/"}
		f, err := p.keysAsGiven(t.Context())
		profile := Report{Checks: []Check{{Property: keysAsGiven, Verdict: f.verdict}}}.Profile("here", "b")
		if err != nil || profile.KeysArePaths != c.paths {
			t.Errorf("%s: %+v, %v", name, f, err)
		}
	}
}
