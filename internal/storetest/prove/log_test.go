package prove_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/storetest/prove"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// The requests that a scenario holds back make no real owner wait.
func TestTakeoverWarnsOfNothing(t *testing.T) {
	var log strings.Builder
	logger := slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	results, err := prove.Run(t.Context(), prove.Target{Store: mems3.New(), Logger: logger}, "takeover")
	if err != nil || results[0].Err != nil || log.Len() > 0 {
		t.Errorf("%+v, %v, and it logged:\n%s", results, err, &log)
	}
}
