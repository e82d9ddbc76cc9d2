package engine_test

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// An ETag that is given at the end does not take the place of the one given at the beginning.
func TestPartsKeepTheirFirstETag(t *testing.T) {
	directAndStaged(t, func(e *exclusiveFixture, _ bool) {
		g := e.guard(nil)
		first, err := g.Put(e.Context(), e.token(1), "out/k", engine.Bytes([]byte("first")), nil)
		e.is(err, nil)
		u := e.programUpload(g, &engine.PutOptions{Sequence: 3, IfETag: first.ETag})
		second, err := g.Put(e.Context(), e.token(1), "out/k", engine.Bytes([]byte("second")), &engine.PutOptions{Sequence: 2})
		e.is(err, nil)
		for _, o := range []*engine.PutOptions{{IfETag: second.ETag}, {}} {
			u.completes(o, engine.ErrPreconditionFailed)
			e.holds("out/k", "second")
		}
		etag := e.programUpload(g, &engine.PutOptions{Sequence: 3, IfETag: second.ETag}).completes(&engine.PutOptions{IfETag: `"` + second.ETag + `"`}, nil).ETag
		etag = e.programUpload(g, &engine.PutOptions{Sequence: 4, IfETag: etag}).completes(nil, nil).ETag
		e.programUpload(g, &engine.PutOptions{Sequence: 5}).completes(&engine.PutOptions{IfETag: etag}, nil)
	})
}

// A request is not repeated if its upload or its source is gone.
func TestPartsDoNotWaitForWhatIsGone(t *testing.T) {
	directAndStaged(t, func(e *exclusiveFixture, staged bool) {
		u := e.programUpload(e.guard(nil), nil)
		e.overwrite("source", "y", nil)
		e.takes(0, 0, func() {
			for key, want := range map[string]error{"missing": engine.ErrNotFound, "source": engine.ErrPreconditionFailed} {
				_, err := u.CopyPart(e.Context(), 2, engine.CopySource{Key: key, ETag: `"former"`})
				e.is(err, want)
			}
			e.is(u.Abort(e.Context()), nil)
			_, err := u.SendPart(e.Context(), 2, strings.NewReader("y"), 1)
			e.is(err, engine.ErrNoUpload)
			e.is(u.Abort(e.Context()), map[bool]error{false: engine.ErrNoUpload}[staged || e.store.IdempotentUploads])
		})
	})
}

// While the object can't be observed, a repeated completion does not claim that the upload is lost.
func TestPartsRepeatedWhileTheObjectIsUnreadable(t *testing.T) {
	directAndStaged(t, func(e *exclusiveFixture, _ bool) {
		u := e.programUpload(e.guard(nil), nil)
		u.completes(nil, nil)
		e.store.Before = func(op, key string) error { return map[string]error{"head out/k": errNoAnswer}[op+" "+key] }
		u.completes(nil, errNoAnswer)
		e.store.Before = nil
		e.deeplyEqual(u.completes(nil, nil).Outcome, engine.AlreadyApplied)
	})
}

func TestPartsBegunWith(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		u := e.programUpload(e.guard(nil), nil)
		e.deeplyEqual([]bool{u.BegunWith(e.token(1)), u.BegunWith(e.token(2)), u.BegunWith(e.scopeToken(jobIssuerID, "job", 1, ""))}, []bool{true, false, false})
	})
}

// interrupt leaves a staged write assembled, but not copied.
func (u programUpload) interrupt() {
	u.e.Helper()
	u.e.store.SwapBefore(func(op, key string) error {
		if op == "get" && key == u.StoreUpload().Key {
			return errNoAnswer
		}
		return nil
	})
	u.completes(nil, errNoAnswer)
	u.e.store.SwapBefore(nil)
	u.e.holds(u.StoreUpload().Key, "x")
}

// A settingsOutage is a store whose settings can't be read.
type settingsOutage struct{ *mems3.Store }

func (settingsOutage) Settings(context.Context) (engine.Settings, error) {
	return engine.Settings{}, engine.ErrNoBucket
}

func provenAs(s engine.Store, p engine.Profile) *engine.Guard {
	return engine.New(s, &engine.Options{Profile: passingWith(p)})
}

func TestPartsThatDoNotBegin(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g, applied := e.guard(nil), engine.PutOptions{WriteID: engine.WriteID{1}}
		_, err := g.Put(e.Context(), e.token(1), "out/k", engine.Bytes(nil), &applied)
		e.is(err, nil)
		completes := provenAs(settingsOutage{e.store}, engine.Profile{CompletesAfterChange: true})
		for _, c := range []struct {
			g    *engine.Guard
			tok  engine.Token
			key  string
			o    engine.PutOptions
			want error
		}{
			{g, e.token(1), "out/k", applied, engine.ErrInvalid},
			{g, e.token(1), "out/k", engine.PutOptions{Sequence: 2, CreateOnly: true, ExpectAbsent: true, PartSize: 1, Concurrency: -1}, engine.ErrExists},
			{provenAs(e.store, engine.Profile{Limits: []string{"multipart-if-match"}}), e.token(1), "out/new", engine.PutOptions{}, engine.ErrStoreUnsafe},
			{engine.New(settingsOutage{e.store}, nil), e.token(1), "out/new", engine.PutOptions{}, engine.ErrNoBucket},
			{completes, e.token(1), "out/new", engine.PutOptions{}, nil},
		} {
			_, err := c.g.NewParts(e.Context(), c.tok, c.key, &c.o)
			e.is(err, c.want)
		}
	})
}

// The object gets what the upload began with. The staged object gets neither the class nor the ACL.
func TestPartsKeepTheirOptions(t *testing.T) {
	directAndStaged(t, func(e *exclusiveFixture, staged bool) {
		o := engine.PutOptions{SSE: "aws:kms", SSEKMSKeyID: "key", Sequence: 3, Tags: map[string]string{"a": "b"}}
		o.StorageClass, o.ACL = "GLACIER", "public-read"
		u := e.programUpload(e.guard(nil), &o)
		e.deeplyEqual(u.sent[0].Checksum, engine.Checksum{}) // the program would have to repeat it at the end
		e.store.Before = always("tags", engine.ErrDenied)    // setting them takes no permission to read them
		u.completes(nil, nil)
		got := e.store.Newest("out/k")
		r, err := engine.ParseRecord(got.Metadata[engine.RecordKey])
		e.is(err, nil)
		e.deeplyEqual([]any{got.SSE, got.SSEKMSKeyID, r.Sequence, got.Tags, got.StorageClass, got.ACL}, []any{o.SSE, o.SSEKMSKeyID, o.Sequence, o.Tags, o.StorageClass, o.ACL})
		if aside := e.store.Written(u.StoreUpload().Key)[0]; staged && aside.StorageClass+aside.ACL != "" {
			e.Errorf("staged as %+v", aside.Headers)
		}
	})
}

// A completion observes the object once. A staged one also checks whether it is a repetition, and
// observes what was staged once to copy it and once to delete it. It reads no tags that it knows to be absent.
func TestPartsCompletionObservesOnce(t *testing.T) {
	directAndStaged(t, func(e *exclusiveFixture, staged bool) {
		u := e.programUpload(e.guard(nil), nil)
		e.store.Before, e.store.Heads = always("tags", engine.ErrDenied), 0
		u.completes(nil, nil)
		e.deeplyEqual(e.store.Heads, map[bool]int{false: 1, true: 4}[staged])
		e.store.Heads = 0
		u.completes(nil, nil)
		e.deeplyEqual(e.store.Heads, map[bool]int{false: 1, true: 4}[staged])
	})
}

// The conditions of the beginning and of the end are checked against an object that came in between.
func TestPartsConditionsAtTheEnd(t *testing.T) {
	for _, c := range []struct {
		begin, end engine.PutOptions
		want       error
	}{
		{engine.PutOptions{}, engine.PutOptions{}, nil},
		{engine.PutOptions{CreateOnly: true}, engine.PutOptions{}, engine.ErrExists},
		{engine.PutOptions{}, engine.PutOptions{CreateOnly: true}, engine.ErrExists},
		{engine.PutOptions{}, engine.PutOptions{IfETag: "other"}, engine.ErrPreconditionFailed},
	} {
		directAndStaged(t, func(e *exclusiveFixture, staged bool) {
			g := e.guard(nil)
			c.begin.Sequence = 2
			u := e.programUpload(g, &c.begin)
			e.putsBetween(g, e.token(1), "between", 1)
			if u.completes(&c.end, c.want); staged {
				e.holds(u.StoreUpload().Key, "absent")
			}
		})
	}
}

// A later write of the same token does not end an upload. A staged one then needs a new sequence.
func TestPartsAfterALaterWrite(t *testing.T) {
	directAndStaged(t, func(e *exclusiveFixture, staged bool) {
		g := e.guard(nil)
		u := e.programUpload(g, &engine.PutOptions{WriteID: engine.WriteID{1}})
		e.putsBetween(g, e.token(1), "later", 2)
		sequence, id := int64(1), engine.WriteID{1}
		if staged {
			u.completes(nil, engine.ErrReplayed)
			sequence, id = 3, engine.WriteID{2}
		}
		r := u.completes(&engine.PutOptions{Sequence: 3, WriteID: engine.WriteID{2}}, nil).Record
		e.deeplyEqual([]any{r.Sequence, r.WriteID}, []any{sequence, id})
		e.holds("out/k", "x")
	})
}

// A repeated completion is refused if the object's ETag shows that it has other parts.
func TestPartsRepeatedWithOtherParts(t *testing.T) {
	md5 := strings.Repeat("0", 32)
	type bucket struct {
		unique bool
		sse    string
	}
	plain, unique, kms := bucket{}, bucket{unique: true}, bucket{sse: "aws:kms"}
	for _, c := range []struct {
		bucket  bucket
		etags   []string
		damaged bool // the fence record, before the encryption is read
		want    error
	}{
		{plain, []string{md5}, false, engine.ErrNoUpload},
		{plain, []string{md5 + "zz"}, false, nil},
		{plain, []string{"abcd"}, false, nil},
		{unique, []string{md5}, false, nil},
		{unique, []string{md5, md5}, false, engine.ErrNoUpload},
		{kms, []string{md5}, false, nil},
		{kms, []string{md5}, true, engine.ErrNoUpload},
	} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			e.store.UniqueETags, e.store.Bucket.DefaultSSE, e.store.Bucket.CompletesAfterChange = c.bucket.unique, c.bucket.sse, true
			u := e.programUpload(e.guard(nil), nil)
			e.answersOnce("head", "out/k", nil, engine.ErrDenied) // the first completion compares nothing
			u.completes(nil, nil)
			u.sent, e.store.Heads = nil, 0
			for i, etag := range c.etags {
				u.sent = append(u.sent, engine.Part{Number: i + 1, ETag: etag})
			}
			e.store.Before = func(string, string) error {
				if c.damaged && e.store.Heads > 1 {
					e.store.SetMetadata("out/k", engine.RecordKey, "damaged")
				}
				return nil
			}
			u.completes(nil, c.want)
		})
	}
}

// An interrupted completion goes on with the same parts only, whatever is at the key.
func TestPartsAfterAnInterruption(t *testing.T) {
	for before, want := range map[string]error{"absent": nil, "unfenced": nil, "fenced": nil, "damaged": engine.ErrCorruptRecord} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			g := e.guard(nil)
			u := e.programUpload(g, &engine.PutOptions{Sequence: 2})
			e.answersOnce("complete", u.StoreUpload().Key, engine.ErrDenied)
			u.completes(nil, engine.ErrDenied)
			u.interrupt()
			switch before {
			case "unfenced":
				e.overwrite("out/k", before, nil)
			case "damaged":
				e.overwrite("out/k", before, map[string]string{engine.RecordKey: before})
			case "fenced":
				e.putsBetween(g, e.token(1), before, 1)
			}
			other := u
			other.sent = []engine.Part{{Number: 1, ETag: strings.Repeat("0", 32)}}
			other.completes(nil, engine.ErrNoUpload)
			e.answersOnce("head", u.StoreUpload().Key, engine.ErrDenied)
			other.completes(nil, engine.ErrDenied)
			if u.completes(nil, want); want == nil {
				e.holds("out/k", "x")
			}
			e.holds(u.StoreUpload().Key, "absent")
		})
	}
}

// After a lost answer, a 404 does not prove that nothing was written.
func TestPartsInDoubtAreKept(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		u := e.programUpload(e.guard(&engine.Options{MaxAttempts: 2}), nil)
		e.answersOnce("put", "out/k", errNoAnswer, engine.ErrNotFound)
		u.completes(nil, engine.ErrOutcomeUnknown)
		e.holds(u.StoreUpload().Key, "x")
	})
}

// A deleteCounter counts the deletes that it is asked for.
type deleteCounter struct {
	*mems3.Store
	n int
}

func (s *deleteCounter) Delete(ctx context.Context, key string) error {
	s.n++
	return s.Store.Delete(ctx, key)
}

// An abort deletes only a staged object, and the write can't be completed afterwards.
func TestPartsAborted(t *testing.T) {
	directAndStaged(t, func(e *exclusiveFixture, staged bool) {
		s := &deleteCounter{Store: e.store}
		u := e.programUpload(engine.New(s, nil), nil)
		e.answersOnce("abort", u.StoreUpload().Key, engine.ErrDenied)
		e.is(u.Abort(e.Context()), engine.ErrDenied)
		if staged {
			u.interrupt()
			e.answersOnce("delete", u.StoreUpload().Key, engine.ErrDenied)
			e.is(u.Abort(e.Context()), engine.ErrNoUpload)
		}
		e.is(u.Abort(e.Context()), nil)
		e.deeplyEqual(s.n > 0, staged)
		noUploads(e.T, e.store)
		_, completed := u.Complete(e.Context(), u.sent, nil)
		_, sent := u.SendPart(e.Context(), 1, strings.NewReader("x"), 1)
		for _, err := range []error{completed, sent} {
			if e.is(err, engine.ErrNoUpload); strings.Contains(err.Error(), "attempts") || strings.Contains(err.Error(), "other parts") {
				e.Error(err)
			}
		}
	})
}

func TestPartsLeftStagedAreLogged(t *testing.T) {
	for _, answer := range []error{nil, engine.ErrRejected} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			var log strings.Builder
			u := e.programUpload(e.guard(&engine.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}), nil)
			e.answersOnce("delete", u.StoreUpload().Key, answer)
			u.completes(nil, nil)
			e.deeplyEqual(strings.Contains(log.String(), "left behind"), answer != nil)
		})
	}
}

// A repeated completion describes the object as the first one did.
func TestPartsRepeatedGiveTheSameResult(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		u := e.programUpload(e.guard(nil), &engine.PutOptions{Stage: true})
		first := u.completes(nil, nil)
		again := u.completes(nil, nil)
		e.deeplyEqual([]any{again.Outcome, again.Record, again.ETag, again.Bytes}, []any{engine.AlreadyApplied, first.Record, first.ETag, int64(1)})
	})
}

// A partTaker says in a part's ETag how it got the part, which it does not read.
type partTaker struct{ *mems3.Store }

func (partTaker) UploadPart(_ context.Context, _ engine.Upload, _ int, b engine.Body) (engine.Part, error) {
	return engine.Part{ETag: "held" + string(b.SHA256()), Size: b.Size()}, nil
}

type partStreamTaker struct {
	partTaker
	err error
}

func (s partStreamTaker) StreamPart(_ context.Context, _ engine.Upload, _ int, _ io.Reader, size int64) (engine.Part, error) {
	return engine.Part{ETag: "streamed", Size: size}, s.err
}

func (partStreamTaker) Traits() engine.Traits { return engine.Traits{StreamsParts: true} }

type hashedPart struct{ io.Reader }

func (hashedPart) SHA256() []byte { return []byte(" with its hash") }

// Only a large part that can't be read again is streamed.
func TestPartsHeldOrStreamed(t *testing.T) {
	const large = engine.DefaultPartSize + 1
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		id := e.programUpload(e.guard(nil), nil).ID()
		holds := partTaker{e.store}
		streams := partStreamTaker{partTaker: holds}
		for _, c := range []struct {
			store engine.Store
			r     io.Reader
			size  int64
			want  string
			err   error
		}{
			{streams, strings.NewReader(""), 0, "held", nil},
			{streams, hashedPart{strings.NewReader("x")}, 1, "held with its hash", nil},
			{streams, io.LimitReader(zeros{}, large-1), large - 1, "held", nil},
			{streams, io.NewSectionReader(nothing{}, 0, large), large, "held", nil},
			{holds, io.LimitReader(zeros{}, large), large, "held", nil},
			{streams, zeros{}, large, "streamed", nil},
			{streams, zeros{}, engine.MaxSinglePart, "streamed", nil},
			{partStreamTaker{holds, errNoAnswer}, zeros{}, large, "streamed", engine.ErrNotSent},
		} {
			p, err := engine.New(c.store, nil).OpenParts("out/k", id)
			e.is(err, nil)
			part, err := p.SendPart(e.Context(), engine.MaxParts, c.r, c.size)
			e.is(err, c.err)
			e.deeplyEqual(part, engine.Part{ETag: c.want, Size: c.size})
		}
	})
}

func TestPartsThatAreNotStored(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		u := e.programUpload(engine.New(partStreamTaker{partTaker: partTaker{e.store}}, nil), nil)
		for _, c := range []struct {
			number int
			r      io.Reader
			size   int64
			says   string
		}{
			{0, badReader{}, 1, "numbered from 1"},
			{engine.MaxParts + 1, badReader{}, 1, "numbered from 1"},
			{1, badReader{}, -1, "have up to"},
			{1, badReader{}, engine.MaxSinglePart + 1, "have up to"},
			{1, strings.NewReader("x"), 2, "unexpected EOF"},
			{1, strings.NewReader("xy"), 1, "longer than announced"},
			{1, io.MultiReader(strings.NewReader("x"), iotest.ErrReader(errNoAnswer)), 1, "no answer"},
		} {
			if _, err := u.SendPart(e.Context(), c.number, c.r, c.size); !strings.Contains(fmt.Sprint(err), c.says) {
				e.Errorf("%v, want %q", err, c.says)
			}
		}
	})
}

func TestPartsFromAFileThatShrinks(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		_, err := e.programUpload(e.guard(nil), nil).SendPart(e.Context(), 1, io.NewSectionReader(strings.NewReader("x"), 0, 2), 2)
		if !strings.Contains(fmt.Sprint(err), "became shorter") {
			e.Error(err)
		}
	})
}

func TestPartsCopiedAfterALostAnswer(t *testing.T) {
	directAndStaged(t, func(e *exclusiveFixture, _ bool) {
		u := e.programUpload(e.guard(nil), nil)
		e.overwrite("source", "y", nil)
		e.store.Before = once("copy-part", 1, errNoAnswer)
		part, err := u.CopyPart(e.Context(), 2, engine.CopySource{Key: "source", ETag: e.store.Newest("source").ETag})
		e.is(err, nil)
		u.sent = append(u.sent, part)
		u.completes(nil, nil)
		e.holds("out/k", "xy")
	})
}

// uploadID returns an id of out/k under token 7 with a valid check. more may replace its fields.
func uploadID(more string) string {
	r := engine.Record{Issuer: jobIssuerID, Scope: "job", Number: 7, Sequence: 1, WriteID: engine.WriteID{1}, State: engine.Live}
	return checkedUploadID(fmt.Appendf(nil, "%-400s", fmt.Sprintf(`{"k":"7058e592cb2dd7e4","u":"up","r":"%s"%s}`, r, more)))
}

// checkedUploadID returns the id that carries text.
func checkedUploadID(text []byte) string {
	sum := sha256.Sum256(text)
	return base64.RawURLEncoding.EncodeToString(append(sum[:8], text...))
}

// An id leads only to an upload of its key, or to the staging key of its own write.
func TestPartsWithADamagedID(t *testing.T) {
	const staging = ".s3fence/staging/01000000000000000000000000000000"
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := e.guard(nil)
		for more, key := range map[string]string{"": "out/k", `,"s":"root/` + staging + `-x"`: "root/" + staging + "-x"} {
			p, err := g.OpenParts("out/k", uploadID(more))
			e.is(err, nil)
			e.deeplyEqual([]any{p.Number(), p.StoreUpload()}, []any{int64(7), engine.Upload{Key: key, ID: "up"}})
		}
		for _, id := range []string{
			"", uploadID("") + "!", uploadID(`,"c":"yes"`), uploadID(`,"u":""`), uploadID(`,"u":"a\nb"`), uploadID(`,"r":"r1"`),
			uploadID(`,"s":"out/other"`), uploadID(`,"s":".s3fence/profile.json"`), uploadID(`,"s":"out/a` + staging + `"`), uploadID(`,"s":"` + staging + `/a"`),
		} {
			_, err := g.OpenParts("out/k", id)
			e.is(err, engine.ErrNoUpload)
		}
	})
}

// An id without a valid home or issuer gives no token, and least of all that of a shared scope.
func TestPartsWithADamagedToken(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		p, err := e.guard(nil).OpenParts("out/k", uploadID(`,"h":"nowhere"`))
		e.is(err, nil)
		shared, err := engine.NewToken(jobIssuerID, "job", 7)
		e.is(err, nil)
		e.deeplyEqual(p.BegunWith(shared) || p.BegunWith(engine.Token{}), false)
		_, want := shared.Exclusive("nowhere")
		_, err = p.SendPart(e.Context(), 1, strings.NewReader("x"), 1)
		e.deeplyEqual(err, want)
		_, err = p.Complete(e.Context(), nil, nil)
		e.deeplyEqual(err, want)

		noIssuer := engine.Record{Scope: "job", Number: 7, Sequence: 1, State: engine.Live}
		p, err = e.guard(nil).OpenParts("out/k", uploadID(`,"r":"`+noIssuer.String()+`"`))
		e.is(err, nil)
		e.deeplyEqual(p.BegunWith(engine.Token{}), false)
	})
}

// An older release knows of an id only whether there are tags. They are then read from the staged object.
func TestPartsWithAnIDThatLacksItsTags(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := e.guard(nil)
		tags := map[string]string{"a": "b"}
		u := e.programUpload(g, &engine.PutOptions{Stage: true, Tags: tags})
		id, err := base64.RawURLEncoding.DecodeString(u.ID())
		e.is(err, nil)
		var fields map[string]any
		e.is(json.Unmarshal(id[8:], &fields), nil)
		e.deeplyEqual(fields["q"], "a=b")
		delete(fields, "q")
		text, err := json.Marshal(fields)
		e.is(err, nil)
		u.Parts, err = g.OpenParts("out/k", checkedUploadID(text))
		e.is(err, nil)
		u.completes(nil, nil)
		e.deeplyEqual(e.store.Newest("out/k").Tags, tags)
	})
}

// Neither end of an upload has a dry run, and both say so.
func TestPartsHaveNoDryRun(t *testing.T) {
	directAndStaged(t, func(e *exclusiveFixture, _ bool) {
		g := e.guard(nil)
		dry := &engine.PutOptions{DryRun: true}
		_, begin := g.NewParts(e.Context(), e.token(1), "out/k", dry)
		u := e.programUpload(g, nil)
		_, complete := u.Complete(e.Context(), u.sent, dry)
		for _, err := range []error{begin, complete} {
			e.is(err, engine.ErrInvalid)
			e.deeplyEqual(strings.Contains(err.Error(), "DryRun"), true)
		}
		_, err := g.Stat(e.Context(), "out/k")
		e.is(err, engine.ErrNotFound)

		// What the write would be refused for comes first.
		once := &engine.PutOptions{WriteID: engine.WriteID{1}}
		_, err = g.Put(e.Context(), e.token(2), "out/k", engine.Bytes([]byte("newer")), once)
		e.is(err, nil)
		_, err = g.NewParts(e.Context(), e.token(1), "out/k", dry)
		e.is(err, engine.ErrStale)

		_, err = g.NewParts(e.Context(), e.token(2), "out/k", once)
		e.is(err, engine.ErrInvalid)
		e.deeplyEqual(strings.Contains(err.Error(), "already been applied"), true)
	})
}

// TestParts: another program's parts on a store that behaves as AWS does.
func TestParts(t *testing.T) {
	first, second := strings.Repeat("1", 5<<20), "2"
	for _, direct := range []bool{false, true} {
		c := newContested(t, 0, "k")
		c.ConflictsAfterChange, c.Bucket.CompletesAfterChange = !direct, direct
		owner := newOwner(c.Store)
		begin := func() (*engine.Parts, []engine.Part) {
			p, err := owner.NewParts(t.Context(), ownerToken(t, 2), "k", &engine.PutOptions{Headers: engine.Headers{Metadata: map[string]string{"a": "1"}}, Tags: map[string]string{"t": "2"}})
			if err != nil {
				t.Fatal(err)
			}
			if p.Staged() == direct {
				t.Errorf("staged: %v", p.Staged())
			}
			if p, err = owner.OpenParts("k", p.ID()); err != nil {
				t.Fatal(err)
			}
			var parts []engine.Part
			for i, text := range []string{first, second} {
				part, err := p.SendPart(t.Context(), i+1, strings.NewReader(text), int64(len(text)))
				if err != nil {
					t.Fatal(err)
				}
				parts = append(parts, part)
			}
			return p, parts
		}
		p, parts := begin()
		// An older owner writes once more, after the upload began.
		if _, err := c.g.Put(t.Context(), c.old, "k", engine.Bytes([]byte("once more")), &engine.PutOptions{Sequence: 50}); err != nil {
			t.Fatal(err)
		}
		for _, want := range []engine.Outcome{engine.Replaced, engine.AlreadyApplied} {
			if res, err := p.Complete(t.Context(), parts, nil); err != nil || res.Outcome != want {
				t.Errorf("%+v, %v", res, err)
			}
		}
		if c.Body("k") != first+second {
			t.Error("it is not the parts")
		}
		if o, err := c.Head(t.Context(), "k", engine.HeadOptions{}); err != nil || o.Metadata["a"] != "1" {
			t.Errorf("%+v, %v", o, err)
		}
		if tags, err := c.Tags(t.Context(), "k", ""); err != nil || tags["t"] != "2" {
			t.Errorf("%v, %v", tags, err)
		}
		if left := c.leftovers(t); len(left) > 0 {
			t.Errorf("left behind: %q", left)
		}
		// A body that can't be read creates no part.
		p, err := owner.NewParts(t.Context(), ownerToken(t, 3), "k", nil)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range []io.Reader{strings.NewReader("short"), strings.NewReader("longer than it should be"), io.MultiReader(strings.NewReader("half "), badReader{})} {
			if _, err := p.SendPart(t.Context(), 1, r, 10); err == nil {
				t.Error("a part of a bad body")
			}
		}
		for range 2 {
			if err := p.Abort(t.Context()); err != nil && !errors.Is(err, engine.ErrNoUpload) {
				t.Error(err)
			}
		}
		if left := c.leftovers(t); len(left) > 0 {
			t.Errorf("left behind: %q", left)
		}
		// Ids that are damaged or belong to another key.
		id := p.ID()
		for i := range id {
			changed := []byte(id)
			changed[i]++
			if _, err := owner.OpenParts("k", string(changed)); !errors.Is(err, engine.ErrNoUpload) {
				t.Errorf("an id that was changed at %d: %v", i, err)
			}
		}
		if _, err := owner.OpenParts("l", id); !errors.Is(err, engine.ErrNoUpload) {
			t.Error(err)
		}
	}
}
