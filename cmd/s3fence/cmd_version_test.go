package main

import (
	"runtime"
	"runtime/debug"
	"testing"
)

func TestVersion(t *testing.T) {
	info := &debug.BuildInfo{Main: debug.Module{Version: "v0.0.0-20261209120000-0123456789ab+dirty"}, Settings: []debug.BuildSetting{
		{Key: "vcs.revision", Value: "0123456789ab"}, {Key: "vcs.time", Value: "2026-12-09T12:00:00Z"}, {Key: "vcs.modified", Value: "true"},
	}}
	platform := runtime.Version() + " " + runtime.GOOS + "/" + runtime.GOARCH
	for _, tt := range []struct {
		info *debug.BuildInfo
		want string
	}{
		{info, "s3fence v0.0.0-20261209120000-0123456789ab+dirty\nrevision 0123456789ab of 2026-12-09T12:00:00Z, modified\n" + platform},
		{nil, "s3fence (devel)\n" + platform},
	} {
		if got := newVersion(tt.info).text(); got != tt.want {
			t.Errorf("got %q, want %q", got, tt.want)
		}
	}
}
