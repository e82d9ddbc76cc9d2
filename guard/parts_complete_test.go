package guard_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/internal/mems3"
)

// answersOnce makes the store give these answers to the next requests of kind op for key.
func (e *estate) answersOnce(op, key string, answers ...error) {
	e.store.Before = func(o, k string) (err error) {
		if o == op && k == key && len(answers) > 0 {
			err, answers = answers[0], answers[1:]
		}
		return err
	}
}

// interrupt leaves a staged write assembled, but not copied.
func (u programUpload) interrupt() {
	u.e.Helper()
	u.e.store.Before = always("get", errNoAnswer)
	u.completes(nil, errNoAnswer)
	u.e.store.Before = nil
	u.e.holds(u.StoreUpload().Key, "x")
}

func (e *estate) putsBetween(g *guard.Guard, tok guard.Token, text string, sequence int64) {
	e.Helper()
	_, err := g.Put(e.Context(), tok, "out/k", guard.Bytes([]byte(text)), &guard.PutOptions{Sequence: sequence})
	e.is(err, nil)
}

// A settingsOutage is a store whose settings can't be read.
type settingsOutage struct{ *mems3.Store }

func (settingsOutage) Settings(context.Context) (guard.Settings, error) {
	return guard.Settings{}, guard.ErrNoBucket
}

func provenAs(s guard.Store, p guard.Profile) *guard.Guard {
	p.Pass, p.LimitedWrites = true, true
	return guard.New(s, &guard.Options{Profile: func(context.Context) (guard.Profile, error) { return p, nil }})
}

func TestPartsThatDoNotBegin(t *testing.T) {
	inEstate(t, func(e *estate) {
		g, applied := e.guard(nil), guard.PutOptions{WriteID: guard.WriteID{1}}
		_, err := g.Put(e.Context(), e.token(1), "out/k", guard.Bytes(nil), &applied)
		e.is(err, nil)
		completes := provenAs(settingsOutage{e.store}, guard.Profile{CompletesAfterChange: true})
		for _, c := range []struct {
			g    *guard.Guard
			tok  guard.Token
			key  string
			o    guard.PutOptions
			want error
		}{
			{g, e.token(1), "out/k", applied, guard.ErrInvalid},
			{g, e.token(1), "out/k", guard.PutOptions{Sequence: 2, CreateOnly: true, ExpectAbsent: true, PartSize: 1, Concurrency: -1}, guard.ErrExists},
			{provenAs(e.store, guard.Profile{Limits: []string{"multipart-if-match"}}), e.sharedToken(1), "new", guard.PutOptions{}, guard.ErrStoreUnsafe},
			{guard.New(settingsOutage{e.store}, nil), e.token(1), "out/new", guard.PutOptions{}, guard.ErrNoBucket},
			{completes, e.sharedToken(1), "new", guard.PutOptions{}, guard.ErrNoBucket},
			{completes, e.token(1), "out/new", guard.PutOptions{}, nil}, // an exclusive scope does not depend on the encryption
		} {
			_, err := c.g.NewParts(e.Context(), c.tok, c.key, &c.o)
			e.is(err, c.want)
		}
	})
}

// In a shared scope with time limits, parts go straight to their key only if their ETag will be unique.
func TestPartsStagedByEncryption(t *testing.T) {
	for _, c := range []struct {
		bucket guard.Settings
		o      guard.PutOptions
		staged bool
	}{
		{guard.Settings{}, guard.PutOptions{}, true},
		{guard.Settings{UniqueETags: true}, guard.PutOptions{}, false},
		{guard.Settings{DefaultSSE: "aws:kms"}, guard.PutOptions{}, false},
		{guard.Settings{DefaultSSE: "aws:kms"}, guard.PutOptions{SSE: "AES256"}, true},
		{guard.Settings{DefaultSSE: "aws:kms"}, guard.PutOptions{Stage: true}, true},
	} {
		inEstate(t, func(e *estate) {
			e.store.Bucket = c.bucket
			g := provenAs(e.store, guard.Profile{TimeLimited: true, CompletesAfterChange: true})
			if u := e.programUploadAs(g, e.sharedToken(1), &c.o); u.Staged() != c.staged {
				e.Errorf("%+v", c)
			}
		})
	}
}

// The object gets what the upload began with. The staged object gets neither the class nor the ACL.
func TestPartsKeepTheirOptions(t *testing.T) {
	directAndStaged(t, func(e *estate, staged bool) {
		o := guard.PutOptions{SSE: "aws:kms", SSEKMSKeyID: "key", Sequence: 3, Tags: map[string]string{"a": "b"}}
		o.StorageClass, o.ACL = "GLACIER", "public-read"
		u := e.programUpload(e.guard(nil), &o)
		e.deeplyEqual(u.sent[0].Checksum, guard.Checksum{}) // the program would have to repeat it at the end
		e.store.Before = always("tags", guard.ErrDenied)    // setting them takes no permission to read them
		u.completes(nil, nil)
		got := e.store.Newest("out/k")
		r, err := guard.ParseRecord(got.Metadata[guard.RecordKey])
		e.is(err, nil)
		e.deeplyEqual([]any{got.SSE, got.SSEKMSKeyID, r.Sequence, got.Tags, got.StorageClass, got.ACL}, []any{o.SSE, o.SSEKMSKeyID, o.Sequence, o.Tags, o.StorageClass, o.ACL})
		if aside := e.store.Written(u.StoreUpload().Key)[0]; staged && aside.StorageClass+aside.ACL != "" {
			e.Errorf("staged as %+v", aside.Headers)
		}
	})
}

// A completion observes the object once, and what was staged once to copy it and once to delete it.
// It reads no tags that it knows to be absent.
func TestPartsCompletionObservesOnce(t *testing.T) {
	directAndStaged(t, func(e *estate, staged bool) {
		u := e.programUpload(e.guard(nil), nil)
		e.store.Before, e.store.Heads = always("tags", guard.ErrDenied), 0
		u.completes(nil, nil)
		e.deeplyEqual(e.store.Heads, map[bool]int{false: 1, true: 3}[staged])
		e.store.Heads = 0
		u.completes(nil, nil)
		e.deeplyEqual(e.store.Heads, map[bool]int{false: 1, true: 2}[staged])
	})
}

// The conditions of the beginning and of the end are checked against an object that came in between.
func TestPartsConditionsAtTheEnd(t *testing.T) {
	for _, c := range []struct {
		begin, end guard.PutOptions
		want       error
	}{
		{guard.PutOptions{}, guard.PutOptions{}, nil},
		{guard.PutOptions{CreateOnly: true}, guard.PutOptions{}, guard.ErrExists},
		{guard.PutOptions{}, guard.PutOptions{CreateOnly: true}, guard.ErrExists},
		{guard.PutOptions{}, guard.PutOptions{IfETag: "other"}, guard.ErrPreconditionFailed},
	} {
		directAndStaged(t, func(e *estate, staged bool) {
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

// In a shared scope, only the options of the beginning relax the rules or make them strict.
func TestPartsRulesOfASharedScope(t *testing.T) {
	for _, c := range []struct {
		o               guard.PutOptions
		fenced, limited bool
		want            error
	}{
		{guard.PutOptions{AcceptRepeatableETag: true}, false, false, guard.ErrUnfenced},
		{guard.PutOptions{AcceptRepeatableETag: true, Adopt: true}, false, false, nil},
		{guard.PutOptions{}, true, false, guard.ErrRepeatableETag},
		{guard.PutOptions{}, true, true, nil},
		{guard.PutOptions{StrictETag: true}, true, true, guard.ErrRepeatableETag},
	} {
		directAndStaged(t, func(e *estate, _ bool) {
			u := e.programUploadAs(e.guard(nil), e.sharedToken(2), &c.o)
			g := provenAs(e.store, guard.Profile{TimeLimited: c.limited})
			if c.fenced {
				e.putsBetween(g, e.sharedToken(1), "between", 1)
			} else {
				e.overwrite("out/k", "between", nil)
			}
			u.through(g).completes(nil, c.want)
		})
	}
}

// through returns the write as another process has it.
func (u programUpload) through(g *guard.Guard) programUpload {
	var err error
	u.Parts, err = g.OpenParts("out/k", u.ID())
	u.e.is(err, nil)
	return u
}

// Nothing is assumed about the ETag of parts: not from the bucket's default, which may be newer than
// the upload, and not from parts whose ETags are no MD5s.
func TestPartsWithAnUnknownETag(t *testing.T) {
	inEstate(t, func(e *estate) {
		e.store.Bucket.CompletesAfterChange = true
		first, second := e.programUploadAs(e.guard(nil), e.sharedToken(1), nil), e.programUploadAs(e.guard(nil), e.sharedToken(3), nil)
		g := e.guard(nil)
		e.store.Bucket.DefaultSSE = "aws:kms"
		e.programUploadAs(g, e.sharedToken(1), nil)
		e.store.Bucket.DefaultSSE = ""
		e.deeplyEqual(first.through(g).completes(nil, nil).ETagKind, guard.ETagKind(""))

		e.store.Remove("out/k")
		g = provenAs(e.store, guard.Profile{TimeLimited: true})
		e.putsBetween(g, e.sharedToken(2), "between", 1)
		second.sent[0].ETag = "opaque"
		second.through(g).completes(nil, guard.ErrRepeatableETag)
	})
}

// A staged write that has to wait keeps its parts.
func TestPartsCompleteAfterAWait(t *testing.T) {
	inEstate(t, func(e *estate) {
		g := provenAs(e.store, guard.Profile{TimeLimited: true})
		for n, text := range []string{"x", "y", "x", "y"} {
			e.putsBetween(g, e.sharedToken(int64(n+1)), text, 1)
		}
		u := e.programUploadAs(g, e.sharedToken(5), nil)
		u.completes(nil, guard.ErrRepeatableETag)
		u.completes(&guard.PutOptions{Wait: func(guard.Waiting) {}}, nil)
		e.holds("out/k", "x")
	})
}

// A later write of the same token does not end an upload. A staged one then needs a new sequence.
func TestPartsAfterALaterWrite(t *testing.T) {
	directAndStaged(t, func(e *estate, staged bool) {
		g := e.guard(nil)
		u := e.programUpload(g, &guard.PutOptions{WriteID: guard.WriteID{1}})
		e.putsBetween(g, e.token(1), "later", 2)
		sequence, id := int64(1), guard.WriteID{1}
		if staged {
			u.completes(nil, guard.ErrReplayed)
			sequence, id = 3, guard.WriteID{2}
		}
		r := u.completes(&guard.PutOptions{Sequence: 3, WriteID: guard.WriteID{2}}, nil).Record
		e.deeplyEqual([]any{r.Sequence, r.WriteID}, []any{sequence, id})
		e.holds("out/k", "x")
	})
}

// A repeated completion is refused if the object's ETag shows that it has other parts.
func TestPartsRepeatedWithOtherParts(t *testing.T) {
	md5 := strings.Repeat("0", 32)
	plain, unique, kms := guard.Settings{}, guard.Settings{UniqueETags: true}, guard.Settings{DefaultSSE: "aws:kms"}
	for _, c := range []struct {
		bucket  guard.Settings
		etags   []string
		damaged bool // the fence record, before the encryption is read
		want    error
	}{
		{plain, []string{md5}, false, guard.ErrNoUpload},
		{plain, []string{md5 + "zz"}, false, nil},
		{plain, []string{"abcd"}, false, nil},
		{unique, []string{md5}, false, nil},
		{unique, []string{md5, md5}, false, guard.ErrNoUpload},
		{kms, []string{md5}, false, nil},
		{kms, []string{md5}, true, guard.ErrNoUpload},
	} {
		inEstate(t, func(e *estate) {
			e.store.Bucket, e.store.Bucket.CompletesAfterChange = c.bucket, true
			u := e.programUpload(e.guard(nil), nil)
			e.answersOnce("head", "out/k", nil, guard.ErrDenied) // the first completion compares nothing
			u.completes(nil, nil)
			u.sent, e.store.Heads = nil, 0
			for i, etag := range c.etags {
				u.sent = append(u.sent, guard.Part{Number: i + 1, ETag: etag})
			}
			e.store.Before = func(string, string) error {
				if c.damaged && e.store.Heads > 1 {
					e.store.SetMetadata("out/k", guard.RecordKey, "damaged")
				}
				return nil
			}
			u.completes(nil, c.want)
		})
	}
}

// An interrupted completion goes on with the same parts only, whatever is at the key.
func TestPartsAfterAnInterruption(t *testing.T) {
	for before, want := range map[string]error{"absent": nil, "unfenced": nil, "fenced": nil, "damaged": guard.ErrCorruptRecord} {
		inEstate(t, func(e *estate) {
			g := e.guard(nil)
			u := e.programUpload(g, &guard.PutOptions{Sequence: 2})
			e.answersOnce("complete", u.StoreUpload().Key, guard.ErrDenied)
			u.completes(nil, guard.ErrDenied)
			u.interrupt()
			switch before {
			case "unfenced":
				e.overwrite("out/k", before, nil)
			case "damaged":
				e.overwrite("out/k", before, map[string]string{guard.RecordKey: before})
			case "fenced":
				e.putsBetween(g, e.token(1), before, 1)
			}
			other := u
			other.sent = []guard.Part{{Number: 1, ETag: strings.Repeat("0", 32)}}
			other.completes(nil, guard.ErrNoUpload)
			e.answersOnce("head", u.StoreUpload().Key, guard.ErrDenied)
			other.completes(nil, guard.ErrDenied)
			if u.completes(nil, want); want == nil {
				e.holds("out/k", "x")
			}
			e.holds(u.StoreUpload().Key, "absent")
		})
	}
}

// After a lost answer, a 404 does not prove that nothing was written.
func TestPartsInDoubtAreKept(t *testing.T) {
	inEstate(t, func(e *estate) {
		u := e.programUpload(e.guard(&guard.Options{MaxAttempts: 2}), nil)
		e.answersOnce("put", "out/k", errNoAnswer, guard.ErrNotFound)
		u.completes(nil, guard.ErrOutcomeUnknown)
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
	directAndStaged(t, func(e *estate, staged bool) {
		s := &deleteCounter{Store: e.store}
		u := e.programUpload(guard.New(s, nil), nil)
		e.answersOnce("abort", u.StoreUpload().Key, guard.ErrDenied)
		e.is(u.Abort(e.Context()), guard.ErrDenied)
		if staged {
			u.interrupt()
			e.answersOnce("delete", u.StoreUpload().Key, guard.ErrDenied)
			e.is(u.Abort(e.Context()), guard.ErrNoUpload)
		}
		e.is(u.Abort(e.Context()), nil)
		e.deeplyEqual(s.n > 0, staged)
		noUploads(e.T, e.store)
		_, completed := u.Complete(e.Context(), u.sent, nil)
		_, sent := u.SendPart(e.Context(), 1, strings.NewReader("x"), 1)
		for _, err := range []error{completed, sent} {
			if e.is(err, guard.ErrNoUpload); strings.Contains(err.Error(), "attempts") || strings.Contains(err.Error(), "other parts") {
				e.Error(err)
			}
		}
	})
}

func TestPartsLeftStagedAreLogged(t *testing.T) {
	for _, answer := range []error{nil, guard.ErrRejected} {
		inEstate(t, func(e *estate) {
			var log strings.Builder
			u := e.programUpload(e.guard(&guard.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}), nil)
			e.answersOnce("delete", u.StoreUpload().Key, answer)
			u.completes(nil, nil)
			e.deeplyEqual(strings.Contains(log.String(), "left behind"), answer != nil)
		})
	}
}

// A repeated completion describes the object as the first one did.
func TestPartsRepeatedGiveTheSameResult(t *testing.T) {
	inEstate(t, func(e *estate) {
		u := e.programUpload(e.guard(nil), &guard.PutOptions{Stage: true})
		first := u.completes(nil, nil)
		again := u.completes(nil, nil)
		e.deeplyEqual([]any{again.Outcome, again.Record, again.ETag, again.Bytes}, []any{guard.AlreadyApplied, first.Record, first.ETag, int64(1)})
	})
}
