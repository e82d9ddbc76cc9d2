package handlers

import (
	"encoding/csv"
	"fmt"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/lambdaapi"
)

func kinesisBatch(first, last int) string {
	var records []string
	for n := first; n <= last; n++ {
		records = append(records, fmt.Sprintf(`{"eventID": "shardId-0:%d", "kinesis": {"sequenceNumber": "%[1]d", "data": "YSxi"}}`, n))
	}
	return `{"Records": [` + strings.Join(records, ",") + `]}`
}

// A batch that grows, shrinks and grows again loses no record.
func TestBatchAsOneFile(t *testing.T) {
	t.Parallel()
	w := newTwins(t, "batch")
	for _, last := range []int{10, 100, 50, 100, 100} {
		w.both(fmt.Sprint("a batch of ", last), 1, func(_ *account, f instance) { f.succeeds(kinesisBatch(1, last)) })
	}
	w.both("a failed write, and two at once", 2, func(a *account, f instance) {
		f.failsAt(a.s3, putOf("out/shardId-0:101.csv"), kinesisBatch(101, 110))
		atOnce(a.instances(2, "batch"), func(int) string { return kinesisBatch(101, 120) })
	})
	records := 0
	for _, file := range w.both("a reprocessing", 2, func(a *account, _ instance) { a.instance("batch", "FIXED=1").succeeds(kinesisBatch(101, 120)) }) {
		rows, err := csv.NewReader(strings.NewReader(file)).ReadAll()
		check(t, err)
		records += len(rows)
	}
	if records != 120 {
		t.Errorf("the files have %d records, want 120", records)
	}
}

func TestOwnedStatus(t *testing.T) {
	t.Parallel()
	w := newTwins(t, "status")
	e := lambdaapi.Message("job", "")
	w.both("failed work", 1, func(a *account, f instance) {
		f.fails(e)
		a.wantIn("out/job", "FAILED")
	})
	done := w.both("a retry and duplicates", 1, func(a *account, f instance) {
		a.put("in/work", "")
		f.succeeds(e, e, e)
		a.wantIn("out/job", "DONE")
	})
	a := w.guarded
	others := a.instances(2, "status")
	atOnce(others, func(int) string { return e })
	a.wantOutput("two at once", done)

	changeObject(a, "work", removed, "")
	resume := w.guardedF.pausedAt(holdAnswer(a.s3, faultproxy.Rule{Key: "in/work"}), e)
	a.wantIn("out/job", "RUNNING")
	a.put("in/work", "")
	a.displace("out/job")
	others[0].succeeds(e)
	resume()
	a.wantOutput("a late failure", done)
}

func TestOwnedIndex(t *testing.T) {
	t.Parallel()
	a := newAccount(t)
	instances := a.instances(3, "index")
	row := func(n int) string { return lambdaapi.Message(fmt.Sprint(n), "row") }
	instances[0].failsAt(a.s3, putOf("out/index.csv"), row(3))
	atOnce(instances, row)
	a.wantIn("out/index.csv", "rows/0\nrows/1\nrows/2\nrows/3\n")
}

// order returns a message with a version.
func order(version int) string {
	return lambdaapi.Message(fmt.Sprint(version), fmt.Sprintf(`{"id": "7", "state": "event-%d", "version": %[1]d}`, version))
}

// With the version in the file, the newest message wins in any order, even after a failed delivery.
func TestVersionInTheFile(t *testing.T) {
	t.Parallel()
	a := newAccount(t)
	instances := a.instances(4, "keep version")
	instances[0].failsAt(a.s3, putOf("out/order.json"), order(5))
	atOnce(instances, func(n int) string { return order(5 - n) })
	instances[0].succeeds(order(1))
	a.wantIn("out/order.json", "event-5")
}
