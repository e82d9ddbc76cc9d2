package audit

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
)

// A Table lists versions that a query engine has selected from S3's own tables of a bucket: CSV with a
// header row, as Athena and DuckDB write it, in UTF-8 or UTF-16.
//
// The columns are named as in those tables: key, and optionally version_id, is_delete_marker,
// size, last_modified_date, e_tag and bucket. fence_token holds the user
// metadata with that name. Case and punctuation don't matter; other columns are
// ignored. The delimiter may also be a semicolon, a tab or a bar. The rows are in the byte order of the keys,
// and the versions of a key newest first.
//
// Without the column fence_token the audit asks the store for each version's metadata.
type Table struct {
	name, bucket string
	in           *limitedReader
	csv          *csv.Reader
	columns      map[string]int
	names, row   []string
	skipped      int    // the lines before the rows
	line         int    // where the row begins
	last         string // the key of the row before
}

// maxRow exceeds the longest valid row: a key of 1 KiB and 2 KiB of metadata, with quotes.
const maxRow = 64 << 10

// NewTable reads the column names from r. Errors about the table's content give name and the
// line number, and wrap [guard.ErrInvalid]. A row from another bucket is also an error.
func NewTable(r io.Reader, name, bucket string) (*Table, error) {
	t := &Table{name: name, bucket: bucket, in: &limitedReader{r: usage.Text(r), left: maxRow}, columns: make(map[string]int)}
	if err := t.readHeader(); err != nil {
		return nil, err
	}
	return t, nil
}

func (t *Table) has(column string) bool {
	_, ok := t.columns[column]
	return ok
}

// cell returns a value without the space around it: "" for a missing column and for NULL, which
// some programs spell out.
func (t *Table) cell(column string) string {
	i, ok := t.columns[column]
	if !ok {
		return ""
	}
	if v := usage.Trim(t.row[i]); v != "NULL" && v != `\N` {
		return v
	}
	return ""
}

// list yields the rows, once.
func (t *Table) list(o engine.ListOptions) iter.Seq2[engine.Listed, error] {
	return func(yield func(engine.Listed, error) bool) {
		for first := true; ; first = false {
			l, err := t.next(first)
			if err == io.EOF {
				return
			}
			newest := first || l.Key != t.last
			t.last = l.Key
			switch {
			case err != nil:
				yield(l, err)
				return
			case !strings.HasPrefix(l.Key, o.Prefix), o.StartAfter != "" && l.Key <= o.StartAfter:
			case !o.Versions && (!newest || l.DeleteMarker):
			case !yield(l, nil):
				return
			}
		}
	}
}

func (t *Table) next(first bool) (l engine.Listed, err error) {
	if err := t.read(); err != nil {
		return l, err
	}
	l.Key = t.row[t.columns["key"]]
	switch {
	case l.Key == "":
		return l, t.bad(errors.New("it has no key"))
	case !first && l.Key < t.last:
		return l, t.bad(fmt.Errorf("key %q comes after %q: order the rows by key, and the versions of each key newest first", l.Key, t.last))
	case !utf8.ValidString(l.Key):
		return l, t.bad(fmt.Errorf("key %q is not UTF-8: save the file as UTF-8", l.Key))
	case !first && l.Key == t.last && t.versionsNamed() != nil:
		return l, t.versionsNamed()
	case t.has("bucket") && t.cell("bucket") != t.bucket:
		return l, t.bad(fmt.Errorf("it belongs to bucket %q, not %q", t.cell("bucket"), t.bucket))
	}
	if l.ID = t.cell("version_id"); l.ID == "" {
		l.ID = nullVersion
	}
	l.ETag = t.cell("e_tag")
	if l.DeleteMarker, err = parse(t.cell("is_delete_marker"), strconv.ParseBool); err != nil {
		return l, t.bad(fmt.Errorf("is_delete_marker: %w", err))
	}
	if l.Size, err = parse(t.cell("size"), parseSize); err != nil {
		return l, t.bad(fmt.Errorf("size: %w", err))
	}
	if l.LastModified, err = parse(t.cell("last_modified_date"), usage.ParseTime); err != nil {
		return l, t.bad(fmt.Errorf("last_modified_date: %w", err))
	}
	if t.has("fence_token") && !l.DeleteMarker {
		l.Metadata = map[string]string{engine.RecordKey: t.cell("fence_token")}
	}
	return l, nil
}

// parse parses a cell. An empty cell, which represents NULL, gives the zero value.
func parse[T any](cell string, as func(string) (T, error)) (v T, err error) {
	if cell == "" {
		return v, nil
	}
	return as(cell)
}

// parseSize parses a number of bytes. A data frame with empty cells writes 1234 as 1234.0.
func parseSize(s string) (int64, error) {
	n, err := strconv.ParseInt(strings.TrimSuffix(s, ".0"), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%q is not a whole number of bytes", s)
	}
	return n, nil
}

// read reads the next row that is not blank.
func (t *Table) read() (err error) {
	for {
		t.in.left = maxRow
		if t.row, err = t.csv.Read(); err != nil {
			return t.failed(err)
		}
		line, _ := t.csv.FieldPos(0)
		t.line = t.skipped + line
		switch {
		case !slices.ContainsFunc(t.row, func(cell string) bool { return usage.Trim(cell) != "" }):
		case len(t.row) != len(t.names):
			return t.bad(fmt.Errorf("%w: %d, for %d columns", csv.ErrFieldCount, len(t.row), len(t.names)))
		default:
			return nil
		}
	}
}

// failed explains a read error.
func (t *Table) failed(err error) error {
	var bad *csv.ParseError
	switch {
	case errors.As(err, &bad):
		t.line = t.skipped + bad.StartLine
		return t.bad(bad.Err)
	case errors.Is(err, errLongRow):
		t.line++
		return t.bad(err)
	case err == io.EOF:
		return err
	}
	return fmt.Errorf("read %s: %w", t.name, err)
}

// bad is an error that names the row.
func (t *Table) bad(err error) error {
	return fmt.Errorf("%w: %s, line %d: %w", guard.ErrInvalid, t.name, max(t.line, 1), err)
}

var errLongRow = fmt.Errorf("a row of more than %d bytes: is a quote missing?", maxRow)

// A limitedReader cuts off an unterminated row, which csv.Reader would buffer in full.
type limitedReader struct {
	r    io.Reader
	left int
}

// Read implements io.Reader.
func (l *limitedReader) Read(p []byte) (int, error) {
	if l.left <= 0 {
		return 0, errLongRow
	}
	n, err := l.r.Read(p)
	l.left -= n
	return n, err
}
