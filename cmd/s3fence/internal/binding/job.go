package binding

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/usage"
	"github.com/s3fence/s3fence/worker"
)

// runJob tells the program to call its handler for a record, and makes the handler's writes until that returns.
func (s *Session) runJob(ctx context.Context, job *worker.Job, record reply) error {
	deadline, _ := ctx.Deadline()
	record["millis"] = time.Until(deadline).Milliseconds()
	record["stamp"] = job.Stamp()
	s.respond(record, nil)
	for {
		switch r, ok := s.next(job.Stamp()); {
		case !ok:
			return errEnded
		case r.Op == "put":
			res, err := s.put(ctx, job, r)
			s.respond(reply{"outcome": res.Outcome}, err)
		case r.Op != "end":
			return fmt.Errorf("unexpected request %q", r.Op)
		case r.Error != "":
			return errors.New(r.Error)
		default:
			return nil
		}
	}
}

// putArguments are those of Python's Job.put.
type putArguments struct {
	Key             string            `json:"key"`
	Path            string            `json:"path"` // of a file that replaces the request's body
	Adopt           bool              `json:"adopt"`
	Wait            bool              `json:"wait"`
	ContentType     string            `json:"content_type"`
	ContentEncoding string            `json:"content_encoding"`
	CacheControl    string            `json:"cache_control"`
	Metadata        map[string]string `json:"metadata"`
}

func (s *Session) put(ctx context.Context, job *worker.Job, r request) (guard.Result, error) {
	var args putArguments
	if err := decode(r.Put, &args); err != nil {
		return guard.Result{}, usage.Errorf("%w: see help(s3fence.Job.put)", err)
	}
	o := &guard.PutOptions{Adopt: args.Adopt, Headers: guard.Headers{
		ContentType: args.ContentType, ContentEncoding: args.ContentEncoding, CacheControl: args.CacheControl,
		Metadata: make(map[string]string),
	}}
	for name, value := range args.Metadata {
		o.Metadata[strings.ToLower(name)] = value // as S3 does for boto3
	}
	if args.Wait {
		o.Wait = func(w guard.Waiting) {
			s.Logger().WarnContext(ctx, "waiting, because the write could repeat a recent ETag", "url", w.URL, "for", w.For)
		}
	}
	if args.Path != "" {
		return putFile(ctx, job, args.Key, args.Path, o)
	}
	return job.Put(ctx, args.Key, guard.Bytes(r.body), o)
}

func putFile(ctx context.Context, job *worker.Job, key, path string, o *guard.PutOptions) (guard.Result, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() { // opening a pipe would block
		return guard.Result{}, usage.Errorf("%s is not a regular file: pass the content as bytes", path)
	}
	f, err := os.Open(path)
	if err != nil {
		return guard.Result{}, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return guard.Result{}, err
	}
	if n, _ := f.ReadAt(make([]byte, 1), info.Size()); n > 0 {
		return guard.Result{}, usage.Errorf("%s is longer than its reported size: close it first, or pass the content as bytes", path)
	}
	return job.Put(ctx, key, guard.ReaderAt(f, info.Size()), o)
}

// decode is [json.Unmarshal], with an error that names no Go type.
func decode(data []byte, v any) error {
	err := json.Unmarshal(data, v)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return fmt.Errorf("%s has a value of the wrong type (%s)", cmp.Or(wrong.Field, "it"), wrong.Value)
	}
	return err
}
