package gateway_test

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/testhelp/faulty"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/localstack/faultproxy"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
)

// behindProxy returns an exclusive scope on MinIO, whose owners refuse to wait and reach it through a proxy.
func behindProxy(t *testing.T) (*world, *faultproxy.Proxy) {
	m := serverstest.SharedMinIO(t)
	w := minioWorld(t, m, nil, true).exclusive(t, "")
	network := proxyTo(t, m.URL, nil)
	w.reach(t, m, network)
	w.guard.Backoff = func(int) time.Duration { return time.Millisecond }
	return w, network
}

func (o *owner) remove(key string) error {
	return ok(o.DeleteObject(o.t.Context(), &s3.DeleteObjectInput{Bucket: o.bucket, Key: &key}))
}

// changesOfK are a program's calls. Each could be undone by a late request of the one before it.
var changesOfK = []struct {
	commit faultproxy.Rule
	do     func(o *owner) error
}{
	{commits[0], func(o *owner) error { return ok(o.put("k", "A")) }},
	{commits[1], func(o *owner) error { return o.remove("k") }},
	{commits[2], func(o *owner) error { return o.inOnePart("k", "B") }},
	{faultproxy.Rule{Method: http.MethodPut, Query: "tagging"}, func(o *owner) error {
		tags := &types.Tagging{TagSet: []types.Tag{{Key: new("a"), Value: new("b")}}}
		return ok(o.PutObjectTagging(o.t.Context(), &s3.PutObjectTaggingInput{Bucket: o.bucket, Key: new("k"), Tagging: tags}))
	}},
	{commits[0], func(o *owner) error { return ok(o.put("k", "A")) }},
}

// Whatever became of the first request of each call, the program's next call goes on at once. The
// owner's Session and the next owner wait, unless the store has answered with SlowDown.
func TestNoCallWaitsForAnEarlierRequest(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for text, waits := range map[string]error{"status=503": nil, "status=500": guard.ErrLeaseHeld, "reset": guard.ErrLeaseHeld, "drop-answer": guard.ErrLeaseHeld} {
		t.Run(text, func(t *testing.T) {
			fault, err := faultproxy.ParseFault(text)
			must(t, err)
			w, network := behindProxy(t)
			o := w.owner(t)
			for _, c := range changesOfK {
				at := c.commit
				at.Key = "k"
				at.Fault = fault
				network.Add(at)
				must(t, c.do(o))
			}
			o.holds("k", "A")
			if unused := network.Unused(); len(unused) > 0 {
				t.Fatalf("no request met\n%s", unused)
			}

			session, err := o.guard.ResumeSession(t.Context(), o.token, &guard.SessionOptions{LastSequence: 100})
			must(t, err)
			_, err = session.Delete(t.Context(), "k", nil)
			wantError(t, "the Session", err, waits)
			must(t, o.guard.Release(t.Context()))
			newer, err := w.issue()
			must(t, err)
			_, err = guard.New(w.store, &guard.Options{Profile: w.profile, NoWait: true}).Claim(t.Context(), newer, nil)
			wantError(t, "the next owner", err, waits)
		})
	}
}

// A lost request lands after the program's later calls, as it can on S3. The gateway still tells the
// truth about a call that is retried, and goes on writing the key.
func TestCallsAfterALateRequest(t *testing.T) {
	t.Parallel()
	w, network := behindProxy(t)
	w.store = faulty.Unlimited(w.store)
	w.guard.MaxAttempts = 1
	o := w.owner(t)
	// The store sees only the copy that SendDuplicates sends.
	lose := func(at faultproxy.Rule) {
		at.Key = "k"
		for _, at.Fault.Kind = range []faultproxy.Kind{faultproxy.DuplicateLater, faultproxy.Reset} {
			network.Add(at)
		}
	}
	create := s3.PutObjectInput{IfNoneMatch: new("*")}

	lose(commits[0])
	refused(t, o.send("first", "A", create), "InternalError", "outcome")
	must(t, o.send("second", "B", create))
	refused(t, o.send("first", "A", create), "InternalError", "may have been applied") // a 412 would say that it never lands
	must(t, o.remove("k"))
	must(t, ok(network.SendDuplicates(t.Context())))
	o.holds("k", "A")

	must(t, o.send("first", "A", create))
	must(t, o.send("second", "B", create)) // it is not applied again
	o.holds("k", "A")
	refused(t, o.send("third", "C", create), "PreconditionFailed", "exists")
	must(t, o.send("fourth", "D", s3.PutObjectInput{}))
	o.holds("k", "D")
}

func wantError(t *testing.T, who string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("%s: %v, want %v", who, got, want)
	}
}
