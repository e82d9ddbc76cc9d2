package issuer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// An itemBucket records its requests and its issuers' pauses, and can spoil its responses.
type itemBucket struct {
	*mems3.Store
	withoutETag string // the operation whose responses have no ETag
	cutsBody    bool   // the next body that is read breaks off

	mu     sync.Mutex
	log    []string
	errors map[string][]error // the next responses, by operation
}

var firstItem = engine.ItemKey{Scope: "uploads", Name: "key#1#a"}

const firstItemObject = ".s3fence/items/uploads/key/1/a.json"

// newItemBucket returns a bucket in which firstItem has the version 1.
func newItemBucket() *itemBucket {
	b := &itemBucket{Store: mems3.New(), errors: make(map[string][]error)}
	b.Overwrite(firstItemObject, itemAtVersion1, nil)
	b.Before = func(op, _ string) error { return b.note(op) }
	return b
}

const itemAtVersion1 = `{"s3fence_item":1,"attributes":{"` + engine.ItemVersion + `":"1"},"nonce":"ff"}`

func (b *itemBucket) note(op string) (err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.log = append(b.log, op)
	if next := b.errors[op]; len(next) > 0 {
		err, b.errors[op] = next[0], next[1:]
	}
	return err
}

func (b *itemBucket) etag(op, etag string) string {
	if op == b.withoutETag {
		return ""
	}
	return etag
}

func (b *itemBucket) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	obj, err := b.Store.Head(ctx, key, o)
	obj.ETag = b.etag("head", obj.ETag)
	return obj, err
}

func (b *itemBucket) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	obj, body, err := b.Store.Get(ctx, key, o)
	obj.ETag = b.etag("get", obj.ETag)
	if b.cutsBody {
		b.cutsBody, body = false, io.NopCloser(iotest.ErrReader(errAnswer))
	}
	return obj, body, err
}

// Put reports the object's ETag with an error too.
func (b *itemBucket) Put(ctx context.Context, key string, r engine.PutRequest) (engine.PutResult, error) {
	_, err := b.Store.Put(ctx, key, r)
	return engine.PutResult{ETag: b.etag("put", b.Newest(key).ETag)}, err
}

func (b *itemBucket) List(ctx context.Context, o engine.ListOptions) iter.Seq2[engine.Listed, error] {
	if o.Metadata {
		b.note("with metadata")
	}
	return b.Store.List(ctx, o)
}

// table returns the table of a new process.
func (b *itemBucket) table() bucketTable {
	s := NewS3(b, "")
	s.backoff = func(n int) time.Duration {
		b.note(fmt.Sprint("wait ", n))
		return 0
	}
	return bucketTable{s}
}

// got compares the log since the last call with want.
func (b *itemBucket) got(t *testing.T, want string) {
	t.Helper()
	if got := strings.Join(b.log, ", "); got != want {
		t.Errorf("got the requests %q, want %q", got, want)
	}
	b.log = nil
}

func wantItemVersion(t *testing.T, table bucketTable, want string) {
	t.Helper()
	if got, err := table.GetItem(t.Context(), firstItem); err != nil || got[engine.ItemVersion] != want {
		t.Errorf("the item is %v, %v, want version %s", got, err, want)
	}
}

func wantItemSwap(t *testing.T, table bucketTable, from, to string, want bool, wantErr error) {
	t.Helper()
	change := engine.ItemChange{IfVersion: from, Set: engine.ItemAttributes{engine.ItemVersion: to}}
	if swapped, err := table.SwapItem(t.Context(), firstItem, change); swapped != want || !errors.Is(err, wantErr) {
		t.Errorf("from %s to %s: got %t, %v, want %t, %v", from, to, swapped, err, want, wantErr)
	}
}

func TestKnownBucketItemTakesOneRequest(t *testing.T) {
	b := newItemBucket()
	table := b.table()
	wantItemVersion(t, table, "1")
	b.got(t, "head, get")
	wantItemVersion(t, table, "1")
	b.got(t, "head")
	wantItemSwap(t, table, "1", "2", true, nil)
	b.got(t, "put")
	wantItemVersion(t, table, "2")
	b.got(t, "head")
	wantItemSwap(t, table, "1", "3", false, nil)
	b.got(t, "head")

	if got := b.Newest(firstItemObject).ContentType; got != "application/json" {
		t.Errorf("its content type is %q", got)
	}
}

func TestBucketItemIsKnownOnlyByAnETag(t *testing.T) {
	b := newItemBucket()
	b.withoutETag = "head"
	wantItemVersion(t, b.table(), "1")
	b.got(t, "head, get")

	b.withoutETag = "put"
	table := b.table()
	wantItemSwap(t, table, "1", "2", true, nil)
	b.got(t, "head, get, put")
	wantItemSwap(t, table, "2", "3", true, nil)
	b.got(t, "head, get, put")

	b.withoutETag = "get"
	_, err := b.table().GetItem(t.Context(), firstItem)
	if r, ok := errors.AsType[*engine.Refusal](err); !ok || r.Reason != engine.ErrStoreUnsafe || r.URL != b.URL(firstItemObject) || !strings.Contains(r.Detail, "no ETag") {
		t.Errorf("after a GET without an ETag: %v", err)
	}
}

func TestBucketItemReadIsRetried(t *testing.T) {
	b := newItemBucket()
	b.errors["head"], b.errors["get"] = []error{errAnswer}, []error{errAnswer}
	wantItemVersion(t, b.table(), "1")
	b.got(t, "head, wait 1, head, get, wait 2, head, get")

	b.cutsBody = true
	wantItemVersion(t, b.table(), "1")
	b.got(t, "head, get, wait 1, head, get")
}

func TestFailedWriteOfABucketItemIsNotTakenForItsState(t *testing.T) {
	b := newItemBucket()
	table := b.table()
	b.errors["put"] = []error{errAnswer, engine.ErrDenied}
	wantItemSwap(t, table, "1", "2", false, engine.ErrDenied)
	b.got(t, "head, get, put, head, wait 1, put, head")
	wantItemVersion(t, table, "1")
}

func TestBucketItemIsNotWrittenWithoutANonce(t *testing.T) {
	b := newItemBucket()
	table := b.table()
	table.rand = iotest.ErrReader(errAnswer)
	if wantItemSwap(t, table, "1", "2", false, errAnswer); b.Puts != 0 {
		t.Errorf("%d writes", b.Puts)
	}
}

func TestBucketItemMustBeCompleteAndSmall(t *testing.T) {
	padded := func(size int) string { return strings.Repeat(" ", size-len(itemAtVersion1)) + itemAtVersion1 }
	b := newItemBucket()
	b.Overwrite(firstItemObject, padded(64<<10), nil)
	wantItemVersion(t, b.table(), "1")

	for name, body := range map[string]string{
		"too large":                 padded(64<<10 + 1),
		"without a format":          `{"attributes":{"a":"b"}}`,
		"without attributes":        `{"s3fence_item":1,"attributes":{}}`,
		"a wrong type":              `{"s3fence_item":1,"attributes":{"a":"b"},"nonce":5}`,
		"a wrong type and a format": `{"s3fence_item":2,"attributes":{"a":"b"},"nonce":5}`,
	} {
		b.Overwrite(firstItemObject, body, nil)
		_, err := b.table().GetItem(t.Context(), firstItem)
		r, ok := errors.AsType[*engine.Refusal](err)
		if !ok || r.Reason != engine.ErrCorruptRecord || r.URL != b.URL(firstItemObject) || !strings.Contains(r.Detail, "overwritten") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestListingOfBucketItemsEndsAtAnErrorButNotAtDamage(t *testing.T) {
	b := newItemBucket()
	b.Overwrite(".s3fence/items/uploads/key/1/b.json", "damaged", nil)
	all := engine.ItemKey{Scope: "uploads", Name: "key#"}
	sizes := make(map[string]int)
	for item, err := range b.table().Items(t.Context(), all) {
		if err != nil {
			t.Fatal(err)
		}
		sizes[item.Key.Name] = len(item.Attributes)
	}
	if !maps.Equal(sizes, map[string]int{"key#1#a": 1, "key#1#b": 0}) {
		t.Errorf("the items have these numbers of attributes: %v", sizes)
	}
	slices.Sort(b.log)
	b.got(t, "get, get, head, head, list")

	b.errors["head"] = []error{engine.ErrDenied, engine.ErrDenied}
	var errs []error
	for _, err := range b.table().Items(t.Context(), all) {
		errs = append(errs, err)
	}
	if len(errs) != 1 || !errors.Is(errs[0], engine.ErrDenied) {
		t.Errorf("a listing whose reads are denied yields %v", errs)
	}
}
