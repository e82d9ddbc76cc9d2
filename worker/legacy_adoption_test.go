package worker_test

import (
	"errors"
	"strings"
	"sync"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/vouched"
	"github.com/s3fence/s3fence/worker"
)

// A firstDay is a worker that starts over objects from before the guard.
type firstDay struct {
	*testing.T
	g   *engine.Guard
	iss engine.EventIssuer
	w   *worker.Worker
}

func TestExistingObjects(t *testing.T) {
	w, g, l := open(t)
	firstDay{t, g, l, w}.run()
}

func TestServersExistingObjects(t *testing.T) {
	serverstest.Require(t, "minio", "dynalite")
	for _, sdk := range []string{"aws", "minio"} {
		t.Run(sdk, func(t *testing.T) {
			_, stores := onMinIO(t)
			iss, _, _ := onDynalite(t)
			g := vouched.Guard(stores[sdk], nil)
			firstDay{t, g, iss, newWorker(g, iss, "scope", quiet)}.run()
		})
	}
}

func (d firstDay) job(event string) *worker.Job { return begin(d.T, d.w, event) }

func (d firstDay) try(event, key string) error {
	_, err := d.job(event).Put(d.Context(), key, engine.Bytes([]byte(event)), nil)
	return err
}

func (d firstDay) token() engine.Token {
	tok, err := d.iss.Issue(d.Context(), "scope")
	check(d.T, err)
	return tok
}

// waits puts an unfenced object at key, on which the events fail.
func (d firstDay) waits(key string, events ...string) {
	_, err := d.g.Store().Put(d.Context(), key, engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes([]byte("old"))})
	check(d.T, err)
	for _, event := range events {
		if r, ok := errors.AsType[*engine.Refusal](d.try(event, key)); !ok || r.Reason != engine.ErrUnfenced || !strings.Contains(r.Error(), "PutOptions.Adopt") || r.Cures != nil {
			d.Errorf("%s: %v", key, r)
		}
	}
}

func (d firstDay) adopt(key string, id engine.WriteID) {
	_, err := d.g.Adopt(d.Context(), d.token(), key, &engine.AdoptOptions{WriteID: id})
	check(d.T, err)
	obj, err := d.g.Store().Head(d.Context(), key, engine.HeadOptions{})
	check(d.T, err)
	if r, _ := engine.ParseRecord(obj.Metadata[engine.RecordKey]); !id.IsZero() && r.WriteID != id {
		d.Errorf("the write id is %s, not the caller's", r.WriteID)
	}
}

// fails checks that an event is told about the adoption, and changes nothing.
func (d firstDay) fails(event, key string) {
	d.Helper()
	before := read(d.T, d.g, key)
	_, deleteErr := d.job(event).Delete(d.Context(), key, nil)
	for _, err := range []error{deleteErr, d.try(event, key)} {
		if !errors.Is(err, engine.ErrStale) || !strings.Contains(err.Error(), "with a fresh token") {
			d.Fatalf("event %s at %q: %v", event, key, err)
		}
	}
	if got := read(d.T, d.g, key); got != before {
		d.Errorf("event %s has changed %q to %q", event, key, got)
	}
}

// cure follows the advice of a failed event.
func (d firstDay) cure(event, key string) {
	d.Helper()
	_, err := d.g.Put(d.Context(), d.token(), key, engine.Bytes([]byte("as advised")), nil)
	check(d.T, err)
	put(d.T, d.job(event), key, event, nil, worker.Superseded)
}

func (d firstDay) run() {
	t := d.T
	d.waits("advised", "A")
	put(t, d.job("A"), "advised", "A", &guard.PutOptions{Adopt: true}, engine.Replaced)

	// Events that waited for an adoption fail until the key has newer output.
	for key, id := range map[string]engine.WriteID{"adopted": {}, "adopted with an id": {0xff}} {
		d.waits(key, "A", "B")
		d.adopt(key, id)
		d.fails("A", key)
		d.fails("B", key)
		d.cure("A", key)
		put(t, d.job("B"), key, "B", nil, worker.Superseded)
		put(t, d.job("after "+key), key, "next", nil, engine.Replaced)
	}

	d.waits("ds/manifest.json")
	d.adopt("ds/manifest.json", engine.WriteID{})
	if set, err := d.job("A").Publish(t.Context(), "ds", oneFile("A"), nil); !errors.Is(err, engine.ErrStale) {
		t.Fatalf("%q, %v", set.Outcome, err)
	}
	_, err := publish.New(front.Guard(d.g)).Publish(t.Context(), d.token(), "ds", oneFile("as advised"), nil)
	check(t, err)
	if set, err := d.job("A").Publish(t.Context(), "ds", oneFile("A"), nil); err != nil || set.Outcome != worker.Superseded {
		t.Errorf("after the cure: %q, %v", set.Outcome, err)
	}
}

// An owner adopts a key and then writes it. An older event tries before that write, and its PUT, if
// it sends one, arrives before or after it.
func TestAdopterWrites(t *testing.T) {
	for name, late := range map[string]bool{"the event is first": false, "the event is delayed": true} {
		t.Run(name, func(t *testing.T) {
			w, g, l := open(t)
			d := firstDay{t, g, l, w}
			kms := &guard.PutOptions{SSE: "aws:kms"}
			d.waits("key", "A")
			adopter := d.token()
			_, err := g.Adopt(t.Context(), adopter, "key", nil)
			check(t, err)
			write := sync.OnceFunc(func() {
				if _, err := g.Put(t.Context(), adopter, "key", engine.Bytes([]byte("newer")), &engine.PutOptions{Sequence: 2, SSE: kms.SSE}); err != nil {
					t.Errorf("the newer owner: %v", err)
				}
			})
			if late {
				w = newWorker(vouched.Guard(&delayed{g.Store(), write}, nil), l, "scope", quiet)
			}
			_, err = begin(t, w, "A").Put(t.Context(), "key", engine.Bytes([]byte("older")), kms)
			write()
			if got := read(t, g, "key"); got != "newer" || !errors.Is(err, engine.ErrStale) {
				t.Errorf("it holds %q, and the event got %v", got, err)
			}
			put(t, d.job("A"), "key", "older", kms, worker.Superseded)
		})
	}
}

// Release 0.4.0 let event B write under the number of an adoption. The records are that release's.
func TestStoredStandIn(t *testing.T) {
	_, g, _ := open(t)
	w := newWorker(g, nil, "", quiet)
	store := func(record string) {
		check(t, g.Store().Delete(t.Context(), "key"))
		headers := engine.Headers{Metadata: map[string]string{engine.RecordKey: record}}
		_, err := g.Store().Put(t.Context(), "key", engine.PutRequest{Condition: engine.IfAbsent(), Headers: headers, Body: engine.Bytes([]byte("stored"))})
		check(t, err)
	}
	job := func(event string, number int64) *worker.Job {
		tok, err := engine.NewToken(engine.IssuerID{1}, "scope", number)
		check(t, err)
		return w.BeginWith(tok, event)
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
		{firstOfB, "one with the adoption's number", 4, 1, ""},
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
	put(t, job("the cure", 5), "key", "as advised", &guard.PutOptions{SSE: "aws:kms"}, engine.Replaced)
	put(t, job("C", 3), "key", "of C", nil, worker.Superseded)
}

// B's output is deleted or overwritten without the guard, and then adopted. That hides whether an event is
// older than B, so it neither writes nor counts as done.
func TestServersAdoptionOverLostOutput(t *testing.T) {
	serverstest.Require(t, "minio")
	bucket, stores := onMinIO(t)
	check(t, serverstest.MinIOClient(t, serverstest.SharedMinIO(t)).EnableVersioning(t.Context(), bucket))
	_, _, l := open(t)
	g := vouched.Guard(stores["aws"], nil)
	d := firstDay{t, g, l, newWorker(g, l, "scope", quiet)}
	d.job("A")
	for key, o := range map[string]engine.AdoptOptions{"deleted": {Recover: true}, "with an id": {Recover: true, WriteID: engine.WriteID{1}}, "overwritten": {}} {
		put(t, d.job("B"), key, "B", nil, engine.Created)
		check(t, g.Store().Delete(t.Context(), key))
		if !o.Recover {
			d.waits(key)
		}
		_, err := g.Adopt(t.Context(), d.token(), key, &o)
		check(t, err)
		d.fails("A", key)
		d.cure("A", key)
	}
}
