// Package unconverted stores what an unconverted scope has left in a bucket, in the formats of release 0.18.0.
package unconverted

import (
	"errors"
	"fmt"
	"testing"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
)

// Record returns the record of a scope's first write with this number.
func Record(id engine.IssuerID, scope string, number int64) engine.Record {
	return engine.Record{Issuer: id, Scope: scope, Number: number, Sequence: 1, WriteID: engine.WriteID{1, byte(number)}, State: engine.Live}
}

// Put stores an object with the record r and a ledger, in place of any other at key.
func Put(t testing.TB, store engine.Store, key, body string, r engine.Record) {
	t.Helper()
	replace(t, store, key, body, map[string]string{engine.RecordKey: r.String(), rules.RecentKey: "a ledger"})
}

// Tombstone stores the tombstone of the delete r, and returns its size.
func Tombstone(t testing.TB, store engine.Store, key string, r engine.Record) int {
	t.Helper()
	r.State = engine.Deleted
	body := text("s3fence_tombstone", r)
	replace(t, store, key, body, map[string]string{engine.RecordKey: r.String()})
	return len(body)
}

// Claim stores the fence of r's scope at the top level of the bucket, with r as its claim.
func Claim(t testing.TB, store engine.Store, r engine.Record) {
	t.Helper()
	replace(t, store, engine.ScopeFenceKey("", r.Scope), text("s3fence_scope", r), map[string]string{engine.RecordKey: r.String()})
}

func text(kind string, r engine.Record) string {
	return fmt.Sprintf(`{%q:1,"scope":%q,"issuer":%q,"token":%d,"sequence":%d,"write_id":%q}`+"\n", kind, r.Scope, r.Issuer, r.Number, r.Sequence, r.WriteID)
}

func replace(t testing.TB, store engine.Store, key, body string, metadata map[string]string) {
	t.Helper()
	req := engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes([]byte(body)), Headers: engine.Headers{Metadata: metadata}}
	obj, err := store.Head(t.Context(), key, engine.HeadOptions{})
	if err == nil {
		req.Condition = engine.IfMatch(obj.ETag)
	}
	if err == nil || errors.Is(err, engine.ErrNotFound) {
		_, err = store.Put(t.Context(), key, req)
	}
	if err != nil {
		t.Fatal(err)
	}
}
