//go:build linux

package stores

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/proven"
)

// An interrupted write can reach only some of MinIO's drives, and so split an object. Writers
// and status must then print the command that heals it, and that command must work.
func TestMinIOHeal(t *testing.T) {
	t.Parallel()
	tests := map[string]func(*testing.T){}
	for name, nodes := range map[string]int{"1-node": 1, "4-nodes": 4} {
		tests[name] = func(t *testing.T) {
			m := startMinIO(t, "minio", nodes)
			t.Run("fence", m.testHealFence)
			t.Run("counter", m.testHealCounter)
			t.Run("counter below its fence", m.testHealCounterBelowFence)
			t.Run("shared", m.testHealSharedObject)
		}
	}
	together(t, tests)
}

func (m *minio) testHealFence(t *testing.T) {
	b := m.bucketWithProfile(t)
	put := []string{"put", "--scope", b.url("out/"), "doc.go", b.url("out/key")}
	b.run(t, 0, put...)
	fence := b.onlyKey(t, ".s3fence/scopes/")
	m.split(t, b, fence, func() { b.run(t, 0, "run", b.url("out/"), "--", "true") })
	m.healScope(t, b, fence, put)
}

func (m *minio) testHealCounter(t *testing.T) {
	b := m.bucketWithProfile(t)
	put := []string{"put", "--scope", b.url("out/"), "doc.go", b.url("out/key")}
	b.run(t, 0, put...)
	counter := b.onlyKey(t, ".s3fence/counters/")
	scope := find(t, `counters/(.*)\.json`, counter)
	m.split(t, b, counter, func() {
		_, err := issuer.NewS3(sdks["aws"](t, b), "").Issue(t.Context(), scope)
		check(t, err)
	})
	m.healScope(t, b, counter, put)
}

func (m *minio) testHealCounterBelowFence(t *testing.T) {
	b := m.bucketWithProfile(t)
	put := []string{"put", "--scope", b.url("out/"), "doc.go", b.url("out/key")}
	b.run(t, 0, put...)
	counter := b.onlyKey(t, ".s3fence/counters/")
	m.split(t, b, counter, func() { b.run(t, 0, put...) })
	m.runHint(t, healHint(t, b, counter, b.run(t, 18, put...)))
	// Most drives had the former number, so the second hint is needed too.
	reconcile := find(t, `: s3fence (token reconcile .*)`, b.run(t, 18, put...))
	b.run(t, 0, append(strings.Fields(reconcile), "--yes")...)
	b.run(t, 0, put...)
}

// healScope checks that a writer and status offer to heal the split object at key, and runs that hint.
func (m *minio) healScope(t *testing.T, b bucket, key string, write []string) {
	hint := healHint(t, b, key, b.run(t, 15, write...))
	healHint(t, b, key, b.run(t, 1, "status", b.url("")))
	healHint(t, b, key, b.run(t, 1, "status", "--scope", b.url("out/")))
	m.runHint(t, hint)
	b.run(t, 0, write...)
	find(t, `(nothing is wrong)`, b.run(t, 0, "status", b.url("")))
}

func (m *minio) testHealSharedObject(t *testing.T) {
	b := m.bucketWithProfile(t)
	const key = "out/it's a key" // which mc finds only by a prefix
	put := func(code int, file string) string {
		return b.run(t, code, "put", "--issuer", b.url(""), "--scope", "shared", file, b.url(key))
	}
	b.share(t, "out/")
	put(0, "doc.go")
	m.split(t, b, key, func() { put(0, "main_test.go") })
	m.runHint(t, healHint(t, b, "out/it", put(15, "heal_test.go")))
	put(0, "heal_test.go")
	if got, _ := b.get(t, key); got != readFile(t, "heal_test.go") {
		t.Errorf("the object holds %.40q", got)
	}
}

// bucketWithProfile returns a new bucket without versioning, and spares it the store test.
func (m *minio) bucketWithProfile(t *testing.T) bucket {
	b := m.newBucket(t)
	proven.At(t, m.node(0), b.name, b.endpoint)
	return b
}

func (b bucket) onlyKey(t *testing.T, folder string) string {
	names := slices.Collect(maps.Keys(b.contents(t, folder)))
	if len(names) != 1 {
		t.Fatalf("%s has %q", folder, names)
	}
	return folder + names[0]
}

// split calls replace, and undoes its writes of a small object on all drives but the last. MinIO then
// serves the former version, and answers 404 to its If-Match.
func (m *minio) split(t *testing.T, b bucket, key string, replace func()) {
	former := map[string]string{}
	for _, drive := range []string{"drive-0-0", "drive-0-1", "drive-0-2"} {
		file := filepath.Join(m.dir, drive, b.name, key, "xl.meta") // it holds the bytes too
		former[file] = readFile(t, file)
	}
	replace()
	for file, text := range former {
		check(t, os.WriteFile(file, []byte(text), 0o600))
	}
}

// healHint returns the command of the first hint in said, which must heal the object at key.
func healHint(t *testing.T, b bucket, key, said string) string {
	t.Helper()
	hint := find(t, `: (mc admin heal .*)`, find(t, `hint: (.*)`, said))
	if !strings.Contains(hint, "ALIAS/"+b.name+"/"+key) {
		t.Fatalf("%q does not name %s", hint, key)
	}
	return hint
}

// runHint pastes a command of mc into a shell, where the store has the alias ALIAS.
func (m *minio) runHint(t *testing.T, hint string) {
	alias := strings.Replace(m.urls[0], "://", "://"+accessKey+":"+m.secret+"@", 1)
	t.Log(m.tool(t, "env", "PATH="+filepath.Dir(install(t, "mc")), "MC_HOST_ALIAS="+alias, "MC_UPDATE=off", "/bin/sh", "-c", hint))
}
