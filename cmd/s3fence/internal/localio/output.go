package localio

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/s3fence/s3fence/internal/base/fspath"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
)

// A Range is some bytes of an object. The zero Range is all of them.
type Range struct {
	offset, size int64 // without a size, it runs to the end
	last         bool  // the size counts from the end
}

var rangeText = regexp.MustCompile(`^(?:bytes=)?(\d*)-(\d*)$`)

// ParseRange reads FIRST-LAST, FIRST- or -N, with or without bytes= before it.
func ParseRange(text string) (Range, error) {
	if m := rangeText.FindStringSubmatch(text); m != nil {
		first, ferr := strconv.ParseInt(m[1], 10, 64)
		end, eerr := strconv.ParseInt(m[2], 10, 64)
		switch {
		case m[1] == "" && eerr == nil && end > 0:
			return Range{size: end, last: true}, nil
		case ferr == nil && m[2] == "":
			return Range{offset: first}, nil
		case ferr == nil && eerr == nil && end >= first:
			return Range{offset: first, size: end - first + 1}, nil
		}
	}
	return Range{}, usage.Errorf("--range %q is not FIRST-LAST, FIRST- or -N, in bytes", text)
}

// Copy writes a range of an object to w. It calls found before the first byte. Only a whole object is
// verified, and continued after an interruption.
func Copy(ctx context.Context, w io.Writer, g *engine.Guard, key string, r Range, floor engine.Floor, found func(engine.Info)) error {
	info, body, whole, err := r.open(ctx, g, key, floor)
	if err != nil {
		return err
	}
	defer body.Close()
	found(info)
	n, err := io.Copy(w, body)
	if err == nil && whole && info.Size >= 0 && n != info.Size { // negative: unknown
		err = fmt.Errorf("%w: %d of %d bytes", io.ErrUnexpectedEOF, n, info.Size)
	}
	if err == nil {
		return nil
	}
	lack := "the range is incomplete"
	if whole {
		lack = "not the whole object"
	}
	return fmt.Errorf("get %s: %d %s written, but %s: %w", info.URL, n, english.PluralWord(int(n), "byte", ""), lack, err)
}

// open begins to read the range. whole reports whether that is the whole object.
func (r Range) open(ctx context.Context, g *engine.Guard, key string, floor engine.Floor) (info engine.Info, body io.ReadCloser, whole bool, err error) {
	if r.last {
		return openEnd(ctx, g, key, r.size, floor)
	}
	whole = r == Range{}
	info, body, err = g.Get(ctx, key, &engine.GetOptions{Floor: floor, Offset: r.offset, Size: r.size, Resume: whole})
	return info, body, whole, err
}

// openEnd opens the last size bytes. Their offset comes from a HEAD, so it starts again if an object of
// another size has replaced the key since.
func openEnd(ctx context.Context, g *engine.Guard, key string, size int64, floor engine.Floor) (engine.Info, io.ReadCloser, bool, error) {
	for attempt := 1; ; attempt++ {
		head, err := g.Stat(ctx, key)
		if err != nil {
			return head, nil, false, err
		}
		info, body, whole, err := Range{offset: max(head.Size-size, 0)}.open(ctx, g, key, floor)
		if err != nil { // the offset may be beyond the end of a shorter object
			if now, statErr := g.Stat(ctx, key); statErr != nil || now.Size == head.Size {
				return info, nil, false, err
			}
		} else {
			if info.Size == head.Size || info.ETag == head.ETag {
				return info, body, whole, nil
			}
			_ = body.Close()
		}
		if err := g.Pause(ctx, attempt, fmt.Errorf("%w: %s was replaced before its end could be read", engine.ErrConflict, head.URL)); err != nil {
			return info, nil, false, err
		}
	}
}

// Destination returns the file that dst means for key. A key never chooses the directory: only its
// last part is used, and only if it is a plain file name.
func Destination(dst, key string) (string, error) {
	fi, err := os.Stat(dst)
	switch {
	case strings.HasSuffix(filepath.ToSlash(dst), "/") || (err == nil && fi.IsDir()):
	case err == nil && !fi.Mode().IsRegular():
		return "", usage.Errorf("%s is not a regular file; s3fence cat writes to standard output", dst)
	default:
		return dst, checkNotOwnOutput(dst)
	}
	_, base, _ := strings.CutLast("/"+key, "/")
	if _, err := fspath.Localize(base); err != nil || base == "." {
		return "", usage.Errorf("the key %q does not end in a file name: give the name of the file to write", key)
	}
	name := filepath.Join(dst, base)
	return name, checkNotOwnOutput(name)
}

// checkNotOwnOutput refuses a link, such as /dev/stdout, to the file that this process prints to. A download
// would replace the link, and leave that file empty.
func checkNotOwnOutput(name string) error {
	link, _ := os.Lstat(name)
	target, _ := os.Stat(name)
	if link == nil || target == nil || link.Mode()&os.ModeSymlink == 0 || !target.Mode().IsRegular() {
		return nil
	}
	for _, output := range []*os.File{os.Stdout, os.Stderr} {
		if own, err := output.Stat(); err == nil && os.SameFile(own, target) {
			return usage.Errorf("%s is a link to this command's own output; to write to standard output, pass - as DST", name)
		}
	}
	return nil
}
