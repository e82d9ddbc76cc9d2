package site_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/testhelp/loopback"
)

func TestWarningsOutlastAThrottledRequest(t *testing.T) {
	for _, c := range []struct {
		warn         func(site.Site, context.Context, string)
		of, document string
	}{
		{site.Site.WarnOfExpiry, "s3://bucket/", "<LifecycleConfiguration><Rule><Status>Enabled</Status><Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>"},
		{site.Site.WarnOfReplication, "bucket", "<ReplicationConfiguration><Rule><Status>Enabled</Status></Rule></ReplicationConfiguration>"},
		{site.Site.WarnOfSuspension, "bucket", "<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>"},
	} {
		for status, retried := range map[int]bool{http.StatusServiceUnavailable: true, http.StatusTooManyRequests: true, http.StatusForbidden: false} {
			var failed atomic.Bool
			store := loopback.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodGet && !failed.Swap(true) {
					w.WriteHeader(status)
					return
				}
				fmt.Fprint(w, c.document)
			}))
			t.Cleanup(store.Close)
			var log strings.Builder
			c.warn(site.New(site.Site{
				Options: engine.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))},
				Bucket: func(_ context.Context, name string) (site.Bucket, error) {
					return site.Remote(s3.New(s3.Options{Region: "r", BaseEndpoint: &store.URL, UsePathStyle: true}), name, nil)
				},
			}), t.Context(), c.of)
			if (log.Len() > 0) != retried {
				t.Errorf("%.25s after %d: %q", c.document, status, &log)
			}
		}
	}
}

func TestRulesThatRefuseANewSharedScope(t *testing.T) {
	for _, c := range []struct {
		prefix, counters string
		refused          bool
	}{
		{"", "", true},
		{".s3fence/scopes/", "", true},
		{".s3fence/items/", "", false},
		{".s3fence/items/", "s3://bucket", true},
		{".s3fence/items/uploads/key/0", "s3://bucket", true},
		{".s3fence/items/other/", "s3://bucket", false},
		{"team/", "s3://bucket/team", true},
		{"team/.s3fence/counters/", "s3://bucket/team", true},
		{".s3fence/staging/", "s3://bucket", false},
		{"in/", "s3://bucket", false},
	} {
		store := loopback.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter><Prefix>%s</Prefix></Filter>"+
				"<Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>", c.prefix)
		}))
		t.Cleanup(store.Close)
		err := site.New(site.Site{Bucket: func(_ context.Context, name string) (site.Bucket, error) {
			return site.Remote(s3.New(s3.Options{Region: "r", BaseEndpoint: &store.URL, UsePathStyle: true}), name, nil)
		}}).CheckSharedExpiry(t.Context(), "s3://bucket/", c.counters, "uploads")
		if errors.Is(err, engine.ErrStoreUnsafe) != c.refused {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestRulesThatArchiveState(t *testing.T) {
	const (
		anySize  = "<ObjectSizeGreaterThan>1</ObjectSizeGreaterThan>"
		older    = "varies_by_storage_class"
		standard = "all_storage_classes_128K"
	)
	for _, c := range []struct {
		filter, action, class, minimum string
		refused                        bool
	}{
		{anySize, "Transition", "DEEP_ARCHIVE", standard, true},
		{anySize, "Transition", "GLACIER", "", true},
		{"<ObjectSizeLessThan>1000000</ObjectSizeLessThan>", "Transition", "GLACIER", standard, true},
		{"<And><Prefix>.s3fence/items/</Prefix>" + anySize + "</And>", "Transition", "GLACIER", standard, true},
		{"", "Transition", "GLACIER", older, true},
		{"", "Transition", "GLACIER", standard, false},
		{"", "Transition", "GLACIER", "", false},
		{"", "NoncurrentVersionTransition", "GLACIER", older, false},
		{"<ObjectSizeGreaterThan>131072</ObjectSizeGreaterThan>", "Transition", "GLACIER", older, false},
		{"<Prefix>out/</Prefix>", "Transition", "GLACIER", older, false},
		{"<Tag><Key>cold</Key><Value>yes</Value></Tag>", "Transition", "GLACIER", older, false},
		{anySize, "Transition", "GLACIER_IR", older, false},
		{anySize, "Transition", "INTELLIGENT_TIERING", older, false},
	} {
		store := loopback.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("X-Amz-Transition-Default-Minimum-Object-Size", c.minimum)
			fmt.Fprintf(w, "<LifecycleConfiguration><Rule><ID>cold</ID><Status>Enabled</Status><Filter>%s</Filter>"+
				"<%s><Days>90</Days><StorageClass>%s</StorageClass></%[2]s></Rule></LifecycleConfiguration>", c.filter, c.action, c.class)
		}))
		t.Cleanup(store.Close)
		var log strings.Builder
		at := site.New(site.Site{
			Options: engine.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))},
			Bucket: func(_ context.Context, name string) (site.Bucket, error) {
				return site.Remote(s3.New(s3.Options{Region: "r", BaseEndpoint: &store.URL, UsePathStyle: true}), name, nil)
			},
		})
		err := at.CheckSharedExpiry(t.Context(), "s3://bucket/", "s3://bucket", "uploads")
		if errors.Is(err, engine.ErrStoreUnsafe) != c.refused || strings.Contains(fmt.Sprint(err), `"cold" archives`) != c.refused {
			t.Errorf("%+v: %v", c, err)
		}
		if at.WarnOfExpiry(t.Context(), "s3://bucket/"); strings.Contains(log.String(), "archives") != c.refused {
			t.Errorf("%+v: the log is %q", c, &log)
		}
		if err := at.CheckExpiry(t.Context(), "s3://bucket/", "builds"); err != nil { // each build rewrites the fence
			t.Errorf("%+v: a numbered scope: %v", c, err)
		}
	}
}
