package hint

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// tokenFromFile puts the missing @ before the value of --token. c.URL is the file's name.
func (cmd Command) tokenFromFile(c guard.Cure) []string {
	if !cmd.Token.Flag {
		return nil
	}
	return cmd.rerun([]string{"token"}, "--token", "@"+c.URL)
}

// leaveShared returns a dry run, since the user has named only one prefix of the scope.
func (cmd Command) leaveShared(c guard.Cure) []string {
	add := []string{"--dryrun", "--scope", c.Scope}
	if !cmd.Root.Given {
		add = append(add, "--root", "s3://"+cmd.bucket())
	}
	return cmd.rerun([]string{"yes", "dryrun", "quiet"}, add...)
}

// maxListed is how many files a hint selects by name.
const maxListed = 20

// asFolderUpload returns the put -r for a put of several files, if they are in one directory.
func (cmd Command) asFolderUpload(guard.Cure) []string {
	args := cmd.Cobra.Flags().Args()
	files := args[:len(args)-1]
	dir := filepath.Dir(files[0])
	selection := []string{"-r"}
	for _, file := range files {
		name := filepath.Base(file)
		_, err := os.Stat(file)
		if err != nil || filepath.Dir(file) != dir || strings.ContainsAny(name, `*?[]{}\!`) || len(files) > maxListed {
			return nil
		}
		selection = append(selection, "--include", name)
	}
	flags := slices.Concat(cmd.given("token", "scope", "number", "sequence"), cmd.shared(cmd.path()[0]))
	return cmd.other(cmd.path()[0], slices.Concat(selection, flags, []string{dir, s3text.Folder(args[len(args)-1])})...)
}
