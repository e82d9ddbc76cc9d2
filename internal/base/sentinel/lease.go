package sentinel

import "errors"

// ErrReplaced is part of the error of a lease that was lost to another owner, and not to an outage or to damage.
var ErrReplaced = errors.New("another owner has taken over")
