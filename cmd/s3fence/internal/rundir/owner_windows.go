package rundir

// isOurFolder is true, since each user has a directory of their own for temporary files.
func isOurFolder(string) bool { return true }
