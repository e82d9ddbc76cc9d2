package binding

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/trigger"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/worker"
)

// runJob tells the program to call its handler for a record, and makes the handler's writes until that returns.
func (in *invocation) runJob(ctx context.Context, job *worker.Job, record reply) error {
	record["millis"] = timeLeft(ctx).Milliseconds()
	record["stamp"] = job.Stamp()
	in.respond(record, nil)
	var results []error // of the puts so far
	for {
		resumed := time.Now()
		r, ok := in.next(job.Stamp())
		in.budget.current += time.Since(resumed)
		if r.Budgeted {
			in.budget.noteBudgeted(ctx)
		}
		switch {
		case !ok:
			return errEnded
		case r.Op == "put":
			var res guard.Result
			err := in.budget.limitPut(ctx, len(results), func(ctx context.Context) (err error) {
				res, err = in.put(ctx, job, r)
				return err
			})
			in.respond(reply{"outcome": res.Outcome, "put": len(results)}, err)
			results = append(results, err)
		case r.Op != "end":
			return fmt.Errorf("unexpected request %q", r.Op)
		case r.Error != "":
			return errors.New(r.Error)
		default:
			for put, err := range results {
				if slices.Contains(r.Accepted, put) {
					job.Accept(err)
				}
			}
			return nil
		}
	}
}

// putArguments are those of Python's Job.put.
type putArguments struct {
	Key                string            `json:"key"`
	Path               string            `json:"path"` // of a file that replaces the request's body
	Adopt              bool              `json:"adopt"`
	Wait               bool              `json:"wait"`
	ContentType        string            `json:"content_type"`
	ContentEncoding    string            `json:"content_encoding"`
	ContentDisposition string            `json:"content_disposition"`
	CacheControl       string            `json:"cache_control"`
	Metadata           map[string]string `json:"metadata"`
	Tags               map[string]string `json:"tags"`
	ACL                string            `json:"acl"`
	StorageClass       string            `json:"storage_class"`
}

// An unsentError is the error of a put that never reached the worker, so the program must fail the event itself.
type unsentError struct{ error }

func (e unsentError) Unwrap() error { return e.error }

func (s *Session) put(ctx context.Context, job *worker.Job, r request) (guard.Result, error) {
	var args putArguments
	if err := trigger.Unmarshal(r.Put, &args); err != nil {
		return guard.Result{}, unsentError{usage.Errorf("%w: see help(s3fence.Job.put)", err)}
	}
	o := &guard.PutOptions{Adopt: args.Adopt, Tags: args.Tags, Headers: guard.Headers{
		ContentType: args.ContentType, ContentEncoding: args.ContentEncoding, CacheControl: args.CacheControl,
		ContentDisposition: args.ContentDisposition, ACL: args.ACL, StorageClass: args.StorageClass,
		Metadata: make(map[string]string),
	}}
	for name, value := range args.Metadata {
		o.Metadata[strings.ToLower(name)] = value // as S3 does for boto3
	}
	if args.Wait {
		o.Wait = func(w engine.Waiting) {
			s.Logger().WarnContext(ctx, "waiting, because the write could repeat a recent ETag", "url", w.URL, "for", w.For)
		}
	}
	if args.Path == "" {
		body, release := lend(r.body)
		defer release()
		return job.Put(ctx, args.Key, body, o)
	}
	f, size, err := openFile(args.Path)
	if err != nil {
		return guard.Result{}, unsentError{err}
	}
	defer f.Close()
	return job.Put(ctx, args.Key, engine.ReaderAt(f, size), o)
}

// openFile opens a file whose size is known.
func openFile(path string) (f *os.File, size int64, err error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() { // opening a pipe would block
		return nil, 0, usage.Errorf("%s is not a regular file: pass the content as bytes", path)
	}
	f, err = os.Open(path)
	if err != nil {
		return nil, 0, err
	}
	info, err := f.Stat()
	if err != nil {
		_ = f.Close()
		return nil, 0, err
	}
	if n, _ := f.ReadAt(make([]byte, 1), info.Size()); n > 0 {
		_ = f.Close()
		return nil, 0, usage.Errorf("%s is longer than its reported size: close it first, or pass the content as bytes", path)
	}
	return f, info.Size(), nil
}
