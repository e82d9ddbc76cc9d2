package sentinel

import "errors"

// ErrUnderMarker is part of a "fence lost" refusal that the option Adopt avoids: the key's fence record is
// under a delete marker, for example after a lifecycle expiration.
var ErrUnderMarker = errors.New("the fence record is under a delete marker")
