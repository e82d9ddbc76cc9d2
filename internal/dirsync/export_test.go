package dirsync

import "io/fs"

// FS returns the Source for a file system in which a test can inject faults.
func FS(fsys fs.FS) Source { return Source{fsys: fsys} }
