package e2e

import (
	"database/sql"
	"errors"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/rogpeppe/go-internal/testscript"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/localstack"
)

// work EVENT KEY puts a key in the shared scope at out/, with the token of an event. It prints the token's number
// and the outcome. A server never responds to the put of out/lost, so that attempt stays open.
func (at sampleServers) work(ts *testscript.TestScript, _ bool, args []string) {
	ctx := at.t.Context()
	var client *s3.Client
	var opts s3fence.WorkerOptions
	if at.s3 != nil {
		client = s3.New(serverstest.S3Client(at.s3).Options(), func(o *s3.Options) { o.HTTPClient = losingClient{o.HTTPClient} })
		table, err := issuer.OpenDynamoDB(ctx, serverstest.DynamoDBClient(at.dynamo), at.name)
		ts.Check(err)
		opts.Issuer = table
	} else {
		l, err := localstack.Open(ts.MkAbs("store"), nil)
		ts.Check(err)
		defer func() { ts.Check(l.Close()) }()
		opts.Embedded = l
	}
	w, err := s3fence.NewWorker(client, "s3://"+at.name+"/out/", &opts)
	ts.Check(err)
	job, err := w.Begin(ctx, args[0])
	ts.Check(err)
	res, err := job.Put(ctx, args[1], s3fence.Bytes([]byte(args[0])), nil)
	fmt.Fprintln(ts.Stdout(), job.Token().Number(), res.Outcome, err)
}

type losingClient struct{ s3.HTTPClient }

func (c losingClient) Do(r *http.Request) (*http.Response, error) {
	if r.Method == http.MethodPut && strings.HasSuffix(r.URL.Path, "/out/lost") {
		return nil, errors.New("no response")
	}
	return c.HTTPClient.Do(r)
}

// unexpire makes a sample's open attempts and event records last until 2100, so that a script does not depend on the
// sample's age. It must precede restore. The event records on dynalite never expire.
func (at sampleServers) unexpire(ts *testscript.TestScript, _ bool, _ []string) {
	const year2100 = "4102444800"
	if at.s3 != nil {
		dump := regexp.MustCompile(`("open_\w+": \{\s*"S": "|\\"open_\w+\\":\\")\d+`).ReplaceAllString(ts.ReadFile("servers.json"), "${1}"+year2100)
		ts.Check(os.WriteFile(ts.MkAbs("servers.json"), []byte(dump), 0o600))
		return
	}
	db, err := sql.Open("sqlite", ts.MkAbs("store/s3fence.db"))
	ts.Check(err)
	defer db.Close()
	_, err = db.ExecContext(at.t.Context(), `
		UPDATE events SET expires = `+year2100+`;
		UPDATE items SET attributes = (
			SELECT json_group_object(key, iif(key GLOB 'open_*', `+year2100+` || substr(value, instr(value, ' ')), value)) FROM json_each(attributes)
		)`)
	ts.Check(err)
}
