package guard

// The rule's time bounds, for external tests.
var (
	H = standardTerms.h()
	Q = standardTerms.q()
)
