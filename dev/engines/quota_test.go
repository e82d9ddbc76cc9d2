//go:build unix

package engines

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// A bucket that is really full locks a job out, unless its state is elsewhere, and deleting by hand lets it
// in again. MinIO counts a bucket's bytes about once a minute.
func TestFullBucket(t *testing.T) {
	heavy(t)
	t.Parallel()
	m := serverstest.MinIO(t, &servers.MinIOOptions{NoKMS: true})
	s := siteAt(t, m, []string{"mc"})
	s.env = append(s.env, "S3FENCE_NO_PROOF=1", "MC_UPDATE=off", "MC_HOST_minio="+strings.Replace(m.URL, "//", "//"+m.AccessKey+":"+m.SecretKey+"@", 1))
	s.run("mc mb minio/full minio/state")
	for _, key := range []string{"out/old", "apart/old"} {
		_, err := s.s3.PutObject(t.Context(), &s3.PutObjectInput{Bucket: new("full"), Key: &key, Body: bytes.NewReader(make([]byte, 2<<20))})
		s.check(err)
	}
	s.run("s3fence init --scope apart --issuer s3://state --root s3://state --exclusive s3://full/apart/")
	s.run("mc quota set minio/full --size 1MB")
	runUntil := func(said string) {
		serverstest.Until(t, "run says "+said, func() bool {
			time.Sleep(2 * time.Second) // each look starts a process
			p := s.start("s3fence run s3://full/out/ --take-over -- echo begun")
			<-p.done
			p.checked = true
			return strings.Contains(p.output(), said)
		})
	}
	runUntil("delete objects with another S3 client")
	s.run("s3fence run --scope apart --issuer s3://state -- s3fence rm s3://full/apart/old")
	s.run("mc rm minio/full/out/old")
	runUntil("begun")
}
