package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"
	"sync"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/site"
)

// A mishap is what happens to a command at one of its requests.
type mishap struct {
	kind string // denied, killed, or killed after the request was applied
	at   int    // 0 for none
	// holds keeps the command's delete on its way, and kills the command.
	holds bool
	// meanwhile runs before the request with the number pauses.
	pauses    int
	meanwhile func()
}

// A process is one command of a life.
type process struct {
	life *life
	mishap
	// owner ranks the command's token among all tokens. It is 0 for an administrator.
	owner int

	mu       sync.Mutex
	requests int
	dead     bool
}

// run runs a command, and returns its exit code and its output.
func (p *process) run(args ...string) (code int, stdout, stderr string) {
	l := p.life
	var out, errs strings.Builder
	a := &app{
		streams:  streams{stdin: strings.NewReader("bytes"), stdout: &out, stderr: &errs},
		settings: settings{getenv: func(name string) string { return map[string]string{"S3FENCE_LOCAL": l.dir}[name] }},
		local:    l.local,
	}
	a.adapt = func(s *site.Site) {
		s.Counters, s.IssuerIsImplicit = l.counters, false
		s.Bucket = func(ctx context.Context, name string) (site.Bucket, error) {
			b, err := a.openStore(ctx, cmp.Or(l.aliases[name], name))
			b.Store = faulty{b.Store, p, name}
			return b, err
		}
	}
	code = a.main(l.Context(), args)
	p.mu.Lock() // a killed command's Guard may still look at the fence
	if p.dead {
		code = killed
	}
	p.mu.Unlock()
	l.unsigned = l.unsigned || strings.Contains(errs.String(), "may not leave a sign")
	l.renewed = l.renewed || strings.Contains(errs.String(), "so the scope counts as new")
	l.Logf("s3fence %s %+v: exit %d\n%s", strings.Join(args, " "), p.mishap, code, &errs)
	return code, out.String(), errs.String()
}

const killed = 137

var errKilled = fmt.Errorf("killed: %w", guard.ErrDenied) // so that nothing is retried

// request sends one request, unless the mishap prevents that.
func (p *process) request(send func() error) error {
	p.mu.Lock()
	p.requests++
	dead, now := p.dead, p.requests == p.at
	p.dead = dead || now && p.kind != "denied"
	paused := p.requests == p.pauses
	p.mu.Unlock()
	if paused {
		p.meanwhile()
	}
	switch {
	case now && p.kind == "denied":
		return guard.ErrDenied
	case now && p.kind == "killed after":
		_ = send()
		return errors.New("no answer")
	case dead || now:
		return errKilled
	}
	return send()
}

// faulty is a bucket as one process sees it. Like S3, it lists no metadata.
type faulty struct {
	guard.Store
	p    *process
	name string // by which the process reaches the bucket
}

func (s faulty) URL(key string) string { return "s3://" + s.name + "/" + key }

func (s faulty) Head(ctx context.Context, key string, o guard.HeadOptions) (obj guard.Object, err error) {
	err = s.p.request(func() (err error) {
		obj, err = s.Store.Head(ctx, key, o)
		marker, _ := s.p.life.markers.Load(s.URL(key))
		obj.DeleteMarker = errors.Is(err, guard.ErrNotFound) && marker == true
		return err
	})
	return obj, err
}

func (s faulty) Get(ctx context.Context, key string, o guard.ReadOptions) (obj guard.Object, body io.ReadCloser, err error) {
	err = s.p.request(func() (err error) {
		obj, body, err = s.Store.Get(ctx, key, o)
		return err
	})
	return obj, body, err
}

func (s faulty) List(ctx context.Context, o guard.ListOptions) iter.Seq2[guard.Listed, error] {
	return func(yield func(guard.Listed, error) bool) {
		if err := s.p.request(func() error { return nil }); err != nil {
			yield(guard.Listed{}, err)
			return
		}
		for l, err := range s.Store.List(ctx, o) {
			if l.Metadata = nil; !yield(l, err) {
				return
			}
		}
	}
}

func (s faulty) Put(ctx context.Context, key string, r guard.PutRequest) (res guard.PutResult, err error) {
	err = s.p.request(func() (err error) {
		if res, err = s.Store.Put(ctx, key, r); err == nil {
			s.p.life.landed(s.p.owner, s.URL(key))
			s.p.life.checkOneOwner(s.p.owner, s.URL(key))
		}
		return err
	})
	return res, err
}

func (s faulty) DeleteWithin(ctx context.Context, key string, r guard.DeleteRequest) (res guard.PutResult, err error) {
	send := func(ctx context.Context) (err error) {
		r.ETag = "" // MinIO ignores it
		if res, err = s.Store.(guard.LimitedDeleter).DeleteWithin(ctx, key, r); err == nil {
			s.p.life.landed(s.p.owner, s.URL(key))
		}
		return err
	}
	if s.p.holds {
		s.p.mu.Lock()
		defer s.p.mu.Unlock()
		s.p.dead, s.p.life.held = true, append(s.p.life.held, send)
		return res, errors.New("no answer")
	}
	err = s.p.request(func() error { return send(ctx) })
	return res, err
}
