package publish_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/disk"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

func TestUnwritableDirectoryKeepsTheOldSet(t *testing.T) {
	disk.Unprivileged(t)
	m := mems3.New()
	g := newGuard(t, m)
	dir := t.TempDir()
	download := func(number int64, files bodies) error {
		mustPublish(t, g, number, files, nil)
		return newPublisher(g).Download(t.Context(), wantSet(t, m, files), dir, nil)
	}
	old := bodies{"a": "1", "sub/b": "1"}
	if err := errors.Join(download(1, old), os.Chmod(filepath.Join(dir, "sub"), 0o500)); err != nil {
		t.Fatal(err)
	}
	defer os.Chmod(filepath.Join(dir, "sub"), 0o700)
	if err := download(2, bodies{"a": "2", "new/c": "2", "sub/b": "2"}); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("got %v", err)
	}
	wantFolder(t, dir, old)
	noStage(t, dir, "a", "sub")
}
