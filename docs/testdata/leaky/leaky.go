// Package leaky has each way in which a public signature can mention a type that programs can't name.
package leaky

import (
	"iter"

	"github.com/s3fence/s3fence/internal/engine"
)

// Condition can be named, but its methods mention a Limit.
type Condition = engine.Condition

type Options struct {
	hidden
	Open      func() (engine.Store, error)
	Condition *engine.Condition
	private   engine.Object
}

type hidden struct{ Promoted map[string][]engine.Upload }

func (h hidden) Self() hidden { return h }

func All() iter.Seq[engine.Part] { return nil }
