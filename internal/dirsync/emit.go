package dirsync

import (
	"errors"
	"iter"
)

// errStopped means that the consumer has left the loop.
var errStopped = errors.New("stopped")

// emitted yields what produce emits, and then its error, if any. Produce must return when emit fails.
func emitted[T any](produce func(emit func(T) error) error) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		err := produce(func(v T) error {
			if !yield(v, nil) {
				return errStopped
			}
			return nil
		})
		if err != nil && err != errStopped {
			var none T
			yield(none, err)
		}
	}
}
