package engine_test

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

func encodedMD5(text string) string {
	sum := md5.Sum([]byte(text))
	return base64.StdEncoding.EncodeToString(sum[:])
}

// carriedOver returns headers that a program has taken from an object with other bytes.
func carriedOver() engine.Headers {
	return engine.Headers{Metadata: map[string]string{engine.MD5Key: encodedMD5("old")}}
}

func (e *exclusiveFixture) hasMD5(key, want string) {
	e.Helper()
	e.deeplyEqual(e.store.Newest(key).Metadata[engine.MD5Key], want)
}

// The ETag of a single PUT is its MD5, so the entry is corrected but never added.
func TestMD5OfASinglePut(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := e.guard(nil)
		_, err := e.putAs(g, 1, "out/known", engine.PutOptions{KnownMD5: encodedMD5("x")})
		e.is(err, nil)
		e.hasMD5("out/known", "")
		_, err = e.putAs(g, 1, "out/carried", engine.PutOptions{Headers: carriedOver()})
		e.is(err, nil)
		e.hasMD5("out/carried", encodedMD5("x"))
	})
}

func TestMD5OfPartsIsPassedOn(t *testing.T) {
	directAndStaged(t, func(e *exclusiveFixture, staged bool) {
		e.programUpload(e.guard(nil), &engine.PutOptions{Headers: carriedOver()}).completes(nil, nil)
		want := encodedMD5("old")
		if staged { // so small an object is copied through this process
			want = encodedMD5("x")
		}
		e.hasMD5("out/k", want)
	})
}

func TestMD5OfAStreamIsCorrected(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		body := strings.Repeat("x", 8<<20+1)
		options := &engine.PutOptions{Headers: carriedOver(), PartSize: 8 << 20}
		_, err := newGuard(e.store).PutStream(e.Context(), token(e.T, 1), "out/k", strings.NewReader(body), options)
		e.is(err, nil)
		e.hasMD5("out/k", encodedMD5(body))
	})
}

func TestKnownMD5OfPartsIsAdded(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.store.Bucket.CompletesAfterChange = true
		e.programUpload(e.guard(nil), &engine.PutOptions{KnownMD5: encodedMD5("x")}).completes(nil, nil)
		e.hasMD5("out/k", encodedMD5("x"))
	})
}

// A large object leaves the staging key as an upload, whose ETag is no MD5.
func TestKnownMD5SurvivesStaging(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.uploadOf(e.guard(nil), engine.PutOptions{Stage: true, KnownMD5: encodedMD5(largeA)}, largeA).completes(nil, nil)
		e.hasMD5("out/k", encodedMD5(largeA))
	})
}

// MinIO with --no-compat uses random UUIDs as ETags. One MD5 in 64 has their form too, so only a profile can tell.
func TestOnlyAnMD5IsCarriedOver(t *testing.T) {
	const uuid, other = `"e96a3644cc464ea0950a47238be916ca"`, `"e96a3644cc460ea0950a47238be916ca"`
	repeatable := &engine.Profile{Pass: true, ETagKinds: map[string]engine.ETagKind{"none": engine.ETagRepeatable}}
	unique := &engine.Profile{Pass: true, UniqueETags: true, ETagKinds: map[string]engine.ETagKind{"none": engine.ETagUnique}}
	defaultKMS := &engine.Profile{Pass: true, ETagKinds: map[string]engine.ETagKind{"none": engine.ETagUnique, "AES256": engine.ETagRepeatable}}
	uniqueUnderKMS := &engine.Profile{Pass: true, ETagKinds: map[string]engine.ETagKind{"none": engine.ETagUnique, "AES256": engine.ETagUnique}}
	uniqueUnderSSE := &engine.Profile{Pass: true, ETagKinds: map[string]engine.ETagKind{"AES256": engine.ETagUnique}}
	for name, tt := range map[string]struct {
		profile     *engine.Profile
		otherBucket bool
		etag, want  string
	}{
		"unique ETags":                     {unique, false, uuid, ""},
		"unique ETags, in another bucket":  {unique, true, uuid, ""},
		"sent with Content-MD5":            {unique, false, other, "6Wo2RMxGDqCVCkcji+kWyg=="},
		"repeatable ETags":                 {repeatable, false, uuid, "6Wo2RMxGTqCVCkcji+kWyg=="},
		"repeatable ETags, another bucket": {repeatable, true, uuid, "6Wo2RMxGTqCVCkcji+kWyg=="},
		"default SSE-KMS":                  {defaultKMS, false, uuid, "6Wo2RMxGTqCVCkcji+kWyg=="},
		"default SSE-KMS, another bucket":  {defaultKMS, true, uuid, "6Wo2RMxGTqCVCkcji+kWyg=="},
		"unique ETags, default SSE-KMS":    {uniqueUnderKMS, false, uuid, ""},
		"unique ETags, tested with SSE":    {uniqueUnderSSE, true, uuid, ""},
		"no profile":                       {nil, false, uuid, "6Wo2RMxGTqCVCkcji+kWyg=="},
	} {
		t.Run(name, func(t *testing.T) {
			m := mems3.New()
			m.Overwrite("source", strings.Repeat("x", 8<<20+1), nil)
			store := renamedETag{m, m.Newest("source").ETag, tt.etag}
			var options engine.Options
			if tt.profile != nil {
				options.Profile = passingWith(*tt.profile)
			}
			from := engine.CopyFrom{Key: "source"}
			if tt.otherBucket {
				from.Store = store
			}
			inParts := &engine.CopyOptions{PutOptions: engine.PutOptions{PartSize: 8 << 20}}
			if _, err := sharing(store, options).Copy(t.Context(), token(t, 1), "k", from, inParts); err != nil {
				t.Fatal(err)
			}
			if got := m.Newest("k").Metadata[engine.MD5Key]; got != tt.want {
				t.Errorf("the copy has the MD5 %q, want %q", got, tt.want)
			}
		})
	}
}

// A renamedETag store shows one ETag as another.
type renamedETag struct {
	*mems3.Store
	stored, shown string
}

func (s renamedETag) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	obj, err := s.Store.Head(ctx, key, o)
	obj.ETag = strings.Replace(obj.ETag, s.stored, s.shown, 1)
	return obj, err
}

func (s renamedETag) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	o.ETag = strings.Replace(o.ETag, s.shown, s.stored, 1)
	return s.Store.Get(ctx, key, o)
}

func (s renamedETag) CopyPart(ctx context.Context, up engine.Upload, number int, src engine.CopySource) (engine.Part, error) {
	src.ETag = strings.Replace(src.ETag, s.shown, s.stored, 1)
	return s.Store.CopyPart(ctx, up, number, src)
}

// A program reads an object, and writes it again with the metadata that it has read.
func TestMD5OfTheReplacedObjectIsChecked(t *testing.T) {
	old := strings.Repeat("a", 6*mib)
	other := strings.Repeat("b", 6*mib)
	carried := engine.PutOptions{Headers: engine.Headers{Metadata: map[string]string{engine.MD5Key: encodedMD5(old)}}}
	for way, write := range map[string]func(*exclusiveFixture, *engine.Guard, engine.Token, string){
		"parts": func(e *exclusiveFixture, g *engine.Guard, tok engine.Token, text string) {
			u := e.programUploadAs(g, tok, &carried)
			u.sent = []engine.Part{u.send(1, text)}
			u.completes(nil, nil)
		},
		"copy": func(e *exclusiveFixture, g *engine.Guard, tok engine.Token, text string) {
			e.is(errorOf(g.Put(e.Context(), tok, "out/source", engine.Bytes([]byte(text)), kms)), nil) // its ETag is no MD5
			o := &engine.CopyOptions{PutOptions: carried, ReplaceHeaders: true}
			e.is(errorOf(g.Copy(e.Context(), tok, "out/k", engine.CopyFrom{Key: "out/source"}, o)), nil)
		},
	} {
		for name, c := range map[string]struct{ text, want string }{
			"identical": {old, encodedMD5(old)},
			"same size": {other, encodedMD5(other)},
			"appended":  {old + "b", ""},
		} {
			for _, shared := range map[string][]bool{"parts": {false}, "copy": {false, true}}[way] {
				t.Run(fmt.Sprintf("%s,%s,shared=%t", way, name, shared), func(t *testing.T) {
					withExclusiveFixture(t, func(e *exclusiveFixture) {
						e.store.Bucket.CompletesAfterChange = true
						g, first, second := e.guard(nil), e.token(1), e.token(2)
						if shared {
							g, first, second = newGuard(e.store), token(e.T, 1), token(e.T, 2)
						}
						encrypted := carried
						encrypted.SSE = "aws:kms"
						e.is(errorOf(g.Put(e.Context(), first, "out/k", engine.Bytes([]byte(old)), &encrypted)), nil)
						write(e, g, second, c.text)
						e.hasMD5("out/k", c.want)
					})
				})
			}
		}
	}
}
