package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"iter"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/testhelp/locked"
	"github.com/s3fence/s3fence/internal/testhelp/testsize"
	"github.com/s3fence/s3fence/localstack"
)

var lives = flag.Int("lives", testsize.Pick(20, 1000), "how many seeds TestLifeOfAScope tries")

// A scopeSimulation is one scope on the embedded store, and what its user knows about it.
type scopeSimulation struct {
	*testing.T
	*rand.Rand
	dir, counters string
	local         *localstack.Local
	aliases       map[string]string // maps a second name to its bucket

	scope    string // a name or a URL
	owns     []string
	numbered bool
	// exclusive is what the user has asked for. converting: the conversion has not succeeded yet.
	exclusive, converting bool
	made                  bool

	// Owners are ranked in the order in which they try to start.
	tried, started, writes int
	tokens                 map[int]string
	held                   []func(context.Context) error
	backup                 map[[2]string]saved

	overlapping *overlapping // nil between the steps
	// renewed: init was not allowed to read the objects, and has warned that they may refuse the new counter.
	renewed bool

	// wrote, unless nil, is told about every write that the store has applied.
	wrote func(owner int, url string)
	// markers says for the URL of an object that was removed whether it has left a delete marker.
	markers sync.Map
}

// saved is one of s3fence's own objects.
type saved struct {
	body    []byte
	headers engine.Headers
}

const (
	simulatedPrefix = "s3://data/out/"
	// Every owner writes latest when it starts, and nobody deletes it.
	latest = simulatedPrefix + "latest"
)

func newScopeSimulation(t *testing.T, seed int) *scopeSimulation {
	l := &scopeSimulation{T: t, Rand: rand.New(rand.NewPCG(uint64(seed), 0)), dir: t.TempDir(), tokens: make(map[int]string)}
	var err error
	l.local, err = localstack.Open(l.dir, nil)
	l.must(err)
	t.Cleanup(func() { l.local.Close() })
	l.counters = []string{"s3://data", "s3://table"}[l.IntN(2)]
	l.scope, l.owns, l.exclusive, l.numbered = "job", []string{simulatedPrefix}, seed%5 != 4, seed%5%2 == 1
	if seed%5 == 2 || seed%5 == 3 {
		l.scope = simulatedPrefix
	} else if l.IntN(2) == 0 {
		l.owns = append(l.owns, "s3://more/out/")
	}
	return l
}

func (l *scopeSimulation) must(err error) {
	l.Helper()
	if err != nil {
		l.Fatal(err)
	}
}

func (l *scopeSimulation) live() {
	steps := []func(){
		l.initSomehow, l.initSomehow, l.newOwnerSomehow, l.newOwnerSomehow, l.newOwnerSomehow, l.oldOwner, l.oldOwner, l.oldOwner,
		l.holdDelete, l.breakLease, l.reconcileSomehow, l.lose, l.lose, l.save, l.restore, l.copyFromStaging, l.check, l.check,
		l.intrude,
	}
	if l.scope != simulatedPrefix && !l.numbered && l.IntN(3) == 0 {
		l.beginUnconverted()
	} else {
		l.contest()
	}
	if l.scope != simulatedPrefix {
		l.initSomehow()
	}
	for range 30 {
		if steps[l.IntN(len(steps))](); l.Failed() {
			return
		}
	}
	l.check()
	l.leave()
	time.Sleep(time.Hour) // for what the killed commands have left running
}

// somehow returns a mishap for every other command.
func (l *scopeSimulation) somehow() mishap {
	kinds := []string{"denied", "killed", "killed after"}
	return mishap{kind: kinds[l.IntN(3)], at: l.IntN(2) * (1 + l.IntN(1+l.IntN(80)))}
}

// admin runs a command that may take a token of its own, and so fences out the owner.
func (l *scopeSimulation) admin(m mishap, args ...string) (code int, stderr string) {
	l.tried++
	code, _, stderr = (&process{sim: l, mishap: m}).run(args...)
	return code, stderr
}

// landed is told about every write that the store has applied.
func (l *scopeSimulation) landed(owner int, url string) {
	if l.wrote != nil {
		l.wrote(owner, url)
	}
	_, key, _ := cli.ParseURL(url)
	protected := l.exclusive || strings.HasSuffix(latest, key)
	if protected && !engine.IsOwn(key) && 0 < owner && owner < l.started {
		l.Errorf("owner %d has written %s after owner %d had started", owner, key, l.started)
	}
}

func (l *scopeSimulation) exclusiveFlags() (flags []string) {
	for _, url := range l.owns {
		flags = append(flags, "--exclusive", url)
	}
	return flags
}

// initLine is the line that the user has made the scope with.
func (l *scopeSimulation) initLine() []string {
	args := []string{"init", "--scope", l.scope}
	if l.numbered {
		args = append(args, "--numbered")
	}
	if l.converting {
		args = append(args, "--yes", "--root", "s3://data")
	}
	switch {
	case !l.exclusive:
		args = append(append(args, "--workers"), l.owns...)
	case l.scope != simulatedPrefix:
		args = append(args, l.exclusiveFlags()...)
	}
	return args
}

func (l *scopeSimulation) initSomehow() { l.init(l.somehow()) }

func (l *scopeSimulation) init(m mishap) (code int, stderr string) {
	args := l.initLine()
	if l.numbered && l.started > 1 && l.IntN(3) == 0 { // too low
		args = append(args, "--number", "1")
	}
	if code, stderr = l.admin(m, args...); code == 0 {
		l.made, l.converting = true, false
	}
	return code, stderr
}

// beginUnconverted gives the scope a past in release 0.18.0.
func (l *scopeSimulation) beginUnconverted() {
	old := l.unconverted(l.scope)
	old.claim(old.next(), "")
	old.write(old.next(), "out/latest", "old")
	old.write(old.next(), "out/deleted", noObject)
	l.converting = true
}

// as returns the flags of an owner that takes its token. Builds are numbered by their rank.
func (l *scopeSimulation) as(owner, attempt int) []string {
	if l.numbered {
		return []string{"--scope", l.scope, "--number", fmt.Sprintf("%d.%d", owner, attempt), "--root", "s3://data"}
	}
	return []string{"--scope", l.scope}
}

func (l *scopeSimulation) newOwnerSomehow() { l.newOwner(l.somehow()) }

func (l *scopeSimulation) newOwner(m mishap) (code int, stderr string) {
	l.tried++
	p := &process{sim: l, mishap: m, owner: l.tried}
	code, stdout, stderr := p.run(append(l.as(p.owner, 1), "put", "--json", "-", latest)...)
	// Without a claim, a shared scope's counter that went back shows only at an object.
	if wentBack := !l.exclusive && strings.Contains(stderr, "the counter was rolled back"); code == cli.ExitCode(engine.ErrStale) && !wentBack {
		l.Errorf("the newest owner was told that it is stale")
	}
	if code != 0 {
		return code, stderr
	}
	var result cli.WriteJSON
	l.must(json.Unmarshal([]byte(stdout), &result))
	tok, err := engine.ParseToken(result.TokenText)
	l.must(err)
	if exclusive := tok.Home() != ""; exclusive != l.exclusive {
		l.Errorf("the scope has changed its kind: exclusive is %t", exclusive)
	}
	l.started, l.tokens[p.owner], l.made = p.owner, result.TokenText, true
	for _, send := range l.held {
		_ = send(l.Context()) // it has expired, or landed reports it
	}
	l.held = nil
	return 0, stderr
}

// oldOwner writes with any token that has started, or runs its build again.
func (l *scopeSimulation) oldOwner() {
	owner := 1 + l.IntN(l.started+1)
	for ; l.tokens[owner] == ""; owner++ {
		if owner >= l.started {
			return
		}
	}
	l.writes++
	as := []string{"--token", l.tokens[owner], "--sequence", fmt.Sprint(10 + l.writes)}
	if l.numbered && owner < l.started && l.IntN(2) == 0 {
		as = l.as(owner, 10+l.writes)
	}
	url := fmt.Sprint(l.owns[l.IntN(len(l.owns))], l.writes)
	if l.IntN(3) == 0 {
		url = latest
	}
	code, _, _ := (&process{sim: l, mishap: l.somehow(), owner: owner}).run(append(as, "put", "-", url)...)
	if code == cli.ExitCode(engine.ErrStale) && owner == l.tried {
		l.Errorf("owner %d was told that it is stale, and there is no newer one", owner)
	}
}

// holdDelete kills the owner while a delete of its is on its way.
func (l *scopeSimulation) holdDelete() {
	if code, _ := l.newOwner(mishap{}); code == 0 {
		as := []string{"--token", l.tokens[l.started]}
		(&process{sim: l, owner: l.started}).run(append(as, "put", "-", simulatedPrefix+"victim")...)
		(&process{sim: l, owner: l.started, mishap: mishap{holds: l.exclusive}}).run(append(as, "rm", "--sequence", "2", simulatedPrefix+"victim")...)
	}
}

func (l *scopeSimulation) name() string {
	if l.scope == simulatedPrefix {
		return scopename.Of(simulatedPrefix)
	}
	return l.scope
}

// breakLease lets a job hang with the lease, and breaks that.
func (l *scopeSimulation) breakLease() {
	if l.numbered || !l.exclusive || l.started == 0 {
		return
	}
	l.check()
	bucket := strings.TrimPrefix(l.counters, "s3://")
	if l.scope == simulatedPrefix {
		bucket = "data"
	}
	lease, err := issuer.Acquire(l.Context(), issuer.NewS3(front.Unseal(l.local.Store(bucket)), ""), l.name(), issuer.LeaseOptions{Owner: "hung"})
	l.must(err)
	defer lease.Release(l.Context())
	args := []string{"lease", "break", "--yes", "--scope", l.scope, "--root", "s3://data"}
	if code, _ := l.admin(l.somehow(), args...); code != 0 {
		l.admin(mishap{}, args...)
	}
	if code, _ := l.newOwner(mishap{}); code != 0 {
		l.Errorf("the lease was broken, but the next owner exits with %d", code)
	}
}

func (l *scopeSimulation) reconcileSomehow() {
	args := []string{"token", "reconcile", "--yes", "--scan", "s3://data", "--scan", "s3://more", "--all"}
	if l.IntN(2) == 0 {
		args = append(args[:len(args)-1], "--scope", l.scope)
	}
	l.admin(l.somehow(), args...)
}

// own returns s3fence's own objects in a bucket that begin with prefix.
func (l *scopeSimulation) own(bucket, prefix string) (keys [][2]string) {
	for o, err := range front.Unseal(l.local.Store(bucket)).List(l.Context(), engine.ListOptions{Prefix: engine.OwnPrefix + prefix}) {
		l.must(err)
		keys = append(keys, [2]string{bucket, o.Key})
	}
	return keys
}

// some returns a bucket and one of s3fence's folders, or all of them.
func (l *scopeSimulation) some() (bucket, prefix string) {
	if l.IntN(6) == 0 {
		return "table", ""
	}
	return "data", []string{"", "", "scopes/", "scopes/", "claims/", "counters/"}[l.IntN(6)]
}

func (l *scopeSimulation) lose() {
	if l.started == 0 || l.converting { // nothing would show that the scope was there, or what it was
		return
	}
	bucket, prefix := l.some()
	l.Logf("lose s3://%s/.s3fence/%s", bucket, prefix)
	for _, key := range l.own(bucket, prefix) {
		l.must(l.local.Remove(l.Context(), key[0], key[1]))
	}
}

func (l *scopeSimulation) save() {
	if l.started == 0 || l.converting {
		return
	}
	l.backup = make(map[[2]string]saved)
	for _, key := range append(l.own("data", ""), l.own("table", "")...) {
		obj, r, err := front.Unseal(l.local.Store(key[0])).Get(l.Context(), key[1], engine.ReadOptions{})
		l.must(err)
		body, err := io.ReadAll(r)
		l.must(err)
		r.Close()
		l.backup[key] = saved{body, obj.Headers}
	}
}

func (l *scopeSimulation) restore() {
	bucket, prefix := l.some()
	for key, o := range l.backup {
		// Status rightly reports the profile's counter, although no writer needs it.
		if key[0] == bucket && strings.HasPrefix(key[1], engine.OwnPrefix+prefix) && !strings.HasSuffix(key[1], "/profile.json") {
			l.Logf("restore %s", key)
			time.Sleep(3 * time.Minute)
			l.around(key[0], key[1], o)
		}
	}
}

// around writes an object without the guard.
func (l *scopeSimulation) around(bucket, key string, o saved) {
	_ = l.local.Remove(l.Context(), bucket, key) // it may be lost
	_, err := front.Unseal(l.local.Store(bucket)).Put(l.Context(), key, engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes(o.body), Headers: o.headers})
	l.must(err)
}

// copyFromStaging copies an object from a scope of the same name, whose builds are further on.
func (l *scopeSimulation) copyFromStaging() {
	if !l.numbered || l.started == 0 {
		return
	}
	l.check()
	tok, err := engine.Number{Run: 5000}.Token(l.name(), "")
	l.must(err)
	r := engine.Record{Issuer: tok.Issuer(), Scope: tok.Scope(), Number: tok.Number(), Sequence: 1, WriteID: engine.WriteID{1}, State: engine.Live}
	l.around("data", "out/latest", saved{headers: engine.Headers{Metadata: map[string]string{engine.RecordKey: r.String()}}})
	l.check()
}

// check compares status with what a new owner meets, and follows the hints until that one works.
func (l *scopeSimulation) check() {
	settled := l.made && !l.converting
	one, _, _ := (&process{sim: l}).run("status", "--scope", l.scope, "s3://data")
	all, _, _ := (&process{sim: l}).run("status", "s3://data")
	code, stderr := l.newOwner(mishap{})
	if l.renewed && code == cli.ExitCode(engine.ErrIssuerMismatch) { // status does not compare objects with a counter
		settled = false
	}
	if settled && ((one == 0) != (code == 0) || (all == 0) != (code == 0)) {
		l.Errorf("status exits with %d for the scope and %d for all, and a new owner with %d", one, all, code)
	}
	for range 5 {
		switch {
		case code == 0 && !l.converting:
			return
		case !l.made || l.converting: // the user repeats what has not finished
			_, stderr = l.init(mishap{})
		}
		l.follow(nil, stderr, 4)
		code, stderr = l.newOwner(mishap{})
	}
	l.Errorf("the hints have not led to a working scope")
}

var hintedCommand = regexp.MustCompile(`(?m)^s3fence: hint: (.*): s3fence (.*)$`)

// follow does what the error of a command says, and what the errors of that say.
func (l *scopeSimulation) follow(failed []string, stderr string, depth int) {
	var next []string
	switch says := func(words string) bool { return strings.Contains(stderr, words) }; {
	case says("delete it with another tool") && says("5000"):
		l.must(l.local.Remove(l.Context(), "data", "out/latest"))
	case says("pass --scan"):
		next = append(failed, "--scan", "s3://data", "--scan", "s3://more")
	case says("prefixes as arguments") && !l.exclusive && failed != nil && failed[0] == "token":
		next = append(failed, l.owns...)
	case says("--exclusive URL") && failed != nil && failed[0] == "token" && !l.numbered:
		next = append(failed, l.exclusiveFlags()...)
	case says("init --numbered with a --number"), says("is numbered, and has no counter"):
		next = l.initLine()
	default:
		for _, m := range hintedCommand.FindAllStringSubmatch(stderr, -1) {
			if next == nil && !strings.Contains(m[1], "is new") && !strings.HasPrefix(m[2], "help") {
				next = strings.Fields(strings.NewReplacer("--exclusive URL", strings.Join(l.exclusiveFlags(), " "), " --dryrun", "").Replace(m[2]))
			}
		}
	}
	if next == nil || depth == 0 {
		return
	}
	if next[0] == "token" && !slices.Contains(next, "--yes") { // it asks, and names each place that the scope writes to
		next = append(next, "--yes", "--scan", "s3://data", "--scan", "s3://more")
	}
	if code, stderr := l.admin(mishap{}, next...); code != 0 {
		l.follow(next, stderr, depth-1)
	}
}

// leave ends the scope, after which nobody writes.
func (l *scopeSimulation) leave() {
	args := []string{"leave", "--yes", "--scope", l.scope, "--root", "s3://data", simulatedPrefix}
	if code, _ := l.admin(l.somehow(), args...); code != 0 {
		time.Sleep(time.Minute)
		if code, _ = l.admin(mishap{}, args...); code != 0 {
			l.Errorf("leave exits with %d", code)
		}
	}
	l.started = l.tried
	for range 3 {
		l.oldOwner()
	}
	if code, _ := l.newOwner(mishap{}); code == 0 {
		l.Errorf("a scope that was left has a new owner")
	}
}

// A mishap is what happens to a command at one of its requests.
type mishap struct {
	kind string // denied, killed, or killed after the request was applied
	at   int    // 0 for none
	// holds keeps the command's delete on its way, and kills the command.
	holds bool
	// meanwhile runs before the request with the number pauses.
	pauses    int
	meanwhile func()
}

// A process is one command of a simulation.
type process struct {
	sim *scopeSimulation
	mishap
	// owner ranks the command's token among all tokens. It is 0 for an administrator.
	owner int

	mu       sync.Mutex
	requests int
	dead     bool
}

// run runs a command, and returns its exit code and its output.
func (p *process) run(args ...string) (code int, stdout, stderr string) {
	l := p.sim
	var out, errs locked.Buffer // a goroutine announces a long wait
	env := map[string]string{"S3FENCE_LOCAL": l.dir}
	if slices.Contains(args, "--issuer") { // that flag conflicts with the variable, and the store is open already
		clear(env)
	}
	a := newApp(strings.NewReader("bytes"), &out, &errs, func(name string) string { return env[name] })
	a.stores.Local = l.local
	a.adapt = func(s *site.Site) {
		s.Counters, s.IssuerIsImplicit = l.counters, false
		s.Bucket = func(ctx context.Context, name string) (site.Bucket, error) {
			b, err := a.stores.Bucket(ctx, cmp.Or(l.aliases[name], name))
			b.Store = faulty{b.Store, p, name}
			return b, err
		}
	}
	code = a.main(l.Context(), args)
	p.mu.Lock() // a killed command's Guard may still look at the fence
	if p.dead {
		code = killed
	}
	p.mu.Unlock()
	l.renewed = l.renewed || strings.Contains(errs.String(), "so the scope counts as new")
	l.Logf("s3fence %s %+v: exit %d\n%s", strings.Join(args, " "), p.mishap, code, &errs)
	return code, out.String(), errs.String()
}

const killed = 137

var errKilled = fmt.Errorf("killed: %w", engine.ErrDenied) // so that nothing is retried

// request sends one request, unless the mishap prevents that.
func (p *process) request(send func() error) error {
	p.mu.Lock()
	p.requests++
	dead, now := p.dead, p.requests == p.at
	p.dead = dead || now && p.kind != "denied"
	paused := p.requests == p.pauses
	p.mu.Unlock()
	if paused {
		p.meanwhile()
	}
	switch {
	case now && p.kind == "denied":
		return engine.ErrDenied
	case now && p.kind == "killed after":
		_ = send()
		return errors.New("no answer")
	case dead || now:
		return errKilled
	}
	return send()
}

// faulty is a bucket as one process sees it. Like S3, it lists no metadata.
type faulty struct {
	engine.Store
	p    *process
	name string // by which the process reaches the bucket
}

func (s faulty) URL(key string) string { return "s3://" + s.name + "/" + key }

func (s faulty) Head(ctx context.Context, key string, o engine.HeadOptions) (obj engine.Object, err error) {
	err = s.p.request(func() (err error) {
		obj, err = s.Store.Head(ctx, key, o)
		marker, _ := s.p.sim.markers.Load(s.URL(key))
		obj.DeleteMarker = errors.Is(err, engine.ErrNotFound) && marker == true
		return err
	})
	return obj, err
}

func (s faulty) Get(ctx context.Context, key string, o engine.ReadOptions) (obj engine.Object, body io.ReadCloser, err error) {
	err = s.p.request(func() (err error) {
		obj, body, err = s.Store.Get(ctx, key, o)
		return err
	})
	return obj, body, err
}

func (s faulty) List(ctx context.Context, o engine.ListOptions) iter.Seq2[engine.Listed, error] {
	return func(yield func(engine.Listed, error) bool) {
		if err := s.p.request(func() error { return nil }); err != nil {
			yield(engine.Listed{}, err)
			return
		}
		for l, err := range s.Store.List(ctx, o) {
			if l.Metadata = nil; !yield(l, err) {
				return
			}
		}
	}
}

func (s faulty) Put(ctx context.Context, key string, r engine.PutRequest) (res engine.PutResult, err error) {
	err = s.p.request(func() (err error) {
		if res, err = s.Store.Put(ctx, key, r); err == nil {
			s.p.sim.landed(s.p.owner, s.URL(key))
			s.p.sim.checkOneOwner(s.p.owner, s.URL(key))
		}
		return err
	})
	return res, err
}

func (s faulty) DeleteWithin(ctx context.Context, key string, r engine.DeleteRequest) (res engine.PutResult, err error) {
	send := func(ctx context.Context) (err error) {
		r.ETag = "" // MinIO ignores it
		if res, err = s.Store.DeleteWithin(ctx, key, r); err == nil {
			s.p.sim.landed(s.p.owner, s.URL(key))
		}
		return err
	}
	if s.p.holds {
		s.p.mu.Lock()
		defer s.p.mu.Unlock()
		s.p.dead, s.p.sim.held = true, append(s.p.sim.held, send)
		return res, errors.New("no answer")
	}
	err = s.p.request(func() error { return send(ctx) })
	return res, err
}

// An overlapping scope wants an empty folder inside a prefix of the simulation's scope.
type overlapping struct {
	name, folder string
	// flags select the scope, and owns are those of its init. The scope of a URL has none.
	flags, owns []string
	wrote       bool
}

// newOverlapping draws a first use, a name with prefixes in two buckets, or a name under another root.
func (l *scopeSimulation) newOverlapping() *overlapping {
	l.writes++
	r := &overlapping{name: fmt.Sprint("rival", l.writes)}
	r.folder = l.owns[l.IntN(len(l.owns))] + r.name + "/"
	r.flags = []string{"--scope", r.name}
	r.owns = []string{"--exclusive", r.folder}
	switch l.IntN(4) {
	case 0:
		r.name = scopename.Of(r.folder)
		r.flags = []string{"--scope", r.folder}
		r.owns = nil
	case 1:
		r.owns = append([]string{"--exclusive", "s3://third/" + r.name}, r.owns...)
	case 2:
		r.flags = append(r.flags, "--root", "s3://data/team")
	case 3:
		r.flags = append(r.flags, "--root", "s3://third")
	}
	l.overlapping = r
	return r
}

// startOverlapping makes the overlapping scope and writes, even if its init fails. The first command has the mishap.
func (l *scopeSimulation) startOverlapping(m mishap) {
	r := l.overlapping
	if r.owns != nil {
		(&process{sim: l, mishap: m}).run(slices.Concat([]string{"init"}, r.flags, r.owns)...)
		m = mishap{}
	}
	(&process{sim: l, mishap: m}).run(slices.Concat([]string{"put", "-", r.folder + "key"}, r.flags)...)
}

// checkOneOwner is told about every write that the store has applied.
func (l *scopeSimulation) checkOneOwner(owner int, url string) {
	r := l.overlapping
	if r == nil || engine.IsOwn(url) {
		return
	}
	r.wrote = r.wrote || url == r.folder+"key"
	if r.wrote && (owner > 0 || l.started > 0) {
		l.Errorf("%s has two owners: %s and %s", r.folder, l.scope, r.name)
	}
}

// endOverlapping ends the overlapping scope and deletes its objects. It may leave a sign that points nowhere.
func (l *scopeSimulation) endOverlapping() {
	r := l.overlapping
	if r.wrote && l.IntN(2) == 0 {
		if code, _, _ := (&process{sim: l}).run(slices.Concat([]string{"leave", "--yes", r.folder}, r.flags)...); code != 0 {
			l.Errorf("the rival can't leave: exit %d", code)
		}
	}
	l.overlapping = nil
	for _, bucket := range []string{"data", "more", "third", "table"} {
		for o, err := range front.Unseal(l.local.Store(bucket)).List(l.Context(), engine.ListOptions{}) {
			l.must(err)
			if strings.HasSuffix(o.Key, "/"+r.name+".json") || "s3://"+bucket+"/"+o.Key == r.folder+"key" {
				l.must(l.local.Remove(l.Context(), bucket, o.Key))
			}
		}
	}
}

// contest begins the scope and an overlapping scope at once. One of them pauses at a request, or before its first,
// while the other does all of its work. It may be killed soon after.
func (l *scopeSimulation) contest() {
	l.newOverlapping()
	first := l.startOverlapping
	second := func(m mishap) {
		if l.scope != simulatedPrefix {
			l.admin(m, l.initLine()...)
			m = mishap{}
		}
		l.newOwner(m)
	}
	if l.IntN(2) == 0 {
		first, second = second, first
	}
	m := mishap{kind: "killed", pauses: 1 + l.IntN(45), meanwhile: func() { second(mishap{}) }}
	m.at = l.IntN(2) * (m.pauses + 1 + l.IntN(10))
	first(m)
	first(mishap{})
	second(mishap{})
	l.endOverlapping()
}

// intrude starts an overlapping scope inside the working scope.
func (l *scopeSimulation) intrude() {
	if l.started == 0 {
		return
	}
	l.check()
	if l.IntN(3) == 0 { // as if an older release had made the scope
		for _, key := range l.own("more", "prefixes/") {
			l.must(l.local.Remove(l.Context(), key[0], key[1]))
		}
		l.admin(mishap{}, l.initLine()...)
	}
	l.newOverlapping()
	l.startOverlapping(l.somehow())
	l.endOverlapping()
}
