package handlers

import (
	"errors"
	"log/slog"
	"math"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/recheck"
	"github.com/s3fence/s3fence/internal/testhelp/bubble"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/localstack/faultproxy"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
	"github.com/s3fence/s3fence/worker"
)

// prices are in dollars for a million requests in us-east-1.
var prices = map[string]float64{"PUT": 5, "POST": 5, "LIST": 5, "GET": 0.4, "HEAD": 0.4, "UpdateItem": 0.625, "GetItem": 0.125, "Query": 0.125}

func kindOf(q faultproxy.Request) string {
	switch {
	case q.Op != "":
		return q.Op
	case strings.Contains(q.Key, recheck.Folder):
		return "checks that AWS does not get"
	case q.Key == "" && strings.Contains(q.Query, "prefix="):
		return "LIST"
	}
	return q.Method
}

// The guide's table has the round trips and prices of a warm process, within a fifth. With -v, the test prints them.
func TestPrices(t *testing.T) {
	a := workersAccount(t)
	slow := bubble.Client{Outside: bubble.Outside(t)}
	now := time.Now()
	var trips, dollars []float64
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(now))   // MinIO checks the date of a signature
		defer time.Sleep(time.Minute) // a bubble must end empty
		ctx := t.Context()
		client := s3.New(serverstest.S3Client(serverstest.At(a.minio, a.s3.URL())).Options(), func(o *s3.Options) { o.HTTPClient = slow })
		db := dynamodb.New(serverstest.DynamoDBClient(serverstest.At(a.dynalite, a.tables.URL())).Options(), func(o *dynamodb.Options) { o.HTTPClient = slow })
		table, err := issuer.OpenDynamoDB(ctx, db, a.bucket)
		check(t, err)
		w := worker.New(s3store.New(client, a.bucket, nil).Guard(nil), table, a.bucket, nil)

		own := func(name string) {
			o, err := s3fence.Own(ctx, client, "s3://"+a.bucket+"/out/"+name, &s3fence.Options{File: true, Logger: slog.New(slog.DiscardHandler)})
			check(t, err)
			_, err = o.Client().PutObject(ctx, &s3.PutObjectInput{Bucket: &a.bucket, Key: new("out/" + name), Body: strings.NewReader("data")})
			check(t, errors.Join(err, o.Close()))
		}
		put := func(event string) {
			job, err := w.Begin(ctx, "put "+event)
			check(t, err)
			_, err = job.Put(ctx, "today.txt", guard.Bytes([]byte(job.Stamp())), nil)
			check(t, err)
		}
		update := func(event string) {
			job, err := w.Begin(ctx, "update "+event)
			check(t, err)
			_, err = job.Update(ctx, "seen.json", func(_ []byte, stamp string) ([]byte, error) { return []byte(stamp), nil }, nil)
			check(t, err)
		}
		for _, way := range []struct {
			name   string
			handle func(string)
		}{{"a new file", own}, {"that file again", own}, {"Put", put}, {"Update", update}} {
			way.handle("cold")
			way.handle("warm")
			time.Sleep(20 * bubble.RoundTrip) // for requests in the background
			a.s3.ClearRequests()
			a.tables.ClearRequests()
			begun := time.Now()
			way.handle("counted")
			took := time.Since(begun) / bubble.RoundTrip
			requests := make(map[string]int)
			price := 0.0
			for _, q := range append(a.s3.Requests(), a.tables.Requests()...) {
				requests[kindOf(q)]++
				price += prices[kindOf(q)]
			}
			t.Logf("%s: %d round trips, $%.2f for a million times %v", way.name, took, price, requests)
			trips = append(trips, float64(took))
			dollars = append(dollars, price)
		}
	})

	rows := regexp.MustCompile(`\| (\d+) for a new file, then (\d+) \| \$(\d+), then \$(\d+) \|\n.*\| (\d+) \| \$(\d+) \|\n.*\| (\d+) \| \$(\d+) \|`)
	printed := rows.FindStringSubmatch(read(t, "docs/workers.md"))
	if printed == nil {
		t.Fatal("the guide has no table of prices")
	}
	for i, counted := range []float64{trips[0], trips[1], dollars[0], dollars[1], trips[2], dollars[2], trips[3], dollars[3]} {
		if n, _ := strconv.ParseFloat(printed[i+1], 64); math.Abs(n-counted) > counted/5 {
			t.Errorf("the guide says %v, and the test counts %.1f", n, counted)
		}
	}
	before := len(a.files(".s3fence/"))
	a.instance("thumbnail").succeeds(changePhoto(a, "a.jpg", 1))
	if kept := len(a.files(".s3fence/")) - before; kept != 3 {
		t.Errorf("a file keeps %d objects, and the guide says three", kept)
	}
}
