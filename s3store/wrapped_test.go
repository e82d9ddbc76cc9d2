package s3store_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/minio/minio-go/v7"
	miniocredentials "github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/vouched"
	"github.com/s3fence/s3fence/s3store"
)

// A plainBucket serves GET, HEAD and PUT from memory. It ignores conditions, and its listings are empty.
type plainBucket struct {
	mu       sync.Mutex
	requests int
	headers  map[string]http.Header
	bodies   map[string][]byte
}

func (b *plainBucket) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	sent, _ := io.ReadAll(r.Body)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.requests++
	key := r.URL.Path
	switch {
	case r.URL.Query().Has("versions"):
		fmt.Fprint(w, "<ListVersionsResult><Name>bucket</Name><IsTruncated>false</IsTruncated></ListVersionsResult>")
	case r.URL.Query().Has("list-type"):
		fmt.Fprint(w, "<ListBucketResult><Name>bucket</Name><IsTruncated>false</IsTruncated></ListBucketResult>")
	case r.Method == http.MethodPut:
		b.bodies[key] = sent
		b.headers[key] = r.Header.Clone()
		b.headers[key].Set("ETag", fmt.Sprintf(`"%d"`, b.requests))
		w.Header().Set("ETag", b.headers[key].Get("ETag"))
	case b.headers[key] == nil:
		w.WriteHeader(http.StatusNotFound)
		fmt.Fprint(w, "<Error><Code>NoSuchKey</Code></Error>")
	default:
		for name, values := range b.headers[key] {
			if name == "Etag" || strings.HasPrefix(name, "X-Amz-Meta-") {
				w.Header()[name] = values
			}
		}
		w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
		w.Header().Set("Content-Length", fmt.Sprint(len(b.bodies[key])))
		_, _ = w.Write(b.bodies[key])
	}
}

type embedding struct{ engine.Store }

// copying passes on only the fields of an Object that it knows.
type copying struct{ engine.Store }

func knownFields(o engine.Object) engine.Object {
	return engine.Object{ETag: o.ETag, Size: o.Size, Date: o.Date, LastModified: o.LastModified, Headers: o.Headers}
}

func (c copying) Head(ctx context.Context, key string, opts engine.HeadOptions) (engine.Object, error) {
	obj, err := c.Store.Head(ctx, key, opts)
	return knownFields(obj), err
}

func (c copying) Get(ctx context.Context, key string, opts engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	obj, body, err := c.Store.Get(ctx, key, opts)
	return knownFields(obj), body, err
}

// The two endpoints. Every connection leads to a plainBucket in memory.
const hostOfAWS, otherHost = "s3.us-east-1.amazonaws.com", "minio.test"

func openPlainBucket(t *testing.T, sdk, host, name string) (engine.Store, *plainBucket) {
	b := &plainBucket{headers: map[string]http.Header{}, bodies: map[string][]byte{}}
	transport := httptest.NewTestServer(t, b).Client().Transport
	if sdk == "aws" {
		return s3store.NewAWSAdapter(s3.New(sdkClient("http://"+host).Options(), func(o *s3.Options) {
			o.HTTPClient = &http.Client{Transport: transport}
		}), name, nil), b
	}
	client, err := minio.New(host, &minio.Options{
		Region: "us-east-1", Creds: miniocredentials.NewStaticV4("access", "secret", ""), Transport: s3store.LimitTransport(transport), MaxRetries: 1,
	})
	if err != nil {
		t.Fatal(err)
	}
	return s3store.NewMinIOAdapter(client, name, nil), b
}

var jobOptions = engine.ExclusiveOptions{Issuer: engine.IssuerID{1}, Owns: []string{"s3://bucket/out/"}}

func jobToken(t *testing.T, g *engine.Guard) engine.Token {
	tok, err := engine.NewToken(jobOptions.Issuer, "job", 1)
	if err == nil {
		tok, err = tok.Exclusive(g.Home())
	}
	if err != nil {
		t.Fatal(err)
	}
	return tok
}

// lockWaitOfAWrite returns how much longer than its requests the permit of a new Guard's first write lasts.
func lockWaitOfAWrite(t *testing.T, newGuard func() *engine.Guard, opts *engine.PutOptions) time.Duration {
	if _, err := newGuard().MakeExclusive(t.Context(), "job", jobOptions); err != nil {
		t.Fatal(err)
	}
	g := newGuard()
	if _, err := g.Put(t.Context(), jobToken(t, g), "out/k", engine.Bytes(nil), opts); err != nil {
		t.Fatal(err)
	}
	f, err := g.ExclusiveScope(t.Context(), "", "job")
	if err != nil {
		t.Fatal(err)
	}
	if err := g.Release(t.Context()); err != nil {
		t.Fatal(err)
	}
	return time.Until(f.Permits[0].Until).Truncate(time.Minute)
}

// recordedLockWaits has every operation that records the lock wait in a fence.
var recordedLockWaits = map[string]func(t *testing.T, newGuard func() *engine.Guard) time.Duration{
	"write": func(t *testing.T, newGuard func() *engine.Guard) time.Duration {
		return lockWaitOfAWrite(t, newGuard, nil)
	},
	"write without a HEAD": func(t *testing.T, newGuard func() *engine.Guard) time.Duration {
		return lockWaitOfAWrite(t, newGuard, &engine.PutOptions{ExpectAbsent: true})
	},
	"conversion": func(t *testing.T, newGuard func() *engine.Guard) time.Duration {
		used := jobOptions
		used.Number = 7
		f, err := newGuard().MakeExclusive(t.Context(), "job", used)
		if err != nil {
			t.Fatal(err)
		}
		return time.Until(f.Quiet) - 285*time.Second
	},
	"rebuild": func(t *testing.T, newGuard func() *engine.Guard) time.Duration {
		g := newGuard()
		f, err := g.RebuildFence(t.Context(), jobToken(t, g), jobOptions.Owns)
		if err != nil {
			t.Fatal(err)
		}
		return time.Until(f.Quiet) - 165*time.Second
	},
}

func TestLockWaitOfAWrappedStore(t *testing.T) {
	embed := func(s engine.Store) engine.Store { return embedding{s} }
	for name, c := range map[string]struct {
		host string
		wrap func(engine.Store) engine.Store
		want time.Duration
	}{
		"embedded":   {otherHost, embed, 10 * time.Minute},
		"overridden": {otherHost, func(s engine.Store) engine.Store { return embedding{copying{s}} }, 10 * time.Minute},
		"on AWS":     {hostOfAWS, embed, 0},
	} {
		for _, sdk := range []string{"aws", "minio"} {
			for operation, recorded := range recordedLockWaits {
				t.Run(name+"/"+sdk+"/"+operation, func(t *testing.T) {
					var requests [2]int
					for i, wrap := range []func(engine.Store) engine.Store{c.wrap, func(s engine.Store) engine.Store { return s }} {
						synctest.Test(t, func(t *testing.T) {
							store, b := openPlainBucket(t, sdk, c.host, "bucket")
							newGuard := vouched.Guard
							if c.host == hostOfAWS { // it needs no store test
								newGuard = engine.New
							}
							got := recorded(t, func() *engine.Guard { return newGuard(wrap(store), nil) })
							if i == 0 && got != c.want {
								t.Errorf("the lock wait is %v, want %v", got, c.want)
							}
							requests[i] = b.requests
						})
					}
					if requests[0] != requests[1] {
						t.Errorf("%d requests with the wrapper, and %d without", requests[0], requests[1])
					}
				})
			}
		}
	}
}

func TestProfileDecidesTheLockWaitOfAWrappedStore(t *testing.T) {
	for host, want := range map[string]time.Duration{otherHost: 0, hostOfAWS: 10 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			store, _ := openPlainBucket(t, "aws", host, "bucket")
			opts := &engine.Options{Profile: func(context.Context) (engine.Profile, error) {
				return engine.Profile{Pass: true, TimeLimited: true, LimitedWrites: true, WritesPassReaders: want == 0}, nil
			}}
			if got := lockWaitOfAWrite(t, func() *engine.Guard { return engine.New(embedding{store}, opts) }, nil); got != want {
				t.Errorf("%s: the lock wait is %v, want %v", host, got, want)
			}
		})
	}
}

func TestLockWaitOfAWrappedStoreWithARootElsewhere(t *testing.T) {
	for _, sdk := range []string{"aws", "minio"} {
		for _, rootHost := range []string{otherHost, hostOfAWS} {
			synctest.Test(t, func(t *testing.T) {
				store, _ := openPlainBucket(t, sdk, otherHost, "bucket")
				root, _ := openPlainBucket(t, sdk, rootHost, "root")
				newGuard := func() *engine.Guard {
					return vouched.Guard(embedding{store}, &engine.Options{RootStore: embedding{root}})
				}
				if got := lockWaitOfAWrite(t, newGuard, nil); got != 10*time.Minute {
					t.Errorf("%s, root at %s: the lock wait is %v", sdk, rootHost, got)
				}
			})
		}
	}
}
