// Package traits has what a command declares about itself. The start-up, the surrounding runs and
// the hints go by that, and never by the command's name.
package traits

// Command describes a command. The zero value is one that reads, and needs no scope.
type Command struct {
	Writes    bool // it writes new content to its destination
	Deletes   bool // it deletes the objects at its first argument
	EndsScope bool // it ends scopes, and deletes their leftovers
	Downloads bool // it copies objects to a local path
	// Destination returns the argument that names the objects which the command changes. It is nil
	// if the command changes none by itself.
	Destination func(args []string) string
	Shape       Shape
	Hosts       Hosts
	Scope       Scope
	// IssuesToken is set if the command's result is a new token, so that it ignores an exported one.
	IssuesToken bool
	// AsWorker is set if the command needs no claim, lease or session, so that it works in a shared scope.
	AsWorker bool
	// Runs is set if the command does a job, whose result is recorded if the command takes its own token.
	Runs bool
	// Monitors is set if the command must work with a role that may not write.
	Monitors bool
	// NeedsExistingStore keeps a mistyped --local from creating a store.
	NeedsExistingStore bool
}

// A Shape says how a command interprets its destination.
type Shape int

// The shapes of a destination.
const (
	Object  Shape = iota // one object, or with -r a prefix
	Mirror               // a prefix or a directory that is compared with the source
	Dataset              // a prefix under which each attempt writes different keys
)

// Hosts says whose writes a command guards. A command that hosts programs waits out outages.
type Hosts int

// The programs that a command can host.
const (
	Child   Hosts = iota + 1 // the program that its arguments name, after an optional URL
	Clients                  // the programs that connect to it, and that outlive it
)

// A Scope says what a command does with its scope, and so how it finds the scope of a URL.
type Scope int

// The uses of a scope. The start-up resolves a URL for the first three. For the others the command does.
const (
	TakesToken Scope = iota + 1 // the first use of a URL creates its scope
	UsesLease                   // the scope must exist, and the one argument stands for --scope
	Reads                       // the scope need not exist
	Makes
	Repairs
	Inspects // the scope may have been left
)

// Argument returns the Destination of a command that changes the objects at argument i.
func Argument(i int) func([]string) string {
	return func(args []string) string {
		if i >= len(args) {
			return ""
		}
		return args[i]
	}
}
