package gateway

import (
	"slices"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

// restart replaces the Gateway with one that remembers nothing.
func (g *handlerFixture) restart() {
	g.t.Helper()
	var err error
	g.Gateway, err = New(g.o)
	g.is(err, nil)
}

// A successor's repetition of a completion is harmless only if it lists valid parts.
func TestOnlyARepeatedCompletionOfAPredecessorIsNeedless(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		upload, list := g.onePartUpload("second/k")
		g.expect("200", "POST "+upload, list)
		g.o.Scopes[slices.IndexFunc(g.o.Scopes, func(s Scope) bool { return s.Prefix == "second/" })].Session = g.claim(2)
		for want, doc := range []string{list, "not XML"} {
			g.expect("404 NoSuchUpload", "POST "+upload, doc)
			if refused, _ := g.Refused(); len(refused) != want {
				g.t.Errorf("after %q, the refused writes are %v", doc, refused)
			}
		}
	})
}

func TestUnfencedObjectShowsNoCompletion(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		upload, list := g.onePartUpload("own/k")
		_, err := g.o.Buckets["data"].Guard.Store().Put(g.t.Context(), "own/k", engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes(nil)})
		g.is(err, nil)
		g.restart()
		g.expect("501 NotImplemented", "POST "+upload, list, "X-Amz-Mp-Object-Size", "4")
	})
}

func TestWrongSizeIsRefusedBeforeTheConditionIsChecked(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		upload, list := g.onePartUpload("own/k")
		g.expect("400 InvalidRequest", "POST "+upload, list, "X-Amz-Mp-Object-Size", "5", "If-Match", "*")
	})
}

func TestStaleUploadOfAnotherGatewayIsAborted(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		upload, list := g.onePartUpload("second/k")
		g.restart()
		g.claim(2)
		g.expect("412 PreconditionFailed", "POST "+upload, list)
		g.expect("404 NoSuchUpload", "DELETE "+upload, "")
	})
}

func TestCompletionOfAnAbandonedUploadSaysWhy(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		upload, list := g.onePartUpload("own/k")
		g.abandon(g.t.Context(), &engine.Refusal{Reason: engine.ErrStale}, g.uploadsOf("")...)
		g.expect("412 PreconditionFailed", "POST "+upload, list)
	})
}
