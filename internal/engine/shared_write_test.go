package engine_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// Only an adoption reads the versions under an object that is not fenced.
func TestSharedPutOverAnUnfencedVersion(t *testing.T) {
	m := mems3.New()
	m.Bucket.Versioning = engine.VersioningOn
	mustPut(t, newGuard(m), 1, "k", "one", nil)
	m.Overwrite("k", "plain", nil)
	if res, err := newGuard(m).Put(t.Context(), token(t, 2), "k", engine.Bytes(nil), kms); !errors.Is(err, engine.ErrUnfenced) || res.Requests != 1 {
		t.Errorf("%v, after %d requests", err, res.Requests)
	}
}

// After a failed request, the remembered ETag is not used again.
func TestSharedFailureForgetsTheETag(t *testing.T) {
	m := mems3.New()
	g := newGuard(m)
	mustPut(t, g, 1, "k", "one", kms)
	m.Before, m.Heads = once("put", 1, engine.ErrDenied), 0
	if _, err := g.Put(t.Context(), token(t, 2), "k", engine.Bytes(nil), kms); !errors.Is(err, engine.ErrDenied) {
		t.Fatal(err)
	}
	if mustPut(t, g, 2, "k", "two", kms); m.Heads != 1 {
		t.Errorf("%d observations", m.Heads)
	}
}

// A dry run announces a wait only if the write would get as far as waiting.
func TestSharedDryRunOfAWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := mems3.New()
		mustPut(t, limitedGuard(m), 1, "k", "a", nil)
		mustPut(t, limitedGuard(m), 2, "k", "a", nil)
		g := engine.New(m, &engine.Options{FenceMaxAge: engine.EveryWrite, Profile: func(context.Context) (engine.Profile, error) {
			return engine.Profile{Pass: true, TimeLimited: true}, nil
		}})
		m.Before = failingFence(1, engine.ErrDenied)
		waits := func(engine.Waiting) {}
		for _, tt := range []struct {
			wait func(engine.Waiting)
			want error
		}{{waits, engine.ErrDenied}, {nil, engine.ErrRepeatableETag}, {waits, nil}} {
			res, err := g.Put(t.Context(), token(t, 3), "k", engine.Bytes([]byte("a")), &engine.PutOptions{DryRun: true, Wait: tt.wait})
			if !errors.Is(err, tt.want) || (res.Waiting != nil) != (err == nil) {
				t.Errorf("%+v, %v; want %v", res.Waiting, err, tt.want)
			}
		}
	})
}

// uploadsOnePart returns a write of key that takes the form of an upload, because it repeats the
// object's bytes. Its Guard logs to the buffer.
func uploadsOnePart(t *testing.T, m *mems3.Store, through engine.Store) (func(ctx context.Context, key string) (engine.Result, error), *bytes.Buffer) {
	mustPut(t, limitedGuard(m), 1, "k", "a", nil)
	mustPut(t, limitedGuard(m), 1, "other", "a", nil)
	log := new(bytes.Buffer)
	g := engine.New(through, &engine.Options{
		Profile: func(context.Context) (engine.Profile, error) {
			return engine.Profile{Pass: true, TimeLimited: true}, nil
		},
		FenceMaxAge: engine.EveryWrite, Logger: slog.New(slog.NewTextHandler(log, nil)),
	})
	return func(ctx context.Context, key string) (engine.Result, error) {
		return g.Put(ctx, token(t, 2), key, engine.Bytes([]byte("a")), nil)
	}, log
}

// If a store takes uploads only without a checksum, the Guard warns once and asks for none again.
func TestOnePartChecksum(t *testing.T) {
	for _, tt := range []struct {
		answer, want error // to an upload with a checksum; of both writes
		sums         []string
		warnings     int
	}{
		{nil, nil, []string{"CRC32C", "CRC32C"}, 0},
		{engine.ErrUnsupported, nil, []string{"CRC32C", "", ""}, 1},
		{engine.ErrRejected, nil, []string{"CRC32C", "", ""}, 1},
		{engine.ErrDenied, engine.ErrDenied, []string{"CRC32C", "CRC32C"}, 0},
	} {
		s := &asked{Store: mems3.New(), refuse: func(r engine.UploadRequest) error { return map[string]error{"CRC32C": tt.answer}[r.Checksum] }}
		put, log := uploadsOnePart(t, s.Store, s)
		for _, key := range []string{"k", "other"} {
			if _, err := put(t.Context(), key); !errors.Is(err, tt.want) {
				t.Errorf("%v: %v", tt.answer, err)
			}
		}
		if !slices.Equal(s.sums, tt.sums) || strings.Count(log.String(), "level=WARN") != tt.warnings {
			t.Errorf("%v: uploads began with %q; logged %q", tt.answer, s.sums, log)
		}
	}
}

// An upload repeats only the request that failed, and its result counts every request.
func TestOnePartRepeats(t *testing.T) {
	type answers = map[string][]error
	for want, errs := range map[string]answers{
		"upload-part upload-part complete": {"upload-part": {errLost}},
		"upload-part abort abort":          {"upload-part": {engine.ErrDenied}, "abort": {errLost}},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := mems3.New()
			put, _ := uploadsOnePart(t, m, m)
			var got []string
			m.Before = func(op, key string) (err error) {
				if !engine.IsOwn(key) {
					got = append(got, op)
				}
				if len(errs[op]) > 0 {
					err, errs[op] = errs[op][0], errs[op][1:]
				}
				return err
			}
			res, err := put(t.Context(), "k")
			if strings.Join(got, " ") != "head create-upload "+want || res.Requests != len(got) || (err != nil) != strings.HasSuffix(want, "abort") {
				t.Errorf("%q, counted as %d: %v; want %q", got, res.Requests, err, want)
			}
		})
	}
}

// An upload whose scope is claimed meanwhile is refused in the same words as any other write.
func TestOnePartOvertaken(t *testing.T) {
	m := mems3.New()
	put, _ := uploadsOnePart(t, m, m)
	m.Before = beforeFirst(m, "create-upload", func() { mustClaim(t, claiming(m, 0), 9) })
	_, err := put(t.Context(), "k")
	if r := wantRefusal(t, err, engine.ErrStale); err.Error() != r.Error() {
		t.Error(err)
	}
	noUploads(t, m)
}

// A caller without a deadline waits ten seconds for a store that does not answer an abort.
func TestOnePartAbortGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, began := mems3.New(), time.Now()
		put, log := uploadsOnePart(t, m, silent{m})
		m.Before = always("upload-part", engine.ErrDenied)
		if _, err := put(t.Context(), "k"); !errors.Is(err, engine.ErrDenied) || time.Since(began) != 10*time.Second || !strings.Contains(log.String(), "left behind") {
			t.Errorf("%v after %s; logged %q", err, time.Since(began), log)
		}
	})
}

// keyedETags is a store whose ETags depend on the bytes alone, also under KMS, but are not their MD5.
type keyedETags struct{ *mems3.Store }

func keyed(etag string) string { return strings.Replace(etag, `"`, `"keyed`, 1) }

func (s keyedETags) Head(ctx context.Context, key string, opts engine.HeadOptions) (engine.Object, error) {
	obj, err := s.Store.Head(ctx, key, opts)
	obj.ETag = keyed(obj.ETag)
	return obj, err
}

func (s keyedETags) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	if etag := req.Condition.ETag(); etag != "" {
		req.Condition = engine.IfMatch(strings.Replace(etag, "keyed", "", 1)).Within(req.Condition.Limit())
	}
	res, err := s.Store.Put(ctx, key, req)
	res.ETag = keyed(res.ETag)
	return res, err
}

// A write under KMS that gets the very ETag that it replaced ends the trust in KMS, and in the ETags
// that were remembered as unique.
func TestKMSWriteKeepsItsETag(t *testing.T) {
	s := mems3.New()
	s.MD5UnderKMS = true
	g := limitedGuard(keyedETags{s})
	mustPut(t, g, 1, "remembered", "a", kms)
	mustPut(t, g, 1, "k", "a", kms)
	if res := mustPut(t, g, 2, "k", "b", kms); res.ETagKind != engine.ETagUnique {
		t.Errorf("other bytes: %+v", res)
	}
	if res := mustPut(t, g, 3, "k", "b", kms); res.ETagKind != engine.ETagRepeatable {
		t.Errorf("the same bytes: %+v", res)
	}
	wantRefusal(t, tryPut(t, g, 4, "k", "c", kms), engine.ErrRepeatableETag)
	if _, err := g.Delete(t.Context(), token(t, 4), "remembered", nil); err != nil || last(s).Limit().IsZero() {
		t.Errorf("a delete relied on the remembered ETag, and had no time limit: %v", err)
	}
}

// inParts writes body as a gateway does.
func inParts(ctx context.Context, g *engine.Guard, tok engine.Token, body string) (engine.Result, error) {
	up, err := g.NewParts(ctx, tok, "k", nil)
	if err != nil {
		return engine.Result{}, err
	}
	part, err := up.SendPart(ctx, 1, strings.NewReader(body), int64(len(body)))
	if err != nil {
		return engine.Result{}, err
	}
	return up.Complete(ctx, []engine.Part{part}, nil)
}

// A Guard knows that the bucket encrypts with KMS, and then that stops. Token 5 observes the next
// write, and is delayed until 6 has written the same bytes.
func TestDefaultEncryptionChanges(t *testing.T) {
	type way func(context.Context, *engine.Guard, engine.Token) (engine.Result, error)
	for name, write := range map[string]way{
		"put": func(ctx context.Context, g *engine.Guard, tok engine.Token) (engine.Result, error) {
			return g.Put(ctx, tok, "k", engine.Bytes([]byte("ok")), nil)
		},
		"stream": func(ctx context.Context, g *engine.Guard, tok engine.Token) (engine.Result, error) {
			return g.PutStream(ctx, tok, "k", strings.NewReader("ok"), nil)
		},
		"edit": func(ctx context.Context, g *engine.Guard, tok engine.Token) (engine.Result, error) {
			return g.Edit(ctx, tok, "k", func(context.Context, *engine.Editing) ([]byte, error) { return []byte("ok"), nil }, nil)
		},
		"copy": func(ctx context.Context, g *engine.Guard, tok engine.Token) (engine.Result, error) {
			return g.Copy(ctx, tok, "k", engine.CopyFrom{Key: "source"}, nil)
		},
		"parts": func(ctx context.Context, g *engine.Guard, tok engine.Token) (engine.Result, error) {
			return inParts(ctx, g, tok, "ok")
		},
		"large": func(ctx context.Context, g *engine.Guard, tok engine.Token) (engine.Result, error) {
			return g.Put(ctx, tok, "k", engine.Bytes(make([]byte, 6<<20)), nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := mems3.New()
				m.Overwrite("source", "ok", nil)
				m.Bucket.DefaultSSE, m.Bucket.DefaultKMSKeyID, m.Bucket.CompletesAfterChange = "aws:kms", "team-key", true
				warm := newGuard(m)
				must := func(n int64) {
					if _, err := write(t.Context(), warm, token(t, n)); err != nil {
						t.Fatalf("write %d: %v", n, err)
					}
				}
				must(1)
				must(2)
				m.Bucket.DefaultSSE, m.Bucket.DefaultKMSKeyID = "AES256", ""
				must(3)
				m.Before = func(op, _ string) error {
					if op == "put" {
						m.Before = nil
						must(6)
					}
					return nil
				}
				_, err := newGuard(m).Put(t.Context(), token(t, 5), "k", engine.Bytes([]byte("late")), kms)
				wantRefusal(t, err, engine.ErrStale)
				if o := m.Newest("k"); o.SSE != "aws:kms" || o.SSEKMSKeyID != "team-key" {
					t.Errorf("it is encrypted with %q and key %q", o.SSE, o.SSEKMSKeyID)
				}
				time.Sleep(time.Minute + time.Second)
				if _, err := write(t.Context(), warm, token(t, 7)); err == nil && m.Newest("k").SSE != "AES256" {
					t.Error("the former default is still used after a minute")
				}
			})
		})
	}
}

// An upload has the encryption that it began with, whatever the default is at its completion.
func TestDefaultEncryptionChangesDuringUpload(t *testing.T) {
	m := mems3.New()
	m.Bucket.CompletesAfterChange = true
	up, err := newGuard(m).NewParts(t.Context(), token(t, 2), "k", nil) // the key is new, so the parts are not staged
	if err != nil {
		t.Fatal(err)
	}
	mustPut(t, newGuard(m), 1, "k", "ok", nil)
	part, err := up.SendPart(t.Context(), 1, strings.NewReader("ok"), 2)
	if err != nil {
		t.Fatal(err)
	}
	m.Bucket.DefaultSSE = "aws:kms"
	if up, err = newGuard(m).OpenParts("k", up.ID()); err != nil {
		t.Fatal(err)
	}
	_, err = up.Complete(t.Context(), []engine.Part{part}, nil)
	wantRefusal(t, err, engine.ErrRepeatableETag)
}

func TestVersioningIsSwitchedOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := mems3.New()
		warm, absent := newGuard(m), &engine.PutOptions{ExpectAbsent: true}
		mustPut(t, warm, 1, "other", "x", absent)
		m.Bucket.Versioning = engine.VersioningOn
		mustPut(t, newGuard(m), 5, "k", "new", nil)
		m.Remove("k")
		time.Sleep(time.Minute + time.Second)
		_, err := warm.Put(t.Context(), token(t, 2), "k", engine.Bytes([]byte("old")), absent)
		wantRefusal(t, err, engine.ErrFenceLost)
	})
}

// A store that was seen to answer with an MD5 is no longer trusted to give unique ETags.
func TestETagsTurnOutToRepeat(t *testing.T) {
	for name, opts := range map[string]*engine.PutOptions{"under KMS": kms, "always": nil} {
		m := mems3.New()
		m.MD5UnderKMS = true
		g := engine.New(m, &engine.Options{Profile: func(context.Context) (engine.Profile, error) {
			return engine.Profile{Pass: true, UniqueETags: opts == nil}, nil
		}})
		mustPut(t, g, 1, "k", "ok", opts)
		if _, err := g.Put(t.Context(), token(t, 2), "k", engine.Bytes([]byte("ok")), opts); !errors.Is(err, engine.ErrRepeatableETag) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// silent never answers the requests that end an upload.
type silent struct{ *mems3.Store }

func (silent) CompleteUpload(ctx context.Context, _ engine.Upload, _ engine.CompleteRequest) (engine.PutResult, error) {
	<-ctx.Done()
	return engine.PutResult{}, ctx.Err()
}

func (silent) AbortUpload(ctx context.Context, _ engine.Upload) error {
	<-ctx.Done()
	return ctx.Err()
}

// Another write sends the stamped content before the retry, which is refused while the first request is in flight.
func TestRepeatableETagAfterALostResponse(t *testing.T) {
	m := mems3.New()
	mustPut(t, newGuard(m), 1, "a", "old", nil)
	slow := &delayer{Store: m, key: "a"}
	g := newGuard(slow)
	text, o := stamped()
	m.Before = func(op, _ string) error {
		if op == "head" && len(slow.held) > 0 {
			m.Before = nil
			mustPut(t, g, 2, "b", text, o)
		}
		return nil
	}
	wantRefusal(t, tryPut(t, g, 2, "a", text, o), engine.ErrOutcomeUnknown)
	if err := slow.held[0](); err != nil {
		t.Errorf("the first request could not be applied: %v", err)
	}
}
