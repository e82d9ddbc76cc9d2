package front

import "github.com/s3fence/s3fence/internal/engine"

// Hooked adds a hook that programs can't reach to public options, which embed it under an unexported alias.
type Hooked struct{ hook *engine.WriteHook }

func (h *Hooked) hooked() *Hooked { return h }

type hookedOptions interface{ hooked() *Hooked }

// SetHook sets the hook of options that embed [Hooked].
func SetHook(o hookedOptions, hook *engine.WriteHook) { o.hooked().hook = hook }

// Hook returns the hook that [SetHook] has set, or nil.
func Hook(o hookedOptions) *engine.WriteHook { return o.hooked().hook }
