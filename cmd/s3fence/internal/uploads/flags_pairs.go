package uploads

import (
	"errors"
	"regexp"

	"github.com/s3fence/s3fence/internal/base/usage"
)

// A pairsFlag is the value of --metadata or --tags.
type pairsFlag struct{ usage.Pairs }

// severalPairs matches a=1,b=2, which the AWS CLI reads as two pairs. It does not match JSON.
var severalPairs = regexp.MustCompile(`^[^{=][^=]*=.*,\s*[^\s,=]+\s*=`)

// Set implements pflag.Value.
func (p *pairsFlag) Set(s string) error {
	if severalPairs.MatchString(s) {
		return errors.New(`this could be one entry or several: repeat the flag for each entry, or pass a JSON object such as {"KEY":"VALUE"}`)
	}
	return p.Pairs.Set(s)
}
