package scope

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/store/pointer"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// IsURL reports whether s is meant as a URL. A scope's name has no colon.
func IsURL(s string) bool { return strings.Contains(s, "://") }

// Bucket returns the bucket of a URL scope. Its fence, and its counter or the pointer to it, are at the top
// level of that bucket, whatever root and issuer are configured.
func Bucket(name string) (bucket string, ok bool) { return scopename.Bucket(name) }

// Counter returns the issuer of the URL scopes in the bucket of store.
func Counter(store engine.Store) *issuer.S3 { return issuer.NewS3(store, "") }

func invalid(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{engine.ErrInvalid}, args...)...)
}

// Folder checks the URL of a prefix that a scope is to own, and returns it with a trailing slash.
func Folder(url string) (string, error) {
	_, prefix, _ := s3text.ParseURL(url) // withSlash reports the error
	switch {
	case strings.Contains(prefix, "*"):
		return "", invalid("%q: a prefix has no wildcards, so leave them out, "+
			"unless the job writes a table's partitions, which each need their own scope: see docs/partitions.md", url)
	case strings.ContainsFunc(prefix, unicode.IsControl): // such as a carriage return from a Windows file
		return "", invalid("%+q has an invisible character: type it again", url)
	case len(s3text.Folder(prefix)) > engine.MaxKey:
		return "", invalid("the prefix is %d bytes long with its slash, and S3 allows %d: shorten it", len(s3text.Folder(prefix)), engine.MaxKey)
	}
	return withSlash(url)
}

// withSlash is [Folder] for a URL whose characters are all literal.
func withSlash(url string) (string, error) {
	bucket, prefix, err := s3text.ParseURL(url)
	if err != nil {
		return "", invalid("%w", err)
	}
	return "s3://" + bucket + "/" + s3text.Folder(prefix), nil
}

// Folders is [Folder] for several URLs.
func Folders(urls []string) (folders []string, err error) {
	for _, url := range urls {
		if url, err = Folder(url); err != nil {
			return nil, err
		}
		folders = append(folders, url)
	}
	return folders, nil
}

// A Scope is the scope to which a URL resolves.
type Scope struct {
	// Name is the scope's name, or the name that it would get. URL ends in a slash.
	Name, URL string
	// Home is the root that has the fence, or would have it.
	Home string
	// Fence is nil if there is none, or if it is damaged. It may be that of a scope that was left.
	Fence *engine.ExclusiveScope
	// Created reports whether [Use] has created the scope.
	Created bool
	// Site, unless nil, lets the scope have its counter in a table. [Find] does not set it.
	Site *site.Site

	asked request
	findings
}

// A request has the arguments of [Use] that a first use and the hints depend on.
type request struct {
	numbered bool          // copied from UseOptions.Numbered
	number   engine.Number // copied from UseOptions.Number
	open     opener        // copied from UseOptions.OpenBucket
	file     bool          // copied from UseOptions.File
	onlyFile bool          // copied from UseOptions.OnlyFile

	checkExpiry func(ctx context.Context, root, name string) error // copied from UseOptions.CheckExpiry
}

// findings is what [Find] and [Scope.FindLost] have learned while searching for the scope.
type findings struct {
	overlap *engine.ExclusiveScope // another scope that overlaps this one, which has had no owner
	broken  error                  // why the scope's fence can't be used, if it is damaged
	follows bool                   // a scope that was left has owned a part of the URL
	// generation is the URL's newest generation that has a fence, or 0. FindLost may raise it to a generation
	// whose fence is gone; trace then holds the evidence.
	generation int
	trace      *engine.Trace
	// lostOther is another scope that has lost its fence, and may own a part of the URL.
	lostOther *engine.LostWriter
}

// Find returns the scope under g's root that owns exactly the prefix at url, whatever its name. It changes
// nothing. g must be for the URL's bucket.
//
// Finding a URL scope that has had an owner costs one request, whose response g caches for a claim. If the
// prefix only overlaps an owned prefix, the error is [engine.ErrScopeMismatch].
func Find(ctx context.Context, g *engine.Guard, url string) (s Scope, err error) {
	if s.URL, err = withSlash(url); err != nil {
		return s, err
	}
	if top := g.Store().URL(""); !strings.HasPrefix(s.URL, top) {
		return s, invalid("%s is not in %s", s.URL, top)
	}
	s.Name = scopename.Of(s.URL)
	s.Home = g.Home()
	if !s.mayBeNamedAfterURL(g) {
		err = s.search(ctx, g)
		return s, err
	}
	if err := s.read(ctx, g, 1); err != nil || s.Fence != nil {
		return s, err
	}
	// Without a first generation there is no later one, unless the first one's state was lost.
	if s.generation == 0 {
		if err = s.search(ctx, g); engine.ReasonOf(err) != engine.ErrCorruptRecord {
			return s, err
		}
	}
	if n, _ := s.lastListed(ctx, g, "scopes"); n > 0 { // search reports any listing error
		if err := s.read(ctx, g, n); err != nil {
			return s, err
		}
	}
	if s.broken != nil || (s.Fence != nil && active(s.Fence)) {
		return s, nil //nolint:nilerr // a repair needs the scope, and Use reports the damage
	}
	err = s.search(ctx, g)
	return s, err
}

// read reads the fence of a generation, and switches s to that generation if it is in use or damaged.
func (s *Scope) read(ctx context.Context, g *engine.Guard, generation int) error {
	name := scopename.Nth(s.URL, generation)
	f, err := g.ExclusiveScope(ctx, "", name)
	s.broken = nil
	switch {
	case engine.ReasonOf(err) == engine.ErrCorruptRecord, engine.ReasonOf(err) == engine.ErrFenceLost:
		s.Name = name
		s.Fence = nil
		s.broken = err
	case err != nil || f == nil:
		return err
	case active(f) && slices.Contains(f.Owns, s.URL):
		s.Name = name
		s.Fence = f
	}
	s.generation = generation
	return nil
}

func (s *Scope) mayBeNamedAfterURL(g *engine.Guard) bool {
	return s.Home == g.Store().URL("") && engine.CheckScope(s.Name) == nil
}

// active reports whether f has had an owner, and was not left.
func active(f *engine.ExclusiveScope) bool { return f.Number > 0 && !engine.IsLeft(f.Claim()) }

// search finds the scope among all that overlap its URL. It prefers a scope that has had an owner, then one
// that has not, and then one that was left.
func (s *Scope) search(ctx context.Context, g *engine.Guard) error {
	for f, err := range g.Overlapping(ctx, s.URL) {
		if err != nil {
			return err
		}
		var generation int
		if f.Home() == s.Home {
			generation = scopename.Generation(f.Scope, s.URL)
		}
		left := engine.IsLeft(f.Claim())
		// A scope that was left after it had lost its fence may list a parent of its real prefix.
		exact := (slices.Contains(f.Owns, s.URL) && f.Home() == s.Home) || (left && generation > 0)
		newest := generation > 0 && generation >= s.generation
		s.generation = max(s.generation, generation)
		s.follows = s.follows || left
		switch {
		case exact && active(f):
			s.Name = f.Scope
			s.Fence = f
			s.overlap = nil
			return nil
		case exact && (s.Fence == nil || (engine.IsLeft(s.Fence.Claim()) && (!left || newest))):
			s.Name = f.Scope
			s.Fence = f
		case !left && (s.overlap == nil || !active(s.overlap)): // a refusal names a scope that is in use, if there is one
			s.overlap = f
		}
		if left && !f.Date.After(f.Quiet) && s.overlap == nil {
			s.overlap = f
		}
		// Overlapping yields named scopes first. There may be very many URL scopes, and one leave -r ends
		// them all, so stop at the first.
		if active(f) && (f.Covers(s.URL) || strings.HasPrefix(f.Scope, scopename.Reserved)) {
			break
		}
	}
	if s.Fence == nil && s.overlap != nil {
		return s.overlaps()
	}
	return nil
}

// overlaps returns the refusal for a URL that overlaps s.overlap.
func (s *Scope) overlaps() error {
	theirs := Touching(s.overlap, s.URL)
	var detail string
	switch _, ofURL := Bucket(s.overlap.Scope); {
	case theirs == s.URL && ofURL:
		detail = "it is a scope of its own"
	case theirs == s.URL:
		detail = "it belongs to scope " + s.overlap.Scope
	case ofURL:
		detail = "it overlaps " + theirs + ", which is a scope of its own"
	default:
		detail = "it overlaps " + theirs + ", which " + s.overlap.Kind() + " scope " + s.overlap.Scope + " owns"
	}
	if home := s.overlap.Home(); home != s.Home {
		detail += ", with its state under " + home
	}
	switch {
	case engine.IsLeft(s.overlap.Claim()):
		detail += "; that scope has just ended"
	case s.overlap.Number == 0:
		detail += "; that scope has had no owner, so it may be a mistake"
	}
	return s.pastOverlap(&engine.Refusal{Reason: engine.ErrScopeMismatch, URL: s.URL, Detail: detail})
}

// UseOptions configure [Use].
type UseOptions struct {
	// Numbered creates a new scope as a numbered scope, whose owners supply their own numbers.
	Numbered bool
	// Number, unless it is zero, is the caller's number. Use creates no scope that would refuse it from the start.
	Number engine.Number
	// OpenBucket is the Guard's option of that name. The prefix's previous scope may keep its state in
	// another bucket.
	OpenBucket opener
	// File says that the caller is about to write the object that the URL names without its trailing slash.
	// The scope owns that key too, so it can be the scope of a single file, which may exist already.
	File bool
	// OnlyFile refuses to create the scope of such a file if there are objects below its name.
	OnlyFile bool
	// DryRun runs the checks of a first use, and creates nothing. The Scope then has no Fence.
	DryRun bool
	// RunStoreTest is called before a scope is created on an untested store. The Guard must see the new profile
	// afterwards. If RunStoreTest is nil, such a store is refused with [engine.ErrStoreUnsafe].
	RunStoreTest func(context.Context) error
	// CheckExpiry, unless nil, is called before a numbered scope is created, as [site.Site.CheckExpiry].
	CheckExpiry func(ctx context.Context, root, name string) error
	// Site is as in [Scope].
	Site *site.Site
	// Found, unless nil, is what [Find] has just returned for the URL, so that Use need not search again. A scope
	// that has appeared since is treated like one that is created concurrently.
	Found *Scope
}

// Use is [Find] for a caller that is about to take a token. If no scope has ever owned the prefix, it creates
// an exclusive scope whose root is the top level of the bucket. Concurrent calls create only one scope, and
// any call finishes an interrupted creation.
//
// If there are traces of an earlier scope, Use returns [engine.ErrFenceLost] or [engine.ErrScopeMismatch]
// instead. For a scope that was left it returns [engine.ErrIssuerRefuses], because only [Init] can give that
// URL a new scope.
func Use(ctx context.Context, g *engine.Guard, url string, o UseOptions) (s Scope, err error) {
	if o.Found != nil {
		s = *o.Found
	} else {
		s, err = Find(ctx, g, url)
	}
	s.Site = o.Site
	s.asked = request{numbered: o.Numbered, number: o.Number, open: o.OpenBucket, file: o.File, onlyFile: o.OnlyFile, checkExpiry: o.CheckExpiry}
	if err != nil || s.Fence != nil || s.broken != nil {
		err = s.unlessLost(ctx, g, s.usable(err))
		return s, err
	}
	if err := s.checkFirstUse(ctx, g); err != nil {
		return s.afterRace(ctx, g, url, err)
	}
	if o.DryRun {
		return s, nil
	}
	if err = g.CheckStore(ctx, true); errors.Is(err, engine.ErrStoreUnsafe) && o.RunStoreTest != nil {
		err = o.RunStoreTest(ctx)
	}
	if err != nil {
		return s, err
	}
	// Only a refusal can be caused by a concurrent first use. After any other error the scope may be unfinished.
	if err = s.create(ctx, g); engine.ReasonOf(err) != "" {
		return s.afterRace(ctx, g, url, err)
	}
	return s, err
}

// afterRace ends a first use that has failed with err. What looks like a trace, or like a fence of the wrong
// kind, may be the work of another process that has just created the scope.
func (s *Scope) afterRace(ctx context.Context, g *engine.Guard, url string, err error) (Scope, error) {
	if now, nerr := Find(ctx, g, url); nerr == nil && now.Fence != nil {
		now.Site = s.Site
		return now, now.usable(nil)
	}
	err = s.unlessLost(ctx, g, err)
	return *s, err
}

// unlessLost returns err. If err is a refusal and a later generation of the scope has lost its fence, it
// reports that loss instead. If the scope was left and another scope is lost, the fix is to repair that scope.
func (s *Scope) unlessLost(ctx context.Context, g *engine.Guard, err error) error {
	if engine.ReasonOf(err) == "" || s.overlap != nil || s.FindLost(ctx, g) != nil {
		return err
	}
	if text, fix := s.lostSuccessor(); text != "" {
		r := s.left()
		r.Detail += "; " + text
		return engine.WithCures(r, fix)
	}
	if s.trace == nil || s.generation == 1 {
		return err
	}
	return s.lost(s.trace.Record, s.trace.URL+" shows")
}

// usable returns the reason why no token can be taken for the scope, or nil. err is the error from Find.
func (s *Scope) usable(err error) error {
	switch {
	case err != nil:
		return err
	case s.broken != nil:
		return s.broken
	case engine.IsLeft(s.Fence.Claim()):
		return s.withLeftCure(s.left())
	case s.Fence.Workers:
		return engine.RefuseOwner(s.URL)
	case s.overlap != nil:
		return s.overlaps()
	}
	return nil
}

// left returns the refusal for a scope that was left.
func (s *Scope) left() *engine.Refusal {
	return &engine.Refusal{
		Reason: engine.ErrIssuerRefuses, URL: s.URL, Claim: s.Fence.Claim(),
		Detail: "its scope was left, and takes no more writes",
	}
}

func (s *Scope) create(ctx context.Context, g *engine.Guard) (err error) {
	if s.asked.numbered {
		if s.Created, err = s.CreateNumbered(ctx, g); err == nil {
			s.Fence, err = g.ExclusiveScope(ctx, s.Home, s.Name)
		}
		return err
	}
	// A rehearsal repeats the reads of Find and checkFirstUse. But only a rehearsal refuses a backslash, on a store that
	// reads keys as paths, before the counter is created.
	if strings.Contains(s.URL, `\`) {
		if err := rehearse(ctx, g, s.Name, []string{s.URL}); err != nil {
			return err
		}
	}
	if s.Site != nil && s.Site.ChoseTable() {
		return s.createInTable(ctx, g)
	}
	err = s.createInBucket(ctx, g)
	if s.Site != nil && errors.As(err, new(*pointer.Pointer)) { // another first use has chosen a table
		return s.finishInTable(ctx, g)
	}
	return err
}

// rehearse returns the error with which the creation of a scope's fence would fail.
func rehearse(ctx context.Context, g *engine.Guard, name string, owns []string) error {
	_, err := g.MakeExclusive(ctx, name, engine.ExclusiveOptions{Issuer: engine.IssuerID{1}, Owns: owns, DryRun: true})
	return err
}

// createInBucket creates the scope with its counter in the bucket, or finishes that.
func (s *Scope) createInBucket(ctx context.Context, g *engine.Guard) error {
	counter := Counter(g.Store())
	id, _ := engine.NewIssuerID(rand.Reader) // this reader never fails
	c, err := counter.Reconcile(ctx, s.Name, issuer.ReconcileOptions{Create: true, Issuer: id, Home: s.Home})
	if err != nil {
		return err
	}
	if c.Before == nil { // otherwise another first use has begun, and InitExclusive finishes it
		return s.createFence(ctx, g, id)
	}
	r, err := issuer.InitExclusive(ctx, g, counter, s.Name, issuer.ExclusiveOptions{Owns: []string{s.URL}})
	s.Fence = r.Fence
	s.Created = r.Created && err == nil
	return err
}

// createFence creates the fence for a counter that has issued no number.
func (s *Scope) createFence(ctx context.Context, g *engine.Guard, id engine.IssuerID) (err error) {
	s.Fence, err = g.MakeExclusive(ctx, s.Name, engine.ExclusiveOptions{Issuer: id, Owns: []string{s.URL}})
	s.Created = err == nil
	return err
}

// CreateNumbered creates the fence of a numbered scope. It starts at the highest number of the scopes that
// wrote under the URL and were left.
func (s *Scope) CreateNumbered(ctx context.Context, g *engine.Guard) (created bool, err error) {
	var before past
	if err := before.add(ctx, g, s.asked.open, s.Name, s.URL); err != nil {
		return false, err
	}
	if err := s.checkAbove(before); err != nil {
		return false, err
	}
	return makeNumbered(ctx, g, s.Name, engine.ExclusiveOptions{Owns: []string{s.URL}, Number: before.number()})
}
