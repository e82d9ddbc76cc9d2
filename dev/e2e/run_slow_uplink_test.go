//go:build unix

package e2e

import (
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/faulty"
	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// s3fsOnSlowUplink has s3fs's default read timeout of 15 seconds. The gateway uploads a small copy too.
const s3fsOnSlowUplink = `
import asyncio, os, s3fs, sys
async def main(out):
    fs = s3fs.S3FileSystem(asynchronous=True)
    fs.retries = 1
    await asyncio.gather(fs._pipe_file(out + "put", b"slow"), fs._cp_file(os.environ["SOURCE"], out + "copy"))
    assert await fs._cat_file(out + "put") == await fs._cat_file(out + "copy") == b"slow"
asyncio.run(main(sys.argv[1]))
`

// pyarrowOnSlowUplink raises the default timeout of 3 seconds, which a busy machine could exceed.
const pyarrowOnSlowUplink = `
import concurrent.futures, os, pyarrow.fs, sys
out = sys.argv[1]
fs = pyarrow.fs.S3FileSystem(endpoint_override=os.environ["AWS_ENDPOINT_URL_S3"], connect_timeout=240, request_timeout=10)
with concurrent.futures.ThreadPoolExecutor() as pool:
    copy = pool.submit(fs.copy_file, os.environ["SOURCE"], out + "copy")
    with fs.open_output_stream(out + "part") as f:
        f.write(b"slow")
    copy.result()
for name in "part", "copy":
    assert fs.open_input_stream(out + name).read() == b"slow"
`

// fetchOnSlowUplink gives the SDK a handler that uses Node's fetch, which fails on "100 Continue".
const fetchOnSlowUplink = `
const modules = process.argv[1] + "/node_modules/";
const { S3 } = require(modules + "@aws-sdk/client-s3");
const requestHandler = {
  async handle({ protocol, hostname, port, path, query, method, headers, body }) {
    const r = await fetch(protocol + "//" + hostname + ":" + port + path + "?" + new URLSearchParams(query), { method, headers, body });
    const stream = require("node:stream").Readable.from([Buffer.from(await r.arrayBuffer())]);
    return { response: { statusCode: r.status, headers: Object.fromEntries(r.headers), body: stream } };
  },
};
const [Bucket, ...prefix] = process.argv[2].split("/");
new S3({ requestHandler, maxAttempts: 1 }).putObject({ Bucket, Key: prefix.join("/") + "put", Body: "slow" });
`

// On a slow uplink, the store has a body long after the client has sent it to the gateway. Real clients
// keep waiting, and each body is sent once.
func TestRunOnSlowUplink(t *testing.T) {
	python := installed.Client(t, "python")
	jobs := map[string][]string{
		"s3fs":    {python, "-c", s3fsOnSlowUplink},
		"pyarrow": {python, "-c", pyarrowOnSlowUplink},
		"fetch":   {installed.OnPath(t, "node"), "-e", fetchOnSlowUplink, installed.Client(t, "js")},
	}
	t.Parallel()
	u := aNewUser(t)
	uplink := faulty.Proxy(t, u.minio.URL)
	// With this profile, uploads are not staged, so a part is sent to its own key.
	saveProfileOn(t, serverstest.At(u.minio, uplink.URL()), u.bucket, 1, engine.Profile{Pass: true, TimeLimited: true, LimitedWrites: true, CompletesAfterChange: true})
	if _, err := u.client().PutObject(t.Context(), &s3.PutObjectInput{Bucket: &u.bucket, Key: new("source"), Body: strings.NewReader("slow")}); err != nil {
		t.Fatal(err)
	}
	u = u.with("AWS_ENDPOINT_URL", uplink.URL(), "SOURCE", u.bucket+"/source")
	var bodies []*faultproxy.Injection
	for _, rule := range []faultproxy.Rule{
		{Key: "s3fs/put"}, {Key: "s3fs/copy"}, {Key: "fetch/put"}, {Key: "pyarrow/copy"}, {Key: "pyarrow/part"},
	} {
		rule.Method = http.MethodPut
		rule.Times = faultproxy.Forever
		rule.Fault = faultproxy.Fault{Kind: faultproxy.Delay, Delay: 22 * time.Second}
		bodies = append(bodies, uplink.Add(rule))
	}
	var running sync.WaitGroup
	for name, argv := range jobs {
		running.Go(func() {
			url := u.url + name + "/"
			args := append([]string{"run", url, "--"}, argv...)
			if code, _, _ := runIn(t, u.env, append(args, strings.TrimPrefix(url, "s3://"))...); code != 0 {
				t.Errorf("%s: exit code %d", name, code)
			}
		})
	}
	running.Wait()
	for _, body := range bodies {
		if n := body.Fired(); n != 1 {
			t.Errorf("%v: sent %d times", body.Rule(), n)
		}
	}
}
