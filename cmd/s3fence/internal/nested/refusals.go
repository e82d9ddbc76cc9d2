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

// A Refusal is a write that the guard refused.
//
// Its note is a file that is named after the URL, and a later write to that URL removes it. Two more
// files grow by one byte at a time, so that any number of commands can count in them at once.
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
)

func (r Run) refusalFile(url string) string {
	return filepath.Join(r.file(refusalsFolder), fmt.Sprintf("%.16x", sha256.Sum256([]byte(url))))
}

// NoteRefusal tells the runs of a refused write.
func (r Run) NoteRefusal(refusal Refusal) {
	text, _ := json.Marshal(refusal) // it has only strings
	for _, run := range r.withOuter() {
		run.count(allRefusals)
		name := run.refusalFile(refusal.URL)
		_ = os.Mkdir(filepath.Dir(name), 0o700) // it may exist, and the run may have ended
		room := exists(name) || run.hasRoom()
		if !room || os.WriteFile(name, text, 0o600) != nil {
			run.count(unnamed)
		}
	}
}

// hasRoom reports whether the run takes another note. Once it has been full it takes no more, which
// spares a command with a million refusals from reading the folder for each.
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
func (r Run) NoteSuccess(operation, url string) {
	for _, run := range r.withOuter() {
		name := run.refusalFile(url)
		if refusal, err := readRefusal(name); err == nil && refusal.Operation == operation {
			_ = os.Remove(name) // another command may have been first
		}
	}
}

// Forgive removes this run's note of a refusal at url, which has been written since.
func (r Run) Forgive(url string) {
	_ = os.Remove(r.refusalFile(url)) // there is rarely one
}

// Refusals returns the latest refusal at each URL that has not been written since, sorted by URL.
// more counts those that have no note, and total all that there were. If the folder was cleaned, a
// missing note does not show that its URL has been written since.
func (r Run) Refusals(cleaned bool) (open []Refusal, more, total int64) {
	more = r.counted(unnamed)
	notes, _ := os.ReadDir(r.file(refusalsFolder)) // it may have been cleaned
	for _, note := range notes {
		refusal, err := readRefusal(filepath.Join(r.file(refusalsFolder), note.Name()))
		if err != nil { // its command was killed
			more++
			continue
		}
		open = append(open, refusal)
	}
	slices.SortFunc(open, func(a, b Refusal) int { return strings.Compare(a.URL, b.URL) })
	total = r.counted(allRefusals)
	if cleaned {
		more = max(more, total-int64(len(open)))
	}
	return open, more, total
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
