package nested

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// A Refusal is a write that s3fence refused.
//
// Its note is a file that is named after the store and the URL, and a later write there removes it. The counters
// are files that grow by one byte at a time, so that any number of commands can increment them
// concurrently.
type Refusal struct {
	// URL is that of the object, or the destination of a command that was refused as a whole.
	URL       string
	Operation string
	Code      string
	Error     string
}

// MaxRefusals is how many refusals a run keeps notes of.
const MaxRefusals = 1000

const (
	refusalsFolder = "refused"
	allRefusals    = "refusals"
	unnamed        = "refusals-unnamed" // those beyond MaxRefusals
	// These show how many notes there should be, if the directory was cleaned.
	notesMade    = "refusals-noted"
	notesSettled = "refusals-settled"
)

// A Store identifies a store, since a mirror can have the same URLs as the run's own store.
type Store string

// nameFor returns the part of a file's name that stands for url in this store.
func (s Store) nameFor(url string) string {
	return fmt.Sprintf("%.16x", sha256.Sum256([]byte(string(s)+"\x00"+url)))
}

func (r Run) refusalFile(store Store, url string) string {
	return filepath.Join(r.file(refusalsFolder), store.nameFor(url))
}

// NoteRefusal tells the runs of a refused write.
func (r Run) NoteRefusal(store Store, refusal Refusal) {
	text, _ := json.Marshal(refusal) // it has only strings
	for _, run := range r.withOuter() {
		run.count(allRefusals)
		name := run.refusalFile(store, refusal.URL)
		_ = os.Mkdir(filepath.Dir(name), 0o700) // it may exist, and the run may have ended
		room := exists(name) || run.hasRoom()
		if !room || run.writeNote(name, text) != nil {
			run.count(unnamed)
		}
	}
}

// writeNote creates or replaces a refusal's note.
func (r Run) writeNote(name string, text []byte) error {
	if f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600); err == nil {
		r.count(notesMade)
		_ = f.Close() // it is empty
	}
	return os.WriteFile(name, text, 0o600)
}

// settle removes a refusal's note. There is rarely one, and another command may have been first.
func (r Run) settle(name string) {
	if os.Remove(name) == nil {
		r.count(notesSettled)
	}
}

// hasRoom reports whether the run takes another note. Once it has been full it takes no more, which
// spares a command with a million refusals from reading the directory for each.
func (r Run) hasRoom() bool {
	if r.counted(allRefusals) <= MaxRefusals {
		return true
	}
	if r.counted(unnamed) > 0 {
		return false
	}
	notes, _ := os.ReadDir(r.file(refusalsFolder)) // writing the note fails too
	return len(notes) < MaxRefusals
}

// NoteSuccess tells the runs that a command has succeeded, which makes up for an earlier call with
// the same destination that was refused as a whole.
func (r Run) NoteSuccess(store Store, operation, url string) {
	for _, run := range r.withOuter() {
		name := run.refusalFile(store, url)
		if refusal, err := readRefusal(name); err == nil && refusal.Operation == operation {
			run.settle(name)
		}
	}
}

// Forgive removes this run's note of a refusal at url, which has been written since.
func (r Run) Forgive(store Store, url string) { r.settle(r.refusalFile(store, url)) }

// Refusals returns the latest refusal at each URL that has not been written since, sorted by URL.
// more counts those that have no note, and total all that there were.
func (r Run) Refusals() (open []Refusal, more, total int64) {
	more = r.counted(unnamed)
	notes, _ := os.ReadDir(r.file(refusalsFolder)) // it may have been cleaned
	more += max(r.counted(notesMade)-r.counted(notesSettled)-int64(len(notes)), 0)
	for _, note := range notes {
		refusal, err := readRefusal(filepath.Join(r.file(refusalsFolder), note.Name()))
		if err != nil { // its command was killed
			more++
			continue
		}
		open = append(open, refusal)
	}
	slices.SortFunc(open, func(a, b Refusal) int { return strings.Compare(a.URL, b.URL) })
	return open, more, r.counted(allRefusals)
}

func readRefusal(name string) (refusal Refusal, err error) {
	text, err := os.ReadFile(name)
	if err == nil {
		err = json.Unmarshal(text, &refusal)
	}
	return refusal, err
}

// count adds one to a counter.
func (r Run) count(counter string) {
	f, err := os.OpenFile(r.file(counter), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return // the run has ended
	}
	_, _ = f.Write([]byte{'.'})
	_ = f.Close()
}

func (r Run) counted(counter string) int64 {
	info, err := os.Stat(r.file(counter))
	if err != nil {
		return 0
	}
	return info.Size()
}
