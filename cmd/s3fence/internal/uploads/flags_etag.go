package uploads

import (
	"context"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
)

// etagFlags select what to do if identical content gets the same ETag again.
type etagFlags struct {
	cli.WaitFlags
	strict bool
}

func (e *etagFlags) add(c *cli.Command, accept *bool) {
	c.Flags().BoolVar(accept, "accept-repeatable-etag", false,
		"only for a shared scope on a store that can't reject expired requests, and for its folder markers: "+
			"replace objects anyway, at the risk that a paused older writer's If-Match succeeds when identical content is written again")
	c.Flags().BoolVar(&e.strict, "strict-etag", false, "replace an object only if its new ETag can never repeat, instead of relying on request expiry")
	e.Add(c)
}

// check validates the flags and sets the corresponding options.
func (e *etagFlags) check(u *Uploader, accept, strict *bool, wait *func(engine.Waiting)) error {
	if e.strict && *accept {
		return usage.Errorf("--strict-etag and --accept-repeatable-etag are mutually exclusive")
	}
	*strict = e.strict
	if !e.NoWait {
		*wait = func(w engine.Waiting) {
			u.out.SuggestExclusive(context.Background(), cli.HadToWait)
			u.out.AnnounceWait(w)
		}
	}
	return nil
}
