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
	"syscall"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/storetest"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/localstack/servers"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

// An arena is a fighter's configuration.
type arena struct {
	S3, DynamoDB          *servers.Server
	Bucket, Prefix, Table string
	Name, Log             string // its own
	Seed                  uint64
	// Limited: small objects on an ordinary bucket, replaced under time limits, with bytes that
	// repeat now and then. Otherwise every ETag is unique.
	Limited bool
	// Storm: any request may fail permanently, and half of the writes go to keys with unique
	// ETags.
	Storm bool
}

// options returns the options for the fighters' Guards.
func (a *arena) options() *guard.Options {
	if !a.Limited {
		return nil
	}
	return &guard.Options{Profile: func(context.Context) (guard.Profile, error) {
		return guard.Profile{Pass: true, TimeLimited: true}, nil
	}}
}

// write is what a fighter writes next.
func (a *arena) write(tok guard.Token, rng *rand.Rand) (key, body string, _ *guard.PutOptions) {
	key = "k" + strconv.Itoa(rng.IntN(keys))
	switch {
	case a.Storm && rng.IntN(2) == 0:
		// MinIO rewrites the list of a key's versions at each write, so the keys change over
		// time.
		key += fmt.Sprint("-", tok.Number()/100)
	case a.Limited:
		return key, strconv.Itoa(rng.IntN(500)), nil
	}
	return key, tok.String(), &guard.PutOptions{SSE: "aws:kms"}
}

// survives reports whether a fighter continues after err. No storm excuses a refusal that says
// that a fence record or the counter is damaged.
func (a *arena) survives(err error) bool {
	switch guard.ReasonOf(err) {
	case guard.ErrStale:
		return true
	case "", guard.ErrOutcomeUnknown, guard.ErrLeaseLost:
		return err == nil || a.Storm && !errors.Is(err, guard.ErrInvalid)
	}
	return false
}

// open opens what the fighters share.
func (a *arena) open(ctx context.Context) (guard.Store, *issuer.DynamoDB, error) {
	d, err := issuer.OpenDynamoDB(ctx, serverstest.DynamoDBClient(a.DynamoDB), a.Table)
	return storetest.Below(s3store.New(serverstest.S3Client(a.S3), a.Bucket, nil), a.Prefix), d, err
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
	guard.Store
	rng *rand.Rand
	log *diary
}

// Head implements guard.Store.
func (s stumbler) Head(ctx context.Context, key string, opts guard.HeadOptions) (guard.Object, error) {
	obj, err := s.Store.Head(ctx, key, opts)
	found := obj.Metadata[guard.RecordKey]
	if rec, perr := guard.ParseRecord(found); perr == nil {
		found = holds(rec)
	}
	if err != nil {
		found = answer(err)
	}
	return obj, errors.Join(err, s.log.write(event{What: looked, Key: key, Text: found, ETag: obj.ETag}))
}

// Put implements guard.Store.
func (s stumbler) Put(ctx context.Context, key string, req guard.PutRequest) (guard.PutResult, error) {
	if s.rng.IntN(20) == 0 {
		fmt.Println(stopping)
		if err := syscall.Kill(os.Getpid(), syscall.SIGSTOP); err != nil {
			return guard.PutResult{}, fmt.Errorf("%w: %w", guard.ErrInvalid, err)
		}
		fmt.Println(awake)
	}
	if err := s.log.write(event{What: sent, Key: key, Text: request(req), ETag: req.Condition.ETag()}); err != nil {
		return guard.PutResult{}, fmt.Errorf("%w: %w", guard.ErrInvalid, err)
	}
	res, err := s.Store.Put(ctx, key, req)
	text := "200"
	if err != nil {
		text = answer(err)
	}
	return res, errors.Join(err, s.log.write(event{What: answered, Key: key, Text: text, ETag: res.ETag}))
}

// fight acquires the lease and writes, again and again, until it is killed. It keeps writing
// after the lease is lost, like a holder that has not noticed yet. Only the tokens keep it from
// doing harm.
func fight(text string) error {
	var a arena
	if err := json.Unmarshal([]byte(text), &a); err != nil {
		return err
	}
	f, err := os.OpenFile(a.Log, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	log := &diary{file: f}
	ctx := context.Background()
	store, leases, err := a.open(ctx)
	for err != nil && a.survives(err) {
		store, leases, err = a.open(ctx)
	}
	if err != nil {
		return err
	}
	rng := rand.New(rand.NewPCG(a.Seed, 0))
	g := guard.New(stumbler{store, rng, log}, a.options())
	for {
		lease, err := issuer.Acquire(ctx, leases, scope, issuer.LeaseOptions{Owner: a.Name, TTL: ttl, Wait: time.Hour, Claimed: g.Claimed})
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
func hold(ctx context.Context, g *guard.Guard, a *arena, lease *issuer.Lease, rng *rand.Rand, log *diary) error {
	// Most don't claim the scope: its fence refuses older owners as well, and would
	// hide an object that lets them through.
	session, err := g.ResumeSession(ctx, lease.Token(), &guard.SessionOptions{NoClaim: rng.IntN(4) > 0})
	if err != nil {
		return err
	}
	for range 1 + rng.IntN(40) {
		key, body, opts := a.write(lease.Token(), rng)
		res, err := session.Put(ctx, key, guard.Bytes([]byte(body)), opts)
		if errors.Is(err, guard.ErrOutcomeUnknown) {
			return nil // it may have been applied, but was never reported
		}
		if errors.Is(err, guard.ErrRepeatableETag) {
			continue // these bytes were there a short while ago
		}
		stale := errors.Is(err, guard.ErrStale)
		if err != nil && !stale {
			return err
		}
		e := event{What: made, Key: key, Report: &report{key, res.Record.Number, res.Record.Sequence, res.Record.WriteID.String(), res.VersionID, stale, ""}}
		if stale {
			e.What, e.Text = refused, refusal(err)
		} else {
			e.Text, e.ETag, e.Report.Over = holds(res.Record), res.ETag, over(res.Previous)
		}
		if err := errors.Join(err, log.write(e), log.file.Sync()); err != nil {
			return err
		}
	}
	return nil
}
