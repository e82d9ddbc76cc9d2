package probe

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// A downloadStore has one object, and at most one download of it.
type downloadStore struct {
	mems3.Stub // nil: what the check does not call
	// locks keeps a write waiting until the download is closed, or dropped after dropAfter.
	locks     bool
	dropAfter time.Duration
	// mixes gives the download the bytes of the write. refuses is the answer to a large body.
	mixes   bool
	refuses error

	body     []byte
	download *io.PipeReader
	ended    chan struct{}
	writes   int
}

func (s *downloadStore) Put(_ context.Context, _ string, req engine.PutRequest) (engine.PutResult, error) {
	switch {
	case s.refuses != nil:
		return engine.PutResult{}, s.refuses
	case s.download == nil:
		s.body, _ = io.ReadAll(req.Body.Reader())
	case s.mixes:
		s.body[len(s.body)-1]++
	case s.locks:
		select {
		case <-s.ended:
		case <-time.After(s.dropAfter):
			s.download.Close()
		}
	}
	s.writes++
	return engine.PutResult{ETag: `"e"`}, nil
}

func (s *downloadStore) Head(context.Context, string, engine.HeadOptions) (engine.Object, error) {
	return engine.Object{}, nil
}

func (s *downloadStore) Get(context.Context, string, engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	r, w := io.Pipe()
	s.download = r
	s.ended = make(chan struct{})
	go func() {
		defer close(s.ended)
		_, err := io.Copy(w, bytes.NewReader(s.body))
		w.CloseWithError(err)
	}()
	return engine.Object{}, r, nil
}

// Only a write that lands while the download goes on is a pass. Nothing else ends the run.
func TestWriteDuringDownload(t *testing.T) {
	for name, c := range map[string]struct {
		store  downloadStore
		want   Verdict
		writes int
	}{
		"no lock": {downloadStore{}, Pass, 2},
		"a lock":  {downloadStore{locks: true, dropAfter: time.Hour}, Info, 2},
		"a lock, and the store drops the download first": {downloadStore{locks: true, dropAfter: time.Second}, Info, 2},
		"the download gets other bytes":                  {downloadStore{mixes: true}, Info, 2},
		"no large bodies":                                {downloadStore{refuses: errors.New("connection reset")}, Skipped, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := &probe{Target: Target{Store: &c.store}}
			f, err := p.writeDuringDownload(t.Context())
			if err != nil || f.verdict != c.want || c.store.writes != c.writes {
				t.Errorf("%s: %+v, %v, after %d writes", name, f, err, c.store.writes)
			}
			profile := Report{Checks: []Check{{Property: writesPassReaders, Verdict: f.verdict}}}.Profile("here", "b")
			if profile.WritesPassReaders != (c.want == Pass) {
				t.Errorf("%s: the profile is %+v", name, profile)
			}
		})
	}
}

// A proxy that takes whole downloads hides MinIO's lock. If it also fails the request that would have
// shown MinIO, nothing is known.
func TestUnansweredLookForMinIO(t *testing.T) {
	for status, want := range map[int]Verdict{http.StatusNotFound: Pass, http.StatusForbidden: Pass, http.StatusBadGateway: Skipped, 0: Skipped} {
		client := s3.New(s3.Options{
			Region: "us-east-1", BaseEndpoint: new("http://127.0.0.1"), UsePathStyle: true,
			HTTPClient: smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
				if status == 0 {
					return nil, errors.New("connection reset")
				}
				return &http.Response{StatusCode: status, Header: http.Header{}, Body: http.NoBody, Request: r}, nil
			}),
		})
		synctest.Test(t, func(t *testing.T) {
			p := &probe{Target: Target{Store: &downloadStore{}, Bucket: "bucket"}, client: client}
			if f, err := p.writeDuringDownload(t.Context()); err != nil || f.verdict != want {
				t.Errorf("status %d: %+v, %v", status, f, err)
			}
		})
	}
}
