package jobs

import (
	"errors"
	"fmt"

	"github.com/s3fence/s3fence/internal/engine"
)

// orNumbered adds to the error of a missing counter that the scope may be numbered. Only its fence can show that, and g is
// nil if the command names no bucket in which to look for the fence.
func orNumbered(err error, g *engine.Guard) error {
	if g == nil && errors.Is(err, engine.ErrNoCounter) {
		return fmt.Errorf("%w; if the scope is numbered, pass its URL and --number instead", err)
	}
	return err
}
