package handlers

import (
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
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/storetest/storecheck"
	"github.com/s3fence/s3fence/internal/testhelp/bubble"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
	"github.com/s3fence/s3fence/worker"
)

// prices are in dollars for a million requests in us-east-1.
var prices = map[string]float64{"PUT": 5, "POST": 5, "LIST": 5, "GET": 0.4, "HEAD": 0.4, "UpdateItem": 0.625, "GetItem": 0.125, "Query": 0.125}

func kindOf(q faultproxy.Request) string {
	switch {
	case q.Op != "":
		return q.Op
	case strings.Contains(q.Key, storecheck.Folder):
		return "checks that AWS does not get"
	case q.Key == "" && strings.Contains(q.Query, "prefix="):
		return "LIST"
	}
	return q.Method
}

// A warm process has these round trips and prices, or those in the reference's table, within a fifth. With -v, the test prints them.
func TestPrices(t *testing.T) {
	a := newAccount(t)
	a.shell("s3fence init --workers " + a.namedScope() + " s3://bucket/latest/")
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
			check(t, o.Finish(err))
		}
		put := func(event string) {
			job, err := w.Begin(ctx, "put "+event)
			check(t, err)
			_, err = job.Put(ctx, "latest/put.txt", engine.Bytes([]byte(event)), nil)
			check(t, err)
		}
		update := func(event string) {
			job, err := w.Begin(ctx, "update "+event)
			check(t, err)
			_, err = job.Update(ctx, "latest/seen.json", func([]byte) ([]byte, error) { return []byte(event), nil }, nil)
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

	convertTrips, convertDollars := priceOfConvert(t, "convert")
	if pythonTrips, pythonDollars := priceOfConvert(t, pythonConvert); pythonTrips != convertTrips || pythonDollars != convertDollars {
		t.Errorf("Python converts with %v requests for $%v, and Go with %v for $%v", pythonTrips, pythonDollars, convertTrips, convertDollars)
	}
	messageTrips, messageDollars := a.priceOfPut("worker_messages.handler", "latest/today.txt", message(1), message(2))
	for name, tt := range map[string]struct{ counted, want []float64 }{
		"the named converter": {[]float64{convertTrips, convertDollars}, []float64{7, 8}},
		"a named put":         {[]float64{trips[2], dollars[2], messageTrips, messageDollars}, []float64{7, 8, 7, 8}},
		"a named update":      {[]float64{trips[3], dollars[3]}, []float64{9, 9}},
		"an owner in Go":      {[]float64{dollars[0], dollars[1], trips[0], trips[1]}, append(printedPrices(t, filePrices), 27, 12)},
		"an owner in Python":  {pricesOfABlock(t), printedPrices(t, filePrices)},
	} {
		for i, counted := range tt.counted {
			if math.Abs(tt.want[i]-counted) > counted/5 {
				t.Errorf("%s: the test counts %.1f, want %v", name, tt.counted, tt.want)
			}
		}
	}
	before := len(a.files(".s3fence/"))
	a.instance("thumbnail").succeeds(changePhoto(a, "a.jpg", 1))
	if kept := len(a.files(".s3fence/")) - before; kept != 3 {
		t.Errorf("a file keeps %d objects, and the guide says three", kept)
	}
}

// filePrices matches the prices of a new file and of a later write.
const filePrices = `(?s)new\sfiles\scost\s\$(\d+).*?later\swrites\s\$(\d+)`

// printedPrices returns the numbers that a pattern's groups match in fileScopesPage.
func printedPrices(t *testing.T, pattern string) (numbers []float64) {
	printed := regexp.MustCompile(pattern).FindStringSubmatch(read(t, fileScopesPage))
	if printed == nil {
		t.Fatalf("%s lacks %s", fileScopesPage, pattern)
	}
	for _, text := range printed[1:] {
		n, err := strconv.ParseFloat(text, 64)
		check(t, err)
		numbers = append(numbers, n)
	}
	return numbers
}

// pricesOfABlock returns the prices of the guide's Python block, for a new file and for that file again.
func pricesOfABlock(t *testing.T) (dollars []float64) {
	a := newAccount(t)
	a.instance("thumbnail").succeeds(changePhoto(a, "cold.jpg", 1))
	f := a.instance("priced.handler")
	for version := range 2 {
		event := changeCSV(a, "cat.jpg", version+1)
		a.s3.ClearRequests()
		f.succeeds(event)
		price := 0.0
		for _, q := range a.s3.Requests() {
			if q.Key != "in/cat.jpg" {
				price += prices[kindOf(q)]
			}
		}
		dollars = append(dollars, price)
	}
	t.Logf("a Python block: $%.2f for a million times", dollars)
	return dollars
}

func priceOfConvert(t *testing.T, convert string) (trips, dollars float64) {
	a := newAccount(t).setUpConvert()
	return a.priceOfPut(convert, "out/counted", a.upload("in/cold", "data"), a.upload("in/counted", "data"))
}

// priceOfPut counts the requests of a printed function for its second event, which it sends one after another.
// It omits the read of the input, and the reads that a process repeats on a timer instead of for each event.
func (a *account) priceOfPut(handler, key, first, second string) (trips, dollars float64) {
	t := a.t
	f := a.instance(handler)
	f.succeeds(first)
	a.s3.ClearRequests()
	a.tables.ClearRequests()
	f.succeeds(second)
	requests := make(map[string]int)
	for _, q := range append(a.s3.Requests(), a.tables.Requests()...) {
		kind := kindOf(q)
		if q.Key == key || kind == "PUT" || kind == "UpdateItem" || kind == "GetItem" {
			t.Logf("%s: %s %s: status %d, error %v", handler, kind, q.Key, q.Status, q.Err)
			requests[kind]++
			trips++
			dollars += prices[kind]
		}
	}
	t.Logf("%s: $%.2f for a million times %v", handler, dollars, requests)
	if n := requests["UpdateItem"]; n != 4 {
		t.Errorf("an event makes %d writes to a partition that allows 1,000 a second, and the reference says 250 events", n)
	}
	return trips, dollars
}

// The first use of a file reads the fence of each named scope four times, and later uses do not read it.
func TestNamedScopesRaiseThePriceOfANewFile(t *testing.T) {
	t.Parallel()
	a := newAccount(t).setUp("s3fence init --scope reports --exclusive s3://bucket/reports/")
	f := a.instance("thumbnail")
	f.succeeds(changePhoto(a, "cold.jpg", 1))
	for use, want := range []int{4, 0} {
		a.s3.ClearRequests()
		f.succeeds(changePhoto(a, "a.jpg", use+1))
		reads := make(map[string]int)
		for _, q := range a.s3.Requests() {
			reads[q.Key]++
		}
		if got := reads[".s3fence/scopes/reports.json"]; got != want {
			t.Errorf("use %d reads the named scope's fence %d times, want %d", use+1, got, want)
		}
	}
}
