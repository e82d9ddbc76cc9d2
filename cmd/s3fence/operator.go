package main

// An operator has the commands that create, inspect, repair and end scopes, and that test stores.
type operator struct {
	*settings
	*streams
	*stores
	*scopes
	*reporter
}

// newOperator returns an operator.
func newOperator(set *settings, out *streams, st *stores, sc *scopes, rep *reporter) *operator {
	return &operator{set, out, st, sc, rep}
}
