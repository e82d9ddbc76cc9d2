//go:build unix

package fight

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/vouched"
	"github.com/s3fence/s3fence/s3store"
)

// A fighterConfig is a fighter's configuration.
type fighterConfig struct {
	S3, DynamoDB          *servers.Server
	Bucket, Prefix, Table string
	Name, Log             string // its own
	Seed                  uint64
	// Versioned means that the bucket keeps versions. Only those show the order of deletes, so other fights have none.
	Versioned bool
	// Storm means that any request may fail permanently.
	Storm bool
	// Runs means that the fighters own URLs, one or two at a time.
	Runs bool
	// Begun is when the fight began.
	Begun time.Time
}

// guard returns a fighter's Guard.
func (a *fighterConfig) guard(store engine.Store) *engine.Guard {
	return vouched.Guard(store, &engine.Options{NoWait: true, Root: a.Prefix})
}

// next makes a fighter's next write. Its content repeats now and then.
func (a *fighterConfig) next(ctx context.Context, s *engine.Session, rng *rand.Rand) (engine.Result, error) {
	key := a.Prefix + "k" + strconv.Itoa(rng.IntN(keys))
	if a.Storm { // MinIO rewrites the list of a key's versions at each write, so the keys change over time
		key += fmt.Sprint("-", s.Token().Number()/100)
	}
	if a.Versioned && rng.IntN(3) == 0 {
		return s.Delete(ctx, key, nil)
	}
	return s.Put(ctx, key, engine.Bytes([]byte(strconv.Itoa(rng.IntN(500)))), nil)
}

// survives reports whether a fighter continues after err. No storm excuses a refusal that says
// that a fence record or the counter is damaged.
func (a *fighterConfig) survives(err error) bool {
	if errors.Is(err, engine.ErrExpired) || errors.Is(err, context.DeadlineExceeded) {
		return true // a permit lasts two seconds
	}
	switch engine.ReasonOf(err) {
	case engine.ErrStale:
		return true
	case "", engine.ErrOutcomeUnknown, engine.ErrLeaseLost:
		return err == nil || a.Storm && !errors.Is(err, engine.ErrInvalid)
	}
	return false
}

func (a *fighterConfig) store() engine.Store {
	return front.Unseal(s3store.New(serverstest.S3Client(a.S3), a.Bucket, nil))
}

func (a *fighterConfig) table(ctx context.Context) (*issuer.DynamoDB, error) {
	return issuer.OpenDynamoDB(ctx, serverstest.DynamoDBClient(a.DynamoDB), a.Table)
}

// A report is a write that a fighter saw applied, or refused as stale.
type report struct {
	Key       string
	Number    int64
	Sequence  int64
	WriteID   string
	VersionID string
	Stale     bool
	Over      string `json:",omitempty"` // the id of the write that it replaced
}

// Messages from a fighter to the process that stops it.
const (
	stopping = "stopping"
	awake    = "awake"
)

// A stumbler is a store that stops its own process just before some writes are sent, after the
// guard has decided. Fencing tokens exist for this moment.
type stumbler struct {
	engine.Store
	rng *rand.Rand
	log *diary
	// mu guards rng, since the guard releases its permit beside a write.
	mu *sync.Mutex
}

// Head implements engine.Store.
func (s stumbler) Head(ctx context.Context, key string, opts engine.HeadOptions) (engine.Object, error) {
	obj, err := s.Store.Head(ctx, key, opts)
	found := obj.Metadata[engine.RecordKey]
	if rec, perr := engine.ParseRecord(found); perr == nil {
		found = holds(rec)
	}
	if err != nil {
		found = answer(err)
	}
	return obj, errors.Join(err, s.log.write(event{What: looked, Key: key, Text: found, ETag: obj.ETag}))
}

// Put implements engine.Store.
func (s stumbler) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	return s.send(event{Key: key, Text: request(req), ETag: req.Condition.ETag()}, func() (engine.PutResult, error) {
		return s.Store.Put(ctx, key, req)
	})
}

// DeleteWithin implements engine.Store.
func (s stumbler) DeleteWithin(ctx context.Context, key string, req engine.DeleteRequest) (engine.PutResult, error) {
	return s.send(event{Key: key, Text: "a delete"}, func() (engine.PutResult, error) {
		return s.Store.DeleteWithin(ctx, key, req)
	})
}

// send logs a request and its answer. It stumbles before one in 20.
func (s stumbler) send(e event, do func() (engine.PutResult, error)) (engine.PutResult, error) {
	s.mu.Lock()
	stumbles := s.rng.IntN(20) == 0
	s.mu.Unlock()
	if stumbles {
		fmt.Println(stopping)
		if err := syscall.Kill(os.Getpid(), syscall.SIGSTOP); err != nil {
			return engine.PutResult{}, fmt.Errorf("%w: %w", engine.ErrInvalid, err)
		}
		fmt.Println(awake)
	}
	e.What = sent
	if err := s.log.write(e); err != nil {
		return engine.PutResult{}, fmt.Errorf("%w: %w", engine.ErrInvalid, err)
	}
	res, err := do()
	text := "200"
	if err != nil {
		text = answer(err)
	}
	return res, errors.Join(err, s.log.write(event{What: answered, Key: e.Key, Text: text, ETag: res.ETag}))
}

// fight acquires the lease and writes, again and again, until it is killed. It keeps writing
// after the lease is lost, like a holder that has not noticed yet. Only the tokens keep it from
// doing harm.
func fight(text string) error {
	var a fighterConfig
	if err := json.Unmarshal([]byte(text), &a); err != nil {
		return err
	}
	f, err := os.OpenFile(a.Log, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	log := &diary{file: f}
	ctx := context.Background()
	leases, err := a.table(ctx)
	for err != nil && a.survives(err) {
		leases, err = a.table(ctx)
	}
	if err != nil {
		return err
	}
	rng := rand.New(rand.NewPCG(a.Seed, 0))
	store := stumbler{a.hurried(), rand.New(rand.NewPCG(a.Seed, 1)), log, new(sync.Mutex)}
	if a.Runs {
		return a.runAgain(ctx, store, rng, log)
	}
	g := a.guard(store)
	for {
		o := issuer.LeaseOptions{Owner: a.Name, TTL: ttl, Wait: time.Hour, Claimed: g.Claimed, TakeOver: seize(ctx, leases, rng)}
		lease, err := issuer.Acquire(ctx, leases, scope, o)
		if !o.TakeOver.IsZero() && errors.Is(err, issuer.ErrLeaseHeld) {
			continue // another was quicker
		}
		if err != nil {
			if a.survives(err) {
				continue
			}
			return err
		}
		log.owner.Store(lease.Token().Number())
		if err := log.write(event{What: took}); err != nil {
			return err
		}
		if err := hold(ctx, g, &a, lease, rng, log); !a.survives(err) {
			return fmt.Errorf("with %s: %w", lease.Token(), err)
		}
		if err := g.Release(ctx); !a.survives(err) {
			return err
		}
		if err := lease.Release(ctx); !a.survives(err) {
			return err
		}
		if err := log.write(event{What: released}); err != nil {
			return err
		}
	}
}

// hold writes for a while and reports each write that was made before it does
// anything else.
func hold(ctx context.Context, g *engine.Guard, a *fighterConfig, lease *issuer.Lease, rng *rand.Rand, log *diary) error {
	session, err := a.enter(ctx, g, lease.Token(), log)
	if err != nil {
		return err
	}
	for range 1 + rng.IntN(40) {
		res, err := a.next(ctx, session, rng)
		if errors.Is(err, engine.ErrOutcomeUnknown) {
			return nil // it may have been applied, but was never reported
		}
		if errors.Is(err, engine.ErrNotFound) || errors.Is(err, engine.ErrLeaseHeld) {
			continue // nothing to delete, or an unanswered attempt could undo this write
		}
		if err != nil && !errors.Is(err, engine.ErrStale) {
			return err
		}
		if err := log.report(res, err); err != nil {
			return err
		}
	}
	return nil
}

// report logs a write that was made. If it was refused as stale, report logs that instead, and returns the refusal.
func (d *diary) report(res engine.Result, stale error) error {
	e := event{What: made, Key: res.Key, Report: &report{res.Key, res.Record.Number, res.Record.Sequence, res.Record.WriteID.String(), res.VersionID, stale != nil, ""}}
	if stale != nil {
		e.What, e.Text = refused, refusal(stale)
	} else {
		e.Text, e.ETag, e.Report.Over = holds(res.Record), res.ETag, over(res.Previous)
	}
	return errors.Join(stale, d.write(e), d.file.Sync())
}
