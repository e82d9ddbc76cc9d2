package scope

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
)

// A Peak is the highest number found for one counter.
type Peak struct {
	Issuer engine.IssuerID
	Number int64
	// URL is where that number was found, and Objects counts all objects of that counter.
	URL     string
	Objects int64
}

type peaks map[engine.IssuerID]Peak

func (p peaks) add(id engine.IssuerID, number int64, url string) {
	top := p[id]
	top.Objects++
	if number > top.Number || top.URL == "" {
		top.Issuer = id
		top.Number = number
		top.URL = url
	}
	p[id] = top
}

func (p peaks) has(id engine.IssuerID) bool { return p[id].Objects > 0 }

func (p peaks) sorted() []Peak {
	return slices.SortedFunc(maps.Values(p), func(a, b Peak) int { return strings.Compare(a.Issuer.String(), b.Issuer.String()) })
}

// evidence is what the buckets show of one scope.
type evidence struct {
	fences, objects peaks
	// left is set if a fence under the scope's root shows that it was left.
	left bool
	// homes has the issuer id of each fence that a scan found, by root. ended has the ids of the
	// fences that it found of an unconverted scope that was left. Each may be a copy, or of another scope with this name.
	homes map[string]engine.IssuerID
	ended []engine.IssuerID
	// missing is set if the scope has no fence, and hadFence if its list of owners shows that it had one.
	missing, hadFence bool
	// copy is the URL of an object that was copied from a URL scope in another bucket.
	copy string
	// newest is the object with the highest number.
	newest engine.Info
}

// issuer returns the id that the counter must get: the fence's id, without which no write succeeds,
// otherwise the objects' id, or zero if there is neither. own is the id that the counter has now.
func (e *evidence) issuer(own engine.IssuerID) (engine.IssuerID, error) {
	from := e.fences
	what := "the scope's fences"
	if len(from) == 0 {
		from = e.objects
		what = "the objects"
		if from.has(own) {
			return own, nil
		}
	}
	var id engine.IssuerID
	var ids []string
	for _, p := range from.sorted() {
		id = p.Issuer
		ids = append(ids, p.Issuer.String())
	}
	if len(ids) > 1 {
		return engine.IssuerID{}, fmt.Errorf("%s belong to several counters, so it is unknown which one to restore: issuer ids %s", what, strings.Join(ids, ", "))
	}
	return id, nil
}

// endedElsewhere reports whether a scan has found that the scope with this id was left. A zero id matches any.
func (e *evidence) endedElsewhere(id engine.IssuerID) bool {
	return slices.Contains(e.ended, id) || (id == engine.IssuerID{} && len(e.ended) > 0)
}

// highest returns the highest number of an issuer id, 0 for none.
func (e *evidence) highest(id engine.IssuerID) int64 {
	return max(e.fences[id].Number, e.objects[id].Number)
}

// A survey collects evidence. Its memory grows with the scopes, not with the objects.
type survey struct {
	Admin
	RepairOptions
	all     bool // all scopes are repaired
	scopes  map[string]*evidence
	scanner *scanner
	corrupt int64
	empty   []string // the prefixes of RepairOptions.Scan without an object
}

func (s Admin) newSurvey(o RepairOptions) *survey {
	return &survey{Admin: s, RepairOptions: o, scopes: make(map[string]*evidence), scanner: &scanner{progress: o.Progress}}
}

// fork returns a survey that has only a copy of the evidence for one scope, which s must know. A plan adds to
// its survey's evidence, and switches its issuer.
func (s *survey) fork(scope string) *survey {
	e := *s.scopes[scope]
	e.fences = maps.Clone(e.fences)
	e.objects = maps.Clone(e.objects)
	e.homes = maps.Clone(e.homes)
	e.ended = slices.Clone(e.ended)
	own := *s
	own.scopes = map[string]*evidence{scope: &e}
	return &own
}

func (s *survey) evidenceFor(scope string) *evidence {
	if s.scopes[scope] == nil {
		s.scopes[scope] = &evidence{fences: peaks{}, objects: peaks{}, homes: make(map[string]engine.IssuerID)}
	}
	return s.scopes[scope]
}

// roots returns a Guard for each root that the URLs lead to.
func (s *survey) roots(ctx context.Context, urls []string, home string) (roots []*engine.Guard, err error) {
	for _, url := range urls {
		g, _, err := s.open(ctx, url, home)
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(roots, func(r *engine.Guard) bool { return r.Home() == g.Home() }) {
			roots = append(roots, g)
		}
	}
	if len(roots) == 0 {
		return nil, fmt.Errorf("%w: where are the fences? RepairOptions names no bucket", engine.ErrInvalid)
	}
	return roots, nil
}

// scan reads the fence records of scope under the URLs. If scope is "", it reads those of all scopes.
func (s *survey) scan(ctx context.Context, urls []string, home, scope string) error {
	for _, url := range urls {
		g, prefix, err := s.open(ctx, url, home)
		if err != nil {
			return err
		}
		empty := true
		for info, err := range s.scanner.ownable(ctx, g, prefix) {
			switch {
			case engine.ReasonOf(err) == engine.ErrCorruptRecord:
				s.corrupt++
			case err != nil:
				return err
			case info.Record != nil && string(info.Record.Issuer[:]) == scopename.Signpost: // it is evidence of nothing
			case info.Record != nil && scope == "" && copied(info.Record.Scope, url):
				s.evidenceFor(info.Record.Scope).copy = info.URL
			case info.Record != nil && ((scope == "" && engine.ParentScope(info.Record.Scope) == "") || info.Record.Scope == scope):
				s.evidenceFor(info.Record.Scope).note(info)
			}
			empty = false
			s.scanner.count()
		}
		if empty && prefix != "" && slices.Contains(s.Scan, url) {
			s.empty = append(s.empty, url)
		}
	}
	return nil
}

// copied reports whether scope is a URL scope of a different bucket than url, so that its objects at
// url must be copies.
func copied(scope, url string) bool {
	bucket, ofURL := scopename.Bucket(scope)
	return ofURL && !strings.HasPrefix(url+"/", "s3://"+bucket+"/")
}

func (e *evidence) note(info engine.Info) {
	r := info.Record
	root, isFence := strings.CutSuffix(info.URL, engine.ScopeFenceKey("", r.Scope))
	switch exclusive := engine.IsExclusiveFence(info.Metadata); {
	case isFence && exclusive:
		e.homes[root] = r.Issuer
	case isFence && engine.IsLeft(r):
		e.ended = append(e.ended, r.Issuer)
	case !exclusive:
		e.objects.add(r.Issuer, r.Number, info.URL)
		if !engine.IsOwn(info.Key) && (e.newest.Record == nil || r.Number > e.newest.Record.Number) {
			e.newest = info
		}
	}
}

// unscanned returns the URLs that RepairOptions.Scan does not cover.
func (s *survey) unscanned(urls []string) []string {
	return slices.DeleteFunc(slices.Clone(urls), func(url string) bool {
		return slices.ContainsFunc(s.Scan, func(scan string) bool { return covers(scan, url) })
	})
}

// covers reports whether a scan of one URL reads all of another. s3://data does not read s3://data2.
func covers(scan, url string) bool {
	if strings.Count(scan, "/") == 2 {
		scan += "/"
	}
	return strings.HasPrefix(url, scan)
}
