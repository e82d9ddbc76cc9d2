package engine_test

import (
	"fmt"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// legacyText returns the body that release 0.18.0 gives a tombstone or a fence with the record r.
func legacyText(kind string, r engine.Record) string {
	return fmt.Sprintf(`{"%s":1,"scope":"%s","issuer":"%s","token":%d,"sequence":%d,"write_id":"%s"}`+"\n", kind, r.Scope, r.Issuer, r.Number, r.Sequence, r.WriteID)
}

// plantTombstone leaves key as a delete with tok did in an unconverted scope, and returns the tombstone's record.
func plantTombstone(m *mems3.Store, tok engine.Token, key string) engine.Record {
	r := engine.Record{Issuer: tok.Issuer(), Scope: tok.Scope(), Number: tok.Number(), Sequence: 1, WriteID: engine.WriteID{9}, State: engine.Deleted}
	m.Overwrite(key, legacyText("s3fence_tombstone", r), map[string]string{engine.RecordKey: r.String()})
	return r
}

// plantUnconverted leaves the fence of an unconverted scope that tok has claimed.
func plantUnconverted(m *mems3.Store, tok engine.Token) {
	r := engine.Record{Issuer: tok.Issuer(), Scope: tok.Scope(), Number: tok.Number(), Sequence: 1, WriteID: engine.WriteID{9}, State: engine.Live}
	m.Overwrite(engine.ScopeFenceKey("", r.Scope), legacyText("s3fence_scope", r), map[string]string{engine.RecordKey: r.String()})
}
