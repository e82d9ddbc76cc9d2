package usage

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Pairs are the values of a flag that is given once per pair as KEY=VALUE, or once
// as JSON: {"KEY":"VALUE",...}. The first = ends the key. A comma is part of the value.
type Pairs map[string]string

// Set implements pflag.Value.
func (p *Pairs) Set(s string) error {
	if *p == nil {
		*p = make(Pairs)
	}
	add := func(k, v string) error {
		if _, twice := (*p)[k]; twice {
			return fmt.Errorf("%s is given twice", k)
		}
		(*p)[k] = v
		return nil
	}
	if strings.HasPrefix(s, "{") {
		var m map[string]string
		if err := json.Unmarshal([]byte(s), &m); err != nil {
			return fmt.Errorf("not a JSON object of strings: %w", err)
		}
		for _, k := range slices.Sorted(maps.Keys(m)) {
			if err := add(k, m[k]); err != nil {
				return err
			}
		}
		return nil
	}
	k, v, ok := strings.Cut(s, "=")
	if !ok || k == "" {
		return fmt.Errorf("%q is not KEY=VALUE", s)
	}
	return add(k, v)
}

// String implements pflag.Value.
func (p *Pairs) String() string { return PairsText(*p) }

// PairsText returns the same text for equal pairs.
func PairsText(m map[string]string) string {
	if len(m) == 0 {
		return ""
	}
	b, err := json.Marshal(m)
	if err != nil {
		panic(err) // strings always encode
	}
	return string(b)
}

// Type implements pflag.Value.
func (p *Pairs) Type() string { return "key=value" }
