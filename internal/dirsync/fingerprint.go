package dirsync

import (
	"archive/zip"
	"fmt"
	"hash/fnv"
	"io/fs"
	"reflect"
	"time"
)

// fingerprint returns what a state file keeps as a file's time: a value that changes whenever the content
// does, or zero if there is no such value. It is a hash, and only its type is that of a time.
//
// The modification time alone is not enough, because reproducible builds give all files the same one. A
// fingerprint therefore also covers the inode number and ctime, which no program can set. A time in whole
// seconds is not trusted, because it may be a fixed value.
func fingerprint(fi fs.FileInfo) time.Time {
	changed, id := inode(fi)
	if z, ok := fi.Sys().(*zip.FileHeader); ok {
		id = uint64(z.CRC32)
	} else if changed.Nanosecond() == 0 {
		return time.Time{}
	}
	h := fnv.New64a()
	_, _ = fmt.Fprint(h, fi.ModTime().UnixNano(), changed.UnixNano(), id) // writing to a hash never fails
	return time.Unix(0, int64(h.Sum64()>>1))
}

// inode returns the ctime and the number of a file's inode, or else its modification time and 0. It
// finds the fields by reflection, since each system has its own syscall.Stat_t.
func inode(fi fs.FileInfo) (changed time.Time, number uint64) {
	if own, ok := fi.(interface{ inode() (time.Time, uint64) }); ok { // from withInode
		return own.inode()
	}
	if sys := reflect.Indirect(reflect.ValueOf(fi.Sys())); sys.Kind() == reflect.Struct {
		for _, name := range []string{"Ctim", "Ctimespec"} {
			t := sys.FieldByName(name)
			ino := sys.FieldByName("Ino")
			if t.IsValid() && ino.CanUint() {
				return time.Unix(t.FieldByName("Sec").Int(), t.FieldByName("Nsec").Int()), ino.Uint()
			}
		}
	}
	return fi.ModTime(), 0
}
