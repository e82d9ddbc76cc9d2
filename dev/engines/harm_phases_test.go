//go:build unix

package engines

import (
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/vouched"
	"github.com/s3fence/s3fence/s3store"
)

// waitFlag is what the recipes give for an outage at the start.
const waitFlag = "--wait 30m"

// phaseHardships strike before and after the job's own work. A plain job has only the first
// of these phases.
var phaseHardships = []hardship{
	{name: "down-at-the-start", starting: from(faultproxy.Rule{}, (*night).down), flags: waitFlag},
	{name: "outage-at-the-start", starting: from(faultproxy.Rule{}, (*night).outage)},
	{name: "down-in-the-proof", starting: fromOwn(engine.OwnPrefix+"probe-", 5), flags: waitFlag, unproven: true, answered: true},
	{name: "down-at-the-counter", starting: fromOwn(engine.OwnPrefix+"counters/", 1), flags: waitFlag, answered: true},
	{name: "down-at-the-claim", starting: fromOwn(engine.OwnPrefix+"claims/", 1), answered: true},
	{name: "down-in-the-full-wait", starting: inTheFullWait, answered: true},
	{name: "down-at-the-end", ending: (*night).down, answered: true},
	{name: "outage-at-the-end", ending: (*night).outage, answered: true},
}

var resetAll = faultproxy.Rule{Times: faultproxy.Forever, Fault: faultproxy.Fault{Kind: faultproxy.Reset}}

// down resets every request at once, which uses up attempts much sooner than silence does.
func (n *night) down() { n.cut(n.network.Add(resetAll)) }

// cut lets rules last for an outage.
func (n *night) cut(rules ...*faultproxy.Injection) {
	n.onceCut()
	time.Sleep(*outageLasts) // the fault itself; no event to wait for
	for _, r := range rules {
		r.Remove()
	}
}

// from lets a fault begin at the first request that matches.
func from(rule faultproxy.Rule, fault func(*night)) func(*night) func() {
	return func(n *night) func() {
		held := n.network.Hold(rule)
		return func() {
			select {
			case <-held.Reached():
				n.onceCut = held.Remove
				fault(n)
			case <-n.job.done:
			}
		}
	}
}

// fromOwn takes the store down at a PUT that only run sends.
func fromOwn(prefix string, nth int) func(*night) func() {
	return func(n *night) func() {
		if !n.guarded {
			return func() {}
		}
		return from(faultproxy.Rule{Method: http.MethodPut, Prefix: prefix, Nth: nth}, (*night).down)(n)
	}
}

// inTheFullWait takes the store down while run waits for a former owner. That one hands over afterwards,
// which spares the test the rest of the wait.
func inTheFullWait(n *night) func() {
	if !n.guarded {
		return func() {}
	}
	tok, err := engine.ParseToken(strings.TrimSpace(n.run(`s3fence token issue -q --scope "$OUT/"`)))
	n.check(err)
	link, err := faultproxy.New(n.store.URL)
	n.check(err)
	n.Cleanup(func() { link.Close() })
	releases := resetAll
	releases.Method = http.MethodPut
	releases.Prefix = engine.OwnPrefix + "scopes/"
	releases.Nth = 2 // the first is the claim
	stuck := link.Add(releases)
	former := vouched.Guard(front.Unseal(s3store.New(serverstest.S3Client(serverstest.At(n.store, link.URL())), bucket, nil)), nil)
	_, err = former.Put(n.Context(), tok, output+"former", engine.Bytes(nil), nil)
	n.check(err)
	_, err = n.s3.DeleteObject(n.Context(), &s3.DeleteObjectInput{Bucket: new(bucket), Key: new(output + "former")})
	n.check(err)
	return func() {
		n.job.says("(until every older request has expired)")
		n.down()
		stuck.Remove()
		n.check(former.Release(n.Context()))
	}
}
