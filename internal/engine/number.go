package engine

import (
	"github.com/s3fence/s3fence/internal/base/codec"
)

// NumberedIssuer returns the issuer id of every numbered scope: one that has no counter, because its
// owners supply their own numbers. See [Guard.ClaimNumber].
func NumberedIssuer() IssuerID { return IssuerID([]byte(codec.Numbered)) }

// unclaimed is the number in the fence of an unconverted, numbered scope that has had no owner.
const unclaimed = 1
