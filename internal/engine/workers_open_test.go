package engine_test

import (
	"context"
	"errors"
	"math"
	"sync"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
)

const teamRootURL = memHome + "team/"

// A locatingTable gives the responses that a test has chosen to the requests that open a scope.
type locatingTable struct {
	*engine.MemTable
	// counterErr is returned together with the counter.
	counterErr error
	located    engine.Issuer
	locateErr  error
	locates    int
}

func (l *locatingTable) ReadCounter(ctx context.Context, scope string) (engine.Counter, error) {
	c, err := l.MemTable.ReadCounter(ctx, scope)
	return c, errors.Join(err, l.counterErr)
}

func (l *locatingTable) ForURLScope(context.Context, engine.Store, string) (engine.Issuer, error) {
	l.locates++
	return l.located, l.locateErr
}

// A firstUseTable creates scopes as the table of the embedded store does.
type firstUseTable struct {
	*locatingTable
	createErr error
	created   []string
}

func (f *firstUseTable) CreateAtFirstUse(ctx context.Context, g *engine.Guard, scope, url string) error {
	if f.createErr != nil {
		return f.createErr
	}
	f.created = append(f.created, scope, url)
	return errorOf(g.MakeWorkers(ctx, scope, engine.WorkersOptions{Issuer: jobIssuerID, Owns: []string{url}}))
}

// scriptTable makes the requests of e.table pass through the result. That creates scopes only if creates is set.
func (e *workersFixture) scriptTable(creates bool) *firstUseTable {
	table := &firstUseTable{locatingTable: &locatingTable{MemTable: e.table}}
	*private.Field(e.table) = table.locatingTable
	if creates {
		*private.Field(e.table) = table
	}
	return table
}

// makeWithoutFloor leaves the fence of a shared scope whose creation or conversion was interrupted.
func (e *workersFixture) makeWithoutFloor(scope, prefix string, carried int64) {
	e.Helper()
	o := sharingFolders(prefix)
	o.Carried = carried
	o.BeforeFloor = func(context.Context) error { return errNoAnswer }
	e.is(errorOf(e.guard(nil).MakeWorkers(e.Context(), scope, o)), errNoAnswer)
}

func (e *workersFixture) openShared(scope string) *engine.SharedScope {
	e.Helper()
	s, err := e.g.OpenShared(e.Context(), e.table, scope)
	e.is(err, nil)
	return s
}

// An openingResult is the error of an attempt to open a scope, with a part of its text.
type openingResult struct {
	err  error
	says string
	// creates is set if the scope is created or finished first.
	creates bool
}

var (
	opensAsItIs     = openingResult{}
	opensOnceMade   = openingResult{creates: true}
	opensUnfinished = openingResult{err: engine.ErrIssuerRefuses, says: "is not complete"}
	opensLeft       = openingResult{err: engine.ErrIssuerRefuses, says: "was left"}
)

// opensWith checks the result of opening scope. created are the arguments with which that may be created.
func (e *workersFixture) opensWith(table *firstUseTable, scope string, want openingResult, created ...string) {
	e.Helper()
	s, err := e.g.OpenShared(e.Context(), e.table, scope)
	e.is(err, want.err)
	if err != nil {
		e.says(err, want.says)
	}
	e.deeplyEqual(s == nil, err != nil)
	if !want.creates {
		created = nil
	}
	e.deeplyEqual(table.created, created)
}

func TestOpeningByNameWeighsTheFenceAndTheCounter(t *testing.T) {
	type arrange = func(*workersFixture)
	under := func(root string) arrange {
		return func(e *workersFixture) {
			e.is(errorOf(e.guard(&engine.Options{Root: root}).MakeWorkers(e.Context(), "many", sharingFolders("out/"))), nil)
		}
	}
	begun := func(prefix string, carried int64) arrange {
		return func(e *workersFixture) { e.makeWithoutFloor("many", prefix, carried) }
	}
	old := func(id engine.IssuerID, n int64) arrange {
		return func(e *workersFixture) { plantUnconverted(e.store, e.scopeToken(id, "many", n, "")) }
	}
	none := func(*workersFixture) {}
	ofJob := func(e *workersFixture) { e.plantScope("many", 0, "out/") }
	damaged := func(e *workersFixture) { e.plantDamagedScope("many") }
	overwritten := func(e *workersFixture) { e.store.Overwrite(engine.ScopeFenceKey("", "many"), "", nil) }

	type counter struct {
		home   string
		shared bool
		err    error
	}
	missing, unreachable := counter{err: engine.ErrNoCounter}, counter{err: errNoAnswer}
	unconverted, homeless, inTeam := counter{}, counter{shared: true}, counter{teamRootURL, true, nil}

	fails := func(err error) openingResult { return openingResult{err: err} }
	jobs := openingResult{err: engine.ErrScopeMismatch, says: "scope many"}
	toConvert := openingResult{err: engine.ErrUnconverted, says: "owns no prefix yet"}
	numbered := openingResult{err: engine.ErrUnconverted, says: "it is numbered"}

	for name, c := range map[string]struct {
		fence   arrange
		counter counter
		// The second result is that with a table that creates scopes.
		want, wantOfCreator openingResult
	}{
		"a floor needs no counter":           {under(""), unreachable, opensAsItIs, opensAsItIs},
		"nor does the fence of a job":        {ofJob, unreachable, jobs, jobs},
		"a job under another root":           {none, counter{home: teamRootURL}, jobs, jobs},
		"workers under another root":         {under("team/"), inTeam, opensAsItIs, opensAsItIs},
		"their fence is lost":                {old(jobIssuerID, 3), inTeam, fails(engine.ErrFenceLost), fails(engine.ErrFenceLost)},
		"their counter is damaged":           {under("team/"), counter{teamRootURL, true, errNoAnswer}, fails(errNoAnswer), fails(errNoAnswer)},
		"the counter of a job is damaged":    {none, counter{teamRootURL, false, errNoAnswer}, fails(errNoAnswer), fails(errNoAnswer)},
		"an unknown name":                    {none, missing, fails(engine.ErrNoCounter), opensOnceMade},
		"no fence and no response":           {none, unreachable, fails(errNoAnswer), fails(errNoAnswer)},
		"only an unconverted counter":        {none, unconverted, toConvert, toConvert},
		"only a new counter":                 {none, homeless, toConvert, opensOnceMade},
		"only a damaged new counter":         {none, counter{"", true, errNoAnswer}, fails(errNoAnswer), fails(errNoAnswer)},
		"an interrupted first use":           {begun("", 0), homeless, opensUnfinished, opensOnceMade},
		"the same once its home is recorded": {begun("", 0), counter{memHome, true, nil}, opensUnfinished, opensOnceMade},
		"the same without a counter":         {begun("", 0), missing, fails(engine.ErrNoCounter), opensOnceMade},
		"the same with an unconverted one":   {begun("", 0), unconverted, opensUnfinished, opensUnfinished},
		"an interrupted init of one prefix":  {begun("out/", 0), homeless, opensUnfinished, opensUnfinished},
		"an interrupted conversion":          {begun("", 3), homeless, opensUnfinished, opensUnfinished},
		"an old claim":                       {old(jobIssuerID, 3), unconverted, toConvert, toConvert},
		"an old claim of another issuer":     {old(otherID, 3), missing, fails(engine.ErrNoCounter), toConvert},
		"an old numbered claim":              {old(engine.NumberedIssuer(), 3), missing, numbered, numbered},
		"an unconverted scope that was left": {old(jobIssuerID, math.MaxInt64), missing, opensLeft, opensLeft},
		"a damaged fence":                    {damaged, missing, fails(engine.ErrBrokenFence), fails(engine.ErrBrokenFence)},
		"an overwritten fence":               {overwritten, missing, fails(engine.ErrChangedFence), fails(engine.ErrChangedFence)},
	} {
		t.Run(name, func(t *testing.T) {
			for creates, want := range map[bool]openingResult{false: c.want, true: c.wantOfCreator} {
				withoutWorkers(t, func(e *workersFixture) {
					c.fence(e)
					table := e.scriptTable(creates)
					e.table.Counter.Home, e.table.Counter.Shared, table.counterErr = c.counter.home, c.counter.shared, c.counter.err
					e.opensWith(table, "many", want, "many", memHome)
					e.deeplyEqual(table.locates, 0)
				})
			}
		})
	}
}

func TestOpeningByURLFindsTheOwnerOfThePrefix(t *testing.T) {
	shared := func(e *workersFixture, scope, prefix string) {
		e.is(errorOf(e.guard(nil).MakeWorkers(e.Context(), scope, sharingFolders(prefix))), nil)
	}
	left := func(scope, prefix string) func(*workersFixture) {
		return func(e *workersFixture) {
			shared(e, scope, prefix)
			e.leave(scope)
		}
	}
	noScope := openingResult{err: engine.ErrIssuerRefuses, says: workersURL + ": it is not a scope yet"}
	broken, denied := openingResult{err: engine.ErrBrokenFence}, openingResult{err: engine.ErrDenied}
	overlaps := openingResult{err: engine.ErrScopeMismatch, says: workersURL + ": it overlaps s3://mem/out/a/"}

	for name, c := range map[string]struct {
		arrange             func(*workersFixture)
		want, wantOfCreator openingResult
	}{
		"nobody":                      {func(*workersFixture) {}, noScope, opensOnceMade},
		"its scope":                   {func(e *workersFixture) { shared(e, workersScope, "out/") }, opensAsItIs, opensAsItIs},
		"its unfinished scope":        {func(e *workersFixture) { e.makeWithoutFloor(workersScope, "out/", 0) }, opensUnfinished, opensOnceMade},
		"a scope that was left":       {left(workersScope, "out/"), opensLeft, opensLeft},
		"a named one that was left":   {left("many", "out/"), opensLeft, opensLeft},
		"a nested one that was left":  {left("many", "out/a/"), noScope, opensOnceMade},
		"a nested one":                {func(e *workersFixture) { shared(e, "many", "out/a/") }, overlaps, overlaps},
		"a damaged fence":             {func(e *workersFixture) { e.plantDamagedScope(workersScope) }, broken, broken},
		"fences that can't be listed": {func(e *workersFixture) { e.denyUnder("list", allFences) }, denied, denied},
		"a fence that can't be read":  {func(e *workersFixture) { e.next("read", failing(engine.ErrDenied)) }, denied, denied},
		"a successor that is listed first": {func(e *workersFixture) {
			left("old", "out/")(e)
			shared(e, "new", "out/")
		}, opensAsItIs, opensAsItIs},
		"the successor of a left one": {func(e *workersFixture) {
			left(workersScope, "out/")(e)
			shared(e, scopename.Nth(workersURL, 2), "out/")
		}, opensAsItIs, opensAsItIs},
	} {
		t.Run(name, func(t *testing.T) {
			for creates, want := range map[bool]openingResult{false: c.want, true: c.wantOfCreator} {
				withoutWorkers(t, func(e *workersFixture) {
					c.arrange(e)
					e.opensWith(e.scriptTable(creates), workersURL, want, workersScope, workersURL)
				})
			}
		})
	}
}

func TestFailedCreationAtFirstUseIsReported(t *testing.T) {
	withoutWorkers(t, func(e *workersFixture) {
		table := e.scriptTable(true)
		table.createErr = errNoAnswer
		for _, scope := range []string{"many", workersURL} {
			e.opensWith(table, scope, openingResult{err: errNoAnswer})
		}
	})
}

func TestOpeningReadsAFenceOnce(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.plantScope("job", 1, "job/")
		reads := func(g *engine.Guard, scope string, want error) int {
			return len(e.sortedRequests("", func() { e.is(errorOf(g.OpenShared(e.Context(), e.table, scope)), want) }))
		}
		e.deeplyEqual([]int{reads(e.g, workersURL, nil), reads(e.g, workersURL, nil), reads(e.g, workersScope, nil)}, []int{1, 0, 0})
		e.deeplyEqual([]int{reads(e.g, "job", engine.ErrScopeMismatch), reads(e.g, "job", engine.ErrScopeMismatch)}, []int{1, 0})
		e.makeWithoutFloor("many", "many/", 0)
		e.deeplyEqual(reads(e.g, "many", engine.ErrIssuerRefuses), 1)
		e.deeplyEqual(reads(e.g, "a job", engine.ErrInvalid), 0)
		e.deeplyEqual(reads(e.g, scopename.Of(farHome+"out/"), engine.ErrScopeMismatch), 0)

		// The fence of a URL scope is never under a root.
		rooted := e.guard(&engine.Options{Root: "team/"})
		e.deeplyEqual(e.sortedRequests("team/"+workersFenceKey, func() { reads(rooted, workersURL, engine.ErrScopeMismatch) }), []string(nil))
	})
}

// The name of a URL scope says where its fence is, so its counter is not asked.
func TestOpeningByTheNameOfAURLScope(t *testing.T) {
	withoutWorkers(t, func(e *workersFixture) {
		table := e.scriptTable(true)
		e.opensWith(table, workersScope, openingResult{err: engine.ErrFenceLost})
		e.makeWithoutFloor(workersScope, "out/", 0)
		e.opensWith(table, workersScope, opensUnfinished)
		e.deeplyEqual(e.table.CounterReads, 0)
	})
}

func TestURLScopeUsesTheCounterThatItsTableLocates(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		table := e.scriptTable(false)
		table.locateErr = errNoAnswer
		e.opensWith(table, workersURL, openingResult{err: errNoAnswer})

		located := engine.NewMemTable(jobIssuerID)
		located.Counter.Number = 6
		table.located, table.locateErr = located, nil
		for _, want := range []int64{7, 8} {
			tok, err := e.issue(workersURL)
			e.deeplyEqual([]any{tok, err}, []any{e.token(want), nil})
		}
		e.deeplyEqual(table.locates, 2)
		e.is(e.write(8, "A"), nil)
		item, _ := located.Stored(outputItem)
		e.deeplyEqual(len(item) > 0, true)
	})
}

func TestURLScopeWithoutACounterLocatesNone(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		table := e.scriptTable(false)
		e.is(errorOf(e.g.OpenShared(e.Context(), neverAsked{}, workersURL)), engine.ErrUnsupported)
		e.is(errorOf(e.guard(nil).MakeNumbered(e.Context(), scopeOfFolder("site/"), memHome+"site/")), nil)
		e.opensWith(table, memHome+"site", openingResult{err: engine.ErrScopeMismatch, says: memHome + "site/: it is a job's scope"})
		e.is(e.end(), nil)
		e.opensWith(table, workersScope, opensLeft)
		e.deeplyEqual(table.locates, 0)
	})
}

func TestScopeIsOpenedAgainForAnotherIssuer(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		type uncomparable struct {
			*engine.MemTable
			_ []int
		}
		last := e.openShared(workersURL)
		for _, iss := range []engine.Issuer{engine.NewMemTable(jobIssuerID), uncomparable{MemTable: e.table}, uncomparable{MemTable: e.table}} {
			s, err := e.g.OpenShared(e.Context(), iss, workersURL)
			e.deeplyEqual([]any{s == last, err}, []any{false, nil})
			last = s
		}
	})
}

// Another issuer would not help.
func TestScopeOfAJobIsRefusedAsSuchWithAnyIssuer(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.is(errorOf(e.guard(nil).OpenShared(e.Context(), neverAsked{}, "job")), engine.ErrScopeMismatch)
	})
}

func TestJoinWorkersSendsNoRequest(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		f, g := e.storedFence(), e.guard(nil)
		e.deeplyEqual(e.sortedRequests("", func() {
			s, err := g.JoinWorkers(e.table, f)
			e.is(err, nil)
			e.deeplyEqual([]any{s.Name(), s.Fence()}, []any{workersScope, f})
			opened, err := g.OpenShared(e.Context(), e.table, workersScope)
			e.deeplyEqual([]any{opened == s, err}, []any{true, nil})
		}), []string(nil))
		e.is(errorOf(e.writeWith(e.Context(), g, 1, "A", engine.PutOptions{})), nil)
	})
}

func TestJoinWorkersRefusesAJobAndAnotherRoot(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.plantScope("job", 1, "job/")
		e.says(errorOf(e.g.JoinWorkers(e.table, e.fence())), "it is a job's scope")
		e.says(errorOf(e.guard(&engine.Options{Root: "team/"}).JoinWorkers(e.table, e.storedFence())), "not the root of scope")
	})
}

func TestPassedTokenOpensOnlyASharedScope(t *testing.T) {
	withoutWorkers(t, func(e *workersFixture) {
		opens := func(g *engine.Guard, scope string) error { return errorOf(g.SharedScope(e.Context(), scope)) }
		e.says(opens(e.guard(nil), "job"), "set Options.Issuer")
		unreachable := func(context.Context, string) (engine.Issuer, error) { return nil, errNoAnswer }
		e.is(opens(e.guard(&engine.Options{Issuer: unreachable}), "job"), errNoAnswer)
		e.is(opens(e.g, "job"), engine.ErrUnconverted)

		e.table.Counter.Home, e.table.Counter.Shared = teamRootURL, false
		e.is(opens(e.g, "job"), engine.ErrMalformedToken)
		e.plantScope("job", 1, "job/")
		e.is(opens(e.g, "job"), engine.ErrMalformedToken)
		e.leave("job")
		e.says(opens(e.worker(engine.Options{}), "job"), "was left")

		e.makeWithoutFloor(workersScope, "out/", 0)
		e.says(opens(e.g, workersScope), "is not complete")
	})
}

// The scope may have moved to another table, which only Options.Issuer can find.
func TestPassedTokenOpensAScopeAgainAfterARefusal(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		for g, reopens := range map[*engine.Guard]bool{e.g: true, e.guard(nil): false} {
			first, err := g.OpenShared(e.Context(), e.table, workersScope)
			e.is(err, nil)
			isFirst := func() bool {
				s, err := g.SharedScope(e.Context(), workersScope)
				e.is(err, nil)
				return s == first
			}
			e.deeplyEqual(isFirst(), true)
			e.table.Refusal = engine.ErrIssuerRefuses
			e.is(errorOf(first.Issue(e.Context())), engine.ErrIssuerRefuses)
			e.deeplyEqual(isFirst(), !reopens)
		}
	})
}

func TestConcurrentWritesOpenTheirScopeOnce(t *testing.T) {
	withWorkers(t, func(e *workersFixture) {
		e.next("read", arrivingAfter(time.Second))
		var errs [3]error
		var writes sync.WaitGroup
		for i := range errs {
			writes.Go(func() { _, errs[i] = e.g.SharedScope(e.Context(), workersScope) })
		}
		writes.Wait()
		e.is(errors.Join(errs[:]...), nil)
		e.sentOf("read", 1)
	})
}
