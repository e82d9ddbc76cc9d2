package sentinel

import "context"

// An AbortPutOff is part of the error of an abort that was deferred because the upload's completion has no
// response yet. The abort follows that response automatically, so the caller need not retry it.
type AbortPutOff struct {
	// Then registers a clean-up that runs after the response and the abort. An exiting program waits for it as it
	// does for the abort. If the response has already arrived, Then returns false and drops the clean-up.
	Then func(cleanUp func(context.Context)) bool
}

func (*AbortPutOff) Error() string {
	return "the upload's completion has no response yet, and may still be applied; if it fails, the upload is aborted then"
}
