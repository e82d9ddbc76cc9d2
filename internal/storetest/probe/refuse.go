package probe

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// wantRefused judges one write that must be rejected.
func wantRefused(err error) (finding, error) {
	switch judge(err) {
	case took:
		return found(Fail, "accepted: 200"), nil
	case refused, conflict:
		return found(Pass, "%s", words(err)), nil
	case unsupported, rejected:
		return found(Fail, "returned %s", words(err)), nil
	}
	return finding{}, err
}

func (p *probe) createExisting(ctx context.Context) (finding, error) {
	key, w, err := p.create(ctx, "existing")
	if err != nil {
		return finding{}, err
	}
	other := p.content("existing-late")
	err = p.put(ctx, key, engine.IfAbsent(), &other)
	f, perr := wantRefused(p.unexpected404(err))
	if f.verdict == Pass {
		perr = p.refusal(ctx, "If-None-Match:* over an object", key, w)
	}
	return f, perr
}

// wrongETag offers the ETag that the object had before, and one that it never had.
func (p *probe) wrongETag(ctx context.Context) (finding, error) {
	key, old, err := p.create(ctx, "wrong-etag")
	if err != nil {
		return finding{}, err
	}
	now := p.content("wrong-etag-second")
	if err := p.put(ctx, key, engine.IfMatch(old.etag), &now); err != nil {
		return finding{}, step("replace it with its own ETag", err)
	}
	var f finding
	for _, e := range []struct{ name, etag string }{
		{"the ETag it had before", old.etag}, {"an ETag it never had", neverETag(old.etag)},
	} {
		late := p.content("wrong-etag-late")
		err := p.put(ctx, key, engine.IfMatch(e.etag), &late)
		if f, err = wantRefused(p.unexpected404(err)); err != nil {
			return f, err
		}
		f.got = e.name + ": " + f.got
		if f.verdict != Pass {
			return f, nil
		}
		if err := p.refusal(ctx, "If-Match with "+e.name, key, now); err != nil {
			return f, err
		}
	}
	f.got = "an older ETag, and one it never had: refused"
	return f, nil
}

// neverETag is another ETag of the same form.
func neverETag(etag string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case ('0' <= r && r <= '8') || ('a' <= r && r <= 'e'):
			return r + 1
		case r == '9':
			return '0'
		case r == 'f':
			return 'a'
		}
		return r
	}, etag)
}

func (p *probe) ifMatchMissing(ctx context.Context) (finding, error) {
	key, w, err := p.create(ctx, "if-match")
	if err != nil {
		return finding{}, err
	}
	missing := p.key("missing")
	keys := []struct{ name, key string }{{"a key that never existed", missing}}
	note := ""
	// In a versioned bucket a delete leaves a marker, which the delete-marker check covers.
	if p.S3 != nil && !p.keepsVersions() {
		_, err := p.S3.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &p.Bucket, Key: &key}, once)
		switch {
		case denied(err):
			note = "; not tried on a deleted key, since deletes are not allowed"
		case err != nil:
			return finding{}, step("delete an object", err)
		default:
			keys = append(keys, struct{ name, key string }{"a key that was deleted", key})
		}
	}
	var f finding
	for _, k := range keys {
		late := p.content("missing-late")
		err := p.confirm404(ctx, func() error { return p.put(ctx, k.key, engine.IfMatch(w.etag), &late) })
		if f, err = wantRefused(err); err != nil {
			return f, err
		}
		f.got = k.name + ": " + f.got
		if f.verdict != Pass {
			return f, nil
		}
		if err := p.refusal(ctx, "If-Match with "+k.name, k.key, written{}); err != nil {
			return f, err
		}
	}
	f.got += note
	return f, nil
}

func (p *probe) refusedUnchanged(context.Context) (finding, error) {
	switch {
	case len(p.changed) > 0:
		return found(Fail, "%s", strings.Join(p.changed, "; ")), nil
	case p.refusals == 0:
		return found(Skipped, "nothing was refused"), nil
	}
	return found(Pass, "as before after %d refusals", p.refusals), nil
}

func (p *probe) checksumKept(ctx context.Context) (finding, error) {
	key, w, err := p.create(ctx, "checksum")
	if err != nil {
		return finding{}, err
	}
	obj, err := p.Store.Head(ctx, key, engine.HeadOptions{Checksum: true})
	if err != nil {
		return finding{}, step("observe the object", err)
	}
	h := obj.Checksum.NewHash()
	if h == nil || obj.Checksum.Value == "" {
		return found(Info, "none is kept"), nil
	}
	_, _ = h.Write(w.body) // writing to a hash never fails
	if sum := base64Sum(h); sum != obj.Checksum.Value {
		return found(Warn, "%s is %s, not %s", obj.Checksum.Algorithm, obj.Checksum.Value, sum), nil
	}
	return found(Info, "%s", obj.Checksum.Algorithm), nil
}

// checksumRefused sends the CRC of different bytes.
func (p *probe) checksumRefused(ctx context.Context) (finding, error) {
	key := p.key("crc")
	w := p.content("crc")
	wrong := "AAAAAA=="
	_, err := p.S3.PutObject(ctx, w.input(p.Bucket, key, func(in *s3.PutObjectInput) {
		in.ChecksumCRC32C = &wrong
		in.IfNoneMatch = aws.String("*") // a policy may deny unconditional writes
	}), plain)
	switch judge(err) {
	case took:
		return found(Warn, "a wrong CRC-32C is accepted: corruption in transit goes undetected"), nil
	case none, failed:
		return finding{}, err
	case unsupported:
		return found(Warn, "returned %s", words(err)), nil
	}
	if _, headErr := p.Store.Head(ctx, key, engine.HeadOptions{}); !errors.Is(headErr, engine.ErrNotFound) {
		if headErr != nil {
			return finding{}, headErr
		}
		return found(Warn, "a wrong CRC-32C returns %s, but the object exists", words(err)), nil
	}
	return found(Pass, "%s", words(err)), nil
}

func (p *probe) conditionalDelete(ctx context.Context) (finding, error) {
	key, w, err := p.create(ctx, "delete")
	if err != nil {
		return finding{}, err
	}
	wrong := neverETag(w.etag)
	_, err = p.S3.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &p.Bucket, Key: &key, IfMatch: &wrong}, once)
	err = p.unexpected404(err)
	switch {
	case errors.Is(err, errPersistent404):
		return found(Info, "a wrong If-Match returns %s", words(err)), nil
	case denied(err):
		return found(Skipped, "not allowed to delete: %s", words(err)), nil
	case judge(err) == none, inconclusive(err):
		return finding{}, err
	}
	_, herr := p.Store.Head(ctx, key, engine.HeadOptions{})
	switch {
	case errors.Is(herr, engine.ErrNotFound):
		return found(Info, "ignored: a wrong If-Match deletes (%s)", words(err)), nil
	case herr != nil:
		return finding{}, herr
	case err == nil:
		return found(Info, "a wrong If-Match returns 200 and does nothing"), nil
	}
	if _, err := p.S3.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &p.Bucket, Key: &key, IfMatch: &w.etag}, once); err != nil {
		if a := judge(err); a == none || a == failed {
			return finding{}, err
		}
		return found(Info, "even the right If-Match gets %s", words(err)), nil
	}
	both, rounds, err := p.deleteRace(ctx)
	if both > 0 {
		return found(Info, "a wrong If-Match is refused; but a PUT and a DELETE with the same ETag both won in %d of %d rounds", both, rounds), nil
	}
	if err != nil {
		return finding{}, err
	}
	p.report.ConditionalDelete = true
	return found(Info, "honoured: a wrong If-Match is refused; one winner against a PUT in %d rounds", rounds), nil
}

func (p *probe) deleteRace(ctx context.Context) (both, rounds int, err error) {
	rounds, err = p.play(ctx, size(p, 20, 3), func(int) (bool, error) {
		key, w, err := p.create(ctx, "delete")
		if err != nil {
			return false, err
		}
		entries := race(ctx, 2, func(ctx context.Context, i int) entry {
			if i == 0 {
				late := p.content("delete-late")
				return entry{err: p.put(ctx, key, engine.IfMatch(w.etag), &late)}
			}
			_, err := p.S3.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &p.Bucket, Key: &key, IfMatch: &w.etag}, once)
			return entry{err: err}
		})
		if entries[0].err == nil && entries[1].err == nil {
			both++
			return false, nil
		}
		for _, e := range entries {
			if errors.Is(e.err, errContradictory404) { // the delete has won, which the record of live keys may not show yet
				return false, nil
			}
		}
		return false, p.contested(entries)
	})
	return both, rounds, err
}

func (p *probe) conditionalCopy(ctx context.Context) (finding, error) {
	src, _, err := p.create(ctx, "copy-source")
	if err != nil {
		return finding{}, err
	}
	dst, w, err := p.create(ctx, "copy")
	if err != nil {
		return finding{}, err
	}
	var got []string
	for _, c := range []struct {
		name string
		set  func(*s3.CopyObjectInput)
	}{
		{"If-None-Match", func(in *s3.CopyObjectInput) { in.IfNoneMatch = aws.String("*") }},
		{"If-Match", func(in *s3.CopyObjectInput) { in.IfMatch = aws.String(neverETag(w.etag)) }},
	} {
		in := &s3.CopyObjectInput{Bucket: &p.Bucket, Key: &dst, CopySource: aws.String(s3text.CopySource(p.Bucket, src, ""))}
		c.set(in)
		_, err := p.S3.CopyObject(ctx, in, once)
		switch {
		case denied(err):
			return found(Skipped, "not allowed to copy: %s", words(err)), nil
		case judge(err) == none, inconclusive(err):
			return finding{}, err
		}
		word := "honoured"
		if err == nil {
			word = "ignored"
		} else if judge(err) != refused {
			word = "returned " + words(err)
		}
		got = append(got, fmt.Sprintf("%s %s", c.name, word))
	}
	return found(Info, "on the destination: %s", strings.Join(got, ", ")), nil
}
