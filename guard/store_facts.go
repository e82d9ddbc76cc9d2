package guard

import (
	"context"
	"fmt"
)

// bucketSettings asks the store once and remembers the answer.
func (g *Guard) bucketSettings(ctx context.Context, c *call) (Settings, error) {
	s, err := g.settings.get(ctx, c.pause, func(ctx context.Context) (Settings, error) {
		s, err := g.store.Settings(ctx)
		c.requests += s.Requests
		if err != nil {
			return s, fmt.Errorf("read the bucket's settings: %w", err)
		}
		return s, nil
	})
	if err != nil {
		return Settings{}, err
	}
	return *s, nil
}

// requireProven queries the profile source once, before the first write. It queries again only after
// a refusal, because the store may have been proven since.
func (g *Guard) requireProven(ctx context.Context, c *call) error {
	if g.source == nil {
		return nil
	}
	_, err := g.profile.get(ctx, c.pause, func(ctx context.Context) (Profile, error) {
		p, err := g.source(ctx)
		if err == nil {
			err = p.passed()
		}
		return p, err
	})
	return err
}

// etagFacts returns what is known so far about the bucket's ETags. It makes no request.
func (g *Guard) etagFacts() etagFacts {
	var e etagFacts
	if s := g.settings.known.Load(); s != nil {
		e.allUnique, e.sse = s.UniqueETags, s.DefaultSSE
	}
	if p := g.profile.known.Load(); p != nil {
		e.allUnique = e.allUnique || p.UniqueETags
		e.kmsRepeats = p.ETagKinds["aws:kms"] == ETagRepeatable
	}
	return e
}
