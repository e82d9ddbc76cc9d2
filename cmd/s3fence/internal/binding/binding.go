// Package binding runs package worker for a handler in another process: the Python package's Worker.
//
// Requests and replies are lines of JSON, and a request is followed by its body. Each request gets exactly one
// reply, which log records may precede. The protocol is private, since a wheel holds both of its ends.
//
//	SOURCE  begins an invocation, whose event is the body. The reply is its first job, or its result.
//	put     writes for the current job. The reply has the outcome or the error, and the put's index in its job.
//	end     ends the current job. The reply is the next job, or the invocation's result.
//
// SOURCE is the name of one of the Worker's decorators.
package binding

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"runtime/debug"
	"sync"

	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/worker"
)

type request struct {
	Op   string
	Size uint64 // of the body

	Millis int64  // SOURCE: the time that the invocation has left
	Trace  string // SOURCE: the invocation's trace id

	Job string          // put: the stamp of the job
	Put json.RawMessage // put: the handler's [putArguments], which may have wrong types

	Error    string // end: the handler's exception
	Budgeted bool   // end: the handler has asked how much time it has
	Accepted []int  // end: the indexes of the failed puts that the handler has accepted

	body []byte
}

type reply map[string]any

// A Session serves one program, and one invocation at a time.
type Session struct {
	describe func(error) (reason, message string)
	requests chan request
	ended    <-chan struct{}

	mu  sync.Mutex
	out *json.Encoder
}

// New returns a session that writes to out. describe puts an error into Python's terms.
func New(out io.Writer, describe func(error) (reason, message string)) *Session {
	return &Session{describe: describe, requests: make(chan request), out: json.NewEncoder(out)}
}

// Serve handles invocations until in or ctx ends. Either also cancels the write in progress.
func (s *Session) Serve(ctx context.Context, w *worker.Worker, in io.Reader) error {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	s.ended = ctx.Done()
	go func() { end(s.read(bufio.NewReader(in))) }()
	for {
		r, ok := s.next("")
		if !ok {
			break
		}
		response, err := s.invoke(ctx, w, r)
		s.respond(reply{"response": response}, err)
	}
	if err := context.Cause(ctx); err != io.EOF {
		return err
	}
	return nil
}

// largeBody is the size above which a body's memory is returned to the system as soon as possible, because it
// counts against the function's limit.
const largeBody = 4 << 20

// read passes on only complete requests, so a program that dies cannot store a part of a body.
func (s *Session) read(in *bufio.Reader) error {
	var previousSize uint64
	for {
		line, err := in.ReadBytes('\n')
		if err != nil {
			return err
		}
		var r request
		if err := json.Unmarshal(line, &r); err != nil {
			return fmt.Errorf("read a request of the Python package: %w", err)
		}
		if previousSize > largeBody {
			debug.FreeOSMemory()
		}
		previousSize = r.Size
		r.body = make([]byte, r.Size)
		if _, err := io.ReadFull(in, r.body); err != nil {
			return err
		}
		select {
		case s.requests <- r:
		case <-s.ended:
			return nil
		}
	}
}

var errEnded = errors.New("the session ended before the handler did")

// next waits for a request, or for the end of the session. It ignores the invocation's deadline, which would put
// requests and replies out of step. job is the stamp of the current job, if there is one. The put of any other job
// is refused, since it would get the wrong token.
func (s *Session) next(job string) (_ request, ok bool) {
	for {
		select {
		case <-s.ended:
			return request{}, false
		case r := <-s.requests:
			if r.Op != "put" || r.Job == job {
				return r, true
			}
			s.respond(reply{}, unsentError{usage.Errorf("the job ended when its handler returned: wait for its writes in the handler")})
		}
	}
}

// respond replies with result, to which it adds err. Once the session has ended, it sends nothing, because the program
// would mistake the result of the abandoned invocation for the reply to its next request.
func (s *Session) respond(result reply, err error) {
	select {
	case <-s.ended:
		return
	default:
	}
	if err != nil {
		reason, message := s.describe(err)
		maps.Copy(result, reply{"reason": reason, "error": message, "unsent": errors.As(err, new(unsentError))})
	}
	s.send(result)
}

func (s *Session) send(line reply) {
	s.mu.Lock()
	defer s.mu.Unlock()
	_ = s.out.Encode(line) // it fails only if the program is gone, which also ends the input
}
