package engine_test

import (
	"crypto/md5"
	"encoding/base64"
	"errors"
	"maps"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// theirs writes an object without the guard, with every possible attribute.
func theirs(t *testing.T, m *mems3.Store, key, body string) engine.Object {
	t.Helper()
	_, err := m.Put(t.Context(), key, engine.PutRequest{
		Condition: engine.IfAbsent(), Body: engine.Bytes([]byte(body)), Tags: map[string]string{"team": "red"},
		Headers: engine.Headers{
			ContentType: "text/csv", ContentEncoding: "identity", ContentDisposition: "inline", ContentLanguage: "de",
			CacheControl: "no-cache", Expires: "Wed, 02 Dec 2026 00:00:00 GMT", StorageClass: "STANDARD_IA",
			Metadata: map[string]string{"owner": "somebody"},
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	return stand(t, m, key)
}

func stand(t *testing.T, m *mems3.Store, key string) engine.Object {
	t.Helper()
	obj, err := m.Head(t.Context(), key, engine.HeadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return obj
}

// kept checks that only the fence record, the ETag and the MD5 that stands in for it are new.
func kept(t *testing.T, m *mems3.Store, key, body string, before engine.Object) {
	t.Helper()
	now := stand(t, m, key)
	if m.Body(key) != body {
		t.Errorf("%s holds %.20q, want %.20q", key, m.Body(key), body)
	}
	if now.ETag == before.ETag {
		t.Errorf("%s has the ETag that it had", key)
	}
	meta := maps.Clone(now.Metadata)
	if _, err := engine.ParseRecord(meta[engine.RecordKey]); err != nil {
		t.Error(err)
	}
	delete(meta, engine.RecordKey)
	was := maps.Clone(before.Metadata)
	delete(was, engine.RecordKey)
	if sum := md5.Sum([]byte(body)); meta[engine.MD5Key] == base64.StdEncoding.EncodeToString(sum[:]) {
		delete(meta, engine.MD5Key)
		delete(was, engine.MD5Key)
	}
	h, b := now.Headers, before.Headers
	h.Metadata, b.Metadata = nil, nil
	if !maps.Equal(meta, was) || h.ContentType != b.ContentType || h.ContentEncoding != b.ContentEncoding ||
		h.ContentDisposition != b.ContentDisposition || h.ContentLanguage != b.ContentLanguage || h.CacheControl != b.CacheControl ||
		h.Expires != b.Expires || h.StorageClass != b.StorageClass {
		t.Errorf("%s: %+v became %+v", key, before, now)
	}
	tags, err := m.Tags(t.Context(), key, "")
	if err != nil || tags["team"] != "red" {
		t.Errorf("%s: tags %v, %v", key, tags, err)
	}
}

func TestAdopt(t *testing.T) {
	for name, body := range map[string]string{
		"empty": "", "small": "some bytes", "nearly salted": strings.Repeat("x", 6<<20-1),
		"salted": strings.Repeat("y", 6<<20), "large": strings.Repeat("z", 12<<20),
	} {
		m := mems3.New()
		before := theirs(t, m, "k", body)

		if res := mustAdopt(t, newOwner(m), 5, "k", &engine.AdoptOptions{DryRun: true}); res.Outcome != engine.Adopted || stand(t, m, "k").ETag != before.ETag {
			t.Errorf("%s, dry run: %+v", name, res)
		}
		res := mustAdopt(t, newOwner(m), 5, "k", nil)
		if res.Outcome != engine.Adopted || res.Bytes != int64(len(body)) || res.Record.Number != 5 || !strings.HasSuffix(res.ETag, "-1") != (len(body) >= 6<<20) {
			t.Errorf("%s: %+v", name, res)
		}
		kept(t, m, "k", body, before)
		if res := mustAdopt(t, newOwner(m), 4, "k", nil); res.Outcome != engine.AlreadyFenced || res.Previous.Number != 5 {
			t.Errorf("%s, again: %+v", name, res)
		}
		// It is under the guard now.
		_, err := newGuard(m).Put(t.Context(), token(t, 4), "k", engine.Bytes(nil), kms)
		wantRefusal(t, err, engine.ErrStale)
		mustPut(t, newGuard(m), 6, "k", "six", kms)
	}
}

// Uploading a single-part upload in one part again would give the same ETag.
func TestAdoptOfASmallUpload(t *testing.T) {
	m := mems3.New()
	up, err := m.CreateUpload(t.Context(), "k", engine.UploadRequest{
		Headers: engine.Headers{ContentType: "text/plain"}, Tags: map[string]string{"team": "red"},
	})
	if err != nil {
		t.Fatal(err)
	}
	p, err := m.UploadPart(t.Context(), up, 1, engine.Bytes([]byte("small")))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := m.CompleteUpload(t.Context(), up, engine.CompleteRequest{Condition: engine.IfAbsent(), Parts: []engine.Part{p}}); err != nil {
		t.Fatal(err)
	}
	before := stand(t, m, "k")
	if !strings.HasSuffix(strings.Trim(before.ETag, `"`), "-1") {
		t.Fatalf("ETag %s", before.ETag)
	}
	mustAdopt(t, newOwner(m), 5, "k", nil)
	kept(t, m, "k", "small", before)
}

func TestAdoptNothing(t *testing.T) {
	m := mems3.New()
	if _, err := newOwner(m).Adopt(t.Context(), ownerToken(t, 5), "k", nil); !errors.Is(err, engine.ErrNotFound) {
		t.Errorf("%v", err)
	}
}

func TestAdoptFromAnotherIssuer(t *testing.T) {
	old := engine.Record{Issuer: engine.IssuerID{9}, Scope: "old/scope", Number: 90, Sequence: 1, State: engine.Live}
	for _, tt := range []struct{ body, sse string }{{"small", ""}, {"small", "aws:kms"}, {strings.Repeat("x", 6<<20), ""}} {
		m := mems3.New()
		theirs(t, m, "k", tt.body)
		m.SetMetadata("k", engine.RecordKey, old.String())
		before := stand(t, m, "k")
		for _, other := range []engine.IssuerID{{}, {8}} {
			_, err := newOwner(m).Adopt(t.Context(), ownerToken(t, 5), "k", &engine.AdoptOptions{From: other})
			wantRefusal(t, err, engine.ErrScopeMismatch)
		}
		mustAdopt(t, newOwner(m), 5, "k", &engine.AdoptOptions{From: old.Issuer, SSE: tt.sse})
		kept(t, m, "k", tt.body, before)
	}
}

// A writer that overtakes an adoption wins: what was copied is thrown away.
func TestAdoptOvertaken(t *testing.T) {
	for _, op := range []string{"create-upload", "copy-part", "complete"} {
		m := mems3.New()
		theirs(t, m, "k", "theirs")
		overtaken := false
		m.Before = func(o, key string) error {
			if o == op && !overtaken {
				overtaken = true
				m.Before = nil
				mustAdopt(t, newOwner(m), 7, "k", nil)
				mustPut(t, newGuard(m), 8, "k", "eight", kms)
			}
			return nil
		}
		res, err := newOwner(m).Adopt(t.Context(), ownerToken(t, 6), "k", nil)
		if err != nil || res.Outcome != engine.AlreadyFenced || res.Previous.Number != 8 || m.Body("k") != "eight" || !overtaken {
			t.Errorf("%s: %+v, %v, holds %q", op, res, err, m.Body("k"))
		}
		noUploads(t, m)
	}
}

// Two adoptions at once: one wins, and neither loses the object.
func TestAdoptTwice(t *testing.T) {
	m := mems3.New()
	before := theirs(t, m, "k", "theirs")
	m.Before = func(o, key string) error {
		if o == "complete" {
			m.Before = nil
			mustAdopt(t, newOwner(m), 6, "k", nil)
		}
		return nil
	}
	res, err := newOwner(m).Adopt(t.Context(), ownerToken(t, 7), "k", nil)
	if err != nil || res.Outcome != engine.AlreadyFenced || res.Previous.Number != 6 {
		t.Errorf("%+v, %v", res, err)
	}
	kept(t, m, "k", "theirs", before)
	noUploads(t, m)
}

// Case 1 and case 5 for a completion.
func TestAdoptLostAnswers(t *testing.T) {
	for _, tt := range []struct {
		name  string
		hook  func(m *mems3.Store)
		check func(res engine.Result, err error) bool
	}{
		{"applied, its answer lost", func(m *mems3.Store) { m.After = once("complete", 1, errLost) }, func(res engine.Result, err error) bool {
			return err == nil && res.Outcome == engine.AlreadyApplied
		}},
		{"not applied", func(m *mems3.Store) { m.Before = once("complete", 1, errLost) }, func(res engine.Result, err error) bool {
			return err == nil && res.Outcome == engine.Adopted
		}},
		{"its upload gone", func(m *mems3.Store) { m.Before = once("complete", 1, engine.ErrNoUpload) }, func(res engine.Result, err error) bool {
			return err == nil && res.Outcome == engine.Adopted
		}},
		{"a part again", func(m *mems3.Store) { m.Before = once("copy-part", 1, errLost) }, func(res engine.Result, err error) bool {
			return err == nil && res.Outcome == engine.Adopted
		}},
		{"the upload again", func(m *mems3.Store) { m.Before = once("create-upload", 1, engine.ErrConflict) }, func(res engine.Result, err error) bool {
			return err == nil && res.Outcome == engine.Adopted
		}},
		{"no part for ever", func(m *mems3.Store) { m.Before = always("copy-part", errLost) }, func(_ engine.Result, err error) bool {
			return errors.Is(err, errLost) && engine.ReasonOf(err) == ""
		}},
		{"parts denied", func(m *mems3.Store) { m.Before = always("copy-part", engine.ErrDenied) }, func(_ engine.Result, err error) bool {
			return errors.Is(err, engine.ErrDenied) && engine.ReasonOf(err) == ""
		}},
		{"tags denied", func(m *mems3.Store) { m.Before = always("tags", engine.ErrDenied) }, func(_ engine.Result, err error) bool {
			return errors.Is(err, engine.ErrDenied) && engine.ReasonOf(err) == ""
		}},
		{"no completion for ever", func(m *mems3.Store) { m.Before = always("complete", errLost) }, func(_ engine.Result, err error) bool {
			return engine.ReasonOf(err) == engine.ErrOutcomeUnknown
		}},
	} {
		m := mems3.New()
		before := theirs(t, m, "k", "theirs")
		tt.hook(m)
		res, err := newOwner(m).Adopt(t.Context(), ownerToken(t, 5), "k", nil)
		if !tt.check(res, err) {
			t.Errorf("%s: %+v, %v", tt.name, res, err)
		}
		m.Before, m.After = nil, nil
		if err == nil {
			kept(t, m, "k", "theirs", before)
		} else if m.Body("k") != "theirs" || stand(t, m, "k").ETag != before.ETag {
			t.Errorf("%s: the object changed", tt.name)
		}
		if !strings.Contains(tt.name, "its upload gone") { // the store only claimed that
			noUploads(t, m)
		}
	}
}

func TestAdoptMetadataTooLarge(t *testing.T) {
	m := mems3.New()
	m.Overwrite("k", "x", map[string]string{"big": strings.Repeat("x", 1990)})
	if _, err := newOwner(m).Adopt(t.Context(), ownerToken(t, 5), "k", nil); !errors.Is(err, engine.ErrInvalid) || m.Body("k") != "x" {
		t.Errorf("%v", err)
	}
}

// An impossible adoption fails at once and sends nothing.
func TestAdoptInvalidIsFinal(t *testing.T) {
	m := mems3.New()
	m.Overwrite("k", "x", map[string]string{"long": strings.Repeat("x", 1950)})
	res, err := newOwner(m).Adopt(t.Context(), ownerToken(t, 1), "k", nil)
	if !errors.Is(err, engine.ErrInvalid) || errors.Is(err, engine.ErrOutcomeUnknown) || res.Requests > 4 {
		t.Errorf("%+v, %v", res, err)
	}
}

// A dry run refuses what the real one would, as far as reads can show.
func TestAdoptDryRun(t *testing.T) {
	limited := engine.Options{Profile: passingWith(engine.Profile{Limits: []string{"multipart-if-match"}})}
	metadata := func(v string) engine.Headers { return engine.Headers{Metadata: map[string]string{"owner": v}} }
	for name, tt := range map[string]struct {
		headers engine.Headers
		opts    engine.Options
		before  func(op, key string) error
		want    error
		says    string
	}{
		"disposition": {
			headers: engine.Headers{ContentDisposition: "attachment\x7f"}, want: engine.ErrInvalid,
			says: `the object's content disposition can't be kept: byte 10 is the control character '\x7f'; copy the object onto itself with a different value, then adopt it`,
		},
		"expires":           {headers: engine.Headers{Expires: "next\nyear"}, want: engine.ErrInvalid, says: "the object's expires can't be kept: "},
		"space":             {headers: metadata("me "), want: engine.ErrInvalid, says: `the object's metadata "owner" can't be kept: a leading or trailing space`},
		"control character": {headers: metadata("a\x00"), want: engine.ErrInvalid, says: `the object's metadata "owner" can't be kept: `},
		"much metadata":     {headers: metadata(strings.Repeat("x", 1990)), want: engine.ErrInvalid, says: "rewrite it with less metadata"},
		"tags denied":       {before: always("tags", engine.ErrDenied), want: engine.ErrDenied, says: "read the tags"},
		"no multipart":      {opts: limited, want: engine.ErrStoreUnsafe, says: "multipart-if-match"},
	} {
		m := mems3.New()
		if _, err := m.Put(t.Context(), "k", engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes([]byte("x")), Headers: tt.headers}); err != nil {
			t.Fatal(err)
		}
		before := stand(t, m, "k")
		m.Before = func(op, key string) error {
			if op == "create-upload" || op == "put" {
				t.Errorf("%s: %s", name, op)
			}
			if tt.before == nil {
				return nil
			}
			return tt.before(op, key)
		}
		var texts []string
		for _, dry := range []bool{true, false} {
			_, err := owning(m, tt.opts).Adopt(t.Context(), ownerToken(t, 5), "k", &engine.AdoptOptions{DryRun: dry})
			if !errors.Is(err, tt.want) || !strings.Contains(err.Error(), tt.says) {
				t.Fatalf("%s, dry run %t: %v", name, dry, err)
			}
			texts = append(texts, err.Error())
		}
		if texts[0] != texts[1] {
			t.Errorf("%s: a dry run said %q, the real one %q", name, texts[0], texts[1])
		}
		if stand(t, m, "k").ETag != before.ETag {
			t.Errorf("%s: the object changed", name)
		}
	}
}

// The adoption begins on a tombstone, which a client without s3fence overwrites.
func TestAdoptionFollowsTheObjectsState(t *testing.T) {
	for _, sameContent := range []bool{false, true} {
		m := mems3.New()
		retired := recordOf(t, "x1")
		tok, err := engine.NewToken(retired.Issuer, retired.Scope, 1)
		if err != nil {
			t.Fatal(err)
		}
		plantTombstone(m, tok, "k")
		text := "live"
		lost := error(nil)
		if sameContent { // the ETag stays, so only a failure makes the adoption observe again
			text = m.Body("k")
			lost = engine.ErrNotSent
		}
		m.Before = func(op, _ string) error {
			if op != "complete" {
				return nil
			}
			m.Before = nil
			m.Overwrite("k", text, nil)
			return lost
		}
		g := newOwner(m)
		mustAdopt(t, g, 1, "k", &engine.AdoptOptions{From: retired.Issuer})
		if _, _, err := g.Get(t.Context(), "k", nil); err != nil || m.Body("k") != text {
			t.Errorf("got %q, %v; want %q", m.Body("k"), err, text)
		}
	}
}
