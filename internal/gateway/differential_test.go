package gateway_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go"
	"github.com/aws/smithy-go/encoding/httpbinding"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/lincheck"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

var (
	programsFlag = flag.Int("differential.seeds", 6, "how many seeds TestDifferential runs, from 1 up")
	programFlag  = flag.Uint64("differential.seed", 0, "the one seed that TestDifferential runs")
)

// TestDifferential: a random program gets the same answers through gateways as from the store, in
// several runs back to back, and leaves the same objects. Each run has a new token and two gateways.
// Their clients have bad habits, which takeHabit draws.
// docs/reference/gateway.md lists the differences, which the programs avoid or the answers leave out.
func TestDifferential(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIO(t)
	serverstest.Seeds(t, *programsFlag, *programFlag, func(t *testing.T, seed uint64) {
		store := serverstest.S3Client(m)
		direct := &randomProgram{t: t, bucket: minioFixture(t, m, nil, true).bucket, seed: seed}
		var w *gatewayFixture
		if seed%2 == 1 {
			w = minioFixture(t, m, openLocal(t), true).exclusive(t, "out/")
		} else {
			w = minioFixture(t, m, openLocal(t), false)
			w.proxied(t).ConflictAsAWS()
			w.exclusive(t, "out/")
			direct.staged = true
		}
		guarded := *direct
		guarded.bucket = w.bucket
		same := func(what string, want, got []string) {
			t.Helper()
			for i := range want {
				if got[i] != want[i] {
					t.Fatalf("%s, step %d; run it again with -differential.seed %d\n%s\ndirectly: %s\nguarded:  %s",
						what, i, seed, strings.Join(want[max(0, i-12):i], "\n"), want[i], got[i])
				}
			}
		}
		same("without the guard", direct.run(0, store), guarded.run(0, store))
		guarded.guarded = true
		for run := 1; run <= 4; run++ {
			a := w.owner(t)
			b := w.join(t, a)
			same(fmt.Sprint("run ", run), direct.run(run, store, store), guarded.run(run, a.Client, b.Client))
			must(t, errors.Join(a.guard.Release(t.Context()), b.guard.Release(t.Context())))
			same(fmt.Sprint("after run ", run), direct.contents(store), guarded.contents(store))
		}
		for l, err := range w.store.List(t.Context(), engine.ListOptions{Prefix: engine.OwnPrefix + "staging/"}) {
			t.Errorf("left behind: %+v, %v", l, err)
		}
	})
}

// A randomProgram makes requests that depend only on its seed, and describes their answers.
type randomProgram struct {
	t      *testing.T
	bucket string
	seed   uint64
	// staged says that the differences of staged uploads apply.
	staged bool
	// guarded means that its clients speak to gateways.
	guarded bool

	*s3.Client
	r *rand.Rand
	// open are the uploads that have their parts.
	open []*s3.CompleteMultipartUploadInput
	// habit is that of the client in this step, and plain the client without it.
	habit string
	plain *s3.Client
	// retries repeat earlier calls, as their next attempts.
	retries []func() string
	// calls counts the ids given out, and attempts the requests with the id that never changes.
	calls, attempts int
	// loose are the keys whose ETags may differ.
	loose map[string]bool
}

var (
	programKeys   = []string{"out/_SUCCESS", "out/a/1", "out/a/2 é+%", "out/a/b/1", "out/c/1"}
	programBodies = []string{"", "A", "B", strings.Repeat("as long as a tombstone ", 8)}
)

func pick[T any](r *rand.Rand, of ...T) T { return of[r.IntN(len(of))] }

func (p *randomProgram) run(n int, clients ...*s3.Client) (answers []string) {
	if p.r = lincheck.Rand(p.seed, n); p.loose == nil {
		p.loose = make(map[string]bool)
	}
	steps := []func(key string) string{p.put, p.put, p.put, p.put, p.delete, p.deleteMany, p.copy, p.begin, p.complete, p.get, p.list, p.list, p.tag, p.retry, p.retry}
	for range 40 {
		p.takeHabit(pick(p.r, clients...))
		key := pick(p.r, programKeys...)
		answers = append(answers, key+" "+p.habit+": "+pick(p.r, steps...)(key))
	}
	p.Client = clients[0]
	for _, up := range p.open {
		_, err := p.AbortMultipartUpload(p.t.Context(), &s3.AbortMultipartUploadInput{Bucket: up.Bucket, Key: up.Key, UploadId: up.UploadId})
		answers = append(answers, "abort "+failure(err))
	}
	p.open, p.retries = nil, nil
	return answers
}

// contents describes all that a reader finds.
func (p *randomProgram) contents(c *s3.Client) []string {
	p.Client = c
	all := []string{p.listing("out/", "", 1000), p.listing("out/", "/", 1000)}
	for _, key := range programKeys {
		all = append(all, key+": "+p.read(&s3.GetObjectInput{Bucket: &p.bucket, Key: &key}))
	}
	return all
}

// failure describes an error by its status and code.
func failure(err error) string {
	api, isAPI := errors.AsType[smithy.APIError](err)
	resp, isResp := errors.AsType[*smithyhttp.ResponseError](err)
	if isAPI && isResp {
		return fmt.Sprint(resp.HTTPStatusCode(), " ", api.ErrorCode())
	}
	return fmt.Sprint(err)
}

func (p *randomProgram) etag(key string, etag *string) string {
	if p.loose[key] {
		return "any ETag"
	}
	return aws.ToString(etag)
}

// conditions returns none, If-None-Match: *, or If-Match with the object's ETag or another.
func (p *randomProgram) conditions(key string) (text string, match, none *string) {
	n := p.r.IntN(8)
	if n > 2 {
		return "", nil, nil
	}
	switch head, err := p.HeadObject(p.t.Context(), &s3.HeadObjectInput{Bucket: &p.bucket, Key: &key}); {
	case n == 0:
		return "if absent", nil, new("*")
	case n == 1 && err == nil:
		return "if same", head.ETag, nil
	}
	return "if other", new(`"0123456789abcdef0123456789abcdef"`), nil
}

func (p *randomProgram) put(key string) string {
	body := pick(p.r, programBodies...)
	if p.r.IntN(60) == 0 {
		body = strings.Repeat("L", pick(p.r, 6<<20-1, 6<<20, 9<<20))
	}
	in := &s3.PutObjectInput{Bucket: &p.bucket, Key: &key, Body: strings.NewReader(body), ContentType: new(pick(p.r, "text/csv", "application/json"))}
	if p.r.IntN(2) == 0 {
		in.Metadata, in.Tagging, in.CacheControl = map[string]string{"by": pick(p.r, "x", "y")}, new("t=1&u=a%20b"), new("no-cache")
		in.ContentDisposition = new(`attachment; filename="report.csv"`)
	}
	var condition string
	if len(body) < 1<<20 { // MinIO may reset the connection when it refuses a large body
		condition, in.IfMatch, in.IfNoneMatch = p.conditions(key)
	}
	text := fmt.Sprintf("put %.1q*%d %s: ", body, len(body), condition)
	return p.call(text, condition, func(c *s3.Client) (string, error) {
		in.Body = strings.NewReader(body)
		out, err := c.PutObject(p.t.Context(), in)
		if err != nil {
			return "", err
		}
		p.loose[key] = len(body) >= 6<<20
		return p.etag(key, out.ETag), nil
	})
}

func (p *randomProgram) delete(key string) string {
	return p.call("delete ", "", func(c *s3.Client) (string, error) {
		return "", ok(c.DeleteObject(p.t.Context(), &s3.DeleteObjectInput{Bucket: &p.bucket, Key: &key}))
	})
}

func (p *randomProgram) deleteMany(key string) string {
	in := &s3.DeleteObjectsInput{Bucket: &p.bucket, Delete: &types.Delete{Quiet: new(p.r.IntN(2) == 0)}}
	keys := slices.Compact([]string{key, pick(p.r, programKeys...), "out/never"})
	for _, key := range keys {
		in.Delete.Objects = append(in.Delete.Objects, types.ObjectIdentifier{Key: &key})
	}
	return p.call(fmt.Sprintf("delete %q: ", keys), "", func(c *s3.Client) (string, error) {
		out, err := c.DeleteObjects(p.t.Context(), in)
		if err != nil {
			return "", err
		}
		var deleted []string
		for _, d := range out.Deleted {
			deleted = append(deleted, *d.Key)
		}
		return fmt.Sprintf("%q, %d errors", deleted, len(out.Errors)), nil
	})
}

func (p *randomProgram) copy(key string) string {
	from := pick(p.r, programKeys...)
	in := &s3.CopyObjectInput{Bucket: &p.bucket, Key: &key, CopySource: new(p.bucket + "/" + httpbinding.EscapePath(from, false))}
	if p.r.IntN(2) == 0 {
		in.MetadataDirective, in.Metadata, in.ContentType = types.MetadataDirectiveReplace, map[string]string{"copied": "yes"}, new("text/plain")
	}
	if p.r.IntN(3) == 0 {
		in.TaggingDirective, in.Tagging = types.TaggingDirectiveReplace, new("copied=yes")
	}
	text := fmt.Sprintf("copy %s %s %s: ", from, in.MetadataDirective, in.TaggingDirective)
	return p.call(text, "", func(c *s3.Client) (string, error) {
		out, err := c.CopyObject(p.t.Context(), in)
		if err != nil {
			return "", err
		}
		// On a copy onto itself, MinIO keeps the ETag of an upload.
		p.loose[key] = p.loose[from] || from == key
		return p.etag(key, out.CopyObjectResult.ETag), nil
	})
}

// begin begins an upload and sends its parts. Other steps come before its completion.
func (p *randomProgram) begin(key string) string {
	ctx, bodies := p.t.Context(), []string{pick(p.r, programBodies...)}
	if p.r.IntN(8) == 0 {
		bodies = append([]string{strings.Repeat("P", engine.MinPart)}, bodies...)
	}
	up, err := p.CreateMultipartUpload(ctx, &s3.CreateMultipartUploadInput{
		Bucket: &p.bucket, Key: &key, ContentType: new("text/x-parts"), Metadata: map[string]string{"parts": "yes"}, Tagging: pick(p.r, nil, new("parts=yes")),
	})
	if err != nil {
		return "begin " + failure(err)
	}
	text := "begin"
	in := &s3.CompleteMultipartUploadInput{Bucket: &p.bucket, Key: &key, UploadId: up.UploadId, MultipartUpload: &types.CompletedMultipartUpload{}}
	for i, body := range bodies {
		n := new(int32(i + 1))
		part, err := p.UploadPart(ctx, &s3.UploadPartInput{Bucket: &p.bucket, Key: &key, UploadId: up.UploadId, PartNumber: n, Body: strings.NewReader(body)})
		if err != nil {
			return "part " + failure(err)
		}
		text += " " + p.etag("", part.ETag)
		in.MultipartUpload.Parts = append(in.MultipartUpload.Parts, types.CompletedPart{PartNumber: n, ETag: part.ETag})
	}
	p.open = append(p.open, in)
	return text
}

func (p *randomProgram) complete(key string) string {
	if len(p.open) == 0 {
		return p.begin(key)
	}
	i := p.r.IntN(len(p.open))
	in := p.open[i]
	p.open = slices.Delete(p.open, i, i+1)
	var condition string
	condition, in.IfMatch, in.IfNoneMatch = p.conditions(*in.Key)
	text := fmt.Sprintf("complete %s %s: ", *in.Key, condition)
	out, err := p.CompleteMultipartUpload(p.t.Context(), in)
	if err != nil {
		return text + failure(err)
	}
	p.loose[*in.Key] = p.staged
	in.MultipartUpload.Parts[0].PartNumber = new(int32(3))
	in.MultipartUpload.Parts, in.IfMatch, in.IfNoneMatch = in.MultipartUpload.Parts[:1], nil, nil
	return text + p.etag(*in.Key, out.ETag) + ", and with other parts: " + failure(ok(p.CompleteMultipartUpload(p.t.Context(), in)))
}

func (p *randomProgram) tag(key string) string {
	var err error
	if p.r.IntN(2) == 0 {
		_, err = p.DeleteObjectTagging(p.t.Context(), &s3.DeleteObjectTaggingInput{Bucket: &p.bucket, Key: &key})
	} else {
		_, err = p.PutObjectTagging(p.t.Context(), &s3.PutObjectTaggingInput{
			Bucket: &p.bucket, Key: &key, Tagging: &types.Tagging{TagSet: []types.Tag{{Key: new("later"), Value: new(pick(p.r, "1", "2"))}}},
		})
	}
	return "tag " + failure(err)
}

func (p *randomProgram) get(key string) string {
	in := &s3.GetObjectInput{Bucket: &p.bucket, Key: &key, Range: pick(p.r, nil, nil, new("bytes=0-0"), new("bytes=3-"))}
	var condition string
	condition, in.IfMatch, in.IfNoneMatch = p.conditions(key)
	return fmt.Sprintf("get %s %s: %s", aws.ToString(in.Range), condition, p.read(in))
}

func (p *randomProgram) read(in *s3.GetObjectInput) string {
	out, err := p.GetObject(p.t.Context(), in)
	if err != nil {
		return failure(err)
	}
	defer out.Body.Close()
	sum := sha256.New()
	n, err := io.Copy(sum, out.Body)
	must(p.t, err)
	tags, err := p.GetObjectTagging(p.t.Context(), &s3.GetObjectTaggingInput{Bucket: in.Bucket, Key: in.Key})
	must(p.t, err)
	tagged := make(map[string]string)
	for _, tag := range tags.TagSet {
		tagged[*tag.Key] = *tag.Value
	}
	maps.DeleteFunc(out.Metadata, func(name, _ string) bool { return name == engine.RecordKey })
	return fmt.Sprintf("%d bytes %.4x %s %q %v %v", n, sum.Sum(nil), p.etag(*in.Key, out.ETag), aws.ToStringSlice([]*string{
		out.ContentType, out.ContentRange, out.ContentEncoding, out.ContentDisposition, out.CacheControl, (*string)(&out.StorageClass), (*string)(&out.ServerSideEncryption),
	}), out.Metadata, tagged)
}

func (p *randomProgram) list(string) string {
	return p.listing(pick(p.r, "out/", "out/a", "out/a/"), pick(p.r, "", "/", "/"), pick[int32](p.r, 1, 2, 1000))
}

func (p *randomProgram) listing(prefix, delimiter string, size int32) string {
	var entries []string
	pages := s3.NewListObjectsV2Paginator(p.Client, &s3.ListObjectsV2Input{Bucket: &p.bucket, Prefix: &prefix, Delimiter: &delimiter, MaxKeys: &size})
	for pages.HasMorePages() {
		page, err := pages.NextPage(p.t.Context())
		must(p.t, err)
		for _, c := range page.CommonPrefixes {
			entries = append(entries, *c.Prefix)
		}
		for _, c := range page.Contents {
			entries = append(entries, fmt.Sprint(*c.Key, " ", *c.Size, " ", p.etag(*c.Key, c.ETag)))
		}
	}
	return fmt.Sprintf("list %q %q by %d: %q", prefix, delimiter, size, entries)
}

// The habits of the random programs' clients.
const (
	noID         = "without an id"
	forked       = "forked"
	unnumbered   = "one id, no attempts"
	alwaysAgain  = "one id, like retries"
	inQuery      = "options in the query"
	retriesLater = "to be retried"
)

// takeHabit draws how the client c behaves in the next step.
func (p *randomProgram) takeHabit(c *s3.Client) {
	p.plain, p.Client = c, c
	switch p.habit = pick(p.r, "", noID, forked, forked, unnumbered, alwaysAgain, alwaysAgain, inQuery, retriesLater, retriesLater); p.habit {
	case noID:
		p.Client = s3.New(c.Options(), asAttempt("", 0))
	case forked:
		p.Client = s3.New(c.Options(), asAttempt("forked", 1))
	case unnumbered:
		p.Client = s3.New(c.Options(), asAttempt("unnumbered", 0))
	}
}

// call makes a write under the step's habit, and describes its answer. The retry of a conditional
// write gets the first answer from a gateway but not from the store, so none is sent.
func (p *randomProgram) call(text, condition string, do func(*s3.Client) (string, error)) string {
	send := func(c *s3.Client, habits ...func(*s3.Options)) string {
		answer, err := do(s3.New(c.Options(), habits...))
		return text + answer + " " + failure(err)
	}
	switch c := p.plain; {
	case p.habit == inQuery && p.guarded: // MinIO reads only some of them there
		return send(c, optionsInQuery)
	case condition != "":
	case p.habit == alwaysAgain:
		p.attempts++
		return send(c, asAttempt("again", p.attempts))
	case p.habit == retriesLater:
		p.calls++
		id, attempt := fmt.Sprint("call ", p.calls), 0
		next := func() string { attempt++; return send(c, asAttempt(id, attempt)) }
		p.retries = append(p.retries, next)
		return next()
	}
	return send(p.Client)
}

// retry sends one of the last calls again, although it was answered.
func (p *randomProgram) retry(key string) string {
	if len(p.retries) == 0 {
		return p.put(key)
	}
	return "retry " + pick(p.r, p.retries[max(0, len(p.retries)-3):]...)()
}

// optionsInQuery moves a request's options from its headers to its query, as presigners do.
func optionsInQuery(o *s3.Options) {
	move := middleware.FinalizeMiddlewareFunc("query", func(ctx context.Context, in middleware.FinalizeInput, next middleware.FinalizeHandler) (middleware.FinalizeOutput, middleware.Metadata, error) {
		r := in.Request.(*smithyhttp.Request)
		query := r.URL.Query()
		for name, values := range r.Header {
			if strings.HasPrefix(name, "X-Amz-") && name != "X-Amz-Content-Sha256" {
				query[strings.ToLower(name)] = values
				delete(r.Header, name)
			}
		}
		r.URL.RawQuery = query.Encode()
		return next.HandleFinalize(ctx, in)
	})
	o.APIOptions = append(o.APIOptions, func(s *middleware.Stack) error { return s.Finalize.Insert(move, "Signing", middleware.Before) })
}
