package dirsync

import (
	"context"
	"iter"
	"strings"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/tombstone"
)

// A task is a name with its file and its object.
type task struct {
	Entry
	// object is the object of the name; its key is empty if there is none.
	object      engine.Info
	do          action
	inNewFolder bool
}

type action int

const (
	sending action = iota
	comparing
	skipping
	deleting
)

// isPresent reports whether the name, or a directory that may contain it, exists but is not sent.
func (s *syncUp) isPresent(name string) bool {
	if len(s.present) == 0 {
		return false
	}
	for {
		if _, ok := s.present[name]; ok {
			return true
		}
		i := strings.LastIndexByte(name, '/')
		if i < 0 {
			return false
		}
		name = name[:i]
	}
}

// tasks merges the files and the objects, which both come in the order of their names.
func (s *syncUp) tasks(ctx context.Context) iter.Seq2[task, error] {
	return emitted(func(emit func(task) error) error {
		// Metadata reveals a newer owner before anything is deleted. In an exclusive scope, the fence does.
		bare := s.exclusive != nil || (!s.Delete && !s.SizeOnly)
		walk := &engine.WalkOptions{Listed: true, Tombstones: true, NoMetadata: bare, Concurrency: listAhead}
		objects, stop := iter.Pull2(s.g.Walk(ctx, s.prefix, walk))
		defer stop()
		m := upMerge{syncUp: s, emit: emit, pull: objects}
		return m.merge(ctx)
	})
}

// An upMerge walks the files, and keeps its place among the objects.
type upMerge struct {
	*syncUp
	emit      func(task) error
	pull      func() (engine.Info, error, bool)
	object    engine.Info // the first one that has no task yet
	hasObject bool
	before    string // the key before object's
}

func (m *upMerge) merge(ctx context.Context) error {
	if err := m.nextObject(); err != nil {
		return err
	}
	for e, err := range m.src.entries(ctx, m.o.Walk, sorted) {
		if err != nil {
			return err
		}
		if err := m.planFile(e); err != nil {
			return err
		}
	}
	for m.hasObject {
		if err := m.passObject(); err != nil {
			return err
		}
	}
	return nil
}

func (m *upMerge) objectName() string { return strings.TrimPrefix(m.object.Key, m.prefix) }

// nextObject advances to the next object that is not a folder marker, and that the rules include.
func (m *upMerge) nextObject() (err error) {
	m.before = m.object.Key
	for {
		m.object, err, m.hasObject = m.pull()
		if !m.hasObject {
			return nil
		}
		if err != nil && engine.ReasonOf(err) != engine.ErrCorruptRecord {
			return err
		}
		if name := m.objectName(); name != "" && !strings.HasSuffix(name, "/") && m.o.Rules.Take(name) {
			m.saw(m.object)
			return nil
		}
	}
}

// planFile emits a file with its object, and with what to do about them. A new file that may hide
// objects from the listing is kept for last.
func (m *upMerge) planFile(e Entry) error {
	t, err := m.takeObject(e)
	if err != nil {
		return err
	}
	if e.skipped || e.Err != nil || e.Size < 0 {
		m.present[e.Name] = struct{}{}
	}
	if e.vanished {
		return m.emit(task{Entry: e}) // the upload reports it
	}
	if e.skipped {
		return nil
	}
	m.taken++
	t.inNewFolder = t.expected == absent && m.made.has(m.prefix, m.prefix+e.Name, m.before, m.object.Key)
	t.do = m.decide(t)
	if m.Delete && t.expected == absent && mayHide(m.prefix+e.Name, m.object.Key) {
		m.last = append(m.last, t)
		return nil
	}
	return m.emit(t)
}

// takeObject advances past the name of a file, and returns the file with its object, if it has one.
func (m *upMerge) takeObject(e Entry) (task, error) {
	for m.hasObject && m.objectName() < e.Name {
		if err := m.passObject(); err != nil {
			return task{}, err
		}
	}
	if !m.hasObject || m.object.Key != m.prefix+e.Name {
		e.expected = absent
		return task{Entry: e}, nil
	}
	e.expected = there
	t := task{Entry: e, object: m.object}
	return t, m.nextObject()
}

// passObject advances past an object that has no file.
func (m *upMerge) passObject() error {
	if m.Delete {
		if err := m.emit(task{Entry: Entry{Name: m.objectName()}, object: m.object, do: deleting}); err != nil {
			return err
		}
	}
	return m.nextObject()
}

// decide decides what to do about a file from the listing. The object's time says nothing about its
// content: an older owner may have uploaded it after the file was written.
func (s *syncUp) decide(t task) action {
	o := t.object
	if t.Err != nil || o.Key == "" || o.Size != t.Size || tombstone.Is(o.Record) {
		return sending
	}
	if same, _ := s.recalled(o.Key, s.src.fsys, t.Entry, fingerprint, o.ETag); same || (s.SizeOnly && !mayBeTombstone(o)) {
		return skipping
	}
	return comparing
}

// mayBeTombstone reports whether it takes a request to tell a listed object from a tombstone.
func mayBeTombstone(o engine.Info) bool { return o.Metadata == nil && engine.MayBeTombstone(o.Size) }
