package gateway_test

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

func noise(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b)
	return b
}

// TestInterleavedBodies: one thread feeds several requests in turn, and makes others in between.
// Together they exceed the gateway's memory, and none of them may wait for another.
func TestInterleavedBodies(t *testing.T) {
	test := func(t *testing.T, w *gatewayFixture) {
		temporary := t.TempDir()
		t.Setenv("TMPDIR", temporary)
		o, data := w.owner(t), noise(24<<20)
		o.gateway.SetTimes(0, time.Hour) // the large bodies rest for as long as the others take
		must(t, ok(o.put("source", string(data[:2<<20]))))
		var puts []openPut
		for i := range 3 {
			puts = append(puts, o.open(t, fmt.Sprint("/large-", i), len(data)))
		}
		for at := 0; at < len(data); at += 12 << 20 {
			for _, p := range puts {
				must(t, ok(p.Write(data[at:at+12<<20])))
			}
			if at > 0 {
				break
			}
			must(t, ok(o.put("byte", "1")))
			must(t, ok(o.put("medium", string(data[:3<<20]))))
			must(t, o.copy("source", "copy"))
			must(t, o.inOnePart("uploaded", string(data[:9<<20])))
			must(t, o.inOnePart("part", string(data[:3<<20])))
			damaged := o.open(t, "/damaged", 9<<20, "X-Amz-Checksum-Crc32", "AAAAAQ==")
			must(t, ok(damaged.Write(data[:9<<20])))
			if damaged.Close(); <-damaged.status != http.StatusBadRequest {
				t.Error("a body with a wrong checksum was not refused")
			}
		}
		for i, p := range puts {
			if p.Close(); <-p.status != http.StatusOK {
				t.Fatalf("put %d failed", i)
			}
			o.holds(fmt.Sprint("large-", i), string(data))
		}
		for key, size := range map[string]int{"medium": 3 << 20, "copy": 2 << 20, "uploaded": 9 << 20, "part": 3 << 20} {
			o.holds(key, string(data[:size]))
		}
		o.lacks(t, "damaged")
		if left, err := os.ReadDir(temporary); len(left) > 0 || err != nil {
			t.Errorf("left behind: %v, %v", left, err)
		}
	}
	t.Run("embedded", func(t *testing.T) { test(t, localFixture(t)) })
	t.Run("minio", func(t *testing.T) {
		test(t, minioFixture(t, serverstest.SharedMinIO(t), nil, true).exclusive(t, ""))
	})
}

// TestNoTemporaryFolder: in a container that can't write files, large bodies wait for memory.
func TestNoTemporaryFolder(t *testing.T) {
	o, large := localFixture(t).owner(t), strings.Repeat("x", 16<<20)
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "missing"))
	var all errgroup.Group
	for i := range 4 {
		all.Go(func() error { return ok(o.put(fmt.Sprint(i), large)) })
	}
	must(t, all.Wait())
}
