//go:build unix

package workerfight

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"strings"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/s3store"
	"github.com/s3fence/s3fence/worker"
)

// The ways in which the worker in Go handles an event.
const (
	byHandler = "by a handler"
	byDo      = "by Do"
	byToken   = "with a passed token"
	byCopy    = "as a copy"
)

var ways = []string{byHandler, byDo, byToken, byCopy}

// A mirror is the worker in Go.
type mirror struct {
	layout
	client  *s3.Client
	reports *json.Encoder
	issuer  guard.Issuer
	// issuing takes the tokens that are passed to the guards as text.
	issuing *guard.Guard
	// guards and workers are by bucket.
	guards  map[string]*guard.Guard
	workers map[string]*s3fence.Worker
}

// work runs the worker in Go.
func work() error {
	ctx := context.Background()
	server := func(variable string) *servers.Server {
		return &servers.Server{
			URL: os.Getenv(variable), Region: os.Getenv("AWS_DEFAULT_REGION"),
			AccessKey: os.Getenv("AWS_ACCESS_KEY_ID"), SecretKey: os.Getenv("AWS_SECRET_ACCESS_KEY"),
		}
	}
	m := mirror{client: serverstest.S3Client(server("AWS_ENDPOINT_URL_S3")), reports: json.NewEncoder(os.Stdout)}
	if err := json.Unmarshal([]byte(os.Getenv(workerVariable)), &m.layout); err != nil {
		return err
	}
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		var err error
		if m.workers == nil { // a fault can fail this too
			err = m.open(ctx, server("AWS_ENDPOINT_URL_DYNAMODB"))
		}
		if err == nil {
			err = m.handle(ctx, lines.Bytes())
		}
		end := report{What: ended}
		if err != nil {
			end.Error = err.Error()
			end.Reason, _ = engine.Explain(err)
		}
		if err := m.reports.Encode(end); err != nil {
			return err
		}
	}
	return lines.Err()
}

func (m *mirror) open(ctx context.Context, tables *servers.Server) (err error) {
	m.issuer = issuer.NewS3(s3store.New(m.client, m.Bucket, nil), "")
	if !m.InBucket {
		if m.issuer, err = issuer.OpenDynamoDB(ctx, serverstest.DynamoDBClient(tables), m.Bucket); err != nil {
			return err
		}
	}
	m.issuing = m.guard(m.client, m.Bucket, nil)
	m.guards, m.workers = make(map[string]*guard.Guard), make(map[string]*s3fence.Worker)
	for _, bucket := range m.buckets() {
		m.guards[bucket] = m.guard(m.client, bucket, m.issuer)
		if events, ok := m.issuer.(guard.EventIssuer); ok && m.Second != "" {
			m.workers[bucket] = worker.New(m.guard(m.client, bucket, nil), events, m.scope(), nil)
		} else if m.workers[bucket], err = s3fence.NewWorker(m.client, m.scope(), nil); err != nil {
			return err
		}
	}
	return nil
}

// handle mirrors the input of an event, in a random way.
func (m *mirror) handle(ctx context.Context, event []byte) error {
	var parsed events.S3Event
	if err := json.Unmarshal(event, &parsed); err != nil {
		return err
	}
	key := parsed.Records[0].S3.Object.URLDecodedKey
	c := change{mirror: m, input: key, output: m.outputOf(strings.TrimPrefix(key, "in/")), way: ways[rand.IntN(len(ways))]}
	withJob := func(ctx context.Context, job *s3fence.Job) error { return c.apply(ctx, job) }

	switch w := m.workers[c.output.Bucket]; c.way {
	case byHandler:
		_, err := w.S3Changes("s3://"+m.Bucket+"/in/", func(ctx context.Context, job *s3fence.Job, _, _ string) error {
			return withJob(ctx, job)
		})(ctx, event)
		return err
	case byDo:
		return w.Do(ctx, withJob)
	}
	issued, err := m.issuing.Issue(ctx, m.issuer, m.scope())
	if err != nil {
		return err
	}
	passed, err := guard.ParseToken(issued.String())
	if err != nil {
		return err
	}
	return c.apply(ctx, withToken{m.guards[c.output.Bucket], passed})
}

// A writer is a job, or a Guard with a token.
type writer interface {
	Token() guard.Token
	Put(ctx context.Context, key string, body guard.Body, opts *guard.PutOptions) (guard.Result, error)
	PutStream(ctx context.Context, key string, r io.Reader, opts *guard.PutOptions) (guard.Result, error)
	Delete(ctx context.Context, key string, opts *guard.DeleteOptions) (guard.Result, error)
}

type withToken struct {
	g   *guard.Guard
	tok guard.Token
}

func (w withToken) Token() guard.Token { return w.tok }

func (w withToken) Put(ctx context.Context, key string, body guard.Body, opts *guard.PutOptions) (guard.Result, error) {
	return w.g.Put(ctx, w.tok, key, body, opts)
}

func (w withToken) PutStream(ctx context.Context, key string, r io.Reader, opts *guard.PutOptions) (guard.Result, error) {
	return w.g.PutStream(ctx, w.tok, key, r, opts)
}

func (w withToken) Delete(ctx context.Context, key string, opts *guard.DeleteOptions) (guard.Result, error) {
	return w.g.Delete(ctx, w.tok, key, opts)
}

// A change is the work of one event.
type change struct {
	*mirror
	input  string
	output output
	way    string
}

// apply reads the input, and writes or deletes the output.
func (c change) apply(ctx context.Context, w writer) error {
	input, etag, err := read(ctx, c.client, c.Bucket, c.input)
	if err != nil {
		return err
	}
	number := w.Token().Number()
	r := report{output: c.output, Lowest: number, Highest: number, Way: c.way}
	if c.way == byCopy {
		r.Way = byToken // unless it can be a copy
	}

	var res guard.Result
	switch {
	case input == nil:
		r.What = deleting
		if err := c.reports.Encode(r); err != nil {
			return err
		}
		res, err = w.Delete(ctx, c.output.Key, &guard.DeleteOptions{Absent: true})
	case c.way == byCopy && string(input) != largeInput:
		r.Way = byCopy
		res, err = c.copy(ctx, w.Token(), etag)
		if errors.Is(err, guard.ErrPreconditionFailed) || errors.Is(err, guard.ErrNotFound) {
			return fmt.Errorf("the input has changed: %s", err.Error()) // the queue delivers the event again
		}
	case number%4 == 0:
		res, err = w.PutStream(ctx, c.output.Key, bytes.NewBuffer(convert(input)), nil)
	default:
		res, err = w.Put(ctx, c.output.Key, s3fence.Bytes(convert(input)), nil)
	}

	r.What, r.Outcome, r.Version = written, string(res.Outcome), res.VersionID
	if _, passed := w.(withToken); passed && engine.ReasonOf(err) == engine.ErrStale {
		r.Outcome = string(worker.Superseded)
	} else if err != nil {
		return err
	}
	return c.reports.Encode(r)
}

// copy copies the input, if it still has this ETag.
func (c change) copy(ctx context.Context, tok guard.Token, etag string) (guard.Result, error) {
	from := engine.CopyFrom{Key: c.input, ETag: etag}
	if c.output.Bucket != c.Bucket {
		from.Store = front.Engine(c.guards[c.Bucket]).Store()
	}
	return front.Engine(c.guards[c.output.Bucket]).Copy(ctx, tok, c.output.Key, from, nil)
}
