package dirsync

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"iter"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/s3fence/s3fence/internal/base/fspath"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/tombstone"
)

// A pair is an object, a file, or both with the same name.
type pair struct {
	object
	info  engine.Info // as listed
	local Entry       // its info is set if the file exists
	alias *alias      // set if the file may exist under another spelling
	do    action
	// changed is set if the Mirror has an entry for the file and the object, and either has changed
	// since.
	changed bool
}

func (p pair) size() int64 { return p.info.Size }

// tasks merges the objects and the files, which both come in the order of their names.
func (s *syncDown) tasks(ctx context.Context) iter.Seq2[pair, error] {
	return emitted(func(emit func(pair) error) error {
		files, stop := iter.Pull2(s.files(ctx))
		defer stop()
		m := downMerge{syncDown: s, emit: emit, pull: files}
		return m.merge(ctx)
	})
}

// A downMerge walks the objects, and keeps its place among the files.
type downMerge struct {
	*syncDown
	emit    func(pair) error
	pull    func() (Entry, error, bool)
	file    Entry // the first one that has no pair yet
	hasFile bool
}

func (m *downMerge) merge(ctx context.Context) error {
	if err := m.nextFile(); err != nil {
		return err
	}
	walk := &engine.WalkOptions{Listed: true, Tombstones: true, Concurrency: listAhead}
	if m.dir != nil {
		walk.Splits = m.source().splits(ctx, m.o.Rules, m.names.prefix)
	}
	for info, err := range m.g.Walk(ctx, m.names.prefix, walk) {
		corrupt := engine.ReasonOf(err) == engine.ErrCorruptRecord
		if err != nil && !corrupt {
			return err
		}
		m.sawObjects = m.sawObjects || info.Key != m.names.prefix
		m.noteCovered(info)
		if m.leavesOut(info) {
			m.noteExcluded(info)
			continue
		}
		if err := m.planObject(ctx, info, corrupt); err != nil {
			return err
		}
	}
	for m.hasFile {
		if err := m.passFile(); err != nil {
			return err
		}
	}
	return nil
}

// nextFile advances to the next file that is not left out.
func (m *downMerge) nextFile() (err error) {
	for {
		m.file, err, m.hasFile = m.pull()
		// A download may have replaced an empty directory since the walk read its parent.
		replaced := fspath.Gone(m.file.Err) && m.file.Name != ""
		if !m.hasFile || err != nil || (!m.file.skipped && !replaced) {
			return err
		}
	}
}

// noteCovered remembers a directory that has the name of this object, if that is left out or may be a tombstone.
// The role may be unable to read such a key later.
func (m *downMerge) noteCovered(info engine.Info) {
	name, folder := m.names.below(info.Key)
	if m.Delete && !folder && (m.leavesOut(info) || mayBeTombstone(info)) && m.isFolder(name) {
		m.covered = append(m.covered, info.Key)
	}
}

// leavesOut reports whether an object is not part of the mirror.
func (s *syncDown) leavesOut(info engine.Info) bool {
	if tombstone.Is(info.Record) || !s.takes(info.Key) {
		return true
	}
	name, _ := s.names.below(info.Key)
	return filepath.IsLocal(name) && within(s.leave, filepath.Join(s.real, name))
}

// planObject emits an object with its file, and with what to do about them.
func (m *downMerge) planObject(ctx context.Context, info engine.Info, corrupt bool) (err error) {
	if m.dir == nil && !m.o.DryRun {
		if err := m.open(); err != nil {
			return err
		}
	}
	p := pair{info: info}
	if p.object, err = m.name(ctx, info); err != nil {
		return err
	}
	if name, folder := m.names.below(info.Key); !folder {
		if p.local, err = m.takeFile(name); err != nil {
			return err
		}
		if p.err == nil && slices.ContainsFunc(strings.Split(name, "/"), isPart) {
			p.local = m.unwalked(p.object)
			m.temporary = slices.DeleteFunc(m.temporary, func(e Entry) bool { return strings.HasPrefix(name+"/", e.Name+"/") })
		}
	}
	if p.local.info == nil && !p.folder && p.err == nil {
		p.alias = m.aliasOf(p.name)
	}
	p.do = m.decide(&p)
	if corrupt {
		p.do = sending
	}
	return m.emit(p)
}

// unwalked returns the file of an object whose name the walk takes for an unfinished download, or the zero Entry.
func (s *syncDown) unwalked(o object) Entry {
	if s.dir == nil || fspath.CheckNoLink(s.dir, filepath.Dir(o.local)) != nil {
		return Entry{}
	}
	fi, err := s.dir.Lstat(o.local)
	if err != nil || !fi.Mode().IsRegular() {
		return Entry{}
	}
	return Entry{Name: o.name, Path: filepath.Join(s.dst, o.local), Size: fi.Size(), Time: fi.ModTime(), info: fi}
}

// takeFile advances past name, and returns its file, or the zero Entry.
func (m *downMerge) takeFile(name string) (Entry, error) {
	for m.hasFile && m.file.Name < name {
		if err := m.passFile(); err != nil {
			return Entry{}, err
		}
	}
	if !m.hasFile || m.file.Name != name {
		return Entry{}, nil
	}
	file := m.file
	return file, m.nextFile()
}

// passFile advances past a file that has no object.
func (m *downMerge) passFile() error {
	if m.Delete { // otherwise not even an unreadable directory matters, such as lost+found
		if err := m.emit(m.deletion(m.file)); err != nil {
			return err
		}
	}
	return m.nextFile()
}

// deletion returns the pair of a file that has no object.
func (m *downMerge) deletion(file Entry) pair {
	if file.Err != nil {
		err := fmt.Errorf("look for files to delete in %s: %w", m.dst, errors.Unwrap(file.Err))
		return pair{object: object{name: file.Name, err: err}, local: file}
	}
	return pair{local: file, do: deleting}
}

// isFolder reports whether the mirror has a directory of this name.
func (s *syncDown) isFolder(name string) bool {
	if s.dir == nil {
		return false
	}
	fi, err := s.dir.Lstat(filepath.FromSlash(name))
	return err == nil && fi.IsDir()
}

// name maps an object to its local file name. If a tombstone has taken the name, the object gets it.
func (s *syncDown) name(ctx context.Context, info engine.Info) (object, error) {
	for {
		o := s.names.object(info.Key)
		if o.first == "" || info.Metadata != nil {
			return o, nil
		}
		first, err := s.g.Stat(ctx, o.first)
		switch gone := errors.Is(err, engine.ErrNotFound) || (err == nil && tombstone.Is(first.Record)); {
		case gone:
			s.names.free(o.first)
		case err != nil && engine.ReasonOf(err) != engine.ErrCorruptRecord:
			return o, err
		default:
			return o, nil
		}
	}
}

// files yields the files in the directory, without links.
func (s *syncDown) files(ctx context.Context) iter.Seq2[Entry, error] {
	if s.dir == nil {
		return func(func(Entry, error) bool) {}
	}
	return s.source().entries(ctx, Walk{Rules: s.o.Rules, NoFollow: true, Leave: s.leave}, sorted)
}

// source returns the directory, which must be open.
func (s *syncDown) source() Source { return Source{rootFS{s.dir}, s.dst} }

// snapshot walks the directory before the listing starts, and returns a function that reports whether a
// file is unchanged since then. Only those files may be deleted: a newer file may belong to an object
// that is newer than the listing. It also notes the temporary files, none of which is this mirror's yet.
func (s *syncDown) snapshot(ctx context.Context) (wasThere func(Entry) bool, err error) {
	type identity struct {
		name       string
		size, time int64
	}
	seed := maphash.MakeSeed()
	hash := func(e Entry) uint64 { return maphash.Comparable(seed, identity{e.Name, e.Size, e.Time.UnixNano()}) }
	var all []uint64
	if s.Delete {
		for e, err := range s.files(ctx) {
			if err != nil {
				return nil, err
			}
			all = append(all, hash(e))
			if e.skipped && isPartIn(s.dir.FS(), e.Name) {
				s.temporary = append(s.temporary, e)
			}
		}
	}
	slices.Sort(all)
	return func(e Entry) bool {
		_, ok := slices.BinarySearch(all, hash(e))
		return ok
	}, nil
}

// decide decides what to do about an object from its listing.
func (s *syncDown) decide(p *pair) action {
	l := p.local
	switch {
	case p.err != nil || p.folder || l.info == nil || l.Size != p.info.Size:
		return sending
	case s.Checksum:
		return comparing
	}
	var same bool
	switch same, p.changed = s.recalled(p.key, s.dir.FS(), l, downloadFingerprint, p.info.ETag); {
	case same:
		return skipping
	case !s.SizeOnly || mayBeTombstone(p.info): // even if the times match: two owners may have written within a second
		return comparing
	}
	return skipping
}

// sameSecond compares times, one of which may lack its fraction of a second.
func sameSecond(a, b time.Time) bool { return a.Unix() == b.Unix() }

// paired is the result for a pair.
type paired struct {
	done
	local Entry
	alias *alias
	gone  bool // there is no object
}
