package main

import (
	"fmt"
	"log/slog"
	"regexp"

	"github.com/s3fence/s3fence/internal/base/usage"
)

// A pairsFlag is the value of --metadata or --tags.
type pairsFlag struct {
	usage.Pairs
	// joined has the keys whose values look like further pairs.
	joined []string
}

// severalPairs matches a=1,b=2, which is the AWS CLI's syntax for two pairs. It does not match JSON.
var severalPairs = regexp.MustCompile(`^([^{=][^=]*)=.*,\s*[^\s,=]+\s*=`)

// Set implements pflag.Value.
func (p *pairsFlag) Set(s string) error {
	if m := severalPairs.FindStringSubmatch(s); m != nil {
		p.joined = append(p.joined, m[1])
	}
	return p.Pairs.Set(s)
}

func (p *pairsFlag) warn(log *slog.Logger, flag string) {
	for _, key := range p.joined {
		log.Warn(fmt.Sprintf("%s sets only the key %q, because a comma is part of the value: repeat %[1]s for each entry, or pass a JSON object", flag, key))
	}
}
