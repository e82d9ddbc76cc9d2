package publish

// This file finds the delete of a dataset's manifest.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
)

// manifestOrDelete resolves a dataset. If its manifest was deleted in a shared scope, the result has no files, and has
// the record and the time of that delete.
func (p *Publisher) manifestOrDelete(ctx context.Context, dataset string) (Manifest, error) {
	m, missing := p.resolve(ctx, dataset, guard.Floor{})
	switch {
	case m.Record != nil && m.Record.State == guard.Deleted && errors.Is(missing, guard.ErrNotFound): // a tombstone
		return m, nil
	case !errors.Is(missing, guard.ErrNotFound):
		return m, missing
	}

	scopes, err := p.scopesOfFiles(ctx, dataset)
	if err != nil {
		return m, err
	}
	var unread error
	for _, scope := range scopes {
		deletion, err := p.lastDelete(ctx, scope, m.Key)
		if err != nil {
			unread = fmt.Errorf("the manifest is missing, and scope %s can't be asked whether it was deleted: %w", scope, err)
		}
		if deletion != nil {
			m.Record = &deletion.Record
			m.LastModified = deletion.At
			return m, nil
		}
	}
	return m, cmp.Or(unread, missing)
}

// scopesOfFiles returns the scopes that have published the files of a dataset. It reads one file of each publish.
func (p *Publisher) scopesOfFiles(ctx context.Context, dataset string) (scopes []string, err error) {
	var from, checked string
	err = p.g.Retry(ctx, func(ctx context.Context) error {
		for l, err := range p.g.Store().List(ctx, engine.ListOptions{Prefix: dataPrefix(dataset), StartAfter: from}) {
			if err != nil {
				return err
			}
			path := l.Key[len(dataPrefix(dataset)):]
			folder, _, _ := strings.Cut(path, "/")
			if _, _, ok := inFolder(path); ok && folder != checked {
				info, err := p.g.Stat(ctx, l.Key)
				if err != nil && !errors.Is(err, guard.ErrNotFound) && !errors.Is(err, guard.ErrCorruptRecord) {
					return err
				}
				if info.Record != nil && !slices.Contains(scopes, info.Record.Scope) {
					scopes = append(scopes, info.Record.Scope)
				}
				if err == nil {
					checked = folder
				}
			}
			from = l.Key
		}
		return nil
	})
	return scopes, err
}

// lastDelete returns the delete of key that scope records. It is nil if there is none, and if the scope is exclusive or was left.
func (p *Publisher) lastDelete(ctx context.Context, scope, key string) (*engine.Deletion, error) {
	if f, err := p.g.ExclusiveScope(ctx, "", scope); err == nil && f != nil && (!f.Workers || engine.IsLeft(f.Claim())) {
		return nil, nil
	}
	s, err := p.g.SharedScope(ctx, scope) // its fence may be under another root
	if err != nil {
		return nil, err
	}
	return s.LastDelete(ctx, key)
}
