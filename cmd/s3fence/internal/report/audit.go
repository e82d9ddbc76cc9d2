package report

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/internal/audit"
	"github.com/s3fence/s3fence/internal/base/fspath"
	"github.com/s3fence/s3fence/internal/base/usage"
)

// Audit is the summary of an audit.
type Audit struct {
	Complete   bool                 `json:"complete"`
	Objects    int64                `json:"objects"`
	Versions   int64                `json:"versions"`
	All        bool                 `json:"all_versions"` // not only the newest
	Violations int64                `json:"violations"`
	Warnings   int64                `json:"warnings"`
	Infos      int64                `json:"infos"`
	Findings   map[audit.Kind]int64 `json:"findings,omitempty"`
	Uploads    int64                `json:"uploads,omitempty"`
	Aborted    int64                `json:"aborted_uploads,omitempty"`
	Heads      int64                `json:"heads,omitempty"`
	Seconds    float64              `json:"seconds"`
	Rate       float64              `json:"rate"` // objects per second
	LastKey    string               `json:"last_key,omitempty"`
	Note       string               `json:"note,omitempty"`
	HTML       string               `json:"html,omitempty"`
	// WorkerScopes are the prefixes of the shared scopes whose objects the audit has found.
	WorkerScopes []string `json:"worker_scopes,omitempty"`
}

// NewAudit describes a summary.
func NewAudit(s audit.Summary) Audit {
	return Audit{
		Complete: s.Complete, Objects: s.Objects, Versions: s.Versions, All: s.WithVersions,
		Violations: s.Violations, Warnings: s.Warnings, Infos: s.Infos, Findings: s.Findings,
		Uploads: s.Uploads, Aborted: s.Aborted, Heads: s.Heads,
		Seconds: math.Round(s.Elapsed.Seconds()*1000) / 1000, Rate: math.Round(s.Rate()), LastKey: s.LastKey, Note: s.Note,
	}
}

// Text returns the human-readable summary.
func (a Audit) Text(url string, failed bool) string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', tabwriter.AlignRight)
	for _, k := range audit.Kinds() {
		if n := a.Findings[k]; n > 0 {
			fmt.Fprintf(w, "\t%d\t %s\n", n, k)
		}
	}
	_ = w.Flush() // a strings.Builder never fails
	versions := "newest versions only"
	if a.All {
		versions = Count(a.Versions, "version")
	}
	fmt.Fprintf(&b, "%s: %s, %s: %s, %s, %s (%.1f s, %.0f objects a second)",
		console.Printable(url), Count(a.Objects, "object"), versions,
		Count(a.Violations, "violation"), Count(a.Warnings, "warning"), Count(a.Infos, "note"), a.Seconds, a.Rate)
	if failed {
		b.WriteString(": not finished, so this says nothing about the rest")
	}
	for _, url := range a.WorkerScopes {
		fmt.Fprintf(&b, "\n%s is in a shared scope", console.Printable(url))
	}
	if a.Note != "" {
		fmt.Fprintf(&b, "\n%s", console.Printable(a.Note))
	}
	if a.Aborted > 0 {
		fmt.Fprintf(&b, "\n%d of %s aborted", a.Aborted, Count(a.Uploads, "upload"))
	}
	if a.HTML != "" {
		fmt.Fprintf(&b, "\nthe timeline is in %s", console.Printable(a.HTML))
	}
	return b.String()
}

// A Page is written to a temporary file and renamed when it is complete.
type Page struct {
	*audit.Page
	name string
	tmp  *os.File
}

// NewPage creates the file, so that a bad name is an error before the audit.
func NewPage(name, url string, maxKeys int) (*Page, error) {
	fi, err := os.Stat(name)
	if (err == nil && fi.IsDir()) || strings.HasSuffix(filepath.ToSlash(name), "/") {
		return nil, usage.Errorf("--html %s is a directory: name a file in it", name)
	}
	if err == nil && !fi.Mode().IsRegular() {
		return nil, usage.Errorf("--html %s is not a regular file", name)
	}
	name = fspath.Resolve(name)
	old, _ := os.Lstat(name)
	if target, err := filepath.EvalSymlinks(name); err == nil && old != nil && !fspath.Foreign(os.Stat, name, old) {
		name = target // keep a symbolic link
		old = fi
	}
	perm := fspath.PermOver(old)
	if fspath.Foreign(os.Stat, name, old) {
		old = nil
	}
	tmp, err := os.OpenFile(filepath.Join(filepath.Dir(name), fspath.TempName()), os.O_CREATE|os.O_EXCL|os.O_WRONLY, perm)
	if err != nil {
		return nil, fmt.Errorf("write next to %s: %w", name, err)
	}
	fspath.Inherit(tmp, old)
	return &Page{audit.NewPage(url, &audit.PageOptions{MaxKeys: maxKeys, Time: time.Now()}), name, tmp}, nil
}

// Save writes the page.
func (p *Page) Save(sum audit.Summary) error {
	err := errors.Join(p.Write(p.tmp, sum), p.tmp.Close())
	if err == nil {
		err = os.Rename(p.tmp.Name(), p.name)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", p.name, err)
	}
	return nil
}

// Close removes the temporary file.
func (p *Page) Close() error {
	p.tmp.Close()
	if err := os.Remove(p.tmp.Name()); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}
