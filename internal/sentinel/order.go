package sentinel

import "errors"

// ErrOutOfOrder ends a listing without a retry. Resuming after the last key would miss the keys that are
// listed out of order.
var ErrOutOfOrder = errors.New("the store lists keys out of order")
