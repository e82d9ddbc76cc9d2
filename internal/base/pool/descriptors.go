package pool

import "sync/atomic"

// These constants keep the adaptive windows within the process's limit of open files. They count file descriptors.
const (
	// perItem covers a file, a connection to the store, and one to a table. Each connection stays open while it is
	// idle. The fourth is for surplus connections: net/http finishes a dial even if its request has found another.
	perItem = 4
	// perLargeItem also covers the connections of an item's parts.
	perLargeItem = 12
	// reserved is left for the rest of the process, such as its standard streams, databases and listings.
	reserved = 32
)

// fileLimit returns the process's limit of open files. Tests replace it.
var fileLimit = systemFileLimit

// descriptorsInUse counts the descriptors of the items in all adaptive windows, which share the limit.
var descriptorsInUse atomic.Int64

// descriptorBudget returns how many descriptors the items in all adaptive windows may use.
func descriptorBudget() int64 { return fileLimit() - reserved }
