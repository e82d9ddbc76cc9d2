package guard

// The rule's time bounds, for external tests.
var (
	H = standardBounds.quarantine()
	Q = standardBounds.requestLifetime()
)
