// Package realservers runs the whole product on real servers: the issuer on dynalite and moto,
// end-to-end scenarios on MinIO and moto, and another program reading what the guard wrote. It
// contains only tests. Without servers, `go test` reports that it ran none.
package realservers

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	_ "github.com/s3fence/s3fence/internal/testhelp/keepalive"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/s3store"
)

func TestMain(m *testing.M) {
	os.Exit(serverstest.MainOnly(m, "all that needs a real server ("+strings.Join(servers.Names(), ", ")+")"))
}

var names atomic.Int64

// newBucket creates an empty bucket.
func newBucket(t *testing.T, s *servers.Server) string {
	t.Helper()
	name := fmt.Sprintf("real-%d", names.Add(1))
	if _, err := serverstest.S3Client(s).CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &name}); err != nil {
		t.Fatal(err)
	}
	return name
}

// sdks are the two ways to reach the same server.
var sdks = map[string]func(t *testing.T, s *servers.Server, bucket string) engine.Store{
	"aws": func(_ *testing.T, s *servers.Server, bucket string) engine.Store {
		return front.Unseal(s3store.New(serverstest.S3Client(s), bucket, nil))
	},
	"minio-go": func(t *testing.T, s *servers.Server, bucket string) engine.Store {
		return front.Unseal(s3store.NewMinIO(serverstest.MinIOClient(t, s), bucket, nil))
	},
}

// local is an issuer for tests that are not about the issuer.
func local(t *testing.T) *localstack.Local {
	t.Helper()
	l, err := localstack.Open(t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Close(); err != nil {
			t.Error(err)
		}
	})
	return l
}

func sha256Hex(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])
}
