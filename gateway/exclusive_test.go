package gateway_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"golang.org/x/sync/errgroup"

	"github.com/s3fence/s3fence/gateway"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
)

// exclusive makes the world's scope an exclusive one that owns prefix. No owner waits in it.
func (w *world) exclusive(t testing.TB, prefix string) *world {
	t.Helper()
	if shared := w.profile; shared != nil {
		w.profile = func(ctx context.Context) (guard.Profile, error) {
			p, err := shared(ctx)
			p.LimitedWrites = true
			return p, err
		}
	}
	g, id, number := guard.New(w.store, &guard.Options{Profile: w.profile}), guard.IssuerID{1}, int64(0)
	_, err := g.MakeExclusive(t.Context(), "scope", guard.ExclusiveOptions{Issuer: id, Owns: []string{w.store.URL(prefix)}})
	must(t, err)
	w.guard.NoWait = true
	w.issue = func() (guard.Token, error) {
		number++
		tok, err := guard.NewToken(id, "scope", number)
		must(t, err)
		return tok.Exclusive(g.Home())
	}
	return w
}

// TestExclusive: five equal runs over existing output, then a former owner.
func TestExclusive(t *testing.T) {
	worlds(t, func(t *testing.T, w *world) {
		w.plain(t, "out/part", "unfenced")
		w.plain(t, "input", "unfenced")
		w.exclusive(t, "out/")
		var former, o *owner
		for range 5 {
			former, o = o, w.owner(t)
			_, err := o.deleteAll("out", "out/part", "out/_SUCCESS", "never")
			must(t, err)
			for l, err := range w.store.List(t.Context(), guard.ListOptions{Prefix: "out/"}) {
				t.Fatalf("after the deletes: %+v, %v", l, err)
			}
			for _, key := range []string{"out/part", "out/_SUCCESS", "out/_SUCCESS", "out/_SUCCESS"} {
				if out, err := o.put(key, ""); err != nil || w.profile != nil && *out.ETag != `"d41d8cd98f00b204e9800998ecf8427e"` {
					t.Fatalf("%+v, %v", out, err)
				}
			}
			must(t, o.guard.Release(t.Context()))
		}
		for _, key := range []string{"out/new", "-out/part"} {
			refused(t, former.writes(key), "PreconditionFailed", "with 5")
		}
		for _, key := range []string{"input", "-input", "output"} {
			refused(t, o.writes(key), "AccessDenied", "owns only")
		}
		o.holds("input", "unfenced")
		o.server.Close() // waits for the events
		for _, e := range o.events {
			if e.Tombstone || e.Waited {
				t.Errorf("%+v", e)
			}
		}
	})
}

// TestExclusiveGateways: the cases of a shared scope, without staging where the store allows it.
func TestExclusiveGateways(t *testing.T) {
	worlds(t, func(t *testing.T, w *world) {
		w.exclusive(t, "")
		sharesToken(t, w)
	})
	w := minioWorld(t, serverstest.SharedMinIO(t), nil, true).exclusive(t, "")
	o := w.owner(t)
	up := o.begin("k")
	part := up.part(1, "uploaded")
	must(t, o.writes("k", "-k", "k"))
	// The ETag is Python's: the MD5 of the part's MD5.
	if out, err := up.complete(part); err != nil || *out.ETag != `"e477d51a6901295e51c52b9979b9dbaf-1"` {
		t.Errorf("%+v, %v", out, err)
	}
	o.holds("k", "uploaded")
}

// TestParentMarkers: Arrow marks each parent of its output, whatever the gateway was given.
func TestParentMarkers(t *testing.T) {
	w := localWorld(t).exclusive(t, "a/b/job/")
	for _, given := range []string{"a/b/job/", ""} {
		o := w.owner(t, func(o *gateway.Options) { o.Scopes[0].Prefix = given })
		for _, key := range []string{"a/", "a/b/", "a/b/job/"} {
			_, err := o.put(key, "")
			must(t, err)
			if _, err := o.guard.Stat(t.Context(), key); (err == nil) != (key == "a/b/job/") {
				t.Errorf("%s: %v", key, err)
			}
		}
		for key, body := range map[string]string{"a/": "data", "a/c/": "", "a": ""} {
			_, err := o.put(key, body)
			refused(t, err, "AccessDenied", "")
		}
		must(t, o.guard.Release(t.Context()))
	}
}

// TestSixteenGateways: they all start at once, and none waits or is refused.
func TestSixteenGateways(t *testing.T) { synctest.Test(t, sixteenGateways) }

func sixteenGateways(t *testing.T) {
	w := localWorld(t).exclusive(t, "")
	owners := []*owner{w.inBubble(t)}
	w.token = owners[0].token
	w.session.NoClaim = true
	for range 15 {
		owners = append(owners, w.inBubble(t))
	}
	var all errgroup.Group
	for i, o := range owners {
		task := fmt.Sprint("task-", i)
		all.Go(func() error {
			return errors.Join(o.writes(task), o.writes("heartbeat"), o.inOnePart("out/"+task, task), o.writes("-"+task), o.guard.Release(t.Context()))
		})
	}
	must(t, all.Wait())
	var keys []string
	for l, err := range w.store.List(t.Context(), guard.ListOptions{}) {
		if must(t, err); !guard.IsOwn(l.Key) {
			keys = append(keys, l.Key)
		}
	}
	if len(keys) != 17 {
		t.Errorf("%q, want the heartbeat and 16 results", keys)
	}
}

// TestExclusiveCreateLost: the create was applied, and then replaced through another gateway.
func TestExclusiveCreateLost(t *testing.T) {
	w := localWorld(t).exclusive(t, "")
	other := w.owner(t)
	m := w.meddle()
	o := w.join(t, other)
	must(t, o.writes("a", "b", "c"))
	m.around(func(_ context.Context, put func() error) error {
		return errors.Join(put(), other.writes("-k", "k"), io.ErrUnexpectedEOF)
	})
	for range 2 {
		refused(t, o.send("lock", "mine", s3.PutObjectInput{IfNoneMatch: new("*")}), "InternalError", "outcome")
	}
}

// TestTagsAndACLs: they reach the store with an expiry, and only from the owner.
func TestTagsAndACLs(t *testing.T) {
	w := minioWorld(t, serverstest.SharedMinIO(t), nil, true)
	p := w.proxied(t)
	w.plain(t, "out/k", "unfenced")
	w.plain(t, "input", "unfenced")
	o := w.exclusive(t, "out/").owner(t, func(o *gateway.Options) { o.Scopes[0].Prefix = "out/" })
	tag := func(key, value string) error {
		_, err := o.PutObjectTagging(t.Context(), &s3.PutObjectTaggingInput{
			Bucket: o.bucket, Key: &key, Tagging: &types.Tagging{TagSet: []types.Tag{{Key: new("t"), Value: &value}}},
		})
		return err
	}
	p.ClearRequests()
	must(t, tag("out/k", "owner"))
	_, err := o.PutObjectAcl(t.Context(), &s3.PutObjectAclInput{Bucket: o.bucket, Key: new("out/k"), ACL: types.ObjectCannedACLPrivate})
	must(t, err)
	changes := 0
	for _, r := range p.Requests() {
		if r.Method == http.MethodPut && r.Key == "out/k" && strings.Contains(r.Query, "X-Amz-Expires=") && r.Header.Get("Content-Md5") != "" {
			changes++
		}
	}
	if changes != 2 {
		t.Errorf("%d changes had an expiry and a digest, want 2", changes)
	}
	refused(t, tag("input", "outside"), "AccessDenied", "no fencing token")
	refused(t, tag("out/none", "missing"), "NoSuchKey", "")
	_, err = o.PutObjectRetention(t.Context(), &s3.PutObjectRetentionInput{
		Bucket: o.bucket, Key: new("out/k"), Retention: &types.ObjectLockRetention{Mode: types.ObjectLockRetentionModeGovernance, RetainUntilDate: new(time.Now())},
	})
	refused(t, err, "AccessDenied", "changes the bucket")
	must(t, o.guard.Release(t.Context()))
	w.owner(t)
	refused(t, tag("out/k", "late"), "PreconditionFailed", "claimed with 2")
	if tags, err := w.store.Tags(t.Context(), "out/k", ""); err != nil || tags["t"] != "owner" {
		t.Errorf("%v, %v", tags, err)
	}
}
