package sentinel

import "errors"

// ErrWaitRestarts is part of a "repeatable ETag" refusal whose wait counts from the writer's first observation of
// the object. A retry in a new process is refused again, however late it is.
var ErrWaitRestarts = errors.New("the wait restarts in each process")
