package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/s3fence/s3fence/guard"
)

// noteStart reads the stores' clocks. They show whole seconds, so it waits for the next one:
// what is dated earlier was there before the command.
func (e *runEndpoint) noteStart(ctx context.Context) error {
	for i, p := range e.prefixes {
		obj, err := p.guard.Store().Head(ctx, p.prefix+"s3fence-clock", guard.HeadOptions{})
		if err != nil && !errors.Is(err, guard.ErrNotFound) {
			return fmt.Errorf("--check-bypass: read the store's clock: %w", err)
		}
		if obj.Date.IsZero() {
			obj.Date = time.Now()
		}
		e.prefixes[i].since = obj.Date.Truncate(time.Second).Add(time.Second)
	}
	select {
	case <-time.After(time.Second):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// findBypassed finds the objects without a fence record that were written since the command started.
func (e *runEndpoint) findBypassed(ctx context.Context, found *findingsJSON) error {
	for i, p := range e.prefixes {
		if e.covered(i) {
			continue
		}
		if err := p.findBypassed(ctx, found); err != nil {
			return fmt.Errorf("--check-bypass: %w", err)
		}
	}
	return nil
}

// covered reports whether another prefix has all objects of prefix i.
func (e *runEndpoint) covered(i int) bool {
	for k, other := range e.prefixes {
		if p := e.prefixes[i]; other.guard == p.guard && strings.HasPrefix(p.prefix, other.prefix) && (other.prefix != p.prefix || k < i) {
			return true
		}
	}
	return false
}

func (p guardedPrefix) findBypassed(ctx context.Context, found *findingsJSON) error {
	var mu sync.Mutex
	heads, hctx := errgroup.WithContext(ctx)
	heads.SetLimit(16)
	for info, err := range p.guard.Walk(hctx, p.prefix, &guard.WalkOptions{Listed: true}) {
		if errors.Is(err, guard.ErrCorruptRecord) {
			continue // audit's business
		}
		if err != nil {
			return cmp.Or(heads.Wait(), err)
		}
		if info.Record != nil || info.LastModified.Before(p.since) {
			continue
		}
		heads.Go(func() error { // few listings have the records
			info, err := p.guard.Stat(hctx, info.Key)
			if errors.Is(err, guard.ErrNotFound) || errors.Is(err, guard.ErrCorruptRecord) || info.Record != nil {
				return nil
			}
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				if found.Bypassed++; found.Bypassed <= maxFindings {
					found.BypassedURLs = append(found.BypassedURLs, info.URL)
				}
			}
			return err
		})
	}
	err := heads.Wait()
	slices.Sort(found.BypassedURLs)
	return err
}
