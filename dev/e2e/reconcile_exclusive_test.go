package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/s3store"
)

// TestRepairScripts makes, breaks and repairs exclusive scopes in bucket $B, with each issuer.
func TestRepairScripts(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for name, issuer := range map[string]string{"embedded": "", "dynamodb": "dynamodb://repair", "s3": "s3://repair-s3/counters"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			env := map[string]string{"S3FENCE_LOCAL": "store"}
			var m *servers.Server
			if issuer != "" {
				m = serverstest.SharedMinIO(t)
				makeBuckets(t, m, "repair-"+name, "repair-"+name+"-2")
				env = serverEnv(m, serverstest.SharedDynalite(t))
				env["S3FENCE_ISSUER"], env["S3FENCE_NO_PROOF"] = issuer, "1"
			}
			env["B"] = "s3://repair-" + name
			p := scriptParams(env)
			p.Dir = "testdata/repair"
			p.Cmds["fence"] = func(ts *testscript.TestScript, _ bool, args []string) { setFence(ts, m, args) }
			testscript.Run(t, p)
		})
	}
}

// fence URL FIELD JSON... sets fields of an exclusive fence, and keeps its check valid: the fence
// is then one that was written at another time, or by another issuer's owner.
func setFence(ts *testscript.TestScript, m *servers.Server, args []string) {
	if len(args) < 3 || len(args)%2 == 0 {
		ts.Fatalf("usage: fence URL FIELD JSON...")
	}
	bucket, key, err := parseURL(args[0])
	ts.Check(err)
	var store engine.Store
	if m != nil {
		store = front.Unseal(s3store.New(serverstest.S3Client(m), bucket, nil))
	} else {
		l, err := localstack.Open(ts.MkAbs("store"), nil)
		ts.Check(err)
		defer l.Close()
		store = front.Unseal(l.Store(bucket))
	}
	ctx := context.Background()
	obj, r, err := store.Get(ctx, key, engine.ReadOptions{})
	ts.Check(err)
	defer r.Close()
	var fields map[string]json.RawMessage
	ts.Check(json.NewDecoder(r).Decode(&fields))
	for i := 1; i < len(args); i += 2 {
		fields[args[i]] = json.RawMessage(args[i+1])
	}
	body, err := json.Marshal(fields)
	ts.Check(err)
	obj.Metadata["fence-exclusive"] = fmt.Sprintf("%08x", crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)))
	_, err = store.Put(ctx, key, engine.PutRequest{Condition: engine.IfMatch(obj.ETag), Body: engine.Bytes(body), Headers: engine.Headers{Metadata: obj.Metadata}})
	ts.Check(err)
}
