package gateway_test

import (
	"context"
	"iter"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/gateway"
	"github.com/s3fence/s3fence/internal/testhelp/unconverted"
)

// TestRefusedDeletes: s3fs deletes a folder's name along with its files, and ignores the errors of
// single keys.
func TestRefusedDeletes(t *testing.T) {
	w := localFixture(t)
	w.exclusive(t, "")
	for _, key := range []string{"out/a", "out/b"} {
		unconverted.Put(t, w.store, key, "theirs", unconverted.Record(engine.IssuerID{9}, "other", 1))
	}
	var log strings.Builder
	o := w.owner(t, func(o *gateway.Options) {
		o.Scopes[0].Prefix, o.Logger = "out/", slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	})
	_, err := o.deleteAll("out", "out/", "out/a", "out/b")
	refused(t, err, "ObjectOfOtherScope", "out/a")
	must(t, o.writes("out/c"))
	out, err := o.deleteAll("out/a", "out/c")
	if err != nil || len(out.Deleted) != 1 || len(out.Errors) != 1 {
		t.Errorf("%+v, %v", out, err)
	}
	refused(t, o.writes("elsewhere"), "AccessDenied", "no fencing token")
	must(t, o.writes("out/d"))
	_, err = o.put("out/d", "", func(in *s3.PutObjectInput) { in.IfNoneMatch = new("*") })
	refused(t, err, "PreconditionFailed", "")
	o.server.Close() // waits for the events

	var named []string
	writes, more := o.gateway.Refused()
	for _, w := range writes {
		named = append(named, w.Operation+" "+w.Key+" "+w.Code)
	}
	if want := []string{"DeleteObjects out/a ObjectOfOtherScope", "DeleteObjects out/b ObjectOfOtherScope", "PutObject elsewhere AccessDenied"}; !slices.Equal(named, want) || more != 0 {
		t.Errorf("%q and %d more, want %q", named, more, want)
	}
	counted := 0
	for _, e := range o.events {
		counted += e.Refused
	}
	if logged := strings.Count(log.String(), "msg=refused"); counted != 4 || logged != 4 {
		t.Errorf("%d refusals counted and %d logged, want 4", counted, logged)
	}
}

// bareListing is a store whose listings have no metadata, as on AWS. It calls listed, if set,
// between listing and answering.
type bareListing struct {
	engine.Store
	listed func()
}

func (s *bareListing) List(ctx context.Context, o engine.ListOptions) iter.Seq2[engine.Listed, error] {
	return func(yield func(engine.Listed, error) bool) {
		var all []engine.Listed
		for l, err := range s.Store.List(ctx, o) {
			if err != nil {
				yield(l, err)
				return
			}
			l.Metadata = nil
			all = append(all, l)
		}
		if s.listed != nil {
			s.listed()
		}
		for _, l := range all {
			if !yield(l, nil) {
				return
			}
		}
	}
}

func TestRefusedDeleteOfAVersionNamesItsCure(t *testing.T) {
	o := localFixture(t).owner(t)
	_, err := o.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: o.bucket, Key: new("k"), VersionId: new("old")})
	refused(t, err, "AccessDenied", "lifecycle rule with NoncurrentVersionExpiration")
}

// A throttledSettings store fails the next read of the bucket's settings, once it is armed.
type throttledSettings struct {
	engine.Store
	armed atomic.Bool
}

func (s *throttledSettings) Settings(ctx context.Context) (engine.Settings, error) {
	if s.armed.Swap(false) {
		return engine.Settings{}, engine.ErrThrottled
	}
	return s.Store.Settings(ctx)
}

func TestDeleteOfTheNullVersionOutlastsAFault(t *testing.T) {
	w := localFixture(t)
	s := &throttledSettings{Store: w.store}
	w.store = s
	o := w.owner(t)
	must(t, o.writes("k"))
	s.armed.Store(true)
	must(t, ok(o.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: o.bucket, Key: new("k"), VersionId: new("null")})))
	o.lacks(t, "k")
}
