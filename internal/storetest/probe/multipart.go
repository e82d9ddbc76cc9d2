package probe

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
)

// minPart is the minimum size of every part except the last.
const minPart = 5 << 20

// A session is a multipart upload whose parts were sent: only Complete remains.
type session struct {
	upload
	parts []types.CompletedPart
	w     written
}

// begin starts an upload and sends one small part. With big, it sends three parts, split as a
// Guard would split them: two of the same odd size, and a smaller last part.
func (p *probe) begin(ctx context.Context, key, tag string, big bool) (*session, error) {
	s := &session{w: p.content("%s", tag)}
	out, err := p.S3.CreateMultipartUpload(ctx, &s3.CreateMultipartUploadInput{
		Bucket: &p.Bucket, Key: &key, Metadata: s.w.meta,
	}, plain)
	if err != nil {
		return nil, step("begin a multipart upload", err)
	}
	s.upload = upload{key, aws.ToString(out.UploadId)}
	bodies := [][]byte{s.w.body}
	if big {
		if p.bigBuffer == nil {
			p.bigBuffer = make([]byte, minPart+1)
		}
		bodies = [][]byte{p.bigBuffer, p.bigBuffer, s.w.body}
	}
	for i, b := range bodies {
		n := int32(i + 1)
		part, err := p.Store.UploadPart(ctx, engine.Upload{Key: key, ID: s.id}, i+1, engine.Bytes(b))
		if err != nil {
			return nil, step("send a part", err)
		}
		s.parts = append(s.parts, types.CompletedPart{ETag: &part.ETag, PartNumber: &n})
	}
	return s, nil
}

// complete completes s under a condition that gives the store no reason to return 404.
func (p *probe) complete(ctx context.Context, s *session, c engine.Condition) (string, error) {
	etag, err := p.sendCompletion(ctx, s, c)
	return etag, p.unexpected404(err)
}

// sendCompletion completes s under a condition.
func (p *probe) sendCompletion(ctx context.Context, s *session, c engine.Condition) (string, error) {
	in := &s3.CompleteMultipartUploadInput{
		Bucket: &p.Bucket, Key: &s.key, UploadId: &s.id,
		MultipartUpload: &types.CompletedMultipartUpload{Parts: s.parts},
	}
	if c.Absent() {
		in.IfNoneMatch = aws.String("*")
	} else {
		in.IfMatch = aws.String(c.ETag())
	}
	out, err := p.S3.CompleteMultipartUpload(ctx, in, plain, s3.WithAPIOptions(sdkerr.RestoreCompletionStatus))
	if err != nil {
		return "", err
	}
	return aws.ToString(out.ETag), nil
}

// refusedComplete judges a Complete that the store must reject because key holds w.
func (p *probe) refusedComplete(ctx context.Context, what, limit string, err error, key string, w written) (finding, error) {
	switch a := judge(err); a {
	case took:
		return limited(limit, "%s: ignored, 200", what), nil
	case refused, conflict:
	case unsupported, rejected:
		return limited(limit, "%s: returned %s", what, words(err)), nil
	default:
		return finding{}, err
	}
	diff, cerr := p.compare(ctx, key, w)
	if diff != "" {
		return limited(limit, "%s: returned %s, but %s", what, words(err), diff), nil
	}
	return found(Pass, "%s: %s", what, words(err)), cerr
}

func (p *probe) multipartIfNoneMatch(ctx context.Context) (finding, error) {
	key, w, err := p.create(ctx, "multipart")
	if err != nil {
		return finding{}, err
	}
	s, err := p.begin(ctx, key, "multipart-late", false)
	if err != nil {
		return p.noMultipart(LimitMultipartIfNoneMatch, err)
	}
	_, err = p.complete(ctx, s, engine.IfAbsent())
	return p.refusedComplete(ctx, "If-None-Match:* over an object", LimitMultipartIfNoneMatch, err, key, w)
}

// noMultipart judges an upload that could not be prepared. If the store keeps rejecting that, the
// check falls back to its limit. A check without one only warns.
func (p *probe) noMultipart(limit string, err error) (finding, error) {
	if se, ok := errors.AsType[*stepError](err); ok && !p.repeats(err) && judge(err) != conflict {
		if limit == "" {
			return found(Warn, "could not be tried: %v", se), nil
		}
		return limited(limit, "%v", se), nil
	}
	if tooLarge(err) {
		return found(Warn, "could not be tried: a proxy returned 413 to a part, so large objects can't be written "+
			"until its limit is raised (nginx: client_max_body_size 0)"), nil
	}
	return finding{}, err
}

func (p *probe) multipartIfMatch(ctx context.Context) (finding, error) {
	key, old, err := p.create(ctx, "multipart")
	if err != nil {
		return finding{}, err
	}
	w := p.content("multipart-second")
	if err := p.put(ctx, key, engine.IfMatch(old.etag), &w); err != nil {
		return finding{}, step("replace it with its own ETag", err)
	}
	s, err := p.begin(ctx, key, "multipart-late", false)
	if err != nil {
		return p.noMultipart(LimitMultipartIfMatch, err)
	}
	_, err = p.complete(ctx, s, engine.IfMatch(old.etag))
	if f, err := p.refusedComplete(ctx, "an older ETag", LimitMultipartIfMatch, err, key, w); f.verdict != Pass || err != nil {
		return f, err
	}
	if f, err := p.completeMissing(ctx, w.etag); f.verdict != "" || err != nil {
		return f, err
	}
	s, err = p.begin(ctx, key, "multipart-right", false)
	if err != nil {
		return p.noMultipart(LimitMultipartIfMatch, err)
	}
	switch _, err := p.complete(ctx, s, engine.IfMatch(w.etag)); judge(err) {
	case took:
		return found(Pass, "an older ETag and a missing key are refused, the right ETag is accepted"), nil
	case none, failed:
		return finding{}, err
	default:
		return limited(LimitMultipartIfMatch, "the right ETag: returned %s", words(err)), nil
	}
}

// completeMissing completes an upload with If-Match on a missing key. A finding without a verdict means
// that the store has rejected it.
func (p *probe) completeMissing(ctx context.Context, etag string) (finding, error) {
	var unprepared error
	err := p.confirm404(ctx, func() error {
		// A rejected completion may end its upload, so each try has its own.
		s, err := p.begin(ctx, p.key("missing"), "multipart-late", false)
		if err != nil {
			unprepared = err
			return err
		}
		_, err = p.sendCompletion(ctx, s, engine.IfMatch(etag))
		return err
	})
	if unprepared != nil {
		return p.noMultipart(LimitMultipartIfMatch, unprepared)
	}
	switch judge(err) {
	case took:
		return limited(LimitMultipartIfMatch, "If-Match on a missing key creates it"), nil
	case unsupported, rejected:
		return limited(LimitMultipartIfMatch, "a missing key: returned %s", words(err)), nil
	case none, failed:
		return finding{}, err
	}
	return finding{}, nil
}

// multipartParts completes an upload of three parts, first with a condition that fails
// and then with one that holds.
func (p *probe) multipartParts(ctx context.Context) (finding, error) {
	if p.opts.Quick {
		return found(Skipped, "sends 20 MiB: not tried in a quick run"), nil
	}
	key, w, err := p.create(ctx, "parts")
	if err != nil {
		return finding{}, err
	}
	s, err := p.begin(ctx, key, "parts-late", true)
	if err != nil {
		return p.noMultipart("", err)
	}
	_, err = p.complete(ctx, s, engine.IfAbsent())
	if f, err := p.refusedComplete(ctx, "If-None-Match:* over an object", LimitMultipartIfNoneMatch, err, key, w); err != nil || f.verdict != Pass {
		return f, err
	}
	if s, err = p.begin(ctx, key, "parts", true); err != nil {
		return p.noMultipart("", err)
	}
	switch _, err := p.complete(ctx, s, engine.IfMatch(w.etag)); judge(err) {
	case took:
		return found(Pass, "completed"), nil
	case none, failed:
		return finding{}, err
	default:
		return limited(LimitMultipartParts, "returned %s", words(err)), nil
	}
}

// copySource copies a part on condition of an ETag that its source does not have.
func (p *probe) copySource(ctx context.Context) (finding, error) {
	source, w, err := p.create(ctx, "part-source")
	if err != nil {
		return finding{}, err
	}
	up, err := p.Store.CreateUpload(ctx, p.key("part-copy"), engine.UploadRequest{})
	if err != nil {
		return p.noMultipart(LimitCopySource, step("begin a multipart upload", err))
	}
	_, err = p.Store.CopyPart(ctx, up, 1, engine.CopySource{Key: source, ETag: neverETag(w.etag)})
	err = p.unexpected404(err)
	switch a := judge(err); {
	case a == took:
		return limited(LimitCopySource, "ignored: 200; the source is observed after each part instead"), nil
	case a == refused:
		return found(Pass, "%s", words(err)), nil
	case denied(err):
		return found(Skipped, "not allowed to copy: %s", words(err)), nil
	case ctx.Err() != nil, errors.Is(err, errContradictory404), p.repeats(err):
		return finding{}, err
	case a == none, a == failed, errors.Is(err, errPersistent404): // assuming the limitation is safe, and lets the run reach a verdict
		return limited(LimitCopySource, "no usable response (%s); the source is observed after each part instead", words(err)), nil
	}
	return found(Warn, "returned %s: large objects can't be adopted or copied inside the store", words(err)), nil
}

func (p *probe) multipartMetadata(ctx context.Context) (finding, error) {
	key := p.key("multipart")
	s, err := p.begin(ctx, key, "multipart-metadata", false)
	if err != nil {
		return p.noMultipart(LimitMultipartMetadata, err)
	}
	if s.w.etag, err = p.complete(ctx, s, engine.IfAbsent()); err != nil {
		if a := judge(err); a == none || a == failed {
			return finding{}, err
		}
		return limited(LimitMultipartIfNoneMatch, "If-None-Match:* on a new key: returned %s", words(err)), nil
	}
	diff, err := p.compare(ctx, key, s.w)
	if diff != "" {
		return limited(LimitMultipartMetadata, "after Complete %s", diff), nil
	}
	return found(Pass, "as sent"), err
}

func (p *probe) multipartAfterRefusal(ctx context.Context) (finding, error) {
	key, w, err := p.create(ctx, "multipart")
	if err != nil {
		return finding{}, err
	}
	s, err := p.begin(ctx, key, "multipart-again", false)
	if err != nil {
		return p.noMultipart("", err)
	}
	switch _, err := p.complete(ctx, s, engine.IfAbsent()); judge(err) {
	case took:
		return found(Skipped, "If-None-Match:* is ignored: there was no refusal"), nil
	case none, failed:
		return finding{}, err
	}
	switch _, err := p.sendCompletion(ctx, s, engine.IfMatch(w.etag)); judge(err) {
	case took:
		return found(Pass, "completed after a refusal"), nil
	case none, failed:
		return finding{}, err
	default:
		return found(Info, "not usable any more: %s; the parts must be sent again", words(err)), nil
	}
}

// multipartAfterChange completes an upload over an object that was written after the
// upload began. AWS rejects that with 409, and never accepts it.
func (p *probe) multipartAfterChange(ctx context.Context) (finding, error) {
	key, w, err := p.create(ctx, "multipart")
	if err != nil {
		return finding{}, err
	}
	s, err := p.begin(ctx, key, "multipart-over", false)
	if err != nil {
		return p.noMultipart("", err)
	}
	between := p.content("multipart-between")
	if err := p.put(ctx, key, engine.IfMatch(w.etag), &between); err != nil {
		return finding{}, step("replace it with its own ETag", err)
	}
	switch _, err := p.complete(ctx, s, engine.IfMatch(between.etag)); judge(err) {
	case took:
		p.report.CompletesAfterChange = true
		return found(Pass, "completed"), nil
	case none, failed:
		return finding{}, err
	default:
		return found(Info, "refused: %s; parts uploaded by programs are staged", words(err)), nil
	}
}

func (p *probe) multipartTwice(ctx context.Context) (finding, error) {
	s, err := p.begin(ctx, p.key("multipart"), "multipart-twice", false)
	if err != nil {
		return p.noMultipart("", err)
	}
	var said [2]string
	for i := range said {
		_, err := p.sendCompletion(ctx, s, engine.IfAbsent())
		if judge(err) == none || inconclusive(err) {
			return finding{}, err
		}
		said[i] = words(err)
	}
	return found(Info, "the same Complete with If-None-Match:* twice: %s, then %s", said[0], said[1]), nil
}

// multipartPutRace completes an upload and sends a PUT concurrently, under the same
// condition, alternating between new keys and existing objects.
func (p *probe) multipartPutRace(ctx context.Context) (finding, error) {
	var bad finding
	won := 0
	counted := 0
	rounds, err := p.play(ctx, size(p, 20, 2), func(r int) (bool, error) {
		key := p.key("multipart-race")
		cond := engine.IfAbsent()
		if counted%2 == 1 {
			w := p.content("multipart-race-first")
			if err := p.put(ctx, key, cond, &w); err != nil {
				return false, step("create an object", err)
			}
			cond = engine.IfMatch(w.etag)
		}
		s, err := p.begin(ctx, key, fmt.Sprintf("multipart-race-%02d", r), false)
		if err != nil {
			return false, err
		}
		entries := race(ctx, 2, func(ctx context.Context, i int) (e entry) {
			if i == 0 {
				e.w = s.w
				e.w.etag, e.err = p.sendCompletion(ctx, s, cond)
				return e
			}
			e.w = p.content("put-race-%02d", r)
			e.err = p.put(ctx, key, cond, &e.w)
			return e
		})
		if entries[0].err == nil && entries[1].err == nil {
			bad = limited(LimitMultipartRace, "both won in round %d", r+1)
			return true, nil
		}
		if err := p.contested(entries); err != nil {
			return false, err
		}
		if i := slices.IndexFunc(entries, func(e entry) bool { return e.err == nil }); i >= 0 {
			diff, err := p.compare(ctx, key, entries[i].w)
			if diff != "" {
				bad = limited(LimitMultipartRace, "the winner got 200, but %s", diff)
			}
			if diff != "" || err != nil {
				return diff != "", err
			}
			won++
		}
		counted++
		return false, nil
	})
	switch {
	case bad.verdict != "":
		return bad, nil
	case err != nil:
		return p.noMultipart(LimitMultipartRace, err)
	case won == 0:
		return limited(LimitMultipartRace, "no winner in %d rounds", rounds), nil
	}
	return found(Pass, "one winner in %d rounds", won), nil
}
