package engine

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"
)

// A checksum is given up only if the store rejects it and then accepts an upload without one.
func TestUploadBeginsAfterFailures(t *testing.T) {
	for name, tt := range map[string]struct {
		responses []error
		want      error
		checksums []bool // of each request, including those of a second upload
	}{
		"no failure":      {nil, nil, []bool{true, true}},
		"a lost response": {[]error{errDown}, nil, []bool{true, true, true}},
		"an outage":       {[]error{errDown, errDown, errDown}, errDown, []bool{true, true, true, true}},
		"denied":          {[]error{ErrDenied}, ErrDenied, []bool{true, true}},
		"unsupported":     {[]error{ErrUnsupported}, nil, []bool{true, false, false}},
		"rejected":        {[]error{ErrRejected}, nil, []bool{true, false, false}},
		"rejected twice":  {[]error{ErrRejected, ErrRejected}, ErrRejected, []bool{true, false, true}},
	} {
		w, s, _ := loggedSend(tt.responses...)
		for _, want := range []error{tt.want, nil} {
			if err := new(multipart).begin(t.Context(), w, w.uploadRequest()); !errors.Is(err, want) {
				t.Errorf("%s: %v", name, err)
			}
		}
		if !slices.EqualFunc(s.begins, tt.checksums, func(r UploadRequest, has bool) bool { return (r.Checksum != "") == has }) || w.requests != s.asked {
			t.Errorf("%s: %+v, counted as %d", name, s.begins, w.requests)
		}
	}
}

func TestOnlyADirectUploadBeginsWithTheRecord(t *testing.T) {
	for aside, key := range map[string]string{"": "k", "staged": "staged"} {
		w, s, _ := loggedSend()
		w.opts.KnownMD5 = "AAAAAAAAAAAAAAAAAAAAAA=="
		m := &multipart{aside: aside}
		if err := m.begin(t.Context(), w, UploadRequest{}); err != nil {
			t.Fatal(err)
		}
		metadata := s.begins[0].Headers.Metadata
		if direct := aside == ""; m.up.Key != key || (metadata[RecordKey] != "") != direct || (metadata[MD5Key] != "") != direct {
			t.Errorf("%+v, with %v", m.up, metadata)
		}
	}
}

// A part is not repeated if its upload or source has changed, or its token is fenced out.
func TestPartIsRepeatedOnlyAfterATransientError(t *testing.T) {
	stale := &Refusal{Reason: ErrStale}
	for says, responses := range map[string][]error{
		"":                                  {errDown, errDown, nil},
		ErrNoUpload.Error():                 {ErrNoUpload},
		stale.Error():                       {stale},
		"send part 2: " + ErrDenied.Error(): {ErrDenied},
		"send part 2: gave up after 3 failed attempts: down": {errDown, errDown, errDown},
	} {
		w, s, _ := loggedSend(responses...)
		m := &multipart{up: &Upload{}}
		err := m.part(t.Context(), w, 2, "send", func(context.Context, Upload) (Part, error) { return Part{Number: 2}, s.next() })
		if err != nil && err.Error() != says || err == nil && (says != "" || !slices.Equal(m.parts, []Part{{}, {Number: 2}})) {
			t.Errorf("%v: %v, with the parts %v", responses, err, m.parts)
		}
		m.close(t.Context(), w)
		m.close(t.Context(), w)
		if s.asked != len(responses)+1 || w.requests != s.asked {
			t.Errorf("%v: %d requests are counted as %d", responses, s.asked, w.requests)
		}
	}
}

// An abort outlasts the write's context. If the store defers it, the delete of a staged object is deferred too.
func TestUploadIsAbortedAfterFailures(t *testing.T) {
	deferred := &AbortPutOff{Then: func(func(context.Context)) bool { return true }}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for name, tt := range map[string]struct {
		aside     string
		responses []error
		later     string
		warns     bool
	}{
		"a lost response":  {"staged", []error{errDown, nil}, "", false},
		"denied":           {"", []error{ErrDenied}, "", true},
		"deferred":         {"", []error{deferred}, "", false},
		"deferred, staged": {"staged", []error{deferred}, "staged", false},
	} {
		var log strings.Builder
		w, s, _ := loggedSend(tt.responses...)
		w.g.log = slog.New(slog.NewTextHandler(&log, nil))
		m := &multipart{up: &Upload{Key: "staged"}, aside: tt.aside}
		m.close(ended, w)
		if s.asked != len(tt.responses) || w.requests != s.asked || w.unstagedLater != tt.later || strings.Contains(log.String(), "left behind") != tt.warns {
			t.Errorf("%s: %d requests, counted as %d; deferred %q; logged %q", name, s.asked, w.requests, w.unstagedLater, &log)
		}
	}
}

// The token's refusal replaces only an error that came with the end of the context.
func TestPartsEndWithTheRefusalOfTheirToken(t *testing.T) {
	for _, tt := range []struct {
		ends                  bool
		next, fencedOut, want error
	}{
		{false, io.EOF, ErrStale, nil},
		{false, errDown, ErrStale, errDown},
		{true, errDown, ErrStale, ErrStale},
		{true, errDown, nil, context.Canceled},
	} {
		w, _, c := loggedSend()
		c.fencedOut = tt.fencedOut
		ctx, cancel := context.WithCancel(t.Context())
		err := w.makeParts(ctx, 1, func(context.Context) (func(context.Context) error, error) {
			if tt.ends {
				cancel()
			}
			return nil, tt.next
		})
		cancel()
		if !errors.Is(err, tt.want) {
			t.Errorf("%+v: %v", tt, err)
		}
	}
}

func TestLimitsOfAProfileThatConcernUploads(t *testing.T) {
	for limit, warnings := range map[string]int{"multipart-if-match": 0, "multipart": 1, "metadata-2kb": 0} {
		var log strings.Builder
		w := begun(&sendLog{}, &Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		w.g.profile.known.Store(&Profile{Limits: []string{"another", limit}})
		for range 2 {
			r := refusalOf(w.multipartSafe())
			if (r != nil) != (limit == "multipart-if-match") || r != nil && (r.Reason != ErrStoreUnsafe || !strings.Contains(r.Detail, "limit "+limit+", so")) {
				t.Errorf("%s: %v", limit, r)
			}
		}
		if strings.Count(log.String(), "repeat the store test") != warnings {
			t.Errorf("%s: logged %q", limit, &log)
		}
	}
}

func TestCompletedUploadIsNotAborted(t *testing.T) {
	w, s, _ := loggedSend()
	m := &multipart{up: &Upload{}}
	_, err := m.complete(t.Context(), w, replacingOld)
	if m.close(t.Context(), w); err != nil || s.asked != 1 {
		t.Errorf("%v, after %d requests", err, s.asked)
	}
}
