package audit_test

import (
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"iter"
	"reflect"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/s3fence/s3fence/internal/audit"
	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// export writes the result of the query examples/audit/all.sql for a bucket.
func export(m *mems3.Store) (string, error) {
	var b strings.Builder
	w := csv.NewWriter(&b)
	rows := [][]string{{"bucket", "key", "version_id", "is_delete_marker", "size", "last_modified_date", "e_tag", "fence_token", "fence_recent"}}
	lists := m.ListsMetadata
	m.ListsMetadata = true
	defer func() { m.ListsMetadata = lists }()
	for l, err := range m.List(context.Background(), engine.ListOptions{Versions: true, Metadata: true}) {
		if err != nil {
			return "", err
		}
		rows = append(rows, []string{
			"mem", l.Key, l.ID, strconv.FormatBool(l.DeleteMarker), strconv.FormatInt(l.Size, 10),
			l.LastModified.UTC().Format("2006-01-02 15:04:05.000000"), l.ETag, l.Metadata[engine.RecordKey], l.Metadata[rules.RecentKey],
		})
	}
	err := w.WriteAll(rows)
	return b.String(), err
}

func table(t testing.TB, text string) *audit.Table {
	t.Helper()
	from, err := audit.NewTable(strings.NewReader(text), "versions.csv", "mem")
	if err != nil {
		t.Fatal(err)
	}
	return from
}

// A tampered bucket gives the same findings, word for word, from its table and from its listing.
func TestTableAsListing(t *testing.T) {
	found := 0
	outer := t
	rapid.Check(t, func(t *rapid.T) {
		w := newBucketFixture(outer, t, engine.VersioningOn)
		for range rapid.IntRange(1, 20).Draw(t, "steps") {
			w.step(t, context.Background())
		}
		for range rapid.IntRange(0, 8).Draw(t, "tampered") {
			key := rapid.SampledFrom([]string{"a", "a/b", "c", "\"quoted\", line\n"}).Draw(t, "key")
			switch rapid.IntRange(0, 3).Draw(t, "how") {
			case 0:
				w.m.Overwrite(key, "x", nil)
			case 1:
				w.m.Remove(key)
			case 2:
				w.m.Overwrite(key, "x", map[string]string{engine.RecordKey: "r1:corrupt"})
			case 3:
				plant(w.m, key, record(rapid.Int64Range(1, 9).Draw(t, "number")))
			}
		}
		text, err := export(w.m)
		if err != nil {
			t.Fatal(err)
		}
		listed, fs := audited(t, w)
		if listed.Objects == 0 { // a table without rows is an error
			return
		}
		from, err := audit.NewTable(strings.NewReader(text), "versions.csv", "mem")
		if err != nil {
			t.Fatal(err)
		}
		var got []audit.Finding
		read, err := audit.Run(context.Background(), noListing{w.m}, &audit.Options{From: from, Counter: w.counter, Fence: engine.New(w.m, nil).Claimed, Exclusive: fencesOf(w.m)}, func(f audit.Finding) error {
			got = append(got, f)
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(got, fs) {
			t.Fatalf("from the table\n%v\nfrom the listing\n%v\n%s", got, fs, text)
		}
		listed.Elapsed, read.Elapsed, listed.Heads = 0, 0, 0
		if !reflect.DeepEqual(read, listed) {
			t.Fatalf("%+v, from the listing %+v", read, listed)
		}
		found += len(fs)
	})
	if found == 0 {
		t.Error("nothing was found in any bucket")
	}
}

// noListing is a bucket that is not listed.
type noListing struct{ *mems3.Store }

func (noListing) List(context.Context, engine.ListOptions) iter.Seq2[engine.Listed, error] {
	return func(yield func(engine.Listed, error) bool) { yield(engine.Listed{}, errors.New("it was listed")) }
}

func (noListing) Settings(context.Context) (engine.Settings, error) {
	return engine.Settings{}, errors.New("its settings were read")
}

// Data that a table lacks is requested or omitted, and part of a table can be audited.
func TestTableColumns(t *testing.T) {
	m := bucket(engine.VersioningOn)
	mustPut(t, m, "a", 1)
	mustPut(t, m, "k", 49)
	plant(m, "k", record(47))
	mustPut(t, m, "z", 1)
	m.Remove("z")
	r := func(n int64) string { return record(n).String() }
	for name, tt := range map[string]struct {
		text    string
		options audit.Options
		want    string
		objects int64
		heads   int64
	}{
		"without metadata": {"key,version_id\na,1\nk,3\nk,2\nz,4\n", audit.Options{}, "violation number-went-down", 3, 4},
		"without versions": {"fence_token,key,more\n" + r(1) + ",a,x\n" + r(47) + ",k,x\n", audit.Options{}, "", 2, 0},
		"the newest only": {"key,is_delete_marker,version_id,fence_token\nk,false,3," + r(47) + "\nk,false,2," + r(49) + "\nz,true,5,\nz,false,4,\n",
			audit.Options{NewestOnly: true}, "", 1, 0},
		"a prefix":          {"key,fence_token\na,\nb,\nbc,\nc,\n", audit.Options{Prefix: "b"}, "violation unfenced, violation unfenced", 2, 0},
		"the rest":          {"key,fence_token\na,\nb,\nbc,\nc,\n", audit.Options{StartAfter: "b"}, "violation unfenced, violation unfenced", 2, 0},
		"NULL spelled out":  {"key,size,version_id,fence_token,is_delete_marker\nNULL,NULL,NULL,NULL,NULL\n", audit.Options{}, "violation unfenced", 1, 0},
		"quoted, with CRLF": {"\"key\",\"fence_token\"\r\n\"a\",\"\"\r\n", audit.Options{}, "violation unfenced", 1, 0},
	} {
		t.Run(name, func(t *testing.T) {
			tt.options.From = table(t, tt.text)
			sum, fs := run(t, m, tt.options)
			if kinds(fs) != tt.want || sum.Objects != tt.objects || sum.Heads != tt.heads {
				t.Errorf("%v, %+v", fs, sum)
			}
		})
	}
}

// A bad row is named, and what came before it was audited.
func TestTableMalformed(t *testing.T) {
	const head = "key,version_id,size,is_delete_marker,last_modified_date,fence_token,bucket\na,1,5,false,2026-12-01 10:11:12.123456,,mem\n"
	for text, want := range map[string]string{
		"":                                    "line 1: it is empty",
		"bucket,name\n":                       "line 1: no column is named key",
		"key,size,key\n":                      `line 1: two columns are named "key"`,
		head + "b,1\n":                        "line 3: wrong number of fields",
		head + "b,1,many,,,,mem\n":            `line 3: size: "many" is not a whole number`,
		head + "b,1,5,perhaps,,,mem\n":        "line 3: is_delete_marker: ",
		head + "b,1,5,false,yesterday,,mem\n": "line 3: last_modified_date: ",
		head + "\"b\nb\",1,5,,,,mem\na,,,,,,mem\n":                  `line 5: key "a" comes after "b\nb"`,
		head + ",1,5,,,,\n":                                         "line 3: it has no key",
		head + "b,1,5,,,,other\n":                                   `line 3: it belongs to bucket "other", not "mem"`,
		head + "b,1,5,,,\"r1,\nc,,,,,,\n":                           `line 3: extraneous or missing " in quoted-field`,
		head + "b,1,5,,,\"r1" + strings.Repeat("\nc,,,,,,", 20_000): "line 3: a row of more than 65536 bytes",
	} {
		from, err := audit.NewTable(strings.NewReader(text), "versions.csv", "mem")
		var sum audit.Summary
		if err == nil {
			sum, err = audit.Run(t.Context(), bucket(engine.VersioningOff), &audit.Options{From: from, NoUploads: true}, func(audit.Finding) error { return nil })
			if sum.Complete || sum.LastKey != "" && sum.LastKey != "a" {
				t.Errorf("%.200q: %+v", text, sum)
			}
		}
		if !errors.Is(err, engine.ErrInvalid) || !strings.Contains(err.Error(), "versions.csv, "+want) {
			t.Errorf("%.200q: %v, not %s", text, err, want)
		}
	}
	gone := errors.New("the disk is gone")
	_, err := audit.NewTable(io.MultiReader(strings.NewReader("key"), failing{gone}), "versions.csv", "mem")
	if !errors.Is(err, gone) || errors.Is(err, engine.ErrInvalid) {
		t.Error(err)
	}
}

type failing struct{ err error }

func (f failing) Read([]byte) (int, error) { return 0, f.err }

// Different engines format times differently.
func TestTableTimes(t *testing.T) {
	want := time.Date(2026, 12, 1, 10, 11, 12, 0, time.UTC)
	for _, text := range []string{"2026-12-01 10:11:12", "2026-12-01 10:11:12.000000", "2026-12-01T10:11:12Z", "2026-12-01 11:11:12+01"} {
		var got time.Time
		_, err := audit.Run(t.Context(), bucket(engine.VersioningOff), &audit.Options{
			From:    table(t, "key,last_modified_date,fence_token\na,"+text+",\n"),
			History: func(h audit.History) { got = h.Versions[0].LastModified },
		}, func(audit.Finding) error { return nil })
		if err != nil || !got.Equal(want) {
			t.Errorf("%s is %s, %v", text, got, err)
		}
	}
}

// rows generates a table of n keys without storing it.
type rows struct {
	n, at int
	rest  []byte
}

func (r *rows) Read(p []byte) (int, error) {
	for len(r.rest) == 0 {
		switch {
		case r.at == 0:
			r.rest = []byte("bucket,key,version_id,is_delete_marker,size,last_modified_date,e_tag,fence_token,fence_recent\n")
		case r.at > r.n:
			return 0, io.EOF
		default:
			r.rest = fmt.Appendf(nil, "mem,data/%012d,3sL4kqtJlcpXroDTDmJ+rmSpXd3dIbrHY,false,5,2026-12-01 10:11:12.000000,\"d41d8cd98f00b204e9800998ecf8427e\",%s,\n", r.at, record(int64(r.at)))
		}
		r.at++
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

// Memory use does not grow with the number of rows.
func TestTableMemory(t *testing.T) {
	held := func(n int) int64 {
		var most, before runtime.MemStats
		runtime.GC()
		runtime.GC() // empties the pools
		runtime.ReadMemStats(&before)
		from, err := audit.NewTable(&rows{n: n}, "rows", "mem")
		if err != nil {
			t.Fatal(err)
		}
		sum, err := audit.Run(t.Context(), bucket(engine.VersioningOn), &audit.Options{From: from, Progress: func(done, _ int64) {
			if done == int64(n) {
				runtime.GC()
				runtime.ReadMemStats(&most)
			}
		}}, func(f audit.Finding) error { return errors.New(f.String()) })
		if err != nil || sum.Versions != int64(n) {
			t.Fatalf("%v, %+v", err, sum)
		}
		return int64(most.HeapAlloc) - int64(before.HeapAlloc)
	}
	few, many := held(3_000), held(60_000)
	if many > few+1<<20 {
		t.Errorf("%d KiB, and of twenty times as many rows %d KiB", few>>10, many>>10)
	}
}

// BenchmarkTable measures how many rows are audited per second.
func BenchmarkTable(b *testing.B) {
	from, err := audit.NewTable(&rows{n: b.N}, "rows", "mem")
	if err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	if _, err := audit.Run(b.Context(), bucket(engine.VersioningOn), &audit.Options{From: from}, func(f audit.Finding) error { return errors.New(f.String()) }); err != nil {
		b.Fatal(err)
	}
}
