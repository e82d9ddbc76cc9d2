package issuer_test

import (
	"crypto/rand"
	"fmt"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
)

// putOld stores an object with the fence record r, as 0.18.0 has written it in an unconverted scope. kind is the name of
// the body's first field, or "" for a user's object, which gets the size of a tombstone.
func putOld(t *testing.T, store engine.Store, key, kind string, r engine.Record) {
	t.Helper()
	r.Sequence = 1
	r.WriteID, _ = engine.NewWriteID(rand.Reader)
	body := fmt.Appendf(nil, `{%q:1,"scope":%q,"issuer":"%s","token":%d,"sequence":1,"write_id":"%s"}`+"\n", kind, r.Scope, r.Issuer, r.Number, r.WriteID)
	if kind == "" {
		body = make([]byte, 200)
	}
	req := engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes(body)}
	req.Headers.Metadata = map[string]string{engine.RecordKey: r.String()}
	if o, err := store.Head(t.Context(), key, engine.HeadOptions{}); err == nil {
		req.Condition = engine.IfMatch(o.ETag)
	}
	if _, err := store.Put(t.Context(), key, req); err != nil {
		t.Fatal(err)
	}
}

func oldRecord(tok engine.Token, state engine.State) engine.Record {
	return engine.Record{Issuer: tok.Issuer(), Scope: tok.Scope(), Number: tok.Number(), State: state}
}

func putOldObject(t *testing.T, store engine.Store, key string, tok engine.Token) {
	t.Helper()
	putOld(t, store, key, "", oldRecord(tok, engine.Live))
}

func putTombstone(t *testing.T, store engine.Store, key string, tok engine.Token) {
	t.Helper()
	putOld(t, store, key, "s3fence_tombstone", oldRecord(tok, engine.Deleted))
}

func putOldClaim(t *testing.T, store engine.Store, tok engine.Token) {
	t.Helper()
	putOld(t, store, engine.ScopeFenceKey("", tok.Scope()), "s3fence_scope", oldRecord(tok, engine.Live))
}

// oldTokens creates the counter of an unconverted scope, and returns its first n tokens by their numbers.
func oldTokens(t *testing.T, iss issuer.ExclusiveIssuer, scope string, n int) []engine.Token {
	t.Helper()
	id, _ := engine.NewIssuerID(rand.Reader)
	_, err := iss.Reconcile(t.Context(), scope, issuer.ReconcileOptions{Create: true, Issuer: id})
	tokens := make([]engine.Token, n+1)
	for i := 1; i <= n && err == nil; i++ {
		tokens[i], err = iss.Issue(t.Context(), scope)
	}
	if err != nil {
		t.Fatal(err)
	}
	return tokens
}
