package engine_test

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

func TestCancelledDownloadOmitsTheCause(t *testing.T) {
	m := mems3.New()
	m.Overwrite("k", "0123456789", nil)
	to, err := os.Create(filepath.Join(t.TempDir(), "k"))
	if err != nil {
		t.Fatal(err)
	}
	defer to.Close()
	for _, cause := range siblingErrors {
		ctx, cancel := context.WithCancelCause(t.Context())
		_, err := newGuard(m).Download(ctx, "k", to, &engine.DownloadOptions{PartSize: 2, Progress: func(int64) { cancel(cause) }})
		wantOnlyCanceled(t, "download", err, cause)
		cancel(nil)
	}
}
