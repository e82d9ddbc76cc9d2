package e2e

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/s3store"
)

// unconverted [-number N] ACTION SCOPE ARG... stores what release 0.18.0 would for a named scope without prefixes, and prints the
// token. Each call takes a new token from the scope's counter, which the first call creates. With -number, the scope is numbered.
//
//	issue SCOPE         only takes the token
//	put SCOPE URL FILE  writes an object
//	rm SCOPE URL        writes a tombstone
//	claim SCOPE ROOT    writes the scope's fence
func unconverted(ts *testscript.TestScript, neg bool, args []string) {
	r := engine.Record{Sequence: 1, State: engine.Live}
	if len(args) > 2 && args[0] == "-number" {
		n, err := strconv.ParseInt(args[1], 10, 64)
		ts.Check(err)
		copy(r.Issuer[:], "numbered")
		r.Number, args = n*1e12, args[2:]
	}
	if neg || len(args) < 2 || len(args) != map[string]int{"issue": 2, "put": 4, "rm": 3, "claim": 3}[args[0]] {
		ts.Fatalf("usage: unconverted [-number N] issue|put|rm|claim SCOPE ARG...")
	}
	r.Scope = args[1]
	if r.Number == 0 {
		tok := issueUnconverted(ts, r.Scope)
		r.Issuer, r.Number = tok.Issuer(), tok.Number()
		fmt.Fprintln(ts.Stdout(), tok)
	}
	_, _ = rand.Read(r.WriteID[:]) // it never fails

	putRecord := func(kind, url string) {
		body := fmt.Appendf(nil, `{%q:1,"scope":%q,"issuer":"%s","token":%d,"sequence":1,"write_id":"%s"}`+"\n", kind, r.Scope, r.Issuer, r.Number, r.WriteID)
		ts.Check(os.WriteFile(ts.MkAbs(kind), body, 0o600))
		around(ts, false, []string{"put", url, kind, r.String()})
	}
	switch args[0] {
	case "put":
		around(ts, false, []string{"put", args[2], args[3], r.String()})
	case "rm":
		r.State = engine.Deleted
		putRecord("s3fence_tombstone", args[2])
	case "claim":
		putRecord("s3fence_scope", args[2]+"/"+engine.ScopeFenceKey("", r.Scope))
	}
}

// issueUnconverted takes a token from the script's issuer, and first creates a counter without a home if there is none.
func issueUnconverted(ts *testscript.TestScript, scope string) engine.Token {
	ctx := context.Background()
	var iss issuer.ExclusiveIssuer
	url := ts.Getenv("S3FENCE_ISSUER")
	if dir := ts.Getenv("S3FENCE_LOCAL"); dir != "" {
		l, err := localstack.Open(ts.MkAbs(dir), nil)
		ts.Check(err)
		defer l.Close()
		iss = l
	} else if bucket, prefix, err := parseURL(url); err == nil {
		iss = issuer.NewS3(front.Unseal(s3store.New(serverstest.S3Client(scriptServer(ts, "AWS_ENDPOINT_URL_S3")), bucket, nil)), prefix)
	} else {
		client := serverstest.DynamoDBClient(scriptServer(ts, "AWS_ENDPOINT_URL_DYNAMODB"))
		iss, _, err = issuer.InitDynamoDB(ctx, client, strings.TrimPrefix(url, "dynamodb://"))
		ts.Check(err)
	}
	id, err := engine.NewIssuerID(rand.Reader)
	ts.Check(err)
	_, err = iss.Reconcile(ctx, scope, issuer.ReconcileOptions{Create: true, Issuer: id})
	ts.Check(err)
	tok, err := iss.Issue(ctx, scope)
	ts.Check(err)
	return tok
}
