package issuer

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
)

// counterState is the JSON of a counter. Unknown fields are kept.
type counterState struct {
	Format int    `json:"s3fence_counter"`
	Scope  string `json:"scope"`
	Issuer string `json:"issuer"` // id, 16 hex digits
	Number int64  `json:"number"` // the last one issued
	// URL is where the counter was created: a copy of it issues no numbers.
	URL string `json:"url"`
	// Nonce is new in each write. It makes the bytes unique, so that no ETag repeats, and shows
	// whether a write whose answer was lost was applied.
	Nonce string `json:"nonce"`

	rest map[string]json.RawMessage
}

// counterFormat rises when a reader of the old format would misread the new one.
const counterFormat = 1

// maxCounterSize limits how many bytes are read from a counter's object.
const maxCounterSize = 64 << 10

// MarshalJSON implements json.Marshaler.
func (c counterState) MarshalJSON() ([]byte, error) {
	type plain counterState
	b, err := json.Marshal(plain(c))
	if err != nil || len(c.rest) == 0 {
		return b, err
	}
	all := maps.Clone(c.rest)
	if err := json.Unmarshal(b, &all); err != nil {
		return nil, err
	}
	return json.Marshal(all)
}

// UnmarshalJSON implements json.Unmarshaler. A missing field is an error: it is never
// read as zero.
func (c *counterState) UnmarshalJSON(b []byte) error {
	type plain counterState
	if err := json.Unmarshal(b, (*plain)(c)); err != nil {
		return err
	}
	if err := json.Unmarshal(b, &c.rest); err != nil {
		return err
	}
	for f := range reflect.TypeFor[counterState]().Fields() {
		name := f.Tag.Get("json")
		if _, ok := c.rest[name]; !ok && f.IsExported() {
			return fmt.Errorf("it has no %q", name)
		}
		delete(c.rest, name)
	}
	return nil
}
