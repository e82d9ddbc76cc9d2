//go:build unix

package engines

import (
	"crypto/rand"
	"slices"
	"strings"
	"testing"
)

// A nightlyEngine's job reads the folder in, and replaces its tables under $OUT.
type nightlyEngine struct {
	name    string
	light   bool
	clients []string
	job     string
	tables  []string
}

var engines = []nightlyEngine{
	{"duckdb", true, nil, "duckdb -bail -f job.sql", []string{"parquet/**/*.parquet", "all.csv"}},
	{"rclone", true, []string{"rclone"}, "sh rclone.sh", []string{"*.csv"}},
	{"boto3", false, []string{"pytest"}, "python job_boto3.py", []string{"*.csv"}},
	{"aws", false, []string{"aws"}, `aws s3 sync --delete in "$OUT/"`, []string{"*.csv"}},
	{"s5cmd", false, []string{"s5cmd"}, `s5cmd sync --delete in/ "$OUT/"`, []string{"*.csv"}},
	{"pandas", false, []string{"dataframes"}, "python job_pandas.py", []string{"parquet/**/*.parquet", "all.csv"}},
	{"pyarrow", false, []string{"dataframes"}, "python job_pyarrow.py", []string{"parquet/**/*.parquet"}},
	{"polars", false, []string{"dataframes"}, "python job_polars.py", []string{"all.parquet", "all.csv"}},
	{"delta-rs", false, []string{"dataframes"}, "python job_delta.py", []string{"delta", "delta/day=*/*.parquet"}},
	{"dask", false, []string{"dataframes"}, "python job_dask.py", []string{"parquet/**/*.parquet"}},
	{"opendal", false, []string{"storage"}, "python job_opendal.py", []string{"*.csv"}},
	{"tensorstore", false, []string{"storage"}, "python job_tensorstore.py", []string{"zarr"}},
	{"restic", false, []string{"restic"}, "sh restic.sh", []string{"restic"}},
	{"spark", false, []string{"spark", "s3a"}, "spark-submit job_spark.py", []string{"parquet/**/*.parquet", "json/*.json", "csv/*.csv"}},
}

// The rows of the output that exists before the guard does, and then of each night: it shrinks,
// stays equal for three nights, shrinks, and returns to what it was.
const existing = 400

var nights = []int{300, 300, 300, 200, 300}

// names returns a new scope, and prefixes for a job's output with and without the guard.
func names(name string) (scope, guarded, plain string) {
	scope = name + "-" + strings.ToLower(rand.Text()[:6])
	return scope, "guarded/" + scope + "/", "plain/" + scope + "/"
}

// out tells a job where to write.
func out(prefix string) string { return "OUT=s3://" + bucket + "/" + strings.TrimSuffix(prefix, "/") }

// After each night, a reader of the store finds what it finds after the same nights without
// the guard.
func TestNights(t *testing.T) {
	for _, e := range engines {
		t.Run(e.name, func(t *testing.T) {
			if !e.light {
				heavy(t)
			}
			s := newSite(t, e.clients...)
			scope, guarded, plain := names(e.name)
			s.input(existing)
			s.run(e.job, out(plain))
			s.duplicate(plain, guarded)
			var want []string
			for _, n := range nights {
				s.input(n)
				s.run(e.job, out(plain))
				want = append(want, s.listing(plain))
			}

			s.run(initialize, "SCOPE="+scope, out(guarded))
			others := func() []string {
				return slices.DeleteFunc(append(s.keys(""), s.uploads("")...), func(key string) bool {
					ofCheck := strings.HasPrefix(key, ".s3fence/staging/check/") && !strings.Contains(key, "race-")
					return ofCheck || strings.HasPrefix(key, guarded) || key == ".s3fence/claims/"+scope+".json" // the list of its owners
				})
			}
			around := others()
			for i, n := range nights {
				rows, before := s.input(n), s.objects(guarded)
				// A wait would end the run with 17, or fail the job's write.
				said := s.run("s3fence run --scope "+scope+" --guard-s3 --no-wait --fail-on-refused --require-guarded -- "+e.job, out(guarded))
				t.Logf("night %d: %s", i+1, ours(said))
				s.wantRows(guarded, e.tables, rows)
				s.wantGuarded(guarded, before)
				if got := s.listing(guarded); got != want[i] {
					t.Fatalf("night %d leaves\n%s\nand without the guard\n%s", i+1, got, want[i])
				}
				if got := others(); !slices.Equal(got, around) {
					t.Fatalf("night %d: the rest of the bucket has\n%q\nand had\n%q", i+1, got, around)
				}
			}
		})
	}
}

// ours returns the lines of s3fence in a run's output.
func ours(output string) string {
	return strings.Join(slices.DeleteFunc(strings.Split(output, "\n"), func(line string) bool { return !strings.HasPrefix(line, "s3fence:") }), "\n")
}
