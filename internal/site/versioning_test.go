package site_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/testhelp/loopback"
)

func TestWarnOfSuspension(t *testing.T) {
	for _, c := range []struct {
		server, status string
		warns          bool
	}{{"Ceph Object Gateway", "Suspended", true}, {"nginx", "Suspended", true}, {"MinIO", "Suspended", false}, {"Ceph Object Gateway", "", false}} {
		store := loopback.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Server", c.server)
			fmt.Fprintf(w, "<VersioningConfiguration><Status>%s</Status></VersioningConfiguration>", c.status)
		}))
		t.Cleanup(store.Close)
		var log strings.Builder
		site.New(site.Site{
			Options: engine.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))},
			Bucket: func(_ context.Context, name string) (site.Bucket, error) {
				return site.Remote(s3.New(s3.Options{Region: "r", BaseEndpoint: &store.URL, UsePathStyle: true}), name, nil)
			},
		}).WarnOfSuspension(t.Context(), "bucket")
		if strings.Contains(log.String(), "never had versioning") != c.warns {
			t.Errorf("%+v: %q", c, &log)
		}
	}
}
