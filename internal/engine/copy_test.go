package engine_test

import (
	"cmp"
	"context"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

const tiering = "INTELLIGENT_TIERING"

// A tieringBucket gives that storage class to every write that names none.
type tieringBucket struct{ *mems3.Store }

func (b tieringBucket) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	req.Headers.StorageClass = cmp.Or(req.Headers.StorageClass, tiering)
	return b.Store.Put(ctx, key, req)
}

func (b tieringBucket) CreateUpload(ctx context.Context, key string, req engine.UploadRequest) (engine.Upload, error) {
	req.Headers.StorageClass = cmp.Or(req.Headers.StorageClass, tiering)
	return b.Store.CreateUpload(ctx, key, req)
}

// S3 reports no storage class for an object in STANDARD. Its adoption and its copies stay in STANDARD
// all the same, unless the caller chooses the class or replaces the headers.
func TestCopiesKeepStandard(t *testing.T) {
	for _, size := range []int{1, 7 << 20} {
		m := mems3.New()
		m.Overwrite("source", strings.Repeat("x", size), nil)
		g := newGuard(tieringBucket{m})
		mustAdopt(t, newOwner(tieringBucket{m}), 1, "source", nil)
		cold := engine.PutOptions{Headers: engine.Headers{StorageClass: "STANDARD_IA"}}
		for key, o := range map[string]*engine.CopyOptions{"copy": nil, "cold": {PutOptions: cold}, "replaced": {ReplaceHeaders: true}} {
			if _, err := g.Copy(t.Context(), token(t, 2), key, engine.CopyFrom{Key: "source"}, o); err != nil {
				t.Fatal(err)
			}
		}
		for to, from := range map[string]string{"moved": "copy", "moved-cold": "cold"} {
			if _, _, err := g.Move(t.Context(), token(t, 3), to, from, nil); err != nil {
				t.Fatal(err)
			}
		}
		for key, want := range map[string]string{"source": "", "moved": "", "moved-cold": "STANDARD_IA", "replaced": tiering} {
			if got := m.Newest(key).StorageClass; got != want {
				t.Errorf("%d bytes: %s has the class %q, want %q", size, key, got, want)
			}
		}
	}
}

// A staged upload is no object whose class anybody has chosen, so its copy asks for none.
func TestStagedUploadGetsTheDefaultClass(t *testing.T) {
	m := mems3.New()
	staged := engine.RootKey("", "staging/upload")
	m.Overwrite(staged, "bytes", nil)
	if _, err := newGuard(tieringBucket{m}).Copy(t.Context(), token(t, 1), "k", engine.CopyFrom{Key: staged}, nil); err != nil {
		t.Fatal(err)
	}
	if got := m.Newest("k").StorageClass; got != tiering {
		t.Errorf("the class is %q", got)
	}
}
