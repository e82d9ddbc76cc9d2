package sentinel

import "errors"

// ErrCutOff is part of the error of an owner that stopped writing because its invocation is ending.
// Unlike a stale token or a lost lease, it does not mean that another owner will do the work.
var ErrCutOff = errors.New("the work was cut off")
