// Package transfer uploads, downloads and mirrors trees of files through a
// [guard.Guard]: under one token, several files at once, with a result for each file.
//
// [Upload] writes the files of a folder, or of any [io/fs.FS], to the keys under a prefix.
// [Download] writes the objects under a prefix into a folder, and never outside it.
// [SyncUp] and [SyncDown] send only what changed, and optionally delete what is gone.
// All return a sequence of results. Nothing happens before the caller ranges over it, and
// leaving the loop ends it. Memory use does not grow with the tree, except where the
// documentation says so.
//
// With a journal, a run can continue after a crash: see [Begin]. With the [guard.Memory]
// of package guard/state in the Guard's options, writing the same keys again takes one
// request each.
//
// The package reads no environment and no configuration, and depends on no SDK.
//
// Each loop over a sequence is a new run.
package transfer
