package probe_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/storetest/probe"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/faulty"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// An answerOf is the error for an answer with that status.
type answerOf int

func (a answerOf) Error() string       { return fmt.Sprint("status ", int(a)) }
func (a answerOf) HTTPStatusCode() int { return int(a) }

// findings returns all that a profile would keep of r, and each property's verdict.
func findings(r probe.Report) string {
	var verdicts []string
	for _, c := range r.Checks {
		verdicts = append(verdicts, c.Property+" "+string(c.Verdict))
	}
	return fmt.Sprint(r.Verdict, r.Limits, r.ETagKinds, r.UniqueETags, r.TimeLimited, r.LimitedWrites, r.CompletesAfterChange, r.ConditionalDelete, verdicts)
}

// One 500 changes no finding, whichever request of the store test gets it.
func TestOne500(t *testing.T) {
	tier.Second(t)
	var want string
	for nth, reached := int64(0), true; reached; nth++ { // the first run gets none
		synctest.Test(t, func(t *testing.T) {
			var requests atomic.Int64
			r, err := troubled{newLiar(lies{}), func(string, string, map[string]string) error {
				if requests.Add(1) == nth {
					return answerOf(http.StatusInternalServerError)
				}
				return nil
			}}.prove(t)
			reached = requests.Load() >= nth
			if nth == 0 {
				want = findings(r)
			}
			if err != nil || r.Verdict != probe.Pass || findings(r) != want {
				show(t, r)
				t.Fatalf("500 to request %d: %v", nth, err)
			}
		})
	}
}

// A store that keeps answering 500 gets no verdict.
func TestLasting500s(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tries atomic.Int64
		r, err := troubled{newLiar(lies{}), func(_, key string, _ map[string]string) error {
			if !strings.Contains(key, "/merge-") {
				return nil
			}
			tries.Add(1)
			return answerOf(http.StatusInternalServerError)
		}}.prove(t)
		if r.Verdict != "" || !strings.Contains(fmt.Sprint(err), "metadata-replaced") || tries.Load() != 4*7 {
			t.Errorf("verdict %q after %d tries: %v", r.Verdict, tries.Load(), err)
		}
	})
}

// A store gives one wrong answer, and then a 500. A repeat of the check would pass.
func TestWrongAnswerBefore500(t *testing.T) {
	for property, inKey := range map[string]string{
		"read-after-write": "/read-", "metadata-roundtrip": "/metadata-", "head-not-torn": "/hunt-", "create-race": "/create-",
	} {
		bubble(t, property, func(t *testing.T) {
			s := &wrongOnce{liar: newLiar(lies{}), inKey: inKey}
			r, _ := probe.Run(t.Context(), probe.Target{Store: s, Remove: s.remove}, &probe.Options{Quick: true, Overwrites: 5})
			if got(r, property).Verdict != probe.Fail {
				show(t, r)
				t.Error("the wrong answer was forgotten")
			}
		})
	}
}

// wrongOnce loses the metadata in its first HEAD of a key with inKey, and answers the next such read with 500.
type wrongOnce struct {
	*liar
	inKey string
	reads atomic.Int64
}

func (s *wrongOnce) Head(ctx context.Context, key string, opts engine.HeadOptions) (engine.Object, error) {
	obj, err := s.liar.Head(ctx, key, opts)
	if !strings.Contains(key, s.inKey) {
		return obj, err
	}
	switch s.reads.Add(1) {
	case 1:
		obj.Metadata = nil
	case 2:
		return engine.Object{}, answerOf(http.StatusInternalServerError)
	}
	return obj, err
}

func (s *wrongOnce) Get(ctx context.Context, key string, opts engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	if strings.Contains(key, s.inKey) && s.reads.CompareAndSwap(1, 2) {
		return engine.Object{}, nil, answerOf(http.StatusInternalServerError)
	}
	return s.liar.Get(ctx, key, opts)
}

// The checks that only S3 has are repeated too. Here one request of each kind gets a 500.
func TestMinIOWith500s(t *testing.T) {
	tier.Second(t)
	server := serverstest.SharedMinIO(t)
	direct := serverstest.S3Client(server)
	name := bucket(t, direct, types.BucketVersioningStatusEnabled)
	want := run(t, direct, name, &probe.Options{Quick: true, Overwrites: 5})

	proxy := faulty.Proxy(t, server.URL)
	var injected []*faultproxy.Injection
	fail := func(method, query string) {
		fault := faultproxy.Fault{Kind: faultproxy.Status, Status: http.StatusInternalServerError}
		injected = append(injected, proxy.Add(faultproxy.Rule{Method: method, Query: query, Fault: fault}))
	}
	through := s3.New(direct.Options(), func(o *s3.Options) { o.BaseEndpoint = new(proxy.URL()) })
	r := run(t, through, name, &probe.Options{Quick: true, Overwrites: 5, Progress: func(_, _ int, property string) {
		switch property {
		case "bucket-object-lock", "bucket-versioning":
			fail("GET", "")
		case "limit-expired", "limit-signed":
			fail("PUT", "X-Amz-Expires")
		case "limit-delete", "conditional-delete", "delete-marker":
			fail("DELETE", "")
		case "multipart-if-match", "multipart-after-change":
			fail("POST", "uploadId")
		case probe.LimitCopySource:
			fail("PUT", "partNumber")
		case "etag-kind-aws-kms":
			fail("PUT", "")
		}
	}})
	if findings(r) != findings(want) {
		t.Errorf("found\n%s\nwant\n%s", findings(r), findings(want))
	}
	if slices.ContainsFunc(injected, func(in *faultproxy.Injection) bool { return in.Fired() != 1 }) {
		t.Error("a fault was not injected")
	}
	mustBeEmpty(t, direct, name)
}
