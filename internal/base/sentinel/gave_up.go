package sentinel

import "errors"

// ErrGaveUp is part of the error of a call that has used up its attempts.
var ErrGaveUp = errors.New("gave up")
