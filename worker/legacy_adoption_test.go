package worker_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/sharedscope"
	"github.com/s3fence/s3fence/worker"
)

// madeUp returns a Guard, and a function that begins an event with a token of the issuer id 1 and a chosen number.
func madeUp(t *testing.T) (g *engine.Guard, job func(event string, number int64) *worker.Job) {
	_, g, _ = open(t)
	iss := sharedscope.New(t, g.Store(), engine.IssuerID{1}, "scope")
	return g, func(event string, number int64) *worker.Job {
		chosen := hooked(iss, func(string) (engine.Token, error) { return engine.NewToken(engine.IssuerID{1}, "scope", number) })
		return begin(t, newWorker(g, chosen, "scope", quiet), event)
	}
}

// An adoption's number does not show whether an event is older than the content. So an event that was pending neither
// writes nor counts as done, until the key has newer output.
func TestStoredAdoptionMarks(t *testing.T) {
	id := func(text string) engine.WriteID { return engine.WriteID([]byte(text)) }
	for name, stored := range map[string]struct {
		id     engine.WriteID
		marked string
	}{
		"adopted":            {id: id("12345678adopted.")},
		"recovered":          {id: id("12345678recover.")},
		"adopted with an id": {id("12345678abcdefgh"), id("12345678adopted.").String()},
	} {
		for method, write := range jobWrites {
			if method == "Update" { // it takes a new token
				continue
			}
			t.Run(name+"/"+method, func(t *testing.T) {
				g, job := madeUp(t)
				record := engine.Record{Issuer: engine.IssuerID{1}, Scope: "scope", Number: 4, Sequence: 1, WriteID: stored.id, State: engine.Live}
				for _, key := range []string{"key", publish.ManifestKey("key")} {
					putPlain(t, g.Store(), key, "old", map[string]string{engine.RecordKey: record.String(), rules.AdoptedKey: stored.marked})
				}
				_, err := write(t.Context(), job("pending", 2), "key")
				failsWith(t, err, engine.ErrStale, "with a fresh token")

				_, err = write(t.Context(), job("as advised", 5), "key")
				check(t, err)
				if res, err := write(t.Context(), job("pending", 2), "key"); err != nil || res.Outcome != worker.Superseded {
					t.Errorf("after the fix: %q, %v", res.Outcome, err)
				}
			})
		}
	}
}

// Event B has written under the number of an adoption. The records are samples of the stored format.
func TestStoredStandIn(t *testing.T) {
	g, job := madeUp(t)
	store := func(record string) {
		check(t, g.Store().Delete(t.Context(), "key"))
		putPlain(t, g.Store(), "key", "stored", map[string]string{engine.RecordKey: record})
	}
	const (
		adoption     = "r1:0100000000000000:scope:00000000000000000004:0000000001:f119960b3535b7d761646f707465642e:l:b1070358"
		firstOfB     = "r1:0100000000000000:scope:00000000000000000004:9999999800:ea7f3fbff0763ce157a2d140b9893395:l:744e1767"
		hundredthOfB = "r1:0100000000000000:scope:00000000000000000004:9999999899:ea7f3fbff0763ce157a2d140b9893395:l:3dafe7c0"
	)
	for _, tt := range []struct {
		record, event    string
		number, sequence int64
		want             engine.Outcome // "" if it fails
	}{
		{adoption, "A", 1, 1, ""},
		{firstOfB, "A", 1, 100, worker.Superseded},
		{firstOfB, "B", 2, 1, worker.Kept},
		{firstOfB, "B", 2, 2, ""},
		{firstOfB, "another with B's number", 2, 1, ""},
		{firstOfB, "C", 3, 1, ""},
		{hundredthOfB, "B", 2, 99, worker.Superseded},
		{hundredthOfB, "B", 2, 100, worker.Kept},
		{hundredthOfB, "C", 3, 1, ""},
	} {
		store(tt.record)
		res, err := job(tt.event, tt.number).Put(t.Context(), "key", engine.Bytes([]byte("new")), &guard.PutOptions{Sequence: tt.sequence, SSE: "aws:kms"})
		failed := errors.Is(err, engine.ErrStale) && strings.Contains(err.Error(), "with a fresh token")
		if res.Outcome != tt.want || failed != (tt.want == "") || read(t, g, "key") != "stored" {
			t.Errorf("%+v: %q, %v", tt, res.Outcome, err)
		}
	}
	failsWith(t, putError(t, job("one with the adoption's number", 4), "key", nil), engine.ErrReplayed, "rolled back")
	put(t, job("the cure", 5), "key", "as advised", &guard.PutOptions{SSE: "aws:kms"}, engine.Replaced)
	put(t, job("C", 3), "key", "of C", nil, worker.Superseded)
}
