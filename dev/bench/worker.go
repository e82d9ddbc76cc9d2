package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"runtime/pprof"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/feature/s3/transfermanager"
	tmtypes "github.com/aws/aws-sdk-go-v2/feature/s3/transfermanager/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/s3store"
)

// Both multipart uploaders use the guard's defaults.
const (
	partSize    = engine.DefaultPartSize
	partsAtOnce = engine.DefaultConcurrency
)

// maxChunk is the largest chunk that MinIO accepts.
const maxChunk = 16 << 20

// A worker uploads with one library, in a process of its own.
type worker struct {
	how         string // raw, conditional, presigned, transfermanager or s3fence
	mode        string // new, existing, limited, get or list
	source      string // a folder, a file, or - for standard input
	to          string // the file to download to
	bucket, key string // key is a prefix if the source is a folder
	sse         string
	token       string
	concurrency int
	cpuProfile  string
	heapProfile string

	client  *s3.Client
	manager *transfermanager.Client
	session *engine.Session
	guard   *engine.Guard
}

func workerMain(args []string) error {
	var w worker
	f := flag.NewFlagSet("bench worker", flag.ContinueOnError)
	f.StringVar(&w.how, "how", "raw", "raw, conditional, presigned, transfermanager or s3fence")
	f.StringVar(&w.mode, "mode", "new", "new, existing, limited, get or list")
	f.StringVar(&w.source, "source", "", "a folder, a file, or - for standard input")
	f.StringVar(&w.to, "to", "", "the file to download to")
	f.StringVar(&w.bucket, "bucket", "", "the bucket")
	f.StringVar(&w.key, "key", "", "the key, or the prefix of a folder's keys")
	f.StringVar(&w.sse, "sse", "", "encryption to ask for")
	f.StringVar(&w.token, "token", "", "the token's text")
	f.IntVar(&w.concurrency, "concurrency", 32, "how many files at once")
	f.StringVar(&w.cpuProfile, "cpuprofile", "", "where to write a CPU profile")
	f.StringVar(&w.heapProfile, "memprofile", "", "where to write a profile of all allocations")
	if err := f.Parse(args); err != nil {
		return err
	}
	if w.heapProfile != "" {
		runtime.MemProfileRate = 64 << 10
	}
	if w.cpuProfile != "" {
		out, err := os.Create(w.cpuProfile)
		if err != nil {
			return err
		}
		defer out.Close()
		if err := pprof.StartCPUProfile(out); err != nil {
			return err
		}
		defer pprof.StopCPUProfile()
	}
	if err := w.run(context.Background()); err != nil {
		return err
	}
	if w.heapProfile == "" {
		return nil
	}
	out, err := os.Create(w.heapProfile)
	if err != nil {
		return err
	}
	return errors.Join(pprof.Lookup("allocs").WriteTo(out, 0), out.Close())
}

func (w *worker) run(ctx context.Context) (failed error) {
	w.client = newClient(os.Getenv("AWS_ENDPOINT_URL"), os.Getenv("AWS_ACCESS_KEY_ID"), os.Getenv("AWS_SECRET_ACCESS_KEY"), w.concurrency)
	if w.how == "presigned" {
		w.client = presigning(w.client)
	}
	w.manager = transfermanager.New(w.client, func(o *transfermanager.Options) {
		o.PartSizeBytes = partSize
		o.Concurrency = partsAtOnce
	})
	if w.how == "s3fence" {
		tok, err := engine.ParseToken(w.token)
		if err != nil {
			return err
		}
		w.guard = front.Engine(s3store.New(w.client, w.bucket, nil).Guard(nil))
		defer func() { failed = errors.Join(failed, w.guard.Release(ctx)) }()
		if w.session, err = w.guard.ResumeSession(ctx, tok, nil); err != nil {
			return err
		}
	}
	switch {
	case w.mode == "get":
		return w.get(ctx)
	case w.mode == "list":
		return w.list(ctx)
	case w.source == "-":
		return w.stream(ctx)
	}
	files, err := list(w.source)
	if err != nil {
		return err
	}
	return w.all(ctx, files)
}

// newClient returns the client that every worker uses. The SDK's default keeps 10 idle
// connections per host and would constantly redial the others.
func newClient(endpoint, access, secret string, concurrency int) *s3.Client {
	return s3.New(s3.Options{
		Region: "us-east-1", BaseEndpoint: &endpoint, UsePathStyle: true,
		Credentials:                credentials.NewStaticCredentialsProvider(access, secret, ""),
		RequestChecksumCalculation: aws.RequestChecksumCalculationWhenSupported,
		HTTPClient: awshttp.NewBuildableClient().WithTransportOptions(func(t *http.Transport) {
			t.MaxIdleConnsPerHost = max(concurrency, 2*partsAtOnce)
		}),
	})
}

type file struct {
	path, name string
	size       int64
}

// list returns the files under root, or root itself, with an empty name.
func list(root string) (files []file, err error) {
	err = filepath.WalkDir(root, func(p string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(root, p)
		if rel == "." {
			rel = ""
		}
		files = append(files, file{p, filepath.ToSlash(rel), info.Size()})
		return err
	})
	return files, err
}

func (w *worker) all(ctx context.Context, files []file) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	next := make(chan file)
	var wg sync.WaitGroup
	for range min(w.concurrency, len(files)) {
		wg.Go(func() {
			for f := range next {
				if err := w.put(ctx, f); err != nil {
					cancel(fmt.Errorf("%s: %w", f.name, err))
				}
			}
		})
	}
	for _, f := range files {
		if ctx.Err() != nil {
			break
		}
		next <- f
	}
	close(next)
	wg.Wait()
	return context.Cause(ctx)
}

func (w *worker) put(ctx context.Context, f file) error {
	source, err := os.Open(f.path)
	if err != nil {
		return err
	}
	defer source.Close()
	key := path.Join(w.key, f.name)
	existing := w.mode == "existing" || w.mode == "limited" || (w.mode == "replace" && w.how == "presigned")
	var body interface {
		io.ReadSeeker
		io.ReaderAt
	} = source
	if w.mode == "limited" { // use bytes that differ from the stored ones
		b, err := io.ReadAll(source)
		if err != nil {
			return err
		}
		b[0] ^= 0xff
		body = bytes.NewReader(b)
	}
	switch w.how {
	case "s3fence":
		_, err = w.session.Put(ctx, key, engine.ReaderAt(body, f.size), &engine.PutOptions{
			SSE: w.sse, ExpectAbsent: !existing,
		})
		return err
	case "transfermanager":
		return w.manage(ctx, key, source)
	case "raw", "conditional", "presigned":
	default:
		return fmt.Errorf("unknown upload method %q", w.how)
	}
	in := &s3.PutObjectInput{Bucket: &w.bucket, Key: &key, Body: body, ServerSideEncryption: types.ServerSideEncryption(w.sse)}
	if w.how == "presigned" {
		in.Metadata = likeAGuard
	}
	switch {
	case existing:
		seen, err := w.client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &w.bucket, Key: &key})
		if err != nil {
			return err
		}
		if w.how != "raw" {
			in.IfMatch = seen.ETag
		}
	case w.how != "raw":
		in.IfNoneMatch = aws.String("*")
	}
	_, err = w.client.PutObject(ctx, in, func(o *s3.Options) {
		// The SDK would send the body as one chunk with a trailer, and MinIO rejects chunks
		// that large.
		if f.size > maxChunk && strings.HasPrefix(*o.BaseEndpoint, "https:") {
			o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
		}
	})
	return err
}

func (w *worker) manage(ctx context.Context, key string, source io.Reader) error {
	_, err := w.manager.UploadObject(ctx, &transfermanager.UploadObjectInput{
		Bucket: &w.bucket, Key: &key, Body: source, ServerSideEncryption: tmtypes.ServerSideEncryption(w.sse),
	})
	return err
}

func (w *worker) stream(ctx context.Context) error {
	pipe := struct{ io.Reader }{os.Stdin} // a file would look seekable
	switch w.how {
	case "s3fence":
		_, err := w.guard.PutStream(ctx, w.session.Token(), w.key, pipe, &engine.PutOptions{SSE: w.sse, ExpectAbsent: true})
		return err
	case "transfermanager":
		return w.manage(ctx, w.key, pipe)
	}
	return fmt.Errorf("%s can't send a stream", w.how)
}
