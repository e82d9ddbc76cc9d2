package guard

// CheckLeft refuses to give out a token, as [ErrIssuerRefuses], if claim is that of a scope that
// was left.
func CheckLeft(claim *Record) error {
	if !IsLeft(claim) {
		return nil
	}
	return &Refusal{Reason: ErrIssuerRefuses, URL: "scope " + claim.Scope, Claim: claim, Detail: "it " + wasLeft}
}
