package probe

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"maps"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// etagAsGiven sends back each ETag exactly as the store returned it from PUT, HEAD and
// GET: the forms may differ.
func (p *probe) etagAsGiven(ctx context.Context) (finding, error) {
	key, w, err := p.create(ctx, "etag")
	if err != nil {
		return finding{}, err
	}
	for i, from := range []string{"PUT", "HEAD", "GET"} {
		etag := w.etag
		var obj engine.Object
		switch from {
		case "HEAD":
			obj, err = p.Store.Head(ctx, key, engine.HeadOptions{})
		case "GET":
			obj, _, err = p.read(ctx, key)
		}
		if err != nil {
			return finding{}, step("observe the object", err)
		}
		if from != "PUT" {
			if etag = obj.ETag; !s3text.SameETag(etag, w.etag) {
				return found(Fail, "PUT said %s, %s says %s", w.etag, from, etag), nil
			}
		}
		next := p.content("etag-%d", i)
		switch err := p.put(ctx, key, engine.IfMatch(etag), &next); judge(err) {
		case took:
			w = next
		case none, failed:
			return finding{}, err
		default:
			return found(Fail, "If-Match: %s, as %s gave it, returned %s", etag, from, words(err)), nil
		}
	}
	form := "quoted"
	if !strings.HasPrefix(w.etag, `"`) {
		form = "unquoted"
	}
	return found(Pass, "%s, the same each time, and accepted", form), nil
}

func (p *probe) etagQuotes(ctx context.Context) (finding, error) {
	key, w, err := p.create(ctx, "quotes")
	if err != nil {
		return finding{}, err
	}
	taken := map[string]bool{}
	etag := w.etag
	for _, form := range []string{"quoted", "unquoted"} {
		match := s3text.Unquote(etag)
		if form == "quoted" {
			match = `"` + match + `"`
		}
		next := p.content("quotes-%s", form)
		out, err := p.S3.PutObject(ctx, next.input(p.Bucket, key, func(in *s3.PutObjectInput) { in.IfMatch = &match }), plain)
		switch judge(err) {
		case took:
			taken[form] = true
			etag = aws.ToString(out.ETag)
		case none, failed:
			return finding{}, err
		}
	}
	switch {
	case taken["quoted"] && taken["unquoted"]:
		return found(Info, "both are accepted in If-Match"), nil
	case taken["quoted"]:
		return found(Info, "only quoted ones are accepted in If-Match"), nil
	case taken["unquoted"]:
		return found(Warn, "only unquoted ones are accepted in If-Match, which clients that quote can't use"), nil
	}
	return found(Warn, "neither is accepted in If-Match"), nil
}

// input returns w as an SDK request.
func (w written) input(bucket, key string, set func(*s3.PutObjectInput)) *s3.PutObjectInput {
	sum := md5.Sum(w.body) // for a bucket with Object Lock
	in := &s3.PutObjectInput{
		ContentMD5: aws.String(base64.StdEncoding.EncodeToString(sum[:])),
		Bucket:     &bucket, Key: &key, Body: strings.NewReader(string(w.body)),
		ContentLength: aws.Int64(int64(len(w.body))), Metadata: maps.Clone(w.meta),
	}
	if set != nil {
		set(in)
	}
	return in
}

// etagKind writes identical content three times, twice to one key.
func (p *probe) etagKind(sse string) func(context.Context) (finding, error) {
	return func(ctx context.Context) (finding, error) {
		name := sse
		if name == "" {
			name = "none"
		}
		w := p.content("same-bytes-%s", name)
		one := p.key("kind")
		two := p.key("kind")
		seen := map[string]bool{}
		var last string
		for i, key := range []string{one, two, one} {
			cond := engine.IfAbsent()
			if i == 2 {
				obj, err := p.Store.Head(ctx, key, engine.HeadOptions{})
				if err != nil {
					return finding{}, step("observe the object", err)
				}
				cond = engine.IfMatch(obj.ETag)
			}
			req := w.request(cond)
			req.SSE = sse
			res, err := p.Store.Put(ctx, key, req)
			switch a := judge(err); {
			case sse != "" && inconclusive(err) && !p.repeats(err) && p.control(ctx, commits):
				// Only this encryption is unavailable, as when the store's key service is down.
				p.report.ETagKinds[name] = engine.ETagRepeatable
				p.report.UniqueETags = p.report.UniqueETags && sse != "AES256"
				return found(Warn, "assumed to be repeatable, since it could not be tried: %s", words(err)), nil
			case inconclusive(err), a == failed && sse == "":
				return finding{}, err
			case a == none && (sse == "" || !denied(err)): // a policy may allow one encryption only
				return finding{}, err
			case err != nil && sse != "":
				return found(Info, "not available: %s", words(err)), nil
			case err != nil:
				return finding{}, step("write an object", err)
			}
			seen[s3text.Unquote(res.ETag)] = true
			obj, err := p.Store.Head(ctx, key, engine.HeadOptions{})
			if err != nil {
				return finding{}, step("observe the object", err)
			}
			if last = obj.SSE; last == "" {
				last = res.SSE
			}
		}
		kind := engine.ETagUnique
		if len(seen) < 3 {
			kind = engine.ETagRepeatable
		}
		p.report.ETagKinds[name] = kind
		if sse != "" && last != sse {
			return found(Warn, "%s: the encryption is ignored, the store says %q", kind, last), nil
		}
		kms := rules.IsAnyKMS(last)
		switch sse {
		case "":
			// Uniqueness that comes from the bucket's default encryption is lost if the
			// default changes, so it is not a property of the store.
			p.report.UniqueETags = kind == engine.ETagUnique && !kms
			if kms {
				return found(Info, "%s, by the bucket's default encryption %s", kind, last), nil
			}
		case "AES256":
			p.report.UniqueETags = p.report.UniqueETags && kind == engine.ETagUnique
		case "aws:kms":
			if kind != engine.ETagUnique {
				return found(Warn, "%s: SSE-KMS does not make ETags unique here", kind), nil
			}
		}
		return found(Info, "%s", kind), nil
	}
}
