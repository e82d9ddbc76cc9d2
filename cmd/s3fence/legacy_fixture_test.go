package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
)

// An oldScope stores what release 0.18.0 stored for a named, shared scope.
type oldScope struct {
	*testing.T
	name    string
	counter issuer.ExclusiveIssuer
	store   engine.Store
}

// newOldScope creates the counter of an unconverted scope, which writes to store.
func newOldScope(t *testing.T, counter issuer.ExclusiveIssuer, store engine.Store, name string) oldScope {
	t.Helper()
	if _, err := counter.Reconcile(t.Context(), name, issuer.ReconcileOptions{Create: true, Issuer: engine.IssuerID{7, name[0]}}); err != nil {
		t.Fatal(err)
	}
	return oldScope{t, name, counter, store}
}

// next returns the record of a write with a new token.
func (s oldScope) next() engine.Record {
	s.Helper()
	tok, err := s.counter.Issue(s.Context(), s.name)
	if err != nil {
		s.Fatal(err)
	}
	return engine.Record{Issuer: tok.Issuer(), Scope: s.name, Number: tok.Number(), Sequence: 1, WriteID: engine.WriteID{1}, State: engine.Live}
}

// byPosition returns the record of a write whose token was derived from an event's position. Its scope has no counter.
func (s oldScope) byPosition() engine.Record {
	name := s.name + "/s3-" + strings.Repeat("a", 32)
	return engine.Record{Issuer: engine.IssuerID{8}, Scope: name, Number: 1001, Sequence: 1, WriteID: engine.WriteID{1}, State: engine.Live}
}

// write stores text at key. If text is noObject, it stores a tombstone.
func (s oldScope) write(r engine.Record, key, text string) {
	s.Helper()
	if text == noObject {
		r.State = engine.Deleted
		text = oldJSON("s3fence_tombstone", r)
	}
	req := engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes([]byte(text))}
	req.Headers.Metadata = map[string]string{rules.RecordKey: r.String()}
	if obj, err := s.store.Head(s.Context(), key, engine.HeadOptions{}); err == nil {
		req.Condition = engine.IfMatch(obj.ETag)
	}
	if _, err := s.store.Put(s.Context(), key, req); err != nil {
		s.Fatal(err)
	}
}

// claim stores r as the scope's fence under root.
func (s oldScope) claim(r engine.Record, root string) {
	s.Helper()
	s.write(r, engine.ScopeFenceKey(root, s.name), oldJSON("s3fence_scope", r))
}

func oldJSON(kind string, r engine.Record) string {
	return fmt.Sprintf(`{%q:1,"scope":%q,"issuer":"%s","token":%d,"sequence":%d,"write_id":"%s"}`+"\n", kind, r.Scope, r.Issuer, r.Number, r.Sequence, r.WriteID)
}

// unconverted creates the counter of an unconverted scope, which writes to the bucket data.
func (l *scopeSimulation) unconverted(name string) oldScope {
	var counter issuer.ExclusiveIssuer = l.local
	if bucket, inBucket := strings.CutPrefix(l.counters, "s3://"); inBucket {
		counter = issuer.NewS3(front.Unseal(l.local.Store(bucket)), "")
	}
	return newOldScope(l.T, counter, front.Unseal(l.local.Store("data")), name)
}
