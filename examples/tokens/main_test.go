package main

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/localstack/fencetest"
	"github.com/s3fence/s3fence/s3store"
)

func TestMain(m *testing.M) { os.Exit(serverstest.Main(m)) }

func TestRun(t *testing.T) {
	// In your own tests, these are clients of the servers that you have started.
	s3Client := serverstest.S3Client(serverstest.SharedMinIONoKMS(t))
	dynamoClient := serverstest.DynamoDBClient(serverstest.SharedDynalite(t))

	bucket := fencetest.Bucket(t, s3Client)
	table := fencetest.Table(t, dynamoClient)
	fencetest.SharedScope(t, s3Client, table, "example", "s3://"+bucket+"/s3fence-example/")
	for _, newer := range []int{2, 4, 6} { // the program can be run repeatedly
		g := s3store.New(s3Client, bucket, nil).Guard(nil)
		var out strings.Builder
		if err := run(t.Context(), g, table, &out); err != nil {
			t.Fatal(err)
		}
		written := fmt.Sprintf("written with token %d\n", newer)
		want := fmt.Sprintf("^written with token %d\n", newer-1) + written + "refused: stale token .*\nrefused: replayed token .*\nrefused: no fencing token .*\n$"
		if !regexp.MustCompile(want).MatchString(out.String()) {
			t.Errorf("it printed\n%s\nwant\n%s", &out, want)
		}
		_, body, err := g.Get(t.Context(), key, nil)
		if err != nil {
			t.Fatal(err)
		}
		stored, err := io.ReadAll(body)
		body.Close()
		if err != nil || string(stored) != written {
			t.Errorf("the object contains %q, %v, want %q", stored, err, written)
		}
	}
}
