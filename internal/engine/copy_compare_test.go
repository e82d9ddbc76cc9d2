package engine_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// The contents of copies that are large enough to be sent in parts.
var (
	largeA = strings.Repeat("a", 6*mib)
	largeB = strings.Repeat("b", 6*mib)
)

// withChecksums returns a view of m that reports its checksums as change leaves them.
func withChecksums(m *mems3.Store, change func(*engine.Checksum) error) engine.Store {
	return &tampered{Store: m, head: func(o engine.HeadOptions, obj *engine.Object) error {
		if !o.Checksum {
			return nil
		}
		return change(&obj.Checksum)
	}}
}

func keepChecksum(*engine.Checksum) error { return nil }

func dropChecksum(c *engine.Checksum) error {
	*c = engine.Checksum{}
	return nil
}

func denyChecksum(*engine.Checksum) error { return engine.ErrDenied }

// A copy is refused as a repeat only if the size, a checksum or an MD5 shows that its source differs.
func TestLargeCopyWithAReusedWriteID(t *testing.T) {
	var n int
	otherAlgorithms := func(c *engine.Checksum) error {
		n++
		*c = engine.Checksum{Algorithm: []string{"CRC32", "SHA1"}[n%2], Value: fmt.Sprint(n)}
		return nil
	}
	staleMD5 := map[string]string{engine.MD5Key: encodedMD5("earlier")}
	for name, c := range map[string]struct {
		second    string
		sse       string
		metadata  map[string]string // of the first source
		checksums func(*engine.Checksum) error
		want      string
	}{
		"another size":            {largeA + "a", "aws:kms", nil, dropChecksum, "replayed"},
		"another checksum":        {largeB, "aws:kms", nil, keepChecksum, "replayed"},
		"another MD5":             {largeB, "", nil, denyChecksum, "replayed"},
		"no proof":                {largeB, "aws:kms", nil, dropChecksum, "already-applied"},
		"identical":               {largeA, "", nil, dropChecksum, "already-applied"},
		"identical under KMS":     {largeA, "aws:kms", nil, denyChecksum, "already-applied"},
		"identical, two kinds":    {largeA, "aws:kms", nil, otherAlgorithms, "already-applied"},
		"identical, outdated MD5": {largeA, "aws:kms", staleMD5, keepChecksum, "already-applied"},
	} {
		for _, otherStore := range []bool{false, true} {
			to := mems3.New()
			sources := to
			var from engine.CopyFrom
			if otherStore {
				sources = mems3.New()
				from.Store = withChecksums(sources, c.checksums)
			}
			o := &engine.CopyOptions{PutOptions: engine.PutOptions{WriteID: testWriteID, SSE: c.sse}}
			copyOf := func(key, text string, metadata map[string]string) (engine.Result, error) {
				req := engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes([]byte(text)), SSE: c.sse, Headers: engine.Headers{Metadata: metadata}}
				if _, err := sources.Put(t.Context(), key, req); err != nil {
					t.Fatal(err)
				}
				from.Key = key
				return newGuard(withChecksums(to, c.checksums)).Copy(t.Context(), token(t, 1), "k", from, o)
			}
			if _, err := copyOf("first", largeA, c.metadata); err != nil {
				t.Fatal(err)
			}
			if c.metadata != nil {
				o.KnownMD5 = encodedMD5(c.second)
			}
			to.Before = always("get", errors.Join(engine.ErrRejected, errors.New("downloaded")))
			if res, err := copyOf("second", c.second, nil); told(res, err) != c.want || to.Body("k") != largeA {
				t.Errorf("%s, other store %t: %s, want %s: %v", name, otherStore, told(res, err), c.want, err)
			}
		}
	}
}

// The response to a copy is lost, and its source is deleted or replaced before the copy is observed.
func TestLargeCopyOutlivesItsSource(t *testing.T) {
	for _, replaced := range []bool{false, true} {
		m := mems3.New()
		m.Overwrite("source", largeA, nil)
		m.After = func(op, _ string) error {
			if op != "complete" {
				return nil
			}
			if m.Remove("source"); replaced {
				m.Overwrite("source", largeB, nil)
			}
			return errLost
		}
		o := &engine.CopyOptions{PutOptions: engine.PutOptions{WriteID: testWriteID}}
		if res, err := newGuard(m).Copy(t.Context(), token(t, 1), "k", engine.CopyFrom{Key: "source"}, o); told(res, err) != "already-applied" {
			t.Errorf("replaced %t: %s: %v", replaced, told(res, err), err)
		}
	}
}

// A repeat does not succeed if an outage keeps it from reading a checksum.
func TestLargeCopyRepeatedInAnOutage(t *testing.T) {
	m := mems3.New()
	m.Overwrite("source", largeA, nil)
	g := newGuard(withChecksums(m, func(*engine.Checksum) error { return errLost }))
	o := &engine.CopyOptions{PutOptions: engine.PutOptions{WriteID: testWriteID}}
	for _, want := range []error{nil, errLost} {
		if _, err := g.Copy(t.Context(), token(t, 1), "k", engine.CopyFrom{Key: "source"}, o); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

// resized is another bucket, whose objects end cleanly at the wrong length, whichever range is read.
type resized struct {
	elsewhere
	length int64
}

func (s resized) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	obj, body, err := s.Store.Get(ctx, key, o)
	return obj, io.NopCloser(io.LimitReader(io.MultiReader(body, zeros{}), s.length-o.Offset)), err
}

func TestMoveOfABodyOfTheWrongLength(t *testing.T) {
	const size = 9 * mib
	source := mems3.New()
	mustPut(t, newGuard(source), 1, "a", strings.Repeat("a", size), kms)
	for _, length := range []int64{0, mib, size - 1, size + 1} {
		m := mems3.New()
		o := &engine.MoveOptions{From: newGuard(resized{elsewhere{source}, length})}
		o.SSE = "aws:kms"
		_, _, err := newGuard(m).Move(t.Context(), token(t, 2), "b", "a", o)
		if err == nil || errors.Is(err, io.ErrUnexpectedEOF) != (length < size) || len(m.Written("b")) > 0 || source.Newest("a").Size != size {
			t.Fatalf("%d bytes: %v", length, err)
		}
		noUploads(t, m)
	}
}

// MinIO with --no-compat gives random ETags that look like MD5s. A Guard without its profile does not know that.
func TestRandomETagsProveNoDifference(t *testing.T) {
	const random, encoded = `"e96a3644cc464ea0950a47238be916ca"`, "6Wo2RMxGTqCVCkcji+kWyg=="
	withRandomETags := func(m *mems3.Store) engine.Store {
		return &tampered{Store: m, head: func(_ engine.HeadOptions, obj *engine.Object) error {
			obj.ETag = random
			return dropChecksum(&obj.Checksum)
		}}
	}
	t.Run("copy", func(t *testing.T) {
		m, from := mems3.New(), mems3.New()
		from.Overwrite("source", largeA, nil)
		copies := func(g *engine.Guard, knownMD5, want string) {
			t.Helper()
			o := &engine.CopyOptions{PutOptions: engine.PutOptions{WriteID: testWriteID, KnownMD5: knownMD5}}
			if res, err := g.Copy(t.Context(), token(t, 1), "k", engine.CopyFrom{Store: from, Key: "source"}, o); told(res, err) != want {
				t.Errorf("%s, want %s: %v", told(res, err), want, err)
			}
		}
		copies(newGuard(m), "", "created")
		copies(newGuard(withRandomETags(m)), "", "already-applied")
		copies(newGuard(withChecksums(m, dropChecksum)), encoded, "already-applied") // as from the source's ETag
	})
	t.Run("parts", func(t *testing.T) {
		m := mems3.New()
		p, err := newOwner(m).NewParts(t.Context(), ownerToken(t, 1), "k", &engine.PutOptions{Stage: true})
		if err != nil {
			t.Fatal(err)
		}
		part, err := p.SendPart(t.Context(), 1, strings.NewReader("one"), 3)
		if err != nil {
			t.Fatal(err)
		}
		again, err := newOwner(withRandomETags(m)).OpenParts("k", p.ID())
		if err != nil {
			t.Fatal(err)
		}
		for i, want := range []string{"created", "already-applied"} {
			if res, err := []*engine.Parts{p, again}[i].Complete(t.Context(), []engine.Part{part}, nil); told(res, err) != want {
				t.Errorf("%s, want %s: %v", told(res, err), want, err)
			}
		}
	})
}
