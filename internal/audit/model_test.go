package audit_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/s3fence/s3fence/internal/audit"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
	"github.com/s3fence/s3fence/internal/testhelp/sharedscope"
)

// A bucketFixture is a bucket that several owners write through the guard.
type bucketFixture struct {
	m      *mems3.Store
	issuer engine.IssuerID // of the one counter
	number int64
	tokens []engine.Token // of this issuer, the newest last
	// home is set if the scope is exclusive, and shared otherwise.
	home   string
	shared *sharedscope.Issuer
}

// newBucketFixture gives the bucket to a scope of either kind, which has issued a token.
func newBucketFixture(outer *testing.T, t *rapid.T, v engine.Versioning) *bucketFixture {
	w := &bucketFixture{m: bucket(v), issuer: issuer}
	if g := newGuard(w.m); rapid.Bool().Draw(t, "shared") {
		w.shared = sharedscope.New(outer, w.m, issuer, scope)
	} else if _, err := g.MakeExclusive(t.Context(), scope, engine.ExclusiveOptions{Issuer: issuer, Owns: []string{w.m.URL("")}}); err == nil {
		w.home = g.Home()
	} else {
		t.Fatal(err)
	}
	w.issue(t)
	return w
}

// guard returns the Guard of a new process.
func (w *bucketFixture) guard() *engine.Guard {
	return engine.New(w.m, &engine.Options{Backoff: func(int) time.Duration { return 0 }, Issuer: w.shared.Of, NoWait: true})
}

func (w *bucketFixture) counter(context.Context, string) (engine.IssuerID, int64, error) {
	return w.issuer, w.number, nil
}

func (w *bucketFixture) issue(t *rapid.T) {
	w.number += rapid.Int64Range(1, 5).Draw(t, "gap")
	tok, err := engine.NewToken(w.issuer, scope, w.number)
	if err == nil {
		tok, err = tok.Exclusive(w.home)
	}
	if err != nil {
		t.Fatal(err)
	}
	w.tokens = append(w.tokens, tok)
}

// step makes one call, which may well be refused.
func (w *bucketFixture) step(t *rapid.T, ctx context.Context) {
	g := w.guard()
	defer g.Release(ctx)
	key := rapid.SampledFrom([]string{"a", "a/b", "c"}).Draw(t, "key")
	tok := w.tokens[max(0, len(w.tokens)-rapid.IntRange(1, 3).Draw(t, "age"))]
	seq := rapid.Int64Range(1, 3).Draw(t, "sequence")
	var err error
	switch op := rapid.SampledFrom([]string{"issue", "put", "put", "put", "delete", "claim"}).Draw(t, "op"); op {
	case "issue":
		w.issue(t)
	case "put":
		_, err = g.Put(ctx, tok, key, engine.Bytes([]byte(op)), &engine.PutOptions{SSE: "aws:kms", Sequence: seq})
	case "delete":
		_, err = g.Delete(ctx, tok, key, &engine.DeleteOptions{Sequence: seq, Absent: seq > 1})
	case "claim":
		_, err = g.Claim(ctx, tok, nil)
	}
	if err != nil && engine.ReasonOf(err) == "" && !errors.Is(err, engine.ErrNotFound) {
		t.Fatal(err)
	}
}

func audited(t *rapid.T, w *bucketFixture) (audit.Summary, []audit.Finding) {
	var fs []audit.Finding
	g := engine.New(w.m, nil)
	sum, err := audit.Run(context.Background(), w.m, &audit.Options{Counter: w.counter, Fence: g.Claimed, Exclusive: fencesOf(w.m)}, func(f audit.Finding) error {
		fs = append(fs, f)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return sum, fs
}

// Guarded writes are never reported as violations. A later write that bypasses the guard is,
// with the right kind and no other.
func TestHistories(t *testing.T) {
	planted := map[audit.Kind]int{}
	outer := t
	rapid.Check(t, func(t *rapid.T) {
		ctx := context.Background()
		w := newBucketFixture(outer, t, rapid.SampledFrom([]engine.Versioning{engine.VersioningOn, engine.VersioningOff}).Draw(t, "versioning"))
		w.m.ListsMetadata = rapid.Bool().Draw(t, "lists metadata")
		for range rapid.IntRange(0, 25).Draw(t, "steps") {
			w.step(t, ctx)
		}
		if sum, fs := audited(t, w); sum.Violations+sum.Warnings != 0 {
			t.Fatalf("found %v", fs)
		}

		// Use a dedicated key, which always has a version.
		const key = "b"
		g := w.guard()
		w.issue(t)
		w.issue(t)
		for _, tok := range w.tokens[len(w.tokens)-2:] {
			if _, err := g.Put(ctx, tok, key, engine.Bytes(nil), &engine.PutOptions{SSE: "aws:kms", Sequence: 3}); err != nil {
				t.Fatal(err)
			}
		}
		if err := g.Release(ctx); err != nil {
			t.Fatal(err)
		}
		r := engine.Record{
			Issuer: w.issuer, Scope: scope, Number: w.number, Sequence: 3,
			WriteID: engine.WriteID(bytes.Repeat([]byte{7}, 16)), State: engine.Live,
		}
		kind := rapid.SampledFrom([]audit.Kind{
			audit.WentDown, audit.AboveCounter, audit.Unfenced, audit.CorruptRecord, audit.MixedIssuer,
		}).Draw(t, "planted")
		versions := w.m.Bucket.Versioning == engine.VersioningOn
		seen := versions
		switch kind {
		case audit.WentDown:
			r.Number, r.Sequence = r.Number-1, 9
			plant(w.m, key, r)
		case audit.AboveCounter:
			r.Number++
			plant(w.m, key, r)
			seen = true
		case audit.Unfenced:
			w.m.Overwrite(key, "x", nil)
			seen = true
		case audit.CorruptRecord:
			text := []byte(r.String())
			text[rapid.IntRange(0, len(text)-1).Draw(t, "byte")] ^= 1
			w.m.Overwrite(key, "x", map[string]string{engine.RecordKey: string(text)})
			seen = true
		case audit.MixedIssuer:
			other := r
			other.Issuer, other.Number = engine.IssuerID{0: 0xee}, 1
			plant(w.m, key, other)
			r.Sequence++
			plant(w.m, key, r)
		}
		planted[kind]++
		sum, fs := audited(t, w)
		var bad []audit.Finding
		for _, f := range fs {
			aboveBoth := kind == audit.AboveCounter && f.Kind == audit.AboveFence && w.shared == nil
			if f.Severity == audit.Violation && !aboveBoth {
				bad = append(bad, f)
			}
		}
		switch {
		case !seen && sum.Violations == 0:
		case !seen || len(bad) != 1 || bad[0].Kind != kind || bad[0].Key != key:
			t.Fatalf("planted %s, found %v", kind, fs)
		}
	})
	if len(planted) != 5 && !testing.Short() { // whose 20 histories may miss a kind
		t.Errorf("not everything was planted: %v", planted)
	}
	t.Log(fmt.Sprint(planted))
}
