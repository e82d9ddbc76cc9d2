package main

import (
	"fmt"
	"io"
	"text/tabwriter"
)

func (r report) String() string {
	return fmt.Sprintf("survived %d tests: line %d, %s", r.Tests, r.line, r.name)
}

// A row holds the counts for one file.
type row struct{ all, killed, equivalent, survived int }

func (n *row) add(r report) {
	n.all++
	switch {
	case r.equivalent:
		n.equivalent++
	case r.Killed != "":
		n.killed++
	default:
		n.survived++
	}
}

// sum prints the counts for each file, and the survivors. Survivors are an error, and so are
// names in equivalent.txt that no mutant has any more.
func sum(w io.Writer, all []report, equivalent map[string]string, complete bool) error {
	var files []string
	rows := make(map[string]*row)
	var total row
	there := make(map[string]bool)
	for _, r := range all {
		there[r.name] = true
		if rows[r.file] == nil {
			files, rows[r.file] = append(files, r.file), &row{}
		}
		rows[r.file].add(r)
		total.add(r)
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "file\tmutants\tkilled\tequivalent\tsurvived")
	for _, f := range append(files, "all") {
		n := rows[f]
		if n == nil {
			n = &total
		}
		fmt.Fprintf(t, "%s\t%d\t%d\t%d\t%d\n", f, n.all, n.killed, n.equivalent, n.survived)
	}
	if err := t.Flush(); err != nil {
		return err
	}
	for _, r := range all {
		if !r.equivalent && r.Killed == "" {
			fmt.Fprintln(w, r)
		}
	}
	unknown := 0
	for name := range equivalent {
		if complete && !there[name] {
			unknown++
			fmt.Fprintf(w, "equivalent.txt names no mutant: %s\n", name)
		}
	}
	if total.survived > 0 || unknown > 0 {
		return fmt.Errorf("%d mutants survived, and equivalent.txt names %d that are not there", total.survived, unknown)
	}
	return nil
}
