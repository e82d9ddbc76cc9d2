package main

import (
	"cmp"
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
)

// sourceVersion is the newest version in CHANGELOG.md. The build of the Python package reads this line.
const sourceVersion = "0.19.0"

// release replaces sourceVersion in a packager's build, such as a snapshot:
// -ldflags "-X main.release=v1.2.3".
var release string

// pseudoVersion matches the commit in the version that Go gives a module without a tag.
var pseudoVersion = regexp.MustCompile(`\d{14}-([0-9a-f]{12})$`)

// versionJSON is the JSON of version.
type versionJSON struct {
	Op       string `json:"op"`
	Outcome  string `json:"outcome"`
	Version  string `json:"version"`
	Revision string `json:"revision,omitempty"`
	Time     string `json:"revision_time,omitempty"`
	Modified bool   `json:"modified,omitempty"` // built from a modified checkout
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

func newVersion(info *debug.BuildInfo) versionJSON {
	v := versionJSON{
		Op: "version", Outcome: "done", Version: cmp.Or(release, "v"+sourceVersion),
		Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH,
	}
	if info == nil {
		info = &debug.BuildInfo{}
	}
	if m := pseudoVersion.FindStringSubmatch(info.Main.Version); m != nil {
		v.Revision = m[1]
	}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			v.Revision = s.Value
		case "vcs.time":
			v.Time = s.Value
		case "vcs.modified":
			v.Modified = s.Value == "true"
		}
	}
	return v
}

func buildVersion() versionJSON {
	info, _ := debug.ReadBuildInfo()
	return newVersion(info)
}

func (v versionJSON) text() string {
	s := "s3fence " + v.Version
	if v.Revision != "" {
		s += "\nrevision " + v.Revision
		if v.Time != "" {
			s += " of " + v.Time
		}
		if v.Modified {
			s += ", modified"
		}
	}
	return s + fmt.Sprintf("\n%s %s", v.Go, v.Platform)
}

func versionCommand(out *cli.Output) *cli.Command {
	return cli.Declare(traits.Command{}, &cobra.Command{
		Use:   "version",
		Short: "Print the version, the revision it was built from, and the platform",
		Long: `Version prints the version, the revision of the source and whether it was modified,
the Go version, and the platform. A build with -buildvcs=false, or from a tagged
module instead of a checkout, has no revision.`,
		Example: `  # 1. print the version for a bug report
  s3fence version

  # 2. print it as JSON for a script
  s3fence version --json`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			v := buildVersion()
			return out.Answer(v, v.text())
		},
	})
}
