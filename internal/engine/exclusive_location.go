package engine

// FenceLocation returns the store and the key of the fence of tok's exclusive scope. It sends no request.
func (g *Guard) FenceLocation(tok Token) (store Store, key string, err error) {
	h, err := g.holderOf(tok.Home(), tok.Scope())
	if err != nil {
		return nil, "", err
	}
	return h.at.store, h.key, nil
}
