package main

import (
	"fmt"
	"os"
	"strings"
)

// readEquivalent reads the mutants that no test can detect: a reason in lines that begin with
// #, and the names of the mutants that it applies to.
func readEquivalent(name string) (map[string]string, error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	reasons := make(map[string]string)
	reason, named := "", true
	for i, line := range strings.Split(string(text), "\n") {
		switch line = strings.TrimSpace(line); {
		case line == "":
		case line[0] == '#':
			if named {
				reason, named = "", false
			}
			reason = strings.TrimSpace(reason + " " + strings.TrimSpace(line[1:]))
		case reason == "" || reasons[line] != "":
			return nil, fmt.Errorf("%s:%d: no reason, or named twice: %s", name, i+1, line)
		default:
			reasons[line], named = reason, true
		}
	}
	return reasons, nil
}
