package dirsync

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
	"github.com/s3fence/s3fence/internal/store/tombstone"
)

// CheckRules returns [engine.ErrInvalid] if w.Rules have a near miss (see [Rules]) in an upload of src to url, which
// is s3://BUCKET/PREFIX. For a mirror that deletes, pass the bucket's Guard as deleting, so that the objects are
// checked too; otherwise pass nil.
//
// Every transfer checks its rules before it writes. Call CheckRules before taking a token to avoid wasting one, and
// pass the rules that it returns to that one transfer, which then does not check them again.
func (w Walk) CheckRules(ctx context.Context, src Source, url string, deleting *engine.Guard) (Rules, error) {
	if err := cmp.Or(w.Rules.checkLocal(), src.check()); err != nil {
		return nil, err
	}
	s := newSurvey(w.Rules, src, url)
	err := s.files(ctx, w, src, true)
	if err == nil && deleting != nil {
		_, prefix, _ := strings.Cut(strings.TrimPrefix(url, "s3://"), "/")
		err = s.objects(ctx, deleting, s3text.Folder(prefix))
	}
	return s.end(ctx, err)
}

// checkRules checks the rules of an upload. deletes is set for a mirror that deletes.
func (u *uploader) checkRules(ctx context.Context, deletes bool) (err error) {
	var deleting *engine.Guard
	if deletes {
		deleting = u.g
	}
	u.o.Rules, err = u.o.CheckRules(ctx, u.src, u.g.Store().URL(u.prefix), deleting)
	return err
}

// checkRules checks the rules of a download.
func (d *downloader) checkRules(ctx context.Context) (err error) {
	if err := d.o.Rules.checkOrder(); err != nil {
		return err
	}
	s := newSurvey(d.o.Rules, Dir(d.dst), d.g.Store().URL(d.names.prefix))
	d.o.Rules, err = s.end(ctx, s.objects(ctx, d.g, d.names.prefix))
	return err
}

// checkRules checks the rules of a mirror in a directory.
func (s *syncDown) checkRules(ctx context.Context) error {
	err := s.validate(s.o.Rules)
	local := Dir(s.dst)
	names := newSurvey(s.o.Rules, local, s.g.Store().URL(s.names.prefix))
	if err == nil && local.check() == nil { // it need not exist yet
		err = names.files(ctx, Walk{NoFollow: true, Leave: s.leave}, local, s.Delete)
	}
	if err == nil {
		err = names.objects(ctx, s.g, s.names.prefix)
	}
	s.o.Rules, err = names.end(ctx, err)
	return err
}

// A survey applies rules to the names of a transfer before the transfer begins. It is not safe for concurrent use.
type survey struct {
	rules  Rules
	doubts []*doubt
	strict bool // every name must be seen, to find near misses or to read each .gitignore
	warns  bool
}

func newSurvey(rules Rules, local Source, url string) *survey {
	if !slices.ContainsFunc(rules, func(rule Rule) bool { return !rule.checked }) {
		return &survey{rules: rules}
	}
	s := &survey{rules: rules.in(local), warns: rules[0].log != nil}
	s.doubts = s.rules.doubts(local.dir, url)
	s.strict = len(s.doubts) > 0 || slices.ContainsFunc(rules, func(rule Rule) bool { return rule.git != nil })
	return s
}

// files surveys the local files. Unless they are affected, by being sent or deleted, they only count as matches.
func (s *survey) files(ctx context.Context, w Walk, src Source, affected bool) error {
	if !s.strict && !s.warns {
		return nil
	}
	w.LeftOut = nil
	for e, err := range src.selected(ctx, w, s, entriesAtOnce) {
		if err == nil && affected && !e.skipped && e.Size >= 0 && e.Err == nil {
			err = s.judge(e.Name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// objects surveys the objects under prefix. For warnings alone, it lists only until every rule has had an effect.
func (s *survey) objects(ctx context.Context, g *engine.Guard, prefix string) error {
	idle := s.rules.idle()
	start := prefix
	switch {
	case s.strict:
	case s.warns && len(idle) > 0:
		start += idle.sharedStart()
	default:
		return nil
	}
	for info, err := range g.Walk(ctx, start, &engine.WalkOptions{Listed: true, Tombstones: true, NoMetadata: true, Concurrency: listAhead}) {
		if err != nil && engine.ReasonOf(err) != engine.ErrCorruptRecord {
			return err
		}
		if name := strings.TrimPrefix(info.Key, prefix); s.Take(name) {
			live, err := isLive(ctx, g, info)
			if live {
				err = s.judge(name)
			}
			if err != nil {
				return err
			}
		}
		if idle = idle.idle(); len(idle) == 0 && !s.strict {
			break
		}
	}
	return nil
}

// isLive reports whether a listed object is neither a folder marker nor a tombstone.
func isLive(ctx context.Context, g *engine.Guard, info engine.Info) (live bool, err error) {
	if strings.HasSuffix(info.Key, "/") {
		return false, nil
	}
	if mayBeTombstone(info) {
		info, err = g.Stat(ctx, info.Key)
	}
	switch {
	case errors.Is(err, engine.ErrNotFound):
		return false, nil
	case err != nil && engine.ReasonOf(err) != engine.ErrCorruptRecord:
		return false, err
	}
	return !tombstone.Is(info.Record), nil
}

// Take notes which rules match the name, and selects it if it may be a near miss.
func (s *survey) Take(name string) bool {
	s.noteMatches(name)
	s.noteEvidence(name)
	take, by := s.rules.decide(name)
	return slices.ContainsFunc(s.doubts, func(d *doubt) bool { return s.misses(d, name, take, by) })
}

// Enter also selects the directories in which only another interpretation includes something, or that may hold evidence.
func (s *survey) Enter(folder string) bool {
	s.noteMatches(folder + "/")
	return s.rules.Enter(folder) || slices.ContainsFunc(s.doubts, func(d *doubt) bool {
		return (d.reaches != nil && d.reaches(folder)) || (d.lacksEvidence() && d.evidence.mayBeIn(folder))
	})
}

// noteMatches drops the doubts that a match of the pattern as it is written settles.
func (s *survey) noteMatches(name string) {
	s.doubts = slices.DeleteFunc(s.doubts, func(d *doubt) bool { return Rule{choices: d.asWritten}.covers(name) })
}

// noteEvidence confirms the doubts for which a file or an object is evidence.
func (s *survey) noteEvidence(name string) {
	if name == "" || strings.HasSuffix(name, "/") { // a folder marker
		return
	}
	for _, d := range s.doubts {
		if d.lacksEvidence() && d.evidence.is(name) {
			d.evidence.found = name
		}
	}
}

// misses reports whether name is the first near miss of d. take and by are the results of [Rules.decide].
func (s *survey) misses(d *doubt, name string, take bool, by int) bool {
	return d.missed == "" && d.rule > by && s.rules[d.rule].include != take && d.matches(name)
}

// judge records the near misses of an existing file or object, and returns the error for one that no other name can settle.
func (s *survey) judge(name string) error {
	take, by := s.rules.decide(name)
	for _, d := range s.doubts {
		if !s.misses(d, name, take, by) {
			continue
		}
		d.missed = name
		if d.asWritten == nil && !d.lacksEvidence() {
			return d.refusal()
		}
	}
	return nil
}

// end returns the checked rules, unless the survey has failed with err or has found a near miss.
func (s *survey) end(ctx context.Context, err error) (Rules, error) {
	if err := cmp.Or(s.rules.gitErr(), err); err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(s.doubts, func(d *doubt) bool { return d.missed != "" && !d.lacksEvidence() }); i >= 0 {
		return nil, s.doubts[i].refusal()
	}
	if s.warns {
		s.rules.warnOfIdle(ctx)
	}
	checked := slices.Clone(s.rules)
	for i := range checked {
		checked[i].checked = true
	}
	return checked, nil
}
