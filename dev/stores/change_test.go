//go:build linux

package stores

import (
	"flag"
	"fmt"
	"maps"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
)

var tries = flag.Int("stores.tries", 100, "how many first processes meet each change of a store")

// A use is a command that must notice a changed store.
type use struct {
	name   string
	writes bool
	// refused is its exit code if it does.
	refused int
	start   func(t *testing.T, b bucket, night int) *process
}

var uses = []use{
	{"put", true, 15, func(t *testing.T, b bucket, night int) *process {
		return b.start(t, "put", "--scope", b.url("out/"), "doc.go", b.url(fmt.Sprint("out/", night)))
	}},
	{"run", true, 15, func(t *testing.T, b bucket, night int) *process {
		return b.start(t, "run", b.url("out/"), "--", b.program, "put", "doc.go", b.url(fmt.Sprint("out/", night)))
	}},
	{"sync", true, 15, func(t *testing.T, b bucket, night int) *process { return b.deploy(t, "out/", night) }},
	{"prove", false, 15, func(t *testing.T, b bucket, _ int) *process { return b.start(t, "prove", "--all", b.url("prove")) }},
	{"status", false, 1, func(t *testing.T, b bucket, _ int) *process { return b.start(t, "status", b.url("out/")) }},
}

// A trial is a bucket that has had its first night, and the command that comes next. Each has its own
// bucket, so that no process learns of the change from another.
type trial struct {
	bucket
	use    use
	nights int
	before map[string]string // its objects
}

// each calls do with the numbers below n, a few at a time. A failure ends the test.
func each(t *testing.T, name string, n int, do func(t *testing.T, i int)) {
	const lanes = 4
	tests := map[string]func(*testing.T){}
	for lane := range lanes {
		tests[fmt.Sprint(name, "-", lane)] = func(t *testing.T) {
			for i := lane; i < n; i += lanes {
				do(t, i)
			}
		}
	}
	together(t, tests)
	if t.Failed() {
		t.FailNow()
	}
}

// provenBy returns a new bucket that this build of s3fence has proven, and goes on using.
func (s *store) provenBy(t *testing.T, program string) bucket {
	b := s.newSupportedBucket(t)
	b.program = program
	b.run(t, 0, "run", b.url("first/"), "--", "true")
	return b
}

// trials prepares n buckets, with each of the uses in turn. They get copies of b's profile, since a
// store test takes a minute.
func (b bucket) trials(t *testing.T, n int, among []use) []trial {
	const key = ".s3fence/profile.json"
	profile, metadata := b.get(t, key)
	all := make([]trial, n)
	each(t, "before", n, func(t *testing.T, i int) {
		tr := trial{bucket: b.store.newBucket(t), use: among[i%len(among)]}
		_, err := b.s3.PutObject(t.Context(), &s3.PutObjectInput{
			Bucket: &tr.name, Key: new(key), Metadata: metadata, Body: strings.NewReader(strings.ReplaceAll(profile, b.name, tr.name)),
		})
		check(t, err)
		tr.write(t, b.program)
		all[i] = tr
	})
	return all
}

// write lets a build of s3fence write for one more night.
func (tr *trial) write(t *testing.T, program string) {
	writer := tr.use
	if !writer.writes {
		writer = uses[0]
	}
	b := tr.bucket
	b.program = program
	tr.nights++
	writer.start(t, b, tr.nights).exits(t, 0)
	tr.before = b.contents(t, "out/")
}

// mustNotice checks that 95 in 100 commands name the cause, and change no object.
func mustNotice(t *testing.T, trials []trial, cause string) {
	var noticed atomic.Int64
	each(t, "after", len(trials), func(t *testing.T, i int) {
		tr := trials[i]
		code, said := tr.use.start(t, tr.bucket, tr.nights+1).wait(t)
		if code == tr.use.refused && tr.names(said, cause) && maps.Equal(tr.contents(t, "out/"), tr.before) {
			noticed.Add(1)
		} else {
			t.Logf("%s has not noticed in time, and exited with %d:\n%s", tr.use.name, code, said)
		}
	})
	t.Logf("%d of %d first processes have noticed", noticed.Load(), len(trials))
	if int(noticed.Load())*100 < 95*len(trials) {
		t.Error("that is less than 95 in 100")
	}
}

// failsStoreTest checks that a fresh store test refuses the bucket, and names the cause.
func (b bucket) failsStoreTest(t *testing.T, cause string) {
	b.program = command
	if said := b.run(t, 15, "doctor", "--quick", b.url("")); !b.names(find(t, `(?s)(s3fence: refused.*)`, said), cause) {
		t.Errorf("the proof does not name %s:\n%s", cause, said)
	}
}

// names reports whether a message has a word, other than in the bucket's name.
func (b bucket) names(said, word string) bool {
	return strings.Contains(strings.ReplaceAll(said, b.name, ""), word)
}
