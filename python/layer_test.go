//go:build unix

package python

import (
	"archive/zip"
	"bytes"
	"debug/elf"
	"errors"
	"flag"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var crossBuild = flag.Bool("python.layers", false, "also build the Lambda layer for both architectures")

// TestLayers runs the guide's packaging commands several times in one directory.
func TestLayers(t *testing.T) {
	if !*crossBuild {
		t.Skip("it compiles the command for another architecture: ./test install")
	}
	page, err := os.ReadFile("../docs/workers.md")
	block := regexp.MustCompile("```sh\n([^`]*pip wheel[^`]*)```").FindSubmatch(page)
	if block == nil {
		t.Fatalf("the guide has no packaging commands: %v", err)
	}
	source, err := filepath.Abs(".")
	if err != nil {
		t.Fatal(err)
	}
	user := shell{t.TempDir(), slices.Concat(checkout.env, []string{"SOURCE=" + source, "PYTHON=" + tools(t), "TMPDIR=" + t.TempDir()})}
	layer := filepath.Join(user.dir, "layer.zip")
	script := strings.NewReplacer("./python", `--no-build-isolation "$SOURCE"`, "pip ", `"$PYTHON" -m pip `, "python -m", `"$PYTHON" -m`).
		Replace(string(block[1]))

	user.run(t, "sh", "-c", script)
	wantCommandFor(t, layer, elf.EM_X86_64)
	user.run(t, "sh", "-c", strings.NewReplacer("amd64", "arm64", "x86_64", "aarch64").Replace(script))
	wantCommandFor(t, layer, elf.EM_AARCH64)

	user.run(t, "sh", "-c", strings.ReplaceAll(script, "amd64", "arm64")+"test $? != 0")
	if _, err := os.Stat(layer); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a build with mismatched architectures has left a layer: %v", err)
	}
}

func wantCommandFor(t *testing.T, layer string, machine elf.Machine) {
	t.Helper()
	archive, err := zip.OpenReader(layer)
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	command, err := fs.ReadFile(archive, "python/bin/s3fence")
	if err != nil {
		t.Fatal(err)
	}
	program, err := elf.NewFile(bytes.NewReader(command))
	if err != nil {
		t.Fatal(err)
	}
	if program.Machine != machine {
		t.Errorf("the layer's command is for %s, want %s", program.Machine, machine)
	}
}
