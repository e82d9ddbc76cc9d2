package scope_test

// This file writes what release 0.18.0 has stored for a scope without prefixes.

import (
	"crypto/rand"
	"fmt"
	"strings"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
)

// oldToken takes a token of an unconverted scope, and creates its counter if necessary.
func (f *fixture) oldToken(scope string) engine.Token {
	f.Helper()
	f.newCounter(scope)
	tok, err := f.Issuer.Issue(f.Context(), scope)
	f.is(err, nil)
	return tok
}

// newCounter makes a counter without a home, with a fresh id.
func (f *fixture) newCounter(scope string) {
	f.Helper()
	id, err := engine.NewIssuerID(rand.Reader)
	f.is(err, nil)
	_, err = f.Issuer.Reconcile(f.Context(), scope, issuer.ReconcileOptions{Create: true, Issuer: id})
	f.is(err, nil)
}

// writeOld is [fixture.write] for an unconverted scope, whose deletes leave tombstones.
func (f *fixture) writeOld(scope string, keys ...string) engine.Token {
	f.Helper()
	tok := f.oldToken(scope)
	f.storeOld(tok, keys...)
	return tok
}

func (f *fixture) storeOld(tok engine.Token, keys ...string) {
	f.Helper()
	for _, key := range keys {
		r := oldRecord(tok)
		body := strings.Repeat("x", 150) // about a tombstone's size
		if gone, ok := strings.CutPrefix(key, "-"); ok {
			key = gone
			r.State = engine.Deleted
			body = oldBody("s3fence_tombstone", r)
		}
		f.replace(key, body, r)
	}
}

// claimOld gives an unconverted scope a fence with a new token.
func (f *fixture) claimOld(scope string) {
	f.Helper()
	f.fenceOld(f.oldToken(scope))
}

func (f *fixture) fenceOld(tok engine.Token) {
	f.Helper()
	r := oldRecord(tok)
	f.replace(engine.ScopeFenceKey("", r.Scope), oldBody("s3fence_scope", r), r)
}

func oldRecord(tok engine.Token) engine.Record {
	return engine.Record{Issuer: tok.Issuer(), Scope: tok.Scope(), Number: tok.Number(), Sequence: 1, WriteID: engine.WriteID{1}, State: engine.Live}
}

func oldBody(kind string, r engine.Record) string {
	return fmt.Sprintf(`{%q:1,"scope":%q,"issuer":"%s","token":%d,"sequence":%d,"write_id":"%s"}`+"\n", kind, r.Scope, r.Issuer, r.Number, r.Sequence, r.WriteID)
}

// replace writes an object with a record to the bucket "data", bypassing s3fence.
func (f *fixture) replace(key, body string, r engine.Record) {
	f.Helper()
	store := front.Unseal(f.local.Store("data"))
	req := engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes([]byte(body)), Headers: engine.Headers{Metadata: map[string]string{engine.RecordKey: r.String()}}}
	if obj, err := store.Head(f.Context(), key, engine.HeadOptions{}); err == nil {
		req.Condition = engine.IfMatch(obj.ETag)
	}
	_, err := store.Put(f.Context(), key, req)
	f.is(err, nil)
}
