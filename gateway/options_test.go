package gateway_test

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/gateway"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
)

// TestBucketsForReading: they can be read, listed and copied from, and nothing else.
func TestBucketsForReading(t *testing.T) {
	w := localWorld(t)
	open := func(_ context.Context, name string) (gateway.Bucket, error) {
		s := w.issuer.Store(name)
		return gateway.Bucket{Guard: guard.New(s, nil), Forward: gateway.FromStore(s)}, nil
	}
	o := w.owner(t, func(o *gateway.Options) {
		named, _ := open(t.Context(), "named")
		named.ReadOnly = true
		o.Buckets["named"], o.OtherBucket, o.AllowBucketChanges = named, open, true
	})
	for _, name := range []string{"named", "other"} {
		(&world{store: w.issuer.Store(name)}).plain(t, "in/k", name)
		reader := &owner{Client: o.Client, t: t, bucket: &name}
		reader.holds("in/k", name)
		// DuckDB names the bucket in the host.
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, o.url+"/in/k", nil)
		must(t, err)
		if r.Host = name + ".localhost"; o.do(t, r).ContentLength != int64(len(name)) {
			t.Errorf("%s is not served", r.Host)
		}
		list, err := o.ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: &name, Delimiter: new("/")})
		if err != nil || len(list.CommonPrefixes) != 1 {
			t.Errorf("%+v, %v", list, err)
		}
		_, err = o.CopyObject(t.Context(), &s3.CopyObjectInput{Bucket: o.bucket, Key: &name, CopySource: new(name + "/in/k")})
		must(t, err)
		o.holds(name, name)
		_, batch := reader.deleteAll("in/k")
		_, change := o.DeleteBucketPolicy(t.Context(), &s3.DeleteBucketPolicyInput{Bucket: &name})
		for _, err := range []error{reader.writes("in/k"), reader.writes("-in/k"), reader.inOnePart("in/k", "x"), batch, change} {
			refused(t, err, "AccessDenied", "add it to what the gateway guards")
		}
		reader.holds("in/k", name)
	}
}

func TestLookupKey(t *testing.T) {
	rotated := gateway.Key{Access: "ROTATED", Secret: "secret", Session: "session"}
	o := localWorld(t).owner(t, func(o *gateway.Options) {
		o.LookupKey = func(_ context.Context, access string) (gateway.Key, bool) { return rotated, access == rotated.Access }
	})
	o.Client = o.client(rotated)
	must(t, o.writes("k"))
	o.Client = o.client(gateway.Key{Access: rotated.Access, Secret: "other", Session: rotated.Session})
	refused(t, o.writes("k"), "SignatureDoesNotMatch", "")
	o.Client = o.client(gateway.NewKey())
	refused(t, o.writes("k"), "InvalidAccessKeyId", "")
}

// TestAcceptRepeatableETag: on a store with neither unique ETags nor time limits.
func TestAcceptRepeatableETag(t *testing.T) {
	w := minioWorld(t, serverstest.SharedMinIO(t), openLocal(t), true)
	w.profile = func(context.Context) (guard.Profile, error) { return guard.Profile{Pass: true}, nil }
	refused(t, w.owner(t).writes("k", "k"), "ETagCanComeBack", guard.Cure{Kind: guard.CureAcceptRepeatable}.String())
	o := w.owner(t, func(o *gateway.Options) { o.AcceptRepeatableETag = true })
	must(t, o.writes("k"))
	must(t, o.inOnePart("k", "uploaded"))
	_, err := o.CopyObject(t.Context(), &s3.CopyObjectInput{Bucket: o.bucket, Key: new("k"), CopySource: new(w.bucket + "/k"), MetadataDirective: "REPLACE"})
	must(t, err)
	o.holds("k", "uploaded")
}

// TestSmallAfterLargeDeleted: the gateway knows all that the key has held, so nothing waits.
func TestSmallAfterLargeDeleted(t *testing.T) {
	o := minioWorld(t, serverstest.SharedMinIO(t), openLocal(t), true).owner(t)
	large := strings.Repeat("x", 9<<20)
	_, err := o.put("put", large)
	must(t, err)
	must(t, o.inOnePart("uploaded", large))
	must(t, o.writes("-put", "put", "-uploaded", "uploaded"))
}
