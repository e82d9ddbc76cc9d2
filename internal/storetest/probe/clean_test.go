package probe_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/storetest/probe"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

// An upload is aborted even if the interruption cut off the answer to its create request.
func TestInterruptedUpload(t *testing.T) {
	m := serverstest.SharedMinIO(t)
	b := bucket(t, serverstest.S3Client(m))
	px, err := faultproxy.New(m.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer px.Close()
	held := px.Hold(faultproxy.Rule{Method: http.MethodPost, Query: "uploads", Fault: faultproxy.Fault{Kind: faultproxy.HoldAnswer}})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() {
		<-held.Reached()
		cancel()
	}()
	c := serverstest.S3Client(serverstest.At(m, px.URL()))
	where := ""
	r, err := probe.Run(ctx, probe.Target{Store: front.Unseal(s3store.New(c, b, nil)), S3: c, Bucket: b}, &probe.Options{
		Quick: true, Interrupted: func(w string) { where = w },
	})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("%v", err)
	}
	if !strings.HasPrefix(where, "s3://"+b+"/.s3fence/probe-") {
		t.Errorf("told to look under %q", where)
	}
	if g := got(r, "cleanup"); g.Verdict != probe.Pass {
		t.Errorf("cleanup: %s, %s", g.Verdict, g.Got)
	}
	mustBeEmpty(t, serverstest.S3Client(m), b)
}
