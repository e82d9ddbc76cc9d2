// Package usage reads settings and arguments as people type them, and text as their editors and shells
// save it. It also marks the errors that mean that a setting or an argument is wrong.
package usage

import (
	"errors"
	"fmt"
)

// Err matches every such error.
var Err = errors.New("usage")

// Errorf is [fmt.Errorf] for an error that matches [Err], which adds nothing to its text.
func Errorf(format string, args ...any) error { return Mark(fmt.Errorf(format, args...)) }

// Mark makes err match [Err].
func Mark(err error) error { return marked{err} }

type marked struct{ error }

func (e marked) Unwrap() []error { return []error{e.error, Err} }
