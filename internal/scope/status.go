package scope

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
)

// StatusOptions select the scopes of [Admin.Status].
type StatusOptions struct {
	// URL is a location in the bucket whose root holds the fences. Status compares the
	// [engine.Guard.Traces] under URL with the fences. If URL is a prefix other than the root, Status omits
	// the scopes that are known to own nothing that overlaps it. It then also omits the intact unconverted
	// scopes that have no trace there. It always omits the scopes of other buckets, and foreign scopes if it can read the traces.
	// It may omit a scope of which only a table has a record, if another scope was found under URL.
	// Default: the fences are read from the roots that the scopes' counters record or their URLs name.
	URL string
	// Scope selects one scope, which needs no permission to list. Default: all scopes that have a fence
	// or a counter.
	Scope string
	// ForAlert says that the scopes go to an [Alert]. It also selects the scopes that own a part of URL, but have
	// neither their fence under the root nor their counter at the issuer. It is an error if one can't be read.
	ForAlert bool
}

// A ScopeStatus is the state of one scope.
type ScopeStatus struct {
	Scope string
	// Counter is nil if there is none, or if it can't be read.
	Counter *issuer.Counter
	// IssuerName says where the counter is stored.
	IssuerName string
	// Fence has no URL if there was no root to look under. If the scope was left and has lost its fence
	// since, Fence.Claim comes from its list of owners.
	Fence engine.ScopeState
	// Lease is zero if the scope was never leased.
	Lease issuer.LeaseRecord
	// HeartbeatStopped reports whether the lease was [Stopped] when it was read, or had been released for that reason.
	HeartbeatStopped bool
	// History has the most recent owners that claimed the scope, and the results of its runs.
	engine.History
	// Problems lists anything that blocks the scope's writers or would admit a second owner, and any read
	// errors.
	Problems []error
	// Foreign reports that the scope has no fence under the root, and that the caller may not read the
	// rest of its state. This does not count as a problem, since several teams may share an issuer.
	Foreign bool

	inside     string // a URL that may be in the scope
	signposted bool   // the root has only a signpost, and the counter has not led to a fence
}

// ForWorkers reports whether the scope's fence, or else its counter, shows that it is shared.
func (st *ScopeStatus) ForWorkers() bool {
	if f := st.Fence.Exclusive; f != nil {
		return f.Workers
	}
	_, ofURL := scopename.Bucket(st.Scope)
	return st.Counter != nil && (st.Counter.Shared || (ofURL && st.Counter.Home == ""))
}

// URL returns a URL that selects the scope without a root. If none is known, it returns the scope's name.
func (st *ScopeStatus) URL() string {
	if f := st.Fence.Exclusive; f != nil {
		if i := slices.IndexFunc(f.Owns, func(owned string) bool { return scopename.Top(owned) == f.Home() }); i >= 0 {
			return f.Owns[i]
		}
	}
	url, _ := scopename.URL(st.Scope, st.inside)
	return cmp.Or(url, st.Scope)
}

// ErrUnlisted means that the fences or the counters could not be listed.
var ErrUnlisted = errors.New("scopes may be missing")

// Status yields the state of each scope: first those with a fence, in the order of the fences' keys,
// then those that only have a counter, then those that have lost both. [engine.ProfileScope] is left out
// unless it has a problem or is selected. Status changes nothing, and keeps in memory only the names and
// prefixes of all scopes and the state of at most 1,024 at a time.
//
// A yielded error concerns the whole site: a store that has not passed the store test, [ErrUnlisted],
// or a selected scope that does not exist ([engine.ErrNotFound]). Status continues with what it can
// still read.
func (s Admin) Status(ctx context.Context, o StatusOptions) iter.Seq2[ScopeStatus, error] {
	return func(yield func(ScopeStatus, error) bool) {
		in := &inspection{
			Admin: s, StatusOptions: o, homes: make(map[string]home), buckets: make(map[string]engine.Store),
			traces: make(map[string]traces), copied: make(map[string]bool), newest: make(generations), index: engine.NewFenceIndex(),
			searches: make(chan struct{}, maxSearches),
		}
		if err := in.begin(ctx); err != nil {
			yield(ScopeStatus{}, err)
			return
		}
		if in.unproven != nil && !yield(ScopeStatus{}, in.unproven) {
			return
		}
		if o.Scope != "" {
			yield(in.one(ctx))
			return
		}
		in.all(ctx, yield)
	}
}

// An inspection is one call of Status.
type inspection struct {
	Admin
	StatusOptions
	root     *engine.Guard // nil without a URL
	unproven error
	folder   string
	traces   map[string]traces
	sampled  bool            // the traces were read without an error
	copied   map[string]bool // the scopes whose traces are copies
	covered  coverage
	newest   generations
	index    *engine.FenceIndex
	searches chan struct{} // a semaphore for the checks that may search for overlapping scopes

	mu      sync.Mutex
	homes   map[string]home
	buckets map[string]engine.Store
}

// maxSearches limits the concurrent searches for overlapping scopes, because each sends concurrent requests of its own.
const maxSearches = 16

// traces holds one scope's list of owners and its highest-numbered object. Either may be nil.
type traces struct{ owners, highest *engine.Trace }

// A home is a root that has fences.
type home struct {
	store    engine.Store
	prefix   string
	unproven error // why the store is not accepted for scopes
}

// reader returns a Guard for one scope, since a Guard remembers every fence that it has read. Its
// dry runs accept any store, because h.unproven has the verdict of the writers' own Guard.
func (in *inspection) reader(h home) *engine.Guard {
	accept := func(context.Context) (engine.Profile, error) {
		return engine.Profile{Pass: true, LimitedWrites: true}, nil
	}
	return engine.New(h.store, &engine.Options{Root: h.prefix, OpenBucket: in.bucket, FenceIndex: in.index, Profile: accept})
}

// bucket opens the bucket whose URL is top, and caches it.
func (in *inspection) bucket(ctx context.Context, top string) (engine.Store, error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if store, ok := in.buckets[top]; ok {
		return store, nil
	}
	store, err := in.store(ctx, top)
	if err == nil {
		in.buckets[top] = store
	}
	return store, err
}

func (in *inspection) begin(ctx context.Context) (err error) {
	if in.Scope != "" {
		err = engine.CheckScope(in.Scope)
	}
	if err != nil || in.URL == "" {
		return err
	}
	g, _, err := in.open(ctx, in.URL, "")
	if err != nil {
		return err
	}
	in.root = indexed(g, in.index)
	in.folder = strings.TrimSuffix(in.URL, "/") + "/"
	var checking sync.WaitGroup
	defer checking.Wait()
	checking.Go(func() { in.unproven = in.checkStore(ctx) })
	// Read the traces before the fences, so that an intact fence cannot be below them. Errors are
	// ignored: the role need not have access to the data, and other errors recur when the fences are
	// read. With the index, the search would read every named scope's fence instead of only listing it.
	in.sampled = true
	for t, err := range g.Traces(ctx, in.folder) {
		in.sampled = in.sampled && err == nil
		if err != nil || t == nil || engine.ParentScope(t.Scope) != "" || IsCopy(t) {
			continue
		}
		in.newest.note(t.Scope)
		of := in.traces[t.Scope]
		if engine.IsOwn(t.URL) {
			of.owners = t
		} else if of.highest == nil || t.Number > of.highest.Number {
			of.highest = t
		}
		in.traces[t.Scope] = of
	}
	return nil
}

func (in *inspection) one(ctx context.Context) (ScopeStatus, error) {
	st, missing := in.inspect(ctx, in.locate(ctx, in.Scope), true)
	if missing && st.Fence.Issuer == (engine.IssuerID{}) && st.Fence.Claim == nil && len(st.Problems) == 0 {
		var lacks []string
		if _, ofURL := scopename.Bucket(in.Scope); in.Issuer != nil && !ofURL {
			lacks = append(lacks, "no counter in "+in.IssuerName+in.inRegion())
		}
		if in.root != nil {
			lacks = append(lacks, "no fence under "+in.root.Home())
		}
		return ScopeStatus{}, fmt.Errorf("scope %s: %w: it has %s", in.Scope, engine.ErrNotFound, strings.Join(lacks, " and "))
	}
	return st, nil
}

func (in *inspection) rootURL() string {
	if in.root == nil {
		return ""
	}
	return in.root.Home()
}

func (in *inspection) all(ctx context.Context, yield func(ScopeStatus, error) bool) {
	seen := make(map[string]bool)
	shown := make(map[string]bool) // by the URL of the fence
	signposted := make(map[string]bool)
	listed := in.root != nil
	each := func(scopes iter.Seq2[string, error], do inspector) bool {
		var fresh []string
		var unlisted error
		for scope, err := range scopes {
			if err != nil {
				listed = false
				unlisted = fmt.Errorf("%w: %w", ErrUnlisted, err)
				break
			}
			if !seen[scope] && in.wanted(scope) {
				fresh = append(fresh, scope)
			}
			seen[scope] = true
			in.newest.note(scope)
		}
		for st, err := range in.inOrder(ctx, fresh, do) {
			if st.signposted { // it is found by its counter, like any scope whose fence is elsewhere
				signposted[st.Scope] = true
				delete(seen, st.Scope)
				continue
			}
			in.noteCopies(st.Fence.Exclusive)
			if in.elsewhere(st.Fence.Exclusive) || (in.newest.superseded(st.Scope) && st.Fence.Exclusive == nil) {
				continue
			}
			if f := st.Fence.Exclusive; f != nil {
				shown[f.URL] = true
			}
			if err == nil && in.unrelated(st) {
				continue
			}
			in.covered.note(st, in.folder)
			if (err != nil || st.Scope != "") && (!yield(st, err) || err != nil) {
				return false
			}
		}
		return (unlisted == nil || yield(ScopeStatus{}, unlisted)) && ctx.Err() == nil
	}
	var roots []*engine.Guard
	if in.root != nil {
		roots = append(roots, in.root)
		if !each(in.root.Scopes(ctx, "scopes"), func(ctx context.Context, l located) ScopeStatus {
			st, _ := in.inspect(ctx, l, false)
			st.signposted = st.Fence.Issuer == engine.IssuerID{} && in.root.HasSignpost(ctx, l.scope)
			return st
		}) {
			return
		}
	}
	fencesListed := listed
	fenced := len(seen) > 0
	byCounter := func(ctx context.Context, l located) ScopeStatus {
		st, _ := in.inspect(ctx, l, false)
		if l.scope == engine.ProfileScope && len(st.Problems) == 0 {
			return ScopeStatus{}
		}
		mine := in.traces[l.scope] != traces{} || (st.Counter != nil && st.Counter.Home == in.rootURL())
		if fencesListed && !mine && len(st.Problems) > 0 && onlyDenials(st.Problems) {
			st.Problems = nil
			st.Foreign = true
		}
		return st
	}
	if !each(urlCounters(ctx, roots), byCounter) || !each(in.namedCounters(ctx, seen), byCounter) || !each(in.listedCounters(ctx), byCounter) {
		return
	}
	if in.root == nil {
		each(issuer.URLScopes(ctx, in.Issuer), in.inspectItem)
		return
	}
	// A fence record of any other scope shows that its fence and counter were lost, unless the fence is
	// under another root.
	delete(seen, engine.ProfileScope)
	wiped := listed && len(seen) == 0
	for scope, t := range in.traces {
		seen[scope] = seen[scope] || signposted[scope] || in.copied[scope] || in.fencedElsewhere(ctx, t)
	}
	more := each(func(yield func(string, error) bool) {
		for _, scope := range slices.Sorted(maps.Keys(in.traces)) {
			if !yield(scope, nil) {
				return
			}
		}
	}, func(ctx context.Context, l located) ScopeStatus {
		if st, _ := in.inspect(ctx, l, wiped || in.seemsConverted(ctx, in.traces[l.scope].highest, fenced)); len(st.Problems) > 0 {
			return st
		}
		return ScopeStatus{}
	})
	if more && in.ForAlert {
		in.underOtherRoots(ctx, shown, yield)
	}
}

// fencedElsewhere reports whether the traces are those of a scope under another root.
func (in *inspection) fencedElsewhere(ctx context.Context, of traces) bool {
	t := of.highest
	if of.owners != nil || t == nil {
		return false
	}
	parent, _, _ := strings.CutLast(t.URL, "/")
	for f, err := range in.root.Overlapping(ctx, parent+"/") {
		if err == nil && f.Scope == t.Scope && f.Issuer == t.Issuer {
			return true
		}
	}
	return false
}

// wanted reports false for a URL scope that is unrelated to the selected prefix.
func (in *inspection) wanted(scope string) bool {
	if _, ofURL := scopename.Bucket(scope); !ofURL || in.root == nil {
		return true
	}
	scope = strings.Replace(scope, scopename.Later, scopename.Reserved, 1)
	parent, _, _ := strings.CutLast(scope, "/")
	return strings.HasPrefix(scope, scopename.Head(in.folder)) || strings.HasPrefix(scopename.Head(in.folder), parent+"/") ||
		in.folder == in.root.Store().URL("")
}

// selectsAll reports whether the selected URL is that of the whole bucket or of the root.
func (in *inspection) selectsAll() bool {
	return in.folder == in.root.Store().URL("") || in.folder == in.root.Home()
}

// elsewhere reports whether the fence f, which may be nil, shows that its scope has nothing to do with the selected
// URL. The URL of the whole bucket or of the root selects all scopes that have their fence or a prefix in the bucket.
func (in *inspection) elsewhere(f *engine.ExclusiveScope) bool {
	if f == nil || in.root == nil {
		return false
	}
	selected := in.folder
	if in.selectsAll() {
		top := in.root.Store().URL("")
		if strings.HasPrefix(f.URL, top) || strings.HasPrefix(f.URL, in.root.Home()) {
			return false
		}
		selected = top
	}
	return !slices.ContainsFunc(f.Owns, func(owned string) bool { return scopename.Overlap(owned, selected) })
}

// at opens the root at url, once.
func (in *inspection) at(ctx context.Context, url string) (home, error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if h, ok := in.homes[url]; ok {
		return h, nil
	}
	g, prefix, err := in.open(ctx, url, url)
	if err != nil {
		return home{}, err
	}
	h := home{store: g.Store(), prefix: prefix}
	// Under another root the Guard would read a different profile than the scope's writers.
	if reported := url == in.rootURL() && in.unproven != nil; g.Home() == url && !reported {
		h.unproven = g.CheckStore(ctx, true)
	}
	in.homes[url] = h
	return h, nil
}

// A located is a scope whose issuer was looked up.
type located struct {
	scope string
	// site has the scope's issuer. root is where to look for the fence, unless the counter records a home.
	site       Admin
	root, home string
	// unknown is why the issuer is not known, and unreadable why the counter could not be read.
	unknown, unreadable error
}

// locate finds the issuer of a scope, and the home of its fence.
func (in *inspection) locate(ctx context.Context, scope string) located {
	l := located{scope: scope, site: in.Admin, root: in.rootURL()}
	bucket, ofURL := scopename.Bucket(scope)
	if ofURL {
		l.root = "s3://" + bucket + "/"
	}
	if l.root != "" && (ofURL || in.DefaultIssuer) {
		h, err := in.at(ctx, l.root)
		if err == nil {
			l.site, err = in.beside(ctx, scope, in.reader(h), l.root)
			err = unlessDenied(err) // a role that uses the table needs no access to the counters in the bucket
		}
		if l.unknown = err; err != nil {
			return l
		}
	}
	l.home, l.unreadable = l.site.follow(ctx, scope)
	return l
}

// inspect reads one scope. missing reports that it has no counter. If expected is set, a fence record
// of a scope that has neither fence nor counter shows that both were lost.
func (in *inspection) inspect(ctx context.Context, l located, expected bool) (st ScopeStatus, missing bool) {
	scope := l.scope
	st.Scope = scope
	st.inside = in.URL
	if t := in.traces[scope].highest; t != nil {
		st.inside = t.URL
	}
	if l.unknown != nil {
		st.note(l.unknown)
		return st, false
	}
	s := l.site
	root := l.root
	home := l.home
	unreadable := l.unreadable
	_, ofURL := scopename.Bucket(scope)
	st.IssuerName = s.IssuerName
	// The fence is read first: a counter that is read later can't be below it, unless the counter was
	// rolled back.
	used := in.readFence(ctx, &st, home, cmp.Or(home, root))
	if missing = st.Fence.Issuer.Numbered() || s.Issuer == nil; !missing && unreadable == nil {
		missing, unreadable = s.readCounter(ctx, &st, used)
	}
	t := in.traces[scope]
	switch last := cmp.Or(t.owners, t.highest); {
	case engine.IsLeft(st.Fence.Claim): // it needs neither its counter nor the store
		st.Problems = nil
	case st.Fence.Issuer.Numbered():
	case unreadable != nil:
		st.note(unreadable)
	case missing && st.Fence.Issuer != engine.IssuerID{} && s.Issuer != nil:
		st.note(s.refuse(scope, "it has a fence, but no counter"+s.inRegion(), engine.CureOtherIssuer, engine.CureReconcileGone))
	case missing && st.Fence.Issuer == engine.IssuerID{} && len(st.Problems) == 0 && last != nil:
		if (expected && (s.Issuer != nil || s.DefaultIssuer)) || ofURL || t.owners != nil || last.Issuer.Numbered() {
			st.note(lost(last, t, root))
		}
	case len(st.Problems) == 0 && st.Counter != nil && t.highest != nil && behind(st.Counter.Issuer, st.Counter.Number, &t.highest.Record):
		detail := fmt.Sprintf("the counter was rolled back: it is at %d, but %s holds %s", st.Counter.Number, t.highest.URL, t.highest.Label())
		st.note(s.refuse(scope, detail, engine.CureReconcile))
	case len(st.Problems) == 0 && st.Counter != nil && st.Counter.Shared && st.Counter.Home == "" && st.Fence.Exclusive == nil:
		st.note(st.unfinishedShared(in.folder))
	case last == nil && st.Counter != nil && st.Counter.Number == 0:
		st.unfinished(ofURL, in.folder)
	}
	in.noteUnconverted(&st)
	in.excuseIfLeft(ctx, &st, cmp.Or(home, root))
	in.checkSigns(ctx, &st)
	in.checkSplit(ctx, &st, s.IssuerName)
	return st, missing
}

// lost returns the problem of a scope that has only traces, of which last has the highest number.
func lost(last *engine.Trace, all traces, root string) error {
	cure := engine.Cure{Kind: engine.CureRebuildFence, Scope: last.Scope, Root: root, Issuer: last.Issuer, Fence: last.Fence()}
	url, ofURL := scopename.URL(last.Scope, cmp.Or(all.highest, last).URL)
	if ofURL {
		cure.Scope = url
	}
	cures := []engine.Cure{cure}
	if !ofURL && !last.Issuer.Numbered() {
		cure.Kind = engine.CureReconcileGone
		cures = []engine.Cure{{Kind: engine.CureOtherIssuer}, cure}
	}
	detail := "it has neither a fence nor a counter here, but it was in use, as " + last.URL + " shows"
	if !ofURL && all.owners == nil {
		detail += "; if its fence is under another root, it may have lost its sign, so pass that root; " +
			"if that object is a copy, delete it, or adopt it with --from-issuer " + last.Issuer.String()
	}
	return &engine.Refusal{Reason: engine.ErrFenceLost, URL: "scope " + cure.Scope, Cures: cures, Detail: detail}
}

// unfinished adjusts the problem reported for the missing fence of a scope that has never issued a
// number. The scope's creation may have been interrupted, or have lost a race for its prefix. The next
// use of a URL finishes creating a URL scope, so no problem is reported for one, unless it is shared.
// near is the URL that was selected.
func (st *ScopeStatus) unfinished(ofURL bool, near string) {
	i := slices.IndexFunc(st.Problems, func(err error) bool { return errors.Is(err, engine.ErrFenceLost) })
	switch {
	case i < 0, st.Counter.Shared && st.Counter.Home != "": // such a counter gets its home after the fence is written
	case st.ForWorkers():
		st.Problems[i] = st.unfinishedShared(near)
	case ofURL:
		st.Problems = slices.Delete(st.Problems, i, i+1)
	default:
		st.Problems[i] = &engine.Refusal{
			Reason: engine.ErrFenceLost, URL: st.Fence.URL, Cures: []engine.Cure{{Kind: engine.CureMakeExclusive, Scope: st.Scope}},
			Detail: "scope " + st.Scope + " has no fence, and its counter has issued no number, as after an init that did not finish; " +
				"if another scope now owns its prefix, finish creating it with another prefix",
		}
	}
}

// unfinishedShared returns the problem of a shared scope whose init has not written its fence.
func (st *ScopeStatus) unfinishedShared(near string) error {
	if _, ofURL := scopename.Bucket(st.Scope); !ofURL {
		return unfinishedNamed(st.Scope, "PREFIX...")
	}
	url, _ := scopename.URL(st.Scope, near)
	return unfinishedWorkers(cmp.Or(url, st.Scope))
}

func (st *ScopeStatus) note(err error) {
	if err != nil {
		st.Problems = append(st.Problems, err)
	}
}

// readFence returns the highest number that is known to be in use, nil if none is.
func (in *inspection) readFence(ctx context.Context, st *ScopeStatus, home, url string) *engine.Record {
	if url == "" {
		return nil
	}
	h, err := in.at(ctx, url)
	if err != nil {
		st.note(err)
		return nil
	}
	g := in.reader(h)
	if st.Scope == engine.ProfileScope { // it is never claimed
		info, _ := g.Stat(ctx, engine.RootKey(h.prefix, "profile.json"))
		return info.Record
	}
	switch st.Fence, err = g.ScopeState(ctx, home, st.Scope); {
	case errors.Is(err, engine.ErrSignpost) && in.Scope == "": // it only shows that this root has no fence
		return nil
	case err != nil:
		st.note(err)
		return nil
	}
	if st.Fence.Exclusive != nil {
		st.note(h.unproven)
		st.note(in.checkExclusive(ctx, g, st.Fence.Exclusive))
	}
	return in.readOwners(ctx, st, h, home)
}

// checkExclusive returns the error that the next owner would get, given an intact fence.
func (in *inspection) checkExclusive(ctx context.Context, g *engine.Guard, f *engine.ExclusiveScope) error {
	if f.Workers { // objects are above its floor, and nobody claims it
		if f.Number == 0 {
			return unfinished(f)
		}
		return nil
	}
	if t := in.traces[f.Scope].highest; t != nil && t.Issuer == f.Issuer && t.Number > f.Number && f.Covers(t.URL) {
		r := &engine.Refusal{
			Reason: engine.ErrFenceLost, URL: t.URL, Held: &t.Record,
			Detail: "that is above the scope's fence; if the object was copied from elsewhere, delete it with another tool; " +
				"otherwise an older fence was restored, and must be rebuilt",
		}
		if !f.Issuer.Numbered() || g.OwnerOf(ctx, "", t.Record) != nil { // as for a writer
			r.Cures = []engine.Cure{{Kind: engine.CureRebuildFence, Scope: f.Scope, Root: g.Home(), Issuer: f.Issuer, Fence: t.Fence()}}
		}
		return r
	}
	if engine.IsLeft(f.Claim()) {
		return nil
	}
	next, err := engine.NewToken(f.Issuer, f.Scope, f.Number+1)
	if err == nil {
		next, err = next.Exclusive(g.Home())
	}
	if err == nil {
		in.searches <- struct{}{}
		_, err = g.Claim(ctx, next, &engine.ClaimOptions{DryRun: true}) // the first claim checks for overlaps
		<-in.searches
	}
	if errors.Is(err, engine.ErrStale) { // a newer owner has claimed the scope since f was read
		return nil
	}
	return err
}

// readCounter reads the counter and the lease, and compares them with the fence.
func (s Admin) readCounter(ctx context.Context, st *ScopeStatus, used *engine.Record) (missing bool, err error) {
	plan, err := peekCounter(ctx, s.Issuer, st.Scope)
	if err != nil || plan.Before == nil {
		return err == nil, err
	}
	c := plan.Before
	fence := st.Fence
	st.Counter = c
	if st.ForWorkers() && used != nil && used.Number == 1 { // the first floor is set before any number is issued
		used = nil
	}
	_, ofURL := scopename.Bucket(st.Scope)
	switch f := fence.Exclusive; {
	case c.Issuer == engine.IssuerID{}:
		return false, s.refuse(st.Scope, "the counter's issuer id is damaged", engine.CureReconcile)
	case fence.Issuer != engine.IssuerID{} && fence.Issuer != c.Issuer:
		st.note(s.otherCounter(st.Scope, c.Issuer, fence.Issuer))
	case behind(c.Issuer, c.Number, used):
		st.note(issuer.Behind(s.IssuerName, c.Number, *used))
	case plan.Moved:
		st.note(s.refuse(st.Scope, "the counter was restored or copied from somewhere else, so it may have been rolled back", engine.CureReconcile))
	case f != nil && f.Workers && f.Number > 0 && !ofURL && c.Home == "":
		st.note(s.refuse(st.Scope, "its fence is complete, but its counter is from before the scope was created or converted", engine.CureReconcile))
	case f != nil && c.Home != "" && f.Workers != c.Shared:
		st.note(s.refuse(st.Scope, "its fence is "+f.Kind()+", but its counter is of the other kind: leave the scope, and create a new one"))
	case f != nil && !f.Workers && c.Home == "":
		st.note(s.refuse(st.Scope, "its fence is exclusive, but its counter is not: "+
			"the conversion was interrupted, or the counter is from before it", engine.CureReconcile))
	}
	st.Lease, err = s.Issuer.Lease(ctx, st.Scope)
	st.HeartbeatStopped = Stopped(st.Lease) || st.Lease.Abandoned // any lease seems stopped if the caller checks it much later
	return false, err
}

// onlyDenials reports whether each of errs is a denial by the store or by DynamoDB.
func onlyDenials(errs []error) bool {
	return !slices.ContainsFunc(errs, func(err error) bool { return !errors.Is(err, engine.ErrDenied) && !sdkerr.IsTableDenial(err) })
}
