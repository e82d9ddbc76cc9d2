//go:build linux

package stores

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// shortIdle is the flag that the hint must name, and with which SeaweedFS must pass.
const shortIdle = "-s3.idleTimeout=50"

func TestSeaweedFS(t *testing.T) {
	t.Parallel()
	// When tests cancel requests, it closes an inner connection, and answers 500 to other clients.
	start := func(t *testing.T) *store { return startSeaweedFS(t, shortIdle) }
	suite{store: start(t), another: start, ignoresHashes: true, known: seaweedFSKnown, knownMinIOGo: seaweedFSKnownMinIOGo}.run(t)
}

func TestSeaweedFSDefault(t *testing.T) {
	t.Parallel()
	s := startSeaweedFS(t)
	defer s.report(t, "refused", "")
	b := s.newBucket(t)
	b.refusesJobs(t, shortIdle)
	if said := b.run(t, 15, "init", "--workers", "--issuer", b.url(""), "--scope", b.url("shared/")); !b.names(said, shortIdle) {
		t.Errorf("the refusal of a shared scope does not name %s:\n%s", shortIdle, said)
	}
}

const (
	weedFolders = "seaweedfs has real folders: they answer like objects, keep no metadata, and share no name with one"
	weedPaths   = "seaweedfs takes a key for a path, so several keys name one object"
	weedOrder   = "seaweedfs lists folder by folder, with a/x before a.b"
	weedCopy    = "seaweedfs answers 400 for a missing source, and 412 to the right ETag of a source that has one part"
)

var seaweedFSKnown = map[string]string{
	"NotFound":                   weedFolders,
	"Delete":                     weedFolders,
	"Keys/folder":                weedFolders,
	"List/below-a-key":           weedFolders,
	"Uploads":                    weedFolders,
	"Keys/plain":                 weedPaths,
	"Keys/lead":                  weedPaths,
	"Keys/lead-two":              weedPaths,
	"Keys/double":                weedPaths,
	"Keys/dot":                   weedPaths,
	"Keys/dot-dot":               weedPaths,
	"Keys/dot-dot-out":           weedPaths,
	"Keys/dots-only":             weedPaths,
	"Keys/backslash":             weedPaths,
	"List/start-after":           weedOrder,
	"CopyPart/source":            weedCopy,
	"CopyPart/other-key":         weedCopy,
	"CopyPart/key-plain":         weedCopy,
	"CopyPart/key-space":         weedCopy,
	"CopyPart/key-plus":          weedCopy,
	"CopyPart/key-percent":       weedCopy,
	"CopyPart/key-percent-hex":   weedCopy,
	"CopyPart/key-question":      weedCopy,
	"CopyPart/key-version-query": weedCopy,
	"CopyPart/key-hash":          weedCopy,
	"CopyPart/key-composed":      weedCopy,
	"CopyPart/key-decomposed":    weedCopy,
	"CopyPart/key-punctuation":   weedCopy,
	"CopyPart/key-folder":        weedCopy,
	"CopyPart/past-the-end":      "seaweedfs copies what there is of a range",
	"Metadata/empty":             "seaweedfs drops metadata with an empty value",
	"Tags":                       "seaweedfs answers 500 for the tags of a missing key",
	"MultipartAbort":             "seaweedfs accepts a part or an abort for an upload that is gone",
	"MultipartChecksum":          "seaweedfs neither compares nor keeps checksums",
	"LimitNotYetValid":           "seaweedfs accepts a presigned request before its date",
}

var seaweedFSKnownMinIOGo = map[string]string{
	"List/all":    weedOrder,
	"List/prefix": weedOrder,
	"List/read":   weedOrder,
}

func startSeaweedFS(t *testing.T, flags ...string) *store {
	weed := install(t, "seaweedfs")
	s := newStore(t)
	s.version = "SeaweedFS " + find(t, `(\d+\.\d+)`, s.tool(t, weed, "version"))
	s.shape = "1 node"
	s.settings = cmp.Or(strings.Join(flags, " "), s.settings)
	const users = `{"identities": [{"name": %[1]q, "actions": ["Admin"], "credentials": [{"accessKey": %[1]q, "secretKey": %[2]q}]}]}`
	argv := []string{
		weed, "server", "-dir=" + s.dir, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false",
		"-master.volumeSizeLimitMB=256", "-volume.max=5000", // each bucket takes several volumes
		"-s3", "-s3.config=" + s.file(t, "s3.json", fmt.Sprintf(users, accessKey, s.secret)), "-s3.port.iceberg=0",
		"-s3.localSocket=" + s.dir + "/s3.sock", "-filer.localSocket=" + s.dir + "/filer.sock",
	}
	for _, part := range []string{"s3", "master", "volume", "filer"} {
		http := s.port(t)
		grpc := s.port(t)
		argv = append(argv, fmt.Sprintf("-%s.port=%d", part, http.Number), fmt.Sprintf("-%s.port.grpc=%d", part, grpc.Number))
		t.Cleanup(func() { os.Remove(fmt.Sprintf("/tmp/seaweedfs-%s-grpc-%d.sock", part, grpc.Number)) }) // no flag moves it
		if part == "s3" {
			s.urls = []string{"http://" + http.Address()}
		}
	}
	s.serve(t, "weed", append(argv, flags...)...)
	s.await(t)
	s.prepare = awaitVolume
	s.newBucket(t) // once it has its first volume, it stalls or fails all writes until it is 15 seconds old
	return s
}

// awaitVolume waits until SeaweedFS has made a volume for a new bucket. It does so at the first write,
// and answers that with 500 if it takes ten seconds.
func awaitVolume(t *testing.T, b bucket) {
	key := "ready"
	serverstest.Until(t, "SeaweedFS stores an object in "+b.name, func() bool {
		_, err := b.s3.PutObject(t.Context(), &s3.PutObjectInput{Bucket: &b.name, Key: &key, Body: strings.NewReader(key)})
		return err == nil
	})
	_, err := b.s3.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: &b.name, Key: &key})
	check(t, err)
}
