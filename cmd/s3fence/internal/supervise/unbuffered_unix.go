//go:build unix

package supervise

// SIGSTOP ends a blocked write to a pipe after part of the data. Most programs then write the rest, but
// unbuffered Python discards it without an error. Removing the setting would avoid that, but would reorder
// the output of scripts that rely on it.

import (
	"fmt"
	"path/filepath"
	"strings"
)

// lostOutput returns an error if a suspended process would drop a part of its output when it is resumed.
func (p *process) lostOutput() error {
	all, _ := list() // without a list, no member is found either
	for _, pid := range p.members().each {
		member, exists := all[pid]
		if !exists || probe(pid) != nil || !isPython(programOf(pid)) { // one that we may not signal was not suspended
			continue
		}
		setting, _, _ := strings.Cut(member.variable("PYTHONUNBUFFERED"), " ") // ps appends the rest of its line
		_, value, _ := strings.Cut(setting, "=")
		if isUnbuffered(argumentsOf(pid), value) && mayBeInsideWrite(pid) {
			return fmt.Errorf("unbuffered Python (pid %d) would drop a part of its standard output if it was suspended in the middle of a write, "+
				"so the job was killed: run it again without PYTHONUNBUFFERED and python -u, or with a longer --ttl", pid)
		}
	}
	return nil
}

func isPython(program string) bool {
	name := strings.ToLower(filepath.Base(program))
	return strings.Contains(name, "python") || strings.HasPrefix(name, "pypy")
}

// isUnbuffered reports whether Python writes without a buffer, given its arguments and the value of PYTHONUNBUFFERED.
func isUnbuffered(args []string, variable string) bool {
	options := pythonOptions(args)
	ignoresVariables := strings.ContainsAny(options, "EI")
	return strings.Contains(options, "u") || (variable != "" && variable != "0" && !ignoresVariables)
}

// pythonOptions returns the letters of the interpreter's own options that have no value.
func pythonOptions(args []string) (letters string) {
	for i := 1; i < len(args) && len(args[i]) > 1 && args[i][0] == '-' && args[i] != "--"; i++ {
		arg := args[i]
		withValue := strings.IndexAny(arg, "cmWX")
		switch {
		case arg == "--check-hash-based-pycs":
			i++
		case withValue < 0:
			letters += arg[1:]
		case arg[withValue] == 'c' || arg[withValue] == 'm': // the rest is the program's
			return letters + arg[1:withValue]
		default:
			letters += arg[1:withValue]
			if withValue == len(arg)-1 {
				i++
			}
		}
	}
	return letters
}
