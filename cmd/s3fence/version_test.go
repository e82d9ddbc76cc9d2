package main

import (
	"regexp"
	"runtime"
	"runtime/debug"
	"testing"
)

func TestVersion(t *testing.T) {
	info := &debug.BuildInfo{Main: debug.Module{Version: "v0.0.0-20261209120000-0123456789ab+dirty"}, Settings: []debug.BuildSetting{
		{Key: "vcs.revision", Value: "0123456789ab"}, {Key: "vcs.time", Value: "2026-12-09T12:00:00Z"}, {Key: "vcs.modified", Value: "true"},
	}}
	const name = "s3fence v" + sourceVersion + "\n"
	platform := runtime.Version() + " " + runtime.GOOS + "/" + runtime.GOARCH
	for _, tt := range []struct {
		info *debug.BuildInfo
		want string
	}{
		{info, name + "revision 0123456789ab of 2026-12-09T12:00:00Z, modified\n" + platform},
		{&debug.BuildInfo{Main: debug.Module{Version: "v0.0.0-20261209120000-0123456789ab"}}, name + "revision 0123456789ab\n" + platform},
		{&debug.BuildInfo{Main: debug.Module{Version: "(devel)"}}, name + platform},
		{nil, name + platform},
	} {
		if got := newVersion(tt.info).text(); got != tt.want {
			t.Errorf("got %q, want %q", got, tt.want)
		}
	}
}

func TestVersionInChangelog(t *testing.T) {
	newest := regexp.MustCompile(`(?m)^## \d\S*`).FindString(readDocs(t, "CHANGELOG.md"))
	if newest != "## "+sourceVersion {
		t.Errorf("sourceVersion is %s, and the newest release in CHANGELOG.md is %q", sourceVersion, newest)
	}
}
