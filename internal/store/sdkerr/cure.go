package sdkerr

import (
	"errors"
	"strings"

	"github.com/s3fence/s3fence/internal/engine"
)

// WithoutCure removes the fixes for a Go program from the message of err.
func WithoutCure(err error) error {
	fixes, ok := errors.AsType[engine.GoAdvice](err)
	switch {
	case ok:
	case errors.Is(err, engine.ErrNoCounter):
		fixes = engine.GoAdvice{engine.Fix(engine.CreateCounter)}
	default:
		return err
	}
	return Worded(strings.NewReplacer(": "+fixes.Error(), "", "; "+fixes.Error(), "").Replace(err.Error()), err)
}
