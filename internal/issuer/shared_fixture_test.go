package issuer_test

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb"

	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/store/s3text"
	"github.com/s3fence/s3fence/internal/testhelp/bubble"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/localstack"
)

func TestMain(m *testing.M) { os.Exit(serverstest.Main(m)) }

// The buckets of a world. The first is the root.
const one, two = "one-bucket", "two-bucket"

// A world has embedded buckets, and one kind of issuer.
type world struct {
	*testing.T
	local *localstack.Local
	// open returns the issuer, as a new process has it.
	open func() issuer.ExclusiveIssuer

	mu sync.Mutex
	// step, unless nil, makes each change of a bucket or a counter by calling apply.
	step func(what string, apply func() error) error
}

// withEachIssuer runs f on a fake clock with each kind of issuer.
func withEachIssuer(t *testing.T, f func(*world)) {
	t.Helper()
	eachIssuer(t, func(_ *testing.T, inWorld func(func(*world))) { inWorld(f) })
}

// eachIssuer runs f with each kind of issuer. Each call of inWorld makes a new world, on a fake clock.
func eachIssuer(t *testing.T, f func(t *testing.T, inWorld func(func(*world)))) {
	t.Helper()
	for _, kind := range []string{"embedded", "S3", "DynamoDB"} {
		t.Run(kind, func(t *testing.T) {
			var client *dynamodb.Client
			if kind == "DynamoDB" {
				via := bubble.Client{Outside: bubble.Outside(t)}
				client = dynamodb.New(serverstest.DynamoDBClient(serverstest.SharedDynalite(t)).Options(), func(o *dynamodb.Options) { o.HTTPClient = via })
			}
			f(t, func(run func(*world)) {
				synctest.Test(t, func(t *testing.T) {
					defer time.Sleep(time.Minute) // a bubble must end empty
					run(newWorld(t, kind, client))
				})
			})
		})
	}
}

func newWorld(t *testing.T, kind string, client *dynamodb.Client) *world {
	w := &world{T: t, local: openLocal(t, &localstack.Options{MD5ETags: true})}
	switch kind {
	case "embedded":
		w.open = func() issuer.ExclusiveIssuer { return steppedLocal{w.local, w} }
	case "S3":
		w.open = func() issuer.ExclusiveIssuer { return issuer.NewS3(w.store(one), "") }
	default:
		name := "shared-" + rand.Text()
		_, _, err := issuer.InitDynamoDB(t.Context(), client, name)
		w.must(err)
		w.open = func() issuer.ExclusiveIssuer {
			table, err := issuer.OpenDynamoDB(t.Context(), steppedTable{client, w}, name)
			w.must(err)
			return table
		}
	}
	return w
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) onStep(step func(what string, apply func() error) error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.step = step
}

// stepped makes a change through the world's step.
func stepped[T any](w *world, what string, apply func() (T, error)) (result T, err error) {
	w.mu.Lock()
	step := w.step
	w.mu.Unlock()
	if step == nil {
		return apply()
	}
	err = step(what, func() (err error) {
		result, err = apply()
		return err
	})
	return result, err
}

type steppedStore struct {
	engine.Store
	w *world
}

func (s steppedStore) Put(ctx context.Context, key string, r engine.PutRequest) (engine.PutResult, error) {
	return stepped(s.w, "put "+s.URL(key), func() (engine.PutResult, error) { return s.Store.Put(ctx, key, r) })
}

func (s steppedStore) DeleteWithin(ctx context.Context, key string, r engine.DeleteRequest) (engine.PutResult, error) {
	return stepped(s.w, "delete "+s.URL(key), func() (engine.PutResult, error) { return s.Store.DeleteWithin(ctx, key, r) })
}

type steppedLocal struct {
	*localstack.Local
	w *world
}

func (l steppedLocal) Reconcile(ctx context.Context, scope string, o issuer.ReconcileOptions) (issuer.Reconciled, error) {
	return stepped(l.w, "reconcile", func() (issuer.Reconciled, error) { return l.Local.Reconcile(ctx, scope, o) })
}

type steppedTable struct {
	*dynamodb.Client
	w *world
}

func (c steppedTable) UpdateItem(ctx context.Context, in *dynamodb.UpdateItemInput, o ...func(*dynamodb.Options)) (*dynamodb.UpdateItemOutput, error) {
	return stepped(c.w, "update "+*in.UpdateExpression, func() (*dynamodb.UpdateItemOutput, error) { return c.Client.UpdateItem(ctx, in, o...) })
}

func (w *world) store(bucket string) engine.Store {
	return steppedStore{front.Unseal(w.local.Store(bucket)), w}
}

// guard returns the Guard of a new process.
func (w *world) guard(bucket string) *engine.Guard {
	o := engine.Options{
		AwaitKeys: true, Logger: slog.New(slog.DiscardHandler),
		Issuer: func(context.Context, string) (engine.Issuer, error) { return w.open(), nil },
	}
	if bucket != one {
		o.RootStore = w.store(one)
	}
	return engine.New(w.store(bucket), &o)
}

// options returns those of a scope with these prefixes, whose old writers have ended.
func (w *world) options(owns ...string) issuer.SharedOptions {
	return issuer.SharedOptions{
		Owns:    owns,
		Confirm: func(context.Context, issuer.SharedScope) error { return nil },
		Guard: func(_ context.Context, url string) (*engine.Guard, error) {
			bucket, _, err := s3text.ParseURL(url)
			return w.guard(bucket), err
		},
	}
}

func (w *world) init(scope string, o issuer.SharedOptions) (issuer.SharedScope, error) {
	return issuer.InitShared(w.Context(), w.guard(one), w.open(), scope, o)
}

func (w *world) mustInit(scope string, owns ...string) issuer.SharedScope {
	w.Helper()
	made, err := w.init(scope, w.options(owns...))
	w.must(err)
	return made
}

func (w *world) issue(scope string) engine.Token {
	w.Helper()
	tok, err := w.guard(one).Issue(w.Context(), w.open(), scope)
	w.must(err)
	return tok
}

func (w *world) counter(scope string) issuer.Counter {
	w.Helper()
	c, err := private.Lookup[engine.WorkerTable](w.open()).ReadCounter(w.Context(), scope)
	w.must(err)
	return c
}

// puts writes an object, and compares the error with want.
func (w *world) puts(tok engine.Token, bucket, key string, want error) {
	w.Helper()
	if _, err := w.guard(bucket).Put(w.Context(), tok, key, engine.Bytes([]byte("new")), nil); !errors.Is(err, want) {
		w.Errorf("token %d writes %s: got %v, want %v", tok.Number(), key, err, want)
	}
}

func (w *world) deletes(tok engine.Token, bucket, key string) {
	w.Helper()
	_, err := w.guard(bucket).Delete(w.Context(), tok, key, &engine.DeleteOptions{Absent: true})
	w.must(err)
}

// keys returns the keys of both buckets, with or without s3fence's own.
func (w *world) keys(own bool) (keys []string) {
	w.Helper()
	for _, bucket := range []string{one, two} {
		for l, err := range w.store(bucket).List(w.Context(), engine.ListOptions{}) {
			w.must(err)
			if own || !strings.HasPrefix(l.Key, engine.OwnPrefix) {
				keys = append(keys, l.Key)
			}
		}
	}
	return keys
}

// has compares the objects that a plain reader finds.
func (w *world) has(want ...string) {
	w.Helper()
	if got := w.keys(false); !slices.Equal(got, want) {
		w.Errorf("the buckets hold %q, want %q", got, want)
	}
}

// changesNothing fails the test if f changes a bucket or a counter.
func (w *world) changesNothing(f func()) {
	w.Helper()
	w.onStep(func(what string, apply func() error) error {
		err := apply()
		if err == nil {
			w.Errorf("it has made a change: %s", what)
		}
		return err
	})
	defer w.onStep(nil)
	f()
}
