package gateway

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

// stagedUpload is onePartUpload for an upload of second/k that is staged, as on AWS.
func (g *handlerFixture) stagedUpload() (p *engine.Parts, upload, list string) {
	g.t.Helper()
	p, err := g.o.Buckets["data"].Guard.NewParts(g.t.Context(), tokenOf("second", 1), "second/k", &engine.PutOptions{Stage: true})
	g.is(err, nil)
	upload = "/data/second/k?uploadId=" + p.ID()
	return p, upload, listOfParts(g.expect("200", "PUT "+upload+"&partNumber=1", "part").Header().Get("ETag"), 1)
}

// After a restart, the gateway lacks the sizes of the parts, and only the object can show that it was completed.
func TestStagedCompletionIsRecognisedByItsParts(t *testing.T) {
	const size = "X-Amz-Mp-Object-Size"
	withHandlerFixture(t, func(g *handlerFixture) {
		_, upload, list := g.stagedUpload()
		g.expect("200", "POST "+upload, list, size, "4")
		g.restart()
		g.expect("501 NotImplemented", "POST "+upload, listOfParts("other", 1), size, "4")
		g.expect("200", "POST "+upload, list, size, "4")
	})
}

// A rulesStore has one notification rule, for completed uploads alone.
type rulesStore struct{ engine.Store }

func (rulesStore) NotificationRules(context.Context) ([]engine.NotificationRule, error) {
	return []engine.NotificationRule{{Destination: "queue", Events: []string{string(engine.EventParts)}}}, nil
}

// A small staged object is copied with a PUT.
func TestStagedCompletionThatARuleWouldMissIsRefused(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		_, upload, list := g.stagedUpload()
		gd := g.o.Buckets["data"].Guard
		g.is(gd.Release(g.t.Context()), nil)
		gd = engine.New(rulesStore{gd.Store()}, nil)
		defer gd.Release(g.t.Context())
		g.o.Buckets["data"] = Bucket{Guard: gd}
		if said := g.expect("403 AccessDenied", "POST "+upload, list).Body.String(); !strings.Contains(said, "queue would not be notified") {
			g.t.Error(said)
		}
	})
}

func TestStagedPartsAreListedUnderTheProgramsKey(t *testing.T) {
	const listed = "<ListPartsResult><Key>%s</Key></ListPartsResult>"
	withHandlerFixture(t, func(g *handlerFixture) {
		p, upload, _ := g.stagedUpload()
		staged := p.StoreUpload().Key
		store := g.storeAnswers(http.StatusOK, fmt.Sprintf(listed, staged))
		got := g.expect("200", "GET "+upload, "").Body.String()
		if asked := store.got[0].URL.Path; asked != "/"+staged || !strings.Contains(got, "<Key>second/k</Key>") || g.event.Key != "second/k" {
			g.t.Errorf("asked for %s, and answered %s, with %+v", asked, got, g.event)
		}
	})
}
