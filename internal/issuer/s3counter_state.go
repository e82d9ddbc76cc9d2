package issuer

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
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
	// whether a write whose response was lost was applied.
	Nonce string `json:"nonce"`

	rest map[string]json.RawMessage
}

// The format number increases when a reader of the old format would misread the new one. Package pointer has
// the formats 3 and 4.
const (
	counterFormat = 1
	// exclusiveFormat adds homeField. Versions of s3fence that predate exclusive scopes refuse it.
	exclusiveFormat = 2
	// sharedFormat is that of a shared scope. It has homeField too, once the scope has its fence.
	sharedFormat = 5
	homeField    = "home"
)

// home returns the root that has the scope's fence, "" if the counter has none or it is damaged.
func (c counterState) home() (home string) {
	if c.Format == exclusiveFormat || c.Format == sharedFormat {
		_ = json.Unmarshal(c.rest[homeField], &home)
	}
	if checkHome(home) != nil {
		return ""
	}
	return home
}

// setKind gives c the kind and the home of to.
func (c *counterState) setKind(to Counter) {
	if to.Home != "" {
		text, _ := json.Marshal(to.Home) // a string always marshals
		c.Format = exclusiveFormat
		c.set(homeField, text)
	}
	if to.Shared {
		c.Format = sharedFormat
	}
}

// counter returns the state of a counter that [S3.checkIntact] has accepted.
func (c counterState) counter() Counter {
	id, _ := engine.ParseIssuerID(c.Issuer)
	return Counter{Issuer: id, Number: c.Number, Home: c.home(), Shared: c.Format == sharedFormat}
}

// set sets one of the other fields.
func (c *counterState) set(field string, value json.RawMessage) {
	if c.rest == nil {
		c.rest = make(map[string]json.RawMessage)
	}
	c.rest[field] = value
}

// token returns the counter's token with this number.
func (c counterState) token(number int64) (guard.Token, error) {
	return c.counter().Token(c.Scope, number)
}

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
