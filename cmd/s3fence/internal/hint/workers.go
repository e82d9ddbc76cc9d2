package hint

import (
	"cmp"
	"errors"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// amongWorkers returns the fix for a command that was refused because of a shared scope, or nil.
func (cmd Command) amongWorkers(err error) []engine.Cure {
	if !cmd.isJob() || cmd.downloads() {
		return nil
	}
	if errors.Is(err, engine.ErrMissingToken) {
		if c := cmd.owners(); len(c) == 1 && (c[0].Kind == asWorker || c[0].Kind == scope.CureAvoidWorkers) {
			return c
		}
	}
	var url string
	for _, c := range engine.AttachedCures(err) {
		if c.Kind == scope.CureAvoidWorkers {
			url = c.URL
		}
	}
	if r, ok := errors.AsType[*engine.Refusal](err); ok && url == "" && errors.Is(r, engine.ErrForWorkers) {
		url = r.URL
	}
	switch {
	case !s3text.IsURL(url):
		return nil
	case cmd.mirrors() && errors.Is(err, engine.ErrForWorkers):
		return []engine.Cure{engine.Fix("to upload every file and delete nothing, use put -r"), {Kind: scope.CureAvoidWorkers, URL: url}}
	}
	if f := cmd.scopeAt(s3text.Folder(cmp.Or(cmd.WrittenFile(), cmd.writtenFolder(), url))); f != nil && f.Workers {
		return []engine.Cure{cmd.withWorkers(f)}
	}
	return nil
}

// withWorkers returns the fix for a command that writes in or around the shared scope f.
func (cmd Command) withWorkers(f *engine.ExclusiveScope) engine.Cure {
	written := s3text.Folder(cmp.Or(cmd.WrittenFile(), cmd.writtenFolder()))
	if cmd.Traits.AsWorker && !cmd.InRun && holds(f, written) {
		return engine.Cure{Kind: asWorker, Scope: scope.ShownName(f)}
	}
	return engine.Cure{Kind: scope.CureAvoidWorkers, URL: f.Owns[0]}
}

// asWorker repeats the command with a new token of the shared scope in c.
func (cmd Command) asWorker(c engine.Cure) []string {
	if scope.IsURL(c.Scope) {
		return cmd.rerun(append([]string{"root", "issuer"}, aboutToken...), "--scope", c.Scope)
	}
	return cmd.rerun(append([]string{"root"}, aboutToken...), "--scope", c.Scope)
}
