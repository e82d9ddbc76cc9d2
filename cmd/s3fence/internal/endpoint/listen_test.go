package endpoint

import (
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"
)

func TestListenRecognisesBusyPort(t *testing.T) {
	other, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	err = New(slog.New(slog.DiscardHandler), false).ListenWhenFree(t.Context(), Address{At: other.Addr().String()}, time.Nanosecond)
	if err == nil || !strings.Contains(err.Error(), "pass another --listen") {
		t.Errorf("got %v", err)
	}
}
