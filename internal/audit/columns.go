package audit

import (
	"bufio"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"
)

// columnNames maps the letters of a column's name to the name in S3's tables. S3 Inventory and
// the AWS CLI spell the names in other ways, and so do people.
var columnNames = map[string]string{
	"bucket": "bucket", "key": "key", "versionid": "version_id", "isdeletemarker": "is_delete_marker", "size": "size",
	"lastmodifieddate": "last_modified_date", "lastmodified": "last_modified_date", "etag": "e_tag",
	"fencetoken": "fence_token",
}

// letters returns the letters and digits of s in lower case.
func letters(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return -1
	}, s)
}

// maxTitle is how many lines may come before the column names.
const maxTitle = 20

// readHeader finds the line that names the columns, and with it the delimiter. Spreadsheets put
// titles and a line such as "sep=;" before it.
func (t *Table) readHeader() error {
	in := bufio.NewReader(t.in)
	first := ""
	for ; t.skipped <= maxTitle; t.skipped++ {
		line, err := readLine(in)
		if err != nil && err != io.EOF {
			return t.failed(err)
		}
		for _, comma := range ",;\t|" {
			r := csv.NewReader(strings.NewReader(line))
			r.Comma = comma
			r.LazyQuotes = true
			names, _ := r.Read() // a title need not be CSV
			if slices.ContainsFunc(names, func(name string) bool { return letters(name) == "key" }) {
				t.skipped++
				t.csv = csv.NewReader(rowsAfter(line, in))
				t.line = t.skipped
				t.names = names
				t.csv.Comma = comma
				t.csv.FieldsPerRecord = -1
				t.csv.ReuseRecord = true
				// Otherwise a space after a delimiter is part of the key.
				t.csv.TrimLeadingSpace = comma != '\t' && len(names) > 1 && !slices.ContainsFunc(names[1:], func(name string) bool { return !strings.HasPrefix(name, " ") })
				return t.nameColumns()
			}
		}
		if first == "" {
			first = strings.TrimSpace(line)
		}
		if err == io.EOF {
			break
		}
	}
	if first == "" {
		return t.bad(errors.New("it is empty: the first line should name the columns"))
	}
	return t.bad(fmt.Errorf("no column is named key; found %.200q", first))
}

// nameColumns notes the positions of the columns that the audit reads.
func (t *Table) nameColumns() error {
	for i, name := range t.names {
		column, known := columnNames[letters(name)]
		switch {
		case known && t.has(column):
			return t.bad(fmt.Errorf("two columns are named %q", column))
		case known:
			t.columns[column] = i
		}
	}
	return nil
}

// versionsNamed refuses a table with several rows for a key if their versions seem to be in a
// column of another name. Only the newest would be checked.
func (t *Table) versionsNamed() error {
	i := slices.IndexFunc(t.names, func(name string) bool { return strings.Contains(letters(name), "version") })
	if t.has("version_id") || i < 0 {
		return nil
	}
	return t.bad(fmt.Errorf("a key has several rows, and no column is named version_id: is it %q?", t.names[i]))
}
