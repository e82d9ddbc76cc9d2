package prove_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/storetest/prove"
	"github.com/s3fence/s3fence/internal/testhelp/golden"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/sharedscope"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/internal/testhelp/vouched"
	"github.com/s3fence/s3fence/s3store"
)

func limited(context.Context) (engine.Profile, error) {
	return engine.Profile{Pass: true, TimeLimited: true, LimitedWrites: true}, nil
}

// allClaims is the number of claims of both kinds.
var allClaims = len(prove.Claims()) + len(prove.ExclusiveClaims())

// Every claim holds on a store that does what S3 does, and nothing is left behind.
func TestClaimsHold(t *testing.T) {
	for name, unique := range map[string]bool{"ETags repeat": false, "unique ETags": true} {
		synctest.Test(t, func(t *testing.T) {
			m := mems3.New()
			m.UniqueETags = unique
			results, err := prove.Run(t.Context(), prove.Target{Store: m, Profile: limited, Prefix: "p"})
			if err != nil || len(results) != allClaims {
				t.Errorf("%s: %d results, %v", name, len(results), err)
			}
			for _, r := range results {
				if r.Err != nil {
					t.Errorf("%s: %s: %v", name, r.Claim.Name, r.Err)
				}
			}
			for l, err := range m.List(t.Context(), engine.ListOptions{}) {
				t.Errorf("%s: left behind: %s, %v", name, l.Key, err)
			}
		})
	}
	if _, err := prove.Run(t.Context(), prove.Target{Store: mems3.New()}, "no such"); !errors.Is(err, engine.ErrInvalid) {
		t.Error(err)
	}
}

// careless is a store with a fault.
type careless struct {
	*mems3.Store
	// conditions are ignored; metadata is lost on the way; reads of an object have the
	// metadata that it had before its last write.
	conditions, metadata, torn bool
	before                     *sync.Map
}

func (c careless) condition(ctx context.Context, key string, cond engine.Condition) engine.Condition {
	o, err := c.Head(ctx, key, engine.HeadOptions{})
	c.before.Store(key, o.Metadata)
	switch {
	case !c.conditions:
		return cond
	case err == nil:
		return engine.IfMatch(o.ETag)
	}
	return engine.IfAbsent()
}

func (c careless) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	req.Condition = c.condition(ctx, key, req.Condition)
	if c.metadata && !engine.IsOwn(key) {
		req.Headers.Metadata = nil
	}
	return c.Store.Put(ctx, key, req)
}

func (c careless) CompleteUpload(ctx context.Context, up engine.Upload, req engine.CompleteRequest) (engine.PutResult, error) {
	req.Condition = c.condition(ctx, up.Key, req.Condition)
	return c.Store.CompleteUpload(ctx, up, req)
}

func (c careless) Get(ctx context.Context, key string, opts engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	o, r, err := c.Store.Get(ctx, key, opts)
	if old, ok := c.before.Load(key); ok && c.torn && !engine.IsOwn(key) && err == nil && old.(map[string]string) != nil {
		o.Metadata = old.(map[string]string)
	}
	return o, r, err
}

// Each claim is broken without the guard, or on a store that lacks what the claim rests on.
func TestClaimsBroken(t *testing.T) {
	var names []string
	for _, c := range prove.Claims() {
		names = append(names, c.Name)
	}
	broken := map[string]bool{}
	for name, tt := range map[string]struct {
		store careless
		plain bool
		wants []string
	}{
		"without the guard": {careless{}, true, []string{
			"older", "equal", "missing", "paused", "same-bytes", "large", "deleted",
			"other-scope", "twice", "repeated", "lost-answer", "other-counter",
		}},
		"conditions are ignored": {careless{conditions: true}, false, []string{"paused", "same-bytes", "large", "twice"}},
		"metadata is lost":       {careless{metadata: true}, false, []string{"together"}},
		"reads are torn":         {careless{torn: true}, false, []string{"together"}},
	} {
		t.Run(name, func(t *testing.T) {
			tt.store.Store, tt.store.before = mems3.New(), &sync.Map{}
			tt.store.UniqueETags = true
			results, err := prove.Run(t.Context(), prove.Target{Store: tt.store, Plain: tt.plain}, names...)
			if err != nil || len(results) != len(prove.Claims()) {
				t.Errorf("%d results, %v", len(results), err)
			}
			for _, r := range results {
				t.Logf("%s: %v", r.Claim.Name, r.Err)
				is := errors.Is(r.Err, prove.ErrBroken)
				broken[r.Claim.Name] = broken[r.Claim.Name] || is
				switch want := slices.Contains(tt.wants, r.Claim.Name); {
				case want && !is:
					t.Errorf("%s is not broken: %v", r.Claim.Name, r.Err)
				case !want && tt.plain && r.Err != nil:
					t.Errorf("%s does not hold: %v", r.Claim.Name, r.Err)
				}
			}
		})
	}
	for _, c := range prove.Claims() {
		if !broken[c.Name] {
			t.Errorf("nothing breaks %s, so it shows nothing", c.Name)
		}
	}
}

// The run touches nothing outside of its own folder, and leaves nothing behind wherever it is
// interrupted.
func TestClaimsInterrupted(t *testing.T) {
	run := func(t *testing.T, at int) (requests int) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		m := mems3.New()
		m.UniqueETags = true
		var mu sync.Mutex
		m.Before = func(op, key string) error {
			mu.Lock()
			defer mu.Unlock()
			if requests++; requests == at {
				cancel()
			}
			if ok, err := regexp.MatchString("^some/where/s3fence-prove-[0-9a-f]{16}/", key); !ok || err != nil {
				t.Errorf("%s of %q", op, key)
			}
			return nil
		}
		before := []string{"some/where/s3fence-prove-", "some/where/x", "some/where"}
		hook := m.Before
		m.Before = nil
		for _, key := range before {
			if _, err := m.Put(ctx, key, engine.PutRequest{Condition: engine.IfAbsent()}); err != nil {
				t.Fatal(err)
			}
		}
		m.Before = hook
		_, err := prove.Run(ctx, prove.Target{Store: m, Prefix: "some/where"})
		if (ctx.Err() != nil) != errors.Is(err, context.Canceled) {
			t.Errorf("at %d: %v", at, err)
		}
		m.Before = nil
		for l, err := range m.List(t.Context(), engine.ListOptions{}) {
			if err != nil || !slices.Contains(before, l.Key) {
				t.Errorf("at %d: left behind: %s, %v", at, l.Key, err)
			}
		}
		for up, err := range m.Uploads(t.Context(), "") {
			t.Errorf("at %d: left behind: an upload of %s, %v", at, up.Key, err)
		}
		return requests
	}
	var all int
	synctest.Test(t, func(t *testing.T) { all = run(t, 0) })
	if all < 100 {
		t.Fatalf("%d requests", all)
	}
	for at := 1; at <= all; at += 1 + all/10 {
		t.Run(strconv.Itoa(at), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { run(t, at) })
		})
	}
}

const page = "testdata/scenarios.md"

var update = flag.Bool("update", false, "write into the tables in testdata what the code says")

// The table that the page on verification links to lists the claims in the code, each with its scenario.
func TestClaimsDocumented(t *testing.T) {
	var b strings.Builder
	b.WriteString("| guarantee | scenario | what the scenario does |\n|---|---|---|\n")
	for _, c := range slices.Concat(prove.Claims(), prove.ExclusiveClaims()) {
		fmt.Fprintf(&b, "| %s | `%s` | %s |\n", c.Says, c.Name, c.Shown)
	}
	golden.Section(t, page, "claims", b.String(), *update)
}

func TestMain(m *testing.M) { os.Exit(serverstest.Main(m)) }

// Every claim holds on MinIO, through both SDKs, on an ordinary bucket and with KMS there.
func TestClaimsOnMinIO(t *testing.T) {
	for name, server := range map[string]func(testing.TB) *servers.Server{"kms": serverstest.SharedMinIO, "no kms": serverstest.SharedMinIONoKMS} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := server(t)
			bucket := serverstest.Name(t)
			c := serverstest.S3Client(m)
			if _, err := c.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &bucket}); err != nil {
				t.Fatal(err)
			}
			for sdk, target := range map[string]prove.Target{
				"aws":      {Store: front.Unseal(s3store.New(c, bucket, nil))},
				"minio-go": {Store: front.Unseal(s3store.NewMinIO(serverstest.MinIOClient(t, m), bucket, nil))},
			} {
				target.Profile = limited
				results, err := prove.Run(t.Context(), target)
				if err != nil || len(results) != allClaims {
					t.Error(len(results), err)
				}
				for _, r := range results {
					if r.Err != nil {
						t.Errorf("%s: %s: %v", sdk, r.Claim.Name, r.Err)
					}
				}
			}
			out, err := c.ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: &bucket})
			if err != nil || len(out.Contents) > 0 {
				t.Errorf("left behind: %v, %v", out, err)
			}
		})
	}
}

// A place is where a writer stops.
type place string

const (
	beforeHead     place = "before it looks at the object"
	beforeSend     place = "before its request is sent"
	inBody         place = "while it sends the body"
	requestLost    place = "its request is lost"
	answerLost     place = "its request is applied, and the response is lost"
	killedBefore   place = "killed before its request is sent; run again with the same write id"
	killedAfter    place = "killed after its request was applied; run again with the same write id"
	inParts        place = "multipart upload: between two parts"
	beforeComplete place = "multipart upload: before the completion request"
	completionLost place = "multipart upload: the completion is applied, and the response is lost"
)

var places = []place{
	beforeHead, beforeSend, inBody, requestLost, answerLost, killedBefore, killedAfter,
	inParts, beforeComplete, completionLost,
}

// stopping is the store of a writer that stops once.
type stopping struct {
	engine.Store
	key   string
	at    place
	do    func()
	death func()

	mu      sync.Mutex
	stopped bool
	// applied: a request of the writer became the object.
	applied bool
}

var errNoAnswer = errors.New("no answer")

// stop lets the others act if this is where the writer stops.
func (s *stopping) stop(at place) bool {
	s.mu.Lock()
	is := s.at == at && !s.stopped
	s.stopped = s.stopped || is
	s.mu.Unlock()
	if is {
		s.do()
	}
	return is
}

// made records a request that the store accepted, and reports whether its response is lost.
func (s *stopping) made(err error, lost ...place) error {
	if err != nil {
		return err
	}
	s.mu.Lock()
	s.applied = true
	s.mu.Unlock()
	for _, at := range lost {
		if s.stop(at) {
			if at == killedAfter {
				s.death()
			}
			return errNoAnswer
		}
	}
	return nil
}

func (s *stopping) Head(ctx context.Context, key string, opts engine.HeadOptions) (engine.Object, error) {
	if key == s.key {
		s.stop(beforeHead)
	}
	return s.Store.Head(ctx, key, opts)
}

func (s *stopping) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	if key != s.key {
		return s.Store.Put(ctx, key, req)
	}
	s.stop(beforeSend)
	switch {
	case s.stop(requestLost):
		return engine.PutResult{}, errNoAnswer
	case s.stop(killedBefore):
		s.death()
		return engine.PutResult{}, errors.Join(engine.ErrNotSent, ctx.Err())
	}
	req.Body = engine.ReaderAt(stoppingBody{req.Body.Reader(), s}, req.Body.Size())
	res, err := s.Store.Put(ctx, key, req)
	if err = s.made(err, answerLost, killedAfter); err != nil {
		res = engine.PutResult{}
	}
	return res, err
}

// stoppingBody is a body whose second half is late.
type stoppingBody struct {
	*io.SectionReader
	s *stopping
}

func (b stoppingBody) ReadAt(p []byte, off int64) (int, error) {
	half := b.Size() / 2
	if off < half && off+int64(len(p)) > half {
		p = p[:half-off]
		n, err := b.SectionReader.ReadAt(p, off)
		return n, err
	}
	if off == half {
		b.s.stop(inBody)
	}
	return b.SectionReader.ReadAt(p, off)
}

func (s *stopping) UploadPart(ctx context.Context, up engine.Upload, number int, body engine.Body) (engine.Part, error) {
	if number == 2 {
		s.stop(inParts)
	}
	return s.Store.UploadPart(ctx, up, number, body)
}

func (s *stopping) CompleteUpload(ctx context.Context, up engine.Upload, req engine.CompleteRequest) (engine.PutResult, error) {
	s.stop(beforeComplete)
	res, err := s.Store.CompleteUpload(ctx, up, req)
	if err = s.made(err, completionLost); err != nil {
		res = engine.PutResult{}
	}
	return res, err
}

// A matrixCell is one combination: the object's store, and who acts.
type matrixCell struct {
	store  engine.Store
	scope  *sharedscope.Issuer
	folder string
	body   string // the writer's
}

const (
	wasBefore = "what was there before"
	tooLarge  = 2 * engine.MinPart // for one PUT
)

var large = strings.Repeat("w", tooLarge)

var matrixID = engine.IssuerID{7}

// cellIn returns a cell in a new shared scope, which owns the bucket.
func cellIn(t *testing.T, store engine.Store) *matrixCell {
	return &matrixCell{store: store, scope: sharedscope.New(t, store, matrixID, "matrix")}
}

func (s *matrixCell) key() string { return s.folder + "object" }

func (s *matrixCell) guard(store engine.Store) *engine.Guard {
	return vouched.Guard(store, &engine.Options{
		Profile: limited, Issuer: s.scope.Of, AwaitKeys: true, Logger: slog.New(slog.DiscardHandler),
		Backoff: func(int) time.Duration { return 0 },
	})
}

func (s *matrixCell) token(number int64) engine.Token {
	tok, err := engine.NewToken(matrixID, "matrix", number)
	if err != nil {
		panic(err)
	}
	return tok
}

// The writer has token 2. Token 1 wrote what was there before, and token 3 is newer.
const former, writer, newer = 1, 2, 3

func (s *matrixCell) put(ctx context.Context, number, sequence int64, body string) error {
	_, err := s.guard(s.store).Put(ctx, s.token(number), s.key(), engine.Bytes([]byte(body)), &engine.PutOptions{Sequence: sequence})
	return err
}

// around writes with no guard.
func (s *matrixCell) around(ctx context.Context) error {
	cond := engine.IfAbsent()
	if o, err := s.store.Head(ctx, s.key(), engine.HeadOptions{}); err == nil {
		cond = engine.IfMatch(o.ETag)
	}
	_, err := s.store.Put(ctx, s.key(), engine.PutRequest{Condition: cond, Body: engine.Bytes([]byte("around"))})
	return err
}

const newerWrite = "the newer worker's"

// meanwhile is what others do while the writer is stopped. If leaves is set, the key must hold that in the end.
var meanwhile = []struct {
	name   string
	leaves string
	do     func(context.Context, *matrixCell) error
}{
	{"nothing", "", func(context.Context, *matrixCell) error { return nil }},
	{"a newer worker wrote", newerWrite, func(ctx context.Context, s *matrixCell) error { return s.put(ctx, newer, 1, "newer") }},
	{"a newer worker wrote the writer's bytes", newerWrite, func(ctx context.Context, s *matrixCell) error { return s.put(ctx, newer, 1, s.body) }},
	{"a newer worker wrote, and then restored the earlier bytes", newerWrite, func(ctx context.Context, s *matrixCell) error {
		if err := s.put(ctx, newer, 1, "newer"); err != nil {
			return err
		}
		return s.put(ctx, newer, 2, wasBefore)
	}},
	{"a newer worker deleted", "nothing", func(ctx context.Context, s *matrixCell) error {
		_, err := s.guard(s.store).Delete(ctx, s.token(newer), s.key(), nil)
		if errors.Is(err, engine.ErrNotFound) { // a new key: create the object first
			if err = s.put(ctx, newer, 1, "newer"); err == nil {
				_, err = s.guard(s.store).Delete(ctx, s.token(newer), s.key(), &engine.DeleteOptions{Sequence: 2})
			}
		}
		return err
	}},
	{"the same worker wrote, with a higher sequence", "", func(ctx context.Context, s *matrixCell) error {
		return s.put(ctx, writer, 2, "later")
	}},
	{"the object was overwritten without s3fence", "", func(ctx context.Context, s *matrixCell) error { return s.around(ctx) }},
	{"the object was deleted without s3fence", "", func(ctx context.Context, s *matrixCell) error {
		return s.store.Delete(ctx, s.key())
	}},
}

// play runs one cell, checks the invariants and returns the result.
func (s *matrixCell) play(t *testing.T, at place, with int, exists bool) string {
	t.Helper()
	ctx := t.Context()
	if exists {
		if err := s.put(ctx, former, 1, wasBefore); err != nil {
			t.Fatal(err)
		}
	}
	s.body = "writer's"
	if strings.HasPrefix(string(at), "multipart") {
		s.body = large
	}
	living, die := context.WithCancel(ctx)
	defer die()
	st := &stopping{Store: s.store, key: s.key(), at: at, death: die}
	begun := time.Now()
	st.do = func() {
		if err := meanwhile[with].do(ctx, s); err != nil {
			t.Errorf("%s, %s: the others: %v", at, meanwhile[with].name, err)
		}
	}
	opts := engine.PutOptions{WriteID: engine.WriteID{1}, PartSize: engine.MinPart, Concurrency: 1}
	write := func(ctx context.Context) (engine.Result, error) {
		return s.guard(st).Put(ctx, s.token(writer), s.key(), engine.Bytes([]byte(s.body)), &opts)
	}
	res, err := write(living)
	before := false // the next run is not responsible for what a killed run did
	if living.Err() != nil {
		before, st.applied = st.applied, false
		res, err = write(ctx)
	}
	if !st.stopped {
		t.Errorf("%s: it did not stop there", at)
	}
	told := string(res.Outcome)
	reason := engine.ReasonOf(err)
	if err != nil {
		if told = string(reason); told == "" {
			t.Errorf("%s, %s: %v", at, meanwhile[with].name, err)
		}
	}
	var refusal *engine.Refusal
	unknown := reason == engine.ErrOutcomeUnknown || errors.As(err, &refusal) && refusal.MayHaveApplied
	holds := s.holds(t, ctx)
	switch {
	case meanwhile[with].leaves != "" && holds != meanwhile[with].leaves:
		t.Errorf("%s, %s: the newer write is gone: %s", at, meanwhile[with].name, holds)
	case err == nil && !st.applied && !before:
		t.Errorf("%s, %s: told %s, and it never was", at, meanwhile[with].name, told)
	case err != nil && !unknown && st.applied:
		t.Errorf("%s, %s: told %s, and it was made", at, meanwhile[with].name, told)
	}
	if unknown && reason != engine.ErrOutcomeUnknown {
		told += ", may have been applied"
	}
	if time.Since(begun) > time.Minute {
		holds += afterAWait
	}
	return told + ": " + holds
}

// afterAWait ends the result of a cell in which a write has waited for the stopped one to expire.
const afterAWait = ", after a wait"

// holds describes the final object.
func (s *matrixCell) holds(t *testing.T, ctx context.Context) string {
	t.Helper()
	switch info, err := s.guard(s.store).Stat(ctx, s.key()); {
	case errors.Is(err, engine.ErrNotFound):
		return "nothing"
	case err != nil:
		t.Errorf("stat: %v", err)
		return err.Error()
	case info.Record == nil:
		return "unfenced"
	case info.Record.Number == newer:
		return newerWrite
	case info.Record.Number == former:
		return "as before"
	case info.Record.Sequence > 1:
		return "the writer's later write"
	}
	return "the writer's"
}

// failures formats the matrix for testdata/failures.md: a row for each result, with the places
// that have it. A result that differs where ETags can come back says so.
func failures(unique, repeatable map[place][]string) string {
	var b strings.Builder
	b.WriteString("| meanwhile | the writer stops | its result: the object |\n|---|---|---|\n")
	for with, m := range meanwhile {
		where := map[string][]string{}
		var results []string
		for _, at := range places {
			result := unique[at][with]
			if other := repeatable[at][with]; other != result {
				result += "; if ETags can come back: " + other
			}
			if where[result] == nil {
				results = append(results, result)
			}
			where[result] = append(where[result], string(at))
		}
		slices.SortStableFunc(results, func(a, b string) int { return len(where[a]) - len(where[b]) })
		for i, result := range results {
			at := strings.Join(where[result], "<br>")
			switch {
			case len(results) == 1:
				at = "anywhere"
			case i == len(results)-1:
				at = "anywhere else"
			}
			fmt.Fprintf(&b, "| %s | %s | %s |\n", m.name, at, result)
		}
	}
	return b.String()
}

var variants = map[string]bool{"failures over an object": true, "failures of a new key": false}

// inMemory plays all cells on a simulated clock, and returns them by place and what others did. With unique, each write gets a new ETag.
func inMemory(t *testing.T, exists, unique bool) map[place][]string {
	all := map[place][]string{}
	for _, at := range places {
		for with := range meanwhile {
			synctest.Test(t, func(t *testing.T) {
				m := mems3.New()
				m.UniqueETags = unique
				all[at] = append(all[at], cellIn(t, m).play(t, at, with, exists))
			})
		}
	}
	return all
}

// The matrix of failures: wherever a writer stops, and whatever others do meanwhile, the newer
// write stays, and the writer gets an accurate result. This test generates testdata/failures.md.
func TestFailures(t *testing.T) {
	for variant, exists := range variants {
		if testing.Short() && !exists {
			continue
		}
		t.Run(variant, func(t *testing.T) {
			table := failures(inMemory(t, exists, true), inMemory(t, exists, false))
			if !t.Failed() {
				golden.Section(t, "testdata/failures.md", variant, table, *update)
			}
		})
	}
}

// The results on MinIO are the same, in the cells that take no minutes.
func TestFailuresOnMinIO(t *testing.T) {
	tier.Second(t)
	for name, unique := range map[string]bool{"unique": true, "repeatable": false} {
		t.Run(name, func(t *testing.T) {
			m := serverstest.SharedMinIONoKMS
			if unique {
				m = serverstest.SharedMinIONoCompat
			}
			c := serverstest.S3Client(m(t))
			bucket := serverstest.Name(t)
			if _, err := c.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &bucket}); err != nil {
				t.Fatal(err)
			}
			cell := cellIn(t, front.Unseal(s3store.New(c, bucket, &s3store.Options{UniqueETags: unique})))
			for variant, exists := range variants {
				for at, results := range inMemory(t, exists, unique) {
					for with, want := range results {
						if strings.HasSuffix(want, afterAWait) {
							continue
						}
						cell.folder = fmt.Sprintf("%v-%d-%d/", exists, slices.Index(places, at), with)
						if have := cell.play(t, at, with, exists); have != want {
							t.Errorf("%s: %s, %s: %s, want %s", variant, at, meanwhile[with].name, have, want)
						}
					}
				}
			}
		})
	}
}
