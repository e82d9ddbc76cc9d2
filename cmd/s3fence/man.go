package main

import (
	"os"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
)

func manCommand() *cli.Command {
	return cli.Declare(traits.Command{}, &cobra.Command{
		Use:   "man DIR",
		Short: "Write the manual pages into a directory",
		Long: `Man writes a manual page for each command into DIR: s3fence.1, s3fence-put.1 and so
on. The directory is created if it does not exist. Releases already include the pages.`,
		Example: `  # 1. install the pages for this user; man finds them if ~/.local/bin is in PATH
  s3fence man ~/.local/share/man/man1 && man s3fence-put`,
		Args: cli.NamedArgs("DIR"),
		RunE: func(c *cobra.Command, args []string) error { return writeManPages(c.Root(), args[0]) },
	})
}

// writeManPages writes a page for each command of root. The pages carry the source's date,
// so that they are reproducible. If the build has no date, cobra uses SOURCE_DATE_EPOCH.
func writeManPages(root *cobra.Command, dir string) error {
	v := buildVersion()
	h := &doc.GenManHeader{Section: "1", Source: "s3fence " + v.Version, Manual: "s3fence"}
	if at, err := time.Parse(time.RFC3339, v.Time); err == nil {
		h.Date = &at
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	root.Long += "\n\n" + cli.ExitCodesHelp // a help topic gets no page
	root.DisableAutoGenTag = true           // it would print the date twice
	return doc.GenManTree(root, h, dir)
}
