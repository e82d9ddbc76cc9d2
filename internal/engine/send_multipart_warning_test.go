package engine_test

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// A caller without a deadline waits ten seconds for a store that does not respond to an abort.
func TestAbortWithoutAResponseGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		m := mems3.New()
		g := sharing(silent{m}, engine.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		m.Before = always("upload-part", engine.ErrDenied)
		begun := time.Now()
		err := tryPut(t, g, 5, "k", uploadedInParts, nil)
		if !errors.Is(err, engine.ErrDenied) || time.Since(begun) != 10*time.Second || !strings.Contains(log.String(), "left behind") {
			t.Errorf("%v after %s; logged %q", err, time.Since(begun), &log)
		}
	})
}

func TestUploadsWithoutAChecksumWarnOnce(t *testing.T) {
	for rejection, warnings := range map[error]int{nil: 0, engine.ErrUnsupported: 1, engine.ErrRejected: 1} {
		var log strings.Builder
		s := &asked{Store: mems3.New(), refuse: func(r engine.UploadRequest) error {
			if r.Checksum == "" {
				return nil
			}
			return rejection
		}}
		g := sharing(s, engine.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		mustPut(t, g, 5, "one", uploadedInParts, nil)
		mustPut(t, g, 5, "two", uploadedInParts, nil)
		if strings.Count(log.String(), "does not accept a checksum") != warnings {
			t.Errorf("%v: logged %q", rejection, &log)
		}
	}
}
