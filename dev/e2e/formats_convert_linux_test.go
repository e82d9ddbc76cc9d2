package e2e

import (
	"bytes"
	"database/sql"
	"fmt"
	"hash/crc32"
	"io"
	"regexp"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"
	"github.com/rogpeppe/go-internal/testscript"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/s3store"
)

// open returns the sample's bucket and its issuer, for use until done is called.
func (at sampleServers) open(ts *testscript.TestScript) (store engine.Store, counters issuer.ExclusiveIssuer, done func()) {
	if at.s3 == nil {
		l, err := localstack.Open(ts.MkAbs("store"), nil)
		ts.Check(err)
		return front.Unseal(l.Store(at.name)), l, func() { ts.Check(l.Close()) }
	}
	store = front.Unseal(s3store.New(serverstest.S3Client(at.s3), at.name, nil))
	counters = issuer.NewS3(store, "")
	if strings.HasPrefix(ts.Getenv("S3FENCE_ISSUER"), "dynamodb") {
		table, err := issuer.OpenDynamoDB(at.t.Context(), serverstest.DynamoDBClient(at.dynamo), at.name)
		ts.Check(err)
		counters = table
	}
	return store, counters, func() {}
}

// convert SCOPE PREFIX... converts a scope. The command is stopped if it waits for the old writers, and is repeated once
// the fence has been edited so that the wait is over.
func (at sampleServers) convert(ts *testscript.TestScript, _ bool, args []string) {
	argv := append([]string{"s3fence", "init", "--workers", "--yes", "--scope"}, args...)
	first := stoppedAt("waiting up to", argv...)
	_ = ts.Exec(first[0], first[1:]...) // the second run must succeed
	at.endWait(ts, args[0])
	ts.Check(ts.Exec(argv[0], argv[1:]...))
}

// endWait makes a scope's fence one whose wait is over.
func (at sampleServers) endWait(ts *testscript.TestScript, scope string) {
	store, _, done := at.open(ts)
	defer done()
	key := engine.ScopeFenceKey("", scope)
	obj, r, err := store.Get(at.t.Context(), key, engine.ReadOptions{})
	ts.Check(err)
	defer r.Close()
	body, err := io.ReadAll(r)
	ts.Check(err)
	body = regexp.MustCompile(`"quiet":"[^"]*"`).ReplaceAll(body, []byte(`"quiet":"2020-01-01T00:00:00Z"`))
	obj.Metadata["fence-exclusive"] = fmt.Sprintf("%08x", crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)))
	_, err = store.Put(at.t.Context(), key, engine.PutRequest{Condition: engine.IfMatch(obj.ETag), Body: engine.Bytes(body), Headers: obj.Headers})
	ts.Check(err)
}

// ageFence SCOPE makes the fence of an unconverted scope an hour old. The wait of a scope that was left counts from that date.
func (at sampleServers) ageFence(ts *testscript.TestScript, _ bool, args []string) {
	ctx, key, then := at.t.Context(), engine.ScopeFenceKey("", args[0]), time.Now().Add(-time.Hour)
	if at.s3 == nil {
		db, err := sql.Open("sqlite", ts.MkAbs("store/s3fence.db"))
		ts.Check(err)
		defer db.Close()
		_, err = db.ExecContext(ctx, "UPDATE objects SET modified = ? WHERE key = ?", then.UnixNano(), []byte(key))
		ts.Check(err)
		return
	}
	client := serverstest.S3Client(at.s3)
	fence, err := client.GetObject(ctx, &s3.GetObjectInput{Bucket: &at.name, Key: &key})
	ts.Check(err)
	defer fence.Body.Close()
	body, err := io.ReadAll(fence.Body)
	ts.Check(err)
	_, err = client.PutObject(ctx, &s3.PutObjectInput{Bucket: &at.name, Key: &key, Body: bytes.NewReader(body), Metadata: fence.Metadata},
		s3.WithAPIOptions(smithyhttp.SetHeaderValue("X-Minio-Source-Mtime", then.UTC().Format(time.RFC3339))))
	ts.Check(err)
}

// released ARG... runs the command of 0.18.0, the last release that writes in an unconverted scope.
func (at sampleServers) released(ts *testscript.TestScript, _ bool, args []string) {
	ts.Check(ts.Exec(installed.Release(at.t, "504142f0")+"/s3fence", args...))
}
