package e2e

import (
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// TestNumberedWithoutDynamoDB runs numbered scopes on MinIO, for a user who has no table.
func TestNumberedWithoutDynamoDB(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIO(t)
	makeBuckets(t, m, "numbered", "numbered-www", "numbered-many")
	var requests atomic.Int64
	denies := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		http.Error(w, `{"__type":"AccessDeniedException"}`, http.StatusBadRequest)
	}))
	t.Cleanup(denies.Close)
	p := scriptParams(serverEnv(m, &servers.Server{URL: denies.URL}))
	p.Files = []string{"testdata/numbered_minio.txtar"}
	// asked fails unless DynamoDB got a request since the last call.
	p.Cmds["asked"] = func(ts *testscript.TestScript, neg bool, _ []string) {
		if n := requests.Swap(0); neg == (n > 0) {
			ts.Fatalf("DynamoDB got %d requests", n)
		}
	}
	testscript.Run(t, p)
}

// Of several processes that bring the same number, one gets it.
func TestSameNumberAtOnce(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	env := map[string]string{"S3FENCE_LOCAL": t.TempDir(), "S3FENCE_SCOPE": "site", "S3FENCE_ROOT": "s3://www"}
	if code, _, _ := runIn(t, env, "init", "--numbered", "--exclusive=s3://www/"); code != 0 {
		t.Fatalf("init exits with %d", code)
	}
	for number := 1; number <= 3; number++ {
		var wg sync.WaitGroup
		var won atomic.Int64
		for range 4 {
			wg.Go(func() {
				switch code, _, _ := runIn(t, env, "token", "issue", "--number", strconv.Itoa(number)); code {
				case 0:
					won.Add(1)
				case 11:
				default:
					t.Errorf("exit code %d", code)
				}
			})
		}
		if wg.Wait(); won.Load() != 1 {
			t.Errorf("%d processes got number %d", won.Load(), number)
		}
	}
}
