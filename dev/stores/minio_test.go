//go:build linux

package stores

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

func TestMinIO(t *testing.T) {
	t.Parallel()
	m := startMinIO(t, "minio", 4)
	suite{store: m.store, versioned: true, known: minioKnown, disturb: func(t *testing.T, b bucket) {
		// The jobs use the first two nodes. A request to the one that dies would mean the full wait.
		victim := m.nodes[3]
		t.Run("proven/node-killed", func(t *testing.T) {
			b.handOver(t, 6, map[int]func(){
				1: m.daemons[victim].Kill,
				3: func() { m.startNode(t, victim) },
				5: func() { m.awaitQuorum(t) },
			})
			b.testBuilds(t)
		})
		t.Run("proven/versioning", b.survivesVersioning)
		t.Run("no-versioning", func(t *testing.T) { m.newBucket(t).refusesJobs(t, "enable the bucket's versioning") })
	}}.run(t)
}

// survivesVersioning checks that no command is refused once a bucket has versioning, or has had it.
func (b bucket) survivesVersioning(t *testing.T) {
	for _, tr := range b.trials(t, len(uses), uses) {
		tr.setVersioning(t, types.BucketVersioningStatusEnabled)
		tr.use.start(t, tr.bucket, 2).exits(t, 0)
		tr.setVersioning(t, types.BucketVersioningStatusSuspended)
		tr.use.start(t, tr.bucket, 3).exits(t, 0)
	}
}

func TestMinIOSecondPool(t *testing.T) {
	t.Parallel()
	together(t, map[string]func(*testing.T){
		"current": func(t *testing.T) {
			m := startMinIO(t, "minio", 4)
			m.testSecondPool(t, m.provenBy(t, command))
		},
		"0.5.0": func(t *testing.T) {
			m := startMinIO(t, "minio", 1) // that release's store test starves on four nodes
			b := m.provenBy(t, released)
			b.survivesVersioning(t)
			m.testSecondPool(t, b)
		},
	})
}

func (m *minio) testSecondPool(t *testing.T, b bucket) {
	defer m.report(t, "fail", "")
	trials := b.trials(t, *tries, uses)
	m.addPool(t)
	mustNotice(t, trials, "pool")
	b.failsStoreTest(t, "pool")
}

func TestMinIOOldRelease(t *testing.T) {
	t.Parallel()
	m := startMinIO(t, "old-minio", 1)
	defer m.report(t, "fail", "")
	m.newBucket(t).refusesJobs(t, "2025-09-07")
}

const (
	minioSlash = "minio drops a key's leading slashes"
	minioAbort = "minio accepts the abort of an upload that is gone"
)

var minioKnown = map[string]string{
	"Keys/lead":              minioSlash,
	"Keys/lead-two":          minioSlash,
	"MultipartMissing/abort": minioAbort,
	"List/below-a-key":       "minio lists nothing below an object",
	"CopyPart/key-folder":    "minio has no parts for a key that ends in a slash",
}

// A minio has pools of four drives, which are all on one node, or each on a node of its own.
type minio struct {
	*store
	program string
	nodes   []string // their addresses
	pools   []string // each is a list in YAML
}

// startMinIO starts the named build with one pool, on one node or on four.
func startMinIO(t *testing.T, name string, nodes int) *minio {
	m := &minio{store: newStore(t), program: install(t, name)}
	m.needsVersioning = true
	m.env = append(m.env, "MINIO_ROOT_USER="+accessKey, "MINIO_ROOT_PASSWORD="+m.secret,
		"MINIO_UPDATE=off", "MINIO_BROWSER=off", "MINIO_CALLHOME_ENABLE=off", "_MINIO_SCANNER=off",
		"MINIO_CI_CD=1") // allows folders of one disk as drives
	m.version = "MinIO " + find(t, `version (\S+)`, m.tool(t, m.program, "--version"))
	if strings.Contains(m.program, servers.MinIOVersion) { // a build from source does not know its version
		m.version = "MinIO " + servers.MinIOVersion
	}
	if nodes == 1 {
		m.addNode(t)
	}
	m.addPool(t)
	return m
}

func (m *minio) addNode(t *testing.T) (url string) {
	address := m.port(t).Address()
	m.nodes = append(m.nodes, address)
	m.urls = append(m.urls, "http://"+address)
	return "http://" + address
}

// addPool restarts the store with one more pool. All pools share a disk, so they have equal free space.
func (m *minio) addPool(t *testing.T) {
	for _, d := range m.daemons {
		d.Stop(10 * time.Second)
	}
	distributed := len(m.nodes) != 1
	var drives []string
	for i := range 4 {
		drive := fmt.Sprintf("%s/drive-%d-%d", m.dir, len(m.pools), i)
		if distributed {
			drive = m.addNode(t) + drive
		}
		drives = append(drives, fmt.Sprintf("%q", drive))
	}
	m.pools = append(m.pools, "["+strings.Join(drives, ", ")+"]")
	m.shape = fmt.Sprintf("nodes: %d, pools of 4 drives: %d", len(m.nodes), len(m.pools))
	for _, address := range m.nodes {
		m.startNode(t, address)
	}
	m.awaitQuorum(t)
}

func (m *minio) startNode(t *testing.T, address string) {
	settings := m.file(t, address+".yaml", fmt.Sprintf("version: v1\naddress: %q\npools: [%s]\n", address, strings.Join(m.pools, ", ")))
	// In a container, a node must be told which address is its own.
	m.serve(t, address, "env", "_MINIO_SERVER_LOCAL="+address, m.program, "server", "--address", address, "--config", settings)
}

// awaitQuorum waits until every node can write.
func (m *minio) awaitQuorum(t *testing.T) {
	m.await(t)
	for _, url := range m.urls {
		serverstest.Until(t, url+" has a quorum", func() bool {
			res, err := http.Get(url + "/minio/health/cluster")
			if err != nil {
				return false
			}
			defer res.Body.Close()
			return res.StatusCode == http.StatusOK
		})
	}
	m.awaitDrives(t)
}

// awaitDrives waits until a write through each node reaches all four drives of a pool. A node that started before
// its peers connects to their drives up to 15 seconds later, although it already reports a quorum.
func (m *minio) awaitDrives(t *testing.T) {
	b := m.newBucket(t)
	for i, url := range m.urls {
		client := b.through(i).s3
		serverstest.Until(t, url+" writes to all drives", func() bool {
			key := rand.Text()
			if _, err := client.PutObject(t.Context(), &s3.PutObjectInput{Bucket: &b.name, Key: &key}); err != nil {
				return false
			}
			copies, err := filepath.Glob(filepath.Join(m.dir, "drive-*", b.name, key, "xl.meta"))
			check(t, err)
			return len(copies) == 4
		})
	}
}
