package realservers

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/s3store"
)

var large = flag.Bool("large", false, "adopt an object of 5.1 GiB too: takes 12 GB of disk and some minutes")

// Case 17: in a versioned bucket, an object is deleted without s3fence, twice. The next writes create it again.
func TestDeleteMarkerOfAnotherClient(t *testing.T) {
	m := serverstest.SharedMinIO(t)
	for sdk, open := range sdks {
		t.Run(sdk, func(t *testing.T) {
			bucket := newBucket(t, m)
			serverstest.KeepVersions(t, m, bucket)
			g := guardOn(open(t, m, bucket), nil)
			toks := share(t, g.Store()).take(t, 3)
			for i, tok := range toks {
				if i > 0 {
					if _, err := serverstest.S3Client(m).DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: &bucket, Key: new("k")}); err != nil {
						t.Fatal(err)
					}
				}
				if res, err := g.Put(t.Context(), tok, "k", engine.Bytes([]byte("same")), nil); err != nil || res.Outcome != engine.Created {
					t.Fatalf("write %d: %+v, %v", i, res, err)
				}
			}
			if _, err := g.Put(t.Context(), toks[1], "k", engine.Bytes([]byte("older")), nil); engine.ReasonOf(err) != engine.ErrStale {
				t.Errorf("an older token afterwards: %v", err)
			}
		})
	}
}

// Case 21: the counter is set back, and recreated. The scope fence has seen the numbers that it
// issued before.
func TestCounterSetBack(t *testing.T) {
	m, d := serverstest.SharedMinIO(t), serverstest.SharedDynalite(t)
	table, client := newTable(t, d), serverstest.DynamoDBClient(d)
	g := guardOn(sdks["aws"](t, m, newBucket(t, m)), nil)
	iss := openIssuer(t, d, table)
	if _, err := issuer.InitExclusive(t.Context(), g, iss, "back", issuer.ExclusiveOptions{Owns: []string{g.Home()}}); err != nil {
		t.Fatal(err)
	}
	var old engine.Token
	for range 5 {
		s, err := g.OpenSession(t.Context(), iss, "back", nil)
		if err != nil {
			t.Fatal(err)
		}
		old = s.Token()
	}
	key := map[string]types.AttributeValue{
		"scope": &types.AttributeValueMemberS{Value: "back"}, "item": &types.AttributeValueMemberS{Value: "counter"},
	}
	_, err := client.UpdateItem(t.Context(), &dynamodb.UpdateItemInput{
		TableName: &table, Key: key, UpdateExpression: aws.String("SET #n = :n"),
		ExpressionAttributeNames:  map[string]string{"#n": "exclusive_number"},
		ExpressionAttributeValues: map[string]types.AttributeValue{":n": &types.AttributeValueMemberN{Value: "2"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	// Use another process: this one remembers what the counter issued.
	if _, err := g.OpenSession(t.Context(), openIssuer(t, d, table), "back", nil); engine.ReasonOf(err) != engine.ErrIssuerRefuses {
		t.Errorf("a counter that went back: %v", err)
	}
	if _, err := client.DeleteItem(t.Context(), &dynamodb.DeleteItemInput{TableName: &table, Key: key}); err != nil {
		t.Fatal(err)
	}
	recreated := openIssuer(t, d, table)
	if _, err := recreated.Reconcile(t.Context(), "back", issuer.ReconcileOptions{Create: true, Issuer: engine.IssuerID{2}, Home: g.Home()}); err != nil {
		t.Fatal(err)
	}
	if _, err := g.OpenSession(t.Context(), recreated, "back", nil); engine.ReasonOf(err) != engine.ErrIssuerMismatch {
		t.Errorf("a counter recreated: %v", err)
	}
	tok, err := recreated.Issue(t.Context(), "back")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := g.Put(t.Context(), tok, "untouched", engine.Bytes(nil), nil); engine.ReasonOf(err) != engine.ErrIssuerMismatch {
		t.Errorf("a write with its number: %v", err)
	}
	if _, err := g.Put(t.Context(), old, "k", engine.Bytes(nil), nil); err != nil {
		t.Errorf("the last owner: %v", err)
	}
}

// The scope fence stops an old owner at keys that the new one never touched,
// through both SDKs; case 33: its message names who holds the scope.
func TestScopeFence(t *testing.T) {
	m := serverstest.SharedMinIO(t)
	for sdk, open := range sdks {
		t.Run(sdk, func(t *testing.T) {
			store, iss := open(t, m, newBucket(t, m)), local(t)
			root := &engine.Options{Root: "team/fences"}
			scope := "nightly/" + sdk
			g := guardOn(store, root)
			if _, err := issuer.InitExclusive(t.Context(), g, iss, scope, issuer.ExclusiveOptions{Owns: []string{store.URL("")}}); err != nil {
				t.Fatal(err)
			}
			older, err := g.OpenSession(t.Context(), iss, scope, nil)
			if err := errors.Join(err, g.Release(t.Context())); err != nil {
				t.Fatal(err)
			}
			if _, err := guardOn(store, root).OpenSession(t.Context(), iss, scope, nil); err != nil {
				t.Fatal(err)
			}
			// A process of its own, which has read nothing yet.
			_, err = guardOn(store, root).Put(t.Context(), older.Token(), "untouched", engine.Bytes([]byte("late")), nil)
			want := fmt.Sprintf("stale token 1 for %s: scope %s is claimed with 2", store.URL("untouched"), scope)
			if engine.ReasonOf(err) != engine.ErrStale || !strings.HasPrefix(err.Error(), want) {
				t.Errorf("got  %v\nwant %s", err, want)
			}
			if _, err := store.Head(t.Context(), "untouched", engine.HeadOptions{}); !errors.Is(err, engine.ErrNotFound) {
				t.Errorf("it was written: %v", err)
			}
		})
	}
}

// Case 28: a bucket with Object Lock and a default retention.
func TestObjectLock(t *testing.T) {
	m := serverstest.SharedMinIO(t)
	for sdk, open := range sdks {
		for kind, tokens := range scopeKinds {
			t.Run(sdk+"/"+kind, func(t *testing.T) {
				client := serverstest.S3Client(m)
				bucket := fmt.Sprintf("lock-%d", names.Add(1))
				if _, err := client.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &bucket, ObjectLockEnabledForBucket: aws.Bool(true)}); err != nil {
					t.Fatal(err)
				}
				_, err := client.PutObjectLockConfiguration(t.Context(), &s3.PutObjectLockConfigurationInput{
					Bucket: &bucket,
					ObjectLockConfiguration: &s3types.ObjectLockConfiguration{
						ObjectLockEnabled: s3types.ObjectLockEnabledEnabled,
						Rule: &s3types.ObjectLockRule{DefaultRetention: &s3types.DefaultRetention{
							Mode: s3types.ObjectLockRetentionModeGovernance, Days: aws.Int32(1),
						}},
					},
				})
				if err != nil {
					t.Fatal(err)
				}
				g := guardOn(open(t, m, bucket), nil)
				toks := tokens(t, g.Store(), 4)
				for i, body := range []string{"one", "two"} {
					if _, err := g.Put(t.Context(), toks[i], "k", engine.Bytes([]byte(body)), kms); err != nil {
						t.Fatalf("put %d: %v", i, err)
					}
				}
				// In parts as well.
				if _, err := g.PutStream(t.Context(), toks[1], "large", bytes.NewReader(make([]byte, 17<<20)), nil); err != nil {
					t.Errorf("in parts: %v", err)
				}
				if res, err := g.Delete(t.Context(), toks[2], "k", nil); err != nil || res.Outcome != engine.Removed {
					t.Errorf("delete: %+v, %v", res, err)
				}
				if _, _, err := g.Get(t.Context(), "k", nil); !errors.Is(err, engine.ErrNotFound) {
					t.Errorf("after the delete: %v", err)
				}
				// The old version stays under its retention. Only a bypass can remove it.
				var kept int
				for v, err := range engine.Versions(t.Context(), open(t, m, bucket), "k") {
					if err != nil {
						t.Fatal(err)
					}
					if v.DeleteMarker {
						continue
					}
					kept++
					_, err = client.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: &bucket, Key: aws.String("k"), VersionId: &v.ID})
					if err == nil {
						t.Errorf("version %s under retention was deleted", v.ID)
					}
				}
				if kept != 2 {
					t.Errorf("%d versions, want two", kept)
				}
				if kind == "shared" {
					return // it has no adoption
				}
				if _, err := client.PutObject(t.Context(), &s3.PutObjectInput{Bucket: &bucket, Key: aws.String("theirs"), Body: strings.NewReader("theirs")}); err != nil {
					t.Fatal(err)
				}
				if _, err := g.Adopt(t.Context(), toks[3], "theirs", nil); err != nil {
					t.Errorf("adopt: %v", err)
				}
			})
		}
	}
}

// Case 28, second half: every request names the payer.
func TestRequesterPays(t *testing.T) {
	m := serverstest.SharedMinIO(t)
	for sdk, open := range map[string]func(s *servers.Server, bucket string) engine.Store{
		"aws": func(s *servers.Server, bucket string) engine.Store {
			return front.Unseal(s3store.New(serverstest.S3Client(s), bucket, &s3store.Options{RequestPayer: true}))
		},
		"minio-go": func(s *servers.Server, bucket string) engine.Store {
			return front.Unseal(s3store.NewMinIO(serverstest.MinIOClient(t, s), bucket, &s3store.Options{RequestPayer: true}))
		},
	} {
		t.Run(sdk, func(t *testing.T) {
			bucket := newBucket(t, m)
			through, proxy := behind(t, m, "")
			g := guardOn(open(through, bucket), nil)
			toks := own(t, g.Store(), 4)
			if _, err := serverstest.S3Client(m).PutObject(t.Context(), &s3.PutObjectInput{Bucket: &bucket, Key: aws.String("theirs"), Body: strings.NewReader("x")}); err != nil {
				t.Fatal(err)
			}
			_, err1 := g.Put(t.Context(), toks[0], "k", engine.Bytes([]byte("x")), kms)
			_, err2 := g.PutStream(t.Context(), toks[0], "large", bytes.NewReader(make([]byte, 17<<20)), nil)
			_, err3 := g.Adopt(t.Context(), toks[1], "theirs", nil)
			_, err4 := g.Delete(t.Context(), toks[2], "k", nil)
			_, err5 := g.Claim(t.Context(), toks[3], nil)
			read(t, g, "theirs")
			if err := errors.Join(err1, err2, err3, err4, err5); err != nil {
				t.Fatal(err)
			}
			for info, err := range g.Walk(t.Context(), "", nil) {
				if err != nil {
					t.Errorf("%+v, %v", info, err)
				}
			}
			requests := proxy.Requests()
			for i, r := range requests {
				settings := r.Key == "" && (strings.Contains(r.Query, "versioning") || strings.Contains(r.Query, "encryption") || strings.Contains(r.Query, "location"))
				// minio-go can't set it on these requests. It follows the read of an ACL with a HEAD.
				forACL := r.Query == "acl=" || (i > 0 && requests[i-1].Query == "acl=" && r.Method == http.MethodHead)
				unable := sdk == "minio-go" && (strings.Contains(r.Query, "tagging") || forACL)
				if !settings && !unable && r.Header.Get("X-Amz-Request-Payer") != "requester" {
					t.Errorf("%s %s?%s says nothing", r.Method, r.Path, r.Query)
				}
			}
		})
	}
}

// zeros is a sparse file, without the file.
type zeros struct{}

func (zeros) ReadAt(p []byte, _ int64) (int, error) {
	clear(p)
	return len(p), nil
}

// around writes an object without the guard, a large one in parts.
func around(t *testing.T, s engine.Store, key string, size int64) {
	t.Helper()
	headers := engine.Headers{
		ContentType: "text/csv", CacheControl: "no-cache", ContentDisposition: "inline", ContentLanguage: "de",
		Expires: "Wed, 02 Dec 2026 00:00:00 GMT", Metadata: map[string]string{"owner": "somebody", "x": "1"},
	}
	tags := map[string]string{"team": "red", "cost": "a b"}
	if size <= 10<<20 {
		_, err := s.Put(t.Context(), key, engine.PutRequest{
			Condition: engine.IfAbsent(), Body: engine.ReaderAt(zeros{}, size), Headers: headers, Tags: tags,
		})
		if err != nil {
			t.Fatal(err)
		}
		return
	}
	up, err := s.CreateUpload(t.Context(), key, engine.UploadRequest{Headers: headers, Tags: tags})
	if err != nil {
		t.Fatal(err)
	}
	part := min(512<<20, size/2)
	var parts []engine.Part
	for sent := int64(0); sent < size; sent += part {
		p, err := s.UploadPart(t.Context(), up, len(parts)+1, engine.ReaderAt(zeros{}, min(part, size-sent)))
		if err != nil {
			t.Fatal(err)
		}
		parts = append(parts, p)
	}
	if _, err := s.CompleteUpload(t.Context(), up, engine.CompleteRequest{Condition: engine.IfAbsent(), Parts: parts}); err != nil {
		t.Fatal(err)
	}
}

// Adoption keeps bytes, headers, metadata and tags, whatever the size.
func TestAdoptSizes(t *testing.T) {
	m := serverstest.SharedMinIO(t)
	sizes := []int64{0, 1 << 10, 5<<20 + 1, 20 << 20}
	if *large {
		sizes = append(sizes, 51<<30/10)
	}
	for sdk, open := range sdks {
		for _, size := range sizes {
			t.Run(fmt.Sprintf("%s/%d", sdk, size), func(t *testing.T) {
				bucket, key := newBucket(t, m), "dir/ü +%.csv"
				store := open(t, m, bucket)
				around(t, store, key, size)
				before, err := store.Head(t.Context(), key, engine.HeadOptions{})
				if err != nil {
					t.Fatal(err)
				}
				sumBefore := contentSum(t, store, key)
				g := guardOn(store, nil)
				tok := own(t, store, 1)[0]
				res, err := g.Adopt(t.Context(), tok, key, nil)
				if err != nil || res.Outcome != engine.Adopted || res.Bytes != size {
					t.Fatalf("%+v, %v", res, err)
				}
				info, err := g.Stat(t.Context(), key)
				if err != nil || info.Record == nil || *info.Record != res.Record {
					t.Fatalf("%+v, %v", info, err)
				}
				if info.ETag == before.ETag || info.Size != size {
					t.Errorf("ETag %s was %s, size %d", info.ETag, before.ETag, info.Size)
				}
				h, was := info.Headers, before.Headers
				delete(h.Metadata, engine.RecordKey)
				delete(h.Metadata, engine.MD5Key)
				if !maps.Equal(h.Metadata, was.Metadata) {
					t.Errorf("metadata %v was %v", h.Metadata, was.Metadata)
				}
				h.Metadata, was.Metadata = nil, nil
				if fmt.Sprint(h) != fmt.Sprint(was) {
					t.Errorf("headers %+v were %+v", h, was)
				}
				tags, err := store.Tags(t.Context(), key, "")
				if err != nil || !maps.Equal(tags, map[string]string{"team": "red", "cost": "a b"}) {
					t.Errorf("tags %v, %v", tags, err)
				}
				if sum := contentSum(t, store, key); sum != sumBefore {
					t.Errorf("bytes %s were %s", sum, sumBefore)
				}
			})
		}
	}
}

// An adopted object keeps its encryption and its encryption key.
func TestAdoptEncrypted(t *testing.T) {
	m := serverstest.SharedMinIO(t)
	for sdk, open := range sdks {
		t.Run(sdk, func(t *testing.T) {
			store := open(t, m, newBucket(t, m))
			_, err := store.Put(t.Context(), "k", engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes([]byte("secret")), SSE: "aws:kms"})
			if err != nil {
				t.Fatal(err)
			}
			before, err := store.Head(t.Context(), "k", engine.HeadOptions{})
			if err != nil || before.SSE != "aws:kms" || before.SSEKMSKeyID == "" {
				t.Fatalf("%+v, %v", before, err)
			}
			g := guardOn(store, nil)
			if _, err := g.Adopt(t.Context(), own(t, store, 1)[0], "k", nil); err != nil {
				t.Fatal(err)
			}
			info, err := g.Stat(t.Context(), "k")
			if err != nil || info.SSE != before.SSE || info.SSEKMSKeyID != before.SSEKMSKeyID || info.ETag == before.ETag {
				t.Errorf("%+v, %v; was %+v", info, err, before)
			}
			if got := string(read(t, g, "k")); got != "secret" {
				t.Errorf("holds %q", got)
			}
		})
	}
}

// contentSum reads an object to its end, in constant memory.
func contentSum(t *testing.T, s engine.Store, key string) string {
	t.Helper()
	_, r, err := s.Get(t.Context(), key, engine.ReadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	h := (engine.Checksum{Algorithm: "SHA256"}).NewHash()
	n, err := io.Copy(h, r)
	if err = errors.Join(err, r.Close()); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%d:%x", n, h.Sum(nil))
}

// Case 31: a copy that replaces the metadata, as other tools make them, drops
// the fence record. The next write replaces that object, which is fenced from then on.
func TestRecordDroppedByACopy(t *testing.T) {
	m := serverstest.SharedMinIO(t)
	bucket, client := newBucket(t, m), serverstest.S3Client(m)
	g := guardOn(sdks["aws"](t, m, bucket), nil)
	toks := share(t, g.Store()).take(t, 3)
	if _, err := g.Put(t.Context(), toks[0], "a", engine.Bytes([]byte("bytes")), nil); err != nil {
		t.Fatal(err)
	}
	if _, err := client.CopyObject(t.Context(), &s3.CopyObjectInput{
		Bucket: &bucket, Key: aws.String("b"), CopySource: aws.String(bucket + "/a"), MetadataDirective: s3types.MetadataDirectiveReplace,
	}); err != nil {
		t.Fatal(err)
	}
	if info, err := g.Stat(t.Context(), "b"); err != nil || info.Record != nil {
		t.Errorf("the copy: %+v, %v", info, err)
	}
	if res, err := g.Put(t.Context(), toks[2], "b", engine.Bytes([]byte("new")), nil); err != nil || res.Outcome != engine.Replaced {
		t.Errorf("%+v, %v", res, err)
	}
	if _, err := g.Put(t.Context(), toks[1], "b", engine.Bytes(nil), nil); engine.ReasonOf(err) != engine.ErrStale {
		t.Errorf("an older token afterwards: %v", err)
	}
}

// Case 5: the upload is aborted behind our back, and another object is at the key. Cases 6 and
// 7 for a completion.
func TestUploadFaults(t *testing.T) {
	tier.Second(t)
	for _, tt := range []struct {
		name, faults string
		want         func(res engine.Result, err error) bool
	}{
		{"case 1: answer lost", "POST key=k query=uploadId drop-answer", func(res engine.Result, err error) bool {
			return err == nil && res.Outcome == engine.AlreadyApplied
		}},
		{"case 6: 200 with an error", "POST key=k query=uploadId error-in-200", func(res engine.Result, err error) bool {
			return err == nil && res.Outcome == engine.Created
		}},
		{"case 7: 409 once", "POST key=k query=uploadId status=409", func(res engine.Result, err error) bool {
			return err == nil && res.Outcome == engine.Created
		}},
		{"case 7: 409 for ever", "POST key=k query=uploadId times=all status=409", func(_ engine.Result, err error) bool {
			return errors.Is(err, engine.ErrConflict) && engine.ReasonOf(err) == ""
		}},
		{"answer cut", "POST key=k query=uploadId truncate-answer", func(res engine.Result, err error) bool {
			return err == nil && res.Outcome == engine.AlreadyApplied
		}},
		{"500 to two parts", "PUT key=k query=partNumber times=2 status=500", func(res engine.Result, err error) bool {
			return err == nil && res.Outcome == engine.Created
		}},
	} {
		for sdk, open := range sdks {
			t.Run(tt.name+"/"+sdk, func(t *testing.T) {
				t.Parallel()
				m := serverstest.SharedMinIO(t)
				bucket := newBucket(t, m)
				through, _ := behind(t, m, tt.faults)
				b := bytes.Repeat([]byte("0123456789abcdef"), 17<<16)
				tok := own(t, open(t, m, bucket), 1)[0]
				res, err := guardOn(open(t, through, bucket), shortBackoff).Put(t.Context(), tok, "k", engine.Bytes(b), nil)
				if !tt.want(res, err) {
					t.Errorf("%+v, %v", res, err)
				}
				direct := open(t, m, bucket)
				if err == nil && !bytes.Equal(read(t, guardOn(direct, nil), "k"), b) {
					t.Error("it holds something else")
				}
				for up, err := range direct.Uploads(t.Context(), "") {
					t.Errorf("left behind: %+v, %v", up, err)
				}
			})
		}
	}
}
