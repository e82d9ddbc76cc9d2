// Package dirsync uploads, downloads and mirrors trees of files through an [engine.Guard]. It transfers
// several files concurrently, writes them all with one token, and reports a result for each file.
//
// [Upload] writes the files of a directory, or of any [io/fs.FS], to the keys under a prefix.
// [Download] writes the objects under a prefix into a directory, and never outside it. [SyncUp] and
// [SyncDown] transfer only the files that have changed, and can delete those that the source no longer
// has. All four return an iterator over the results. The transfer starts when the caller ranges over
// the iterator, and stops when the caller exits the loop. Memory use does not grow with the tree,
// except where the documentation says so.
//
// With a journal, a run can continue after a crash: see [Begin].
//
// The package reads no environment and no configuration, and depends on no SDK.
//
// Each loop over an iterator starts a new transfer.
package dirsync
