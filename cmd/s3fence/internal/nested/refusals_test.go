package nested

import (
	"strconv"
	"testing"
)

// A run keeps a bounded number of notes, and still counts every refusal.
func TestManyRefusals(t *testing.T) {
	run := Run(t.TempDir())
	for i := range MaxRefusals + 5 {
		run.NoteRefusal("store", Refusal{URL: "s3://b/" + strconv.Itoa(i)})
	}
	run.NoteRefusal("store", Refusal{URL: "s3://b/1", Code: "latest"})
	run.Forgive("store", "s3://b/0")
	run.Forgive("mirror", "s3://b/1")
	open, more, total := run.Refusals()
	if len(open) != MaxRefusals-1 || more != 5 || total != MaxRefusals+6 || open[0].Code != "latest" {
		t.Errorf("%d notes, %d more, %d in all; the first is %+v", len(open), more, total, open[0])
	}
}
