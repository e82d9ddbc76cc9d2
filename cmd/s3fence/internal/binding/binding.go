// Package binding runs package worker for a handler in another process: the Python package's Worker.
//
// Requests and replies are lines of JSON, and one that has a size is followed by its body. Each request gets exactly
// one reply, which has the request's id. Log records have none. The protocol is private, since a wheel holds both of its ends.
//
//	SOURCE   begins an invocation, whose event is the body. The reply is its first job, or its result.
//	put      writes for the current job. The reply has the outcome or the error, and the write's index.
//	delete   is like put.
//	update   is like put, but its reply may instead be an attempt, whose body is the object that was read.
//	change   continues an attempt with the new content. The reply is like that of update.
//	abandon  ends an attempt, and its update, without a write.
//	fresh    replaces the current job. The reply is the new one.
//	end      ends the current job. The reply is the next job, or the invocation's result.
//
// A job's writes run concurrently, and reply in any order. Other requests may come between an attempt and its
// continuation, so the program's threads need no lock.
//
// SOURCE is the name of one of the Worker's decorators, or job for a job without an event.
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

	"golang.org/x/sync/semaphore"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/worker"
)

type request struct {
	ID   int
	Op   string
	Size uint64 // of the body

	Millis int64  // SOURCE: the time that the invocation has left
	Trace  string // SOURCE: the invocation's trace id
	Inputs string // s3_changes: the URL of the inputs

	Job       string          // the id of the job, or of the attempt, that the request is for
	Arguments json.RawMessage // put, delete, update: the handler's [writeArguments], which may have wrong types

	Error    string // end: the handler's exception
	Budgeted bool   // end: the handler has asked how much time it has
	Accepted []int  // end: the indexes of the failed writes that the handler has accepted

	body []byte
}

// A reply's entry "body" is sent after its line.
type reply map[string]any

// A Session serves one program, and one invocation at a time.
type Session struct {
	describe func(error) (reason, message string)
	requests chan request
	ended    <-chan struct{}
	// asked is the id of the request that waits for the invocation's next job or its result.
	asked int
	room  room

	mu  sync.Mutex
	out io.Writer
}

// New returns a session that writes to out. describe puts an error into Python's terms, and is not called concurrently.
func New(out io.Writer, describe func(error) (reason, message string)) *Session {
	var describing sync.Mutex
	inTurn := func(err error) (reason, message string) {
		describing.Lock()
		defer describing.Unlock()
		return describe(err)
	}
	return &Session{describe: inTurn, requests: make(chan request), room: room{free: semaphore.NewWeighted(maxBytes)}, out: out}
}

// Serve handles invocations until in or ctx ends. Either also cancels the write in progress.
func (s *Session) Serve(ctx context.Context, w *worker.Worker, in io.Reader) error {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	s.ended = ctx.Done()
	go func() { end(s.read(ctx, bufio.NewReader(in))) }()
	for ctx.Err() == nil {
		select {
		case <-s.ended:
		case r := <-s.requests:
			if r.Job != "" {
				s.refuseEnded(r)
				continue
			}
			s.asked = r.ID
			response, err := s.invoke(ctx, w, r)
			s.respond(s.asked, reply{"response": response}, err)
		}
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
func (s *Session) read(ctx context.Context, in *bufio.Reader) error {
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
		if err := s.room.enter(ctx, r); err != nil {
			return err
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

// refuseEnded refuses a request for a job that is not the current one, since it would get the wrong token.
func (s *Session) refuseEnded(r request) {
	s.respond(r.ID, reply{}, unsentError{usage.Errorf("the job ended when its handler returned or called fresh: wait for its writes before that")})
}

// respond replies to a request with result, to which it adds err. Once the session has ended, it sends nothing, so that
// the program reports the end of the process instead of a cancellation.
func (s *Session) respond(id int, result reply, err error) {
	select {
	case <-s.ended:
		return
	default:
	}
	if err != nil {
		reason, message := s.describe(err)
		maps.Copy(result, reply{"reason": reason, "error": message, "unsent": errors.As(err, new(unsentError))})
	}
	if r, ok := errors.AsType[*guard.Refusal](err); ok && !r.PossibleFrom.IsZero() {
		result["possible_from"] = r.PossibleFrom.Unix()
	}
	result["id"] = id
	s.room.leave(id)
	s.send(result)
}

func (s *Session) send(line reply) {
	body, hasBody := line["body"].([]byte)
	if hasBody {
		delete(line, "body")
		line["size"] = len(body)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	// A write fails only if the program is gone, which also ends the input.
	_ = json.NewEncoder(s.out).Encode(line)
	if len(body) > 0 {
		_, _ = s.out.Write(body)
	}
}
