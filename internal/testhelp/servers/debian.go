package servers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// aptSettings keep apt's state in one directory, and turn off the system's hooks.
const aptSettings = `#clear APT::Update;
#clear DPkg;
#clear Acquire::IndexTargets::deb::DEP-11;
Dir::Etc::SourceList "%[1]s/sources.list";
Dir::Etc::SourceParts "-";
Dir::State "%[1]s";
Dir::State::status "%[1]s/status";
Dir::Cache "%[1]s";
Dir::Log "%[1]s";
`

// fromDebian unpacks the current packages of a Debian suite into a directory, with all their libraries.
// The system's packages stay as they are.
func fromDebian(name, suite string, packages ...string) way {
	return way{
		folder: name + "-debian-" + suite,
		install: func(ctx context.Context, progress io.Writer, tmp, _ string) error {
			fmt.Fprintf(progress, "%s: unpacking %s from Debian %s\n", name, strings.Join(packages, ", "), suite)
			state, err := os.MkdirTemp("", "s3fence-apt-")
			if err != nil {
				return err
			}
			defer func() { _ = os.RemoveAll(state) }()
			if err := downloadDebs(ctx, progress, state, suite, packages); err != nil {
				return err
			}
			debs, err := filepath.Glob(filepath.Join(state, "archives", "*.deb"))
			if err != nil {
				return err
			}
			for _, deb := range debs {
				if err := run(exec.CommandContext(ctx, "dpkg-deb", "--extract", deb, tmp), tmp, progress); err != nil {
					return err
				}
			}
			return nil
		},
	}
}

// downloadDebs fetches packages and their dependencies into the directory archives of state.
func downloadDebs(ctx context.Context, progress io.Writer, state, suite string, packages []string) error {
	mirror, err := debianMirror(ctx)
	if err != nil {
		return err
	}
	source := fmt.Sprintf("deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] %s %s main\n", mirror, suite)
	err = errors.Join(
		os.Chmod(state, 0o755), // apt downloads as a user of its own
		os.MkdirAll(filepath.Join(state, "lists", "partial"), 0o755),
		os.MkdirAll(filepath.Join(state, "archives", "partial"), 0o755),
		os.WriteFile(filepath.Join(state, "status"), nil, 0o600),
		os.WriteFile(filepath.Join(state, "sources.list"), []byte(source), 0o600),
		os.WriteFile(filepath.Join(state, "apt.conf"), fmt.Appendf(nil, aptSettings, state), 0o600),
	)
	if err != nil {
		return err
	}
	if err := run(exec.CommandContext(ctx, "apt-get", "-c", "apt.conf", "-qq", "update"), state, progress); err != nil {
		return err
	}
	args := []string{"-c", "apt.conf", "-qq", "--download-only", "--no-install-recommends", "install"}
	return run(exec.CommandContext(ctx, "apt-get", append(args, packages...)...), state, progress)
}

// debianMirror returns the mirror that the system's apt uses.
func debianMirror(ctx context.Context) (string, error) {
	out, err := exec.CommandContext(ctx, "apt-get", "indextargets", "--no-release-info", "--format", "$(REPO_URI)").Output()
	if err != nil {
		return "", fmt.Errorf("installing it requires Debian's apt-get: %w", err)
	}
	for url := range strings.FieldsSeq(string(out)) {
		if strings.HasSuffix(url, "/debian/") {
			return url, nil
		}
	}
	return "", errors.New("installing it requires a Debian mirror among apt's sources")
}
