package probe

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
)

// setting interprets the error from reading a setting. absent is the text for a setting
// that does not exist. A denied read is not a failure of the store.
func (p *probe) setting(err error, absent string) (finding, error) {
	status, code := statusOf(err)
	switch {
	case status == 404 && code != "NoSuchBucket":
		return found(Info, "%s", absent), nil
	case code == "InvalidBucketName" || code == "InvalidURI", inconclusive(err):
		return finding{}, err
	case status == 403 || status == 401:
		return found(Skipped, "not allowed to read it: %s", words(err)), nil
	case status >= 400 && code != "NoSuchBucket":
		return found(Skipped, "the store does not say: %s", words(err)), nil
	}
	return finding{}, err
}

func (p *probe) bucketVersioning(ctx context.Context) (finding, error) {
	out, err := call(ctx, p, reads, p.S3.GetBucketVersioning, &s3.GetBucketVersioningInput{Bucket: &p.Bucket})
	if err != nil {
		// S3 never returns 404 for this setting, so that does not show that versioning is off.
		f, err := p.setting(err, "the store has no such setting")
		if err != nil {
			return f, err
		}
		return p.versionsByAnswer(ctx, f)
	}
	p.versioning = string(out.Status)
	switch p.versioning {
	case "":
		return found(Info, "off"), nil
	case "Enabled":
		return found(Info, "on"), nil
	}
	return found(Info, "%s", strings.ToLower(p.versioning)), nil
}

// unknown means that the versioning state can't be determined.
const unknown = "unknown"

// versionsByAnswer infers versioning from the response to a write. f says why the
// setting can't be read.
func (p *probe) versionsByAnswer(ctx context.Context, f finding) (finding, error) {
	p.versioning = unknown
	w, err := p.tryFirst(ctx)
	switch {
	case err != nil:
		return finding{}, err
	case w.id == "null":
		p.versioning = "Suspended"
	case w.id != "":
		p.versioning = "Enabled"
	default:
		f.got = "not known, and a write returned no version; " + f.got
		return f, nil
	}
	return found(Info, "%s, inferred from the version that a write returned; %s", strings.ToLower(p.versioning), f.got), nil
}

// keepsVersions reports whether a delete by name leaves a marker.
func (p *probe) keepsVersions() bool {
	return p.versioning == "Enabled" || p.versioning == "Suspended"
}

// A firstWrite is a single version, written before all others.
type firstWrite struct {
	id string
	// kept is why it could not be removed.
	kept error
}

// tryFirst writes one object, at most once per run, and removes its version. It is used
// when a setting can't be read.
func (p *probe) tryFirst(ctx context.Context) (firstWrite, error) {
	if p.first != nil {
		return *p.first, nil
	}
	first, err := p.writeFirst(ctx)
	if err == nil {
		p.first = &first
	}
	return first, err
}

func (p *probe) writeFirst(ctx context.Context) (firstWrite, error) {
	key := p.key("first")
	w := p.content("first")
	res, err := p.Store.Put(ctx, key, w.request(engine.IfAbsent()))
	switch a := judge(err); {
	case a == none, inconclusive(err):
		return firstWrite{}, err
	case a != took, res.VersionID == "": // other checks report what is wrong
		return firstWrite{}, nil
	}
	first := firstWrite{id: res.VersionID}
	_, err = p.S3.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &p.Bucket, Key: &key, VersionId: &res.VersionID}, once)
	switch a := judge(err); {
	case denied(err), a == rejected, a == conflict, a == unsupported:
		first.kept = fmt.Errorf("a version of %s: %s", p.Store.URL(key), words(err))
		return first, nil
	case a == refused: // it is gone
		return first, nil
	}
	return first, err
}

func (p *probe) bucketObjectLock(ctx context.Context) (finding, error) {
	out, err := call(ctx, p, reads, p.S3.GetObjectLockConfiguration, &s3.GetObjectLockConfigurationInput{Bucket: &p.Bucket})
	if err != nil {
		f, err := p.setting(err, "off")
		if f.verdict != Skipped || err != nil {
			return f, err
		}
		// Retention applies to versions: a version that can be removed has no retention.
		w, err := p.tryFirst(ctx)
		if err == nil && w.kept != nil {
			if p.stays = p.opts.Leave; !p.stays {
				err = fmt.Errorf("%w: its Object Lock can't be read (%s), and the first object written can't be removed (%w)", ErrRetention, f.got, w.kept)
			}
		}
		return f, err
	}
	c := out.ObjectLockConfiguration
	switch {
	case c == nil || c.ObjectLockEnabled != types.ObjectLockEnabledEnabled:
		return found(Info, "off"), nil
	case c.Rule == nil || c.Rule.DefaultRetention == nil || c.Rule.DefaultRetention.Mode == "":
		return found(Info, "on, with no default retention"), nil
	}
	return p.underRetention(ctx, *c.Rule.DefaultRetention, out.ResultMetadata)
}

// bucketLifecycle looks for rules that expire what is, or will be, guarded.
func (p *probe) bucketLifecycle(ctx context.Context) (finding, error) {
	out, err := call(ctx, p, reads, p.S3.GetBucketLifecycleConfiguration, &s3.GetBucketLifecycleConfigurationInput{Bucket: &p.Bucket})
	if err != nil {
		return p.setting(err, "no rules")
	}
	var bad []string
	for _, r := range out.Rules {
		if r.Status != types.ExpirationStatusEnabled || !expires(r) {
			continue
		}
		prefix, tags := ruleFilter(r)
		for _, ours := range []string{p.Guarded, engine.RootKey(p.opts.Prefix, "")} {
			if scopename.Overlap(ours, prefix) {
				bad = append(bad, fmt.Sprintf("rule %q expires objects under %q%s", aws.ToString(r.ID), prefix, tags))
				break
			}
		}
	}
	if len(bad) > 0 {
		return found(Warn, "%s: an expired object loses its high-water mark", strings.Join(bad, "; ")), nil
	}
	return found(Info, "%d rules, none expires guarded objects", len(out.Rules)), nil
}

func expires(r types.LifecycleRule) bool {
	e := r.Expiration
	return e != nil && ((e.Days != nil && *e.Days > 0) || e.Date != nil)
}

// ruleFilter returns the prefix of a rule, and its other conditions in words.
func ruleFilter(r types.LifecycleRule) (prefix, rest string) {
	f := r.Filter
	if f == nil {
		return aws.ToString(r.Prefix), "" //nolint:staticcheck // deprecated, and still in use in old rules
	}
	and := types.LifecycleRuleAndOperator{Prefix: f.Prefix, ObjectSizeGreaterThan: f.ObjectSizeGreaterThan, ObjectSizeLessThan: f.ObjectSizeLessThan}
	if f.And != nil {
		and = *f.And
	}
	if f.Tag != nil {
		and.Tags = append(and.Tags, *f.Tag)
	}
	for _, t := range and.Tags {
		rest += fmt.Sprintf(" with the tag %s=%s", aws.ToString(t.Key), aws.ToString(t.Value))
	}
	if n := and.ObjectSizeGreaterThan; n != nil {
		rest += fmt.Sprintf(" of more than %d bytes", *n)
	}
	if n := and.ObjectSizeLessThan; n != nil {
		rest += fmt.Sprintf(" of less than %d bytes", *n)
	}
	return aws.ToString(and.Prefix), rest
}

func (p *probe) bucketReplication(ctx context.Context) (finding, error) {
	out, err := call(ctx, p, reads, p.S3.GetBucketReplication, &s3.GetBucketReplicationInput{Bucket: &p.Bucket})
	if err != nil {
		return p.setting(err, "none")
	}
	n := 0
	if c := out.ReplicationConfiguration; c != nil {
		for _, r := range c.Rules {
			if r.Status == types.ReplicationRuleStatusEnabled {
				n++
			}
		}
	}
	if n > 0 {
		return found(Warn, "%d rules are on: write on one side only, the other lags behind", n), nil
	}
	return found(Info, "none"), nil
}

func (p *probe) bucketEncryption(ctx context.Context) (finding, error) {
	out, err := call(ctx, p, reads, p.S3.GetBucketEncryption, &s3.GetBucketEncryptionInput{Bucket: &p.Bucket})
	if err != nil {
		return p.setting(err, "none by default")
	}
	if c := out.ServerSideEncryptionConfiguration; c != nil {
		for _, r := range c.Rules {
			if d := r.ApplyServerSideEncryptionByDefault; d != nil {
				return found(Info, "%s by default", d.SSEAlgorithm), nil
			}
		}
	}
	return found(Info, "none by default"), nil
}

func (p *probe) deleteMarker(ctx context.Context) (finding, error) {
	switch p.versioning {
	case "Enabled":
		return p.overMarker(ctx)
	case "Suspended":
		return found(Skipped, "versioning is suspended"), nil
	case unknown:
		return found(Skipped, "not known whether the bucket keeps versions"), nil
	}
	return found(Skipped, "the bucket keeps no versions"), nil
}

func (p *probe) suspendedVersioning(ctx context.Context) (finding, error) {
	switch p.versioning {
	case "Suspended":
		return p.overMarker(ctx)
	case unknown:
		return found(Skipped, "not known whether versioning is suspended"), nil
	}
	return found(Skipped, "versioning is not suspended"), nil
}

// overMarker deletes an object twice, bypassing s3fence, and checks what can be read and
// written afterwards.
func (p *probe) overMarker(ctx context.Context) (finding, error) {
	key, w, err := p.create(ctx, "marker")
	if err != nil {
		return finding{}, err
	}
	var lost, create string
	for i := range 2 {
		_, err := p.S3.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &p.Bucket, Key: &key}, once)
		switch {
		case denied(err):
			return found(Skipped, "not allowed to delete: %s", words(err)), nil
		case judge(err) == rejected, judge(err) == conflict:
			if err := step("delete an object", err); p.repeats(err) {
				return finding{}, err
			}
			return found(Skipped, "the store does not delete: %s", words(err)), nil
		case err != nil:
			return finding{}, step("delete an object", err)
		}
		obj, err := p.Store.Head(ctx, key, engine.HeadOptions{})
		switch {
		case err == nil:
			return found(Fail, "HEAD still shows a deleted object"), nil
		case !errors.Is(err, engine.ErrNotFound):
			return finding{}, err
		case !obj.DeleteMarker:
			lost = "HEAD does not distinguish a delete marker from a missing object"
			p.mayRepeat = false
		}
		// If versioning is suspended, the marker replaces the null version, so no fenced
		// version remains visible.
		if p.versioning == "Enabled" {
			under, err := p.underMarker(ctx, key, w)
			if err != nil {
				return finding{}, err
			}
			if under != "" {
				lost = under
				p.mayRepeat = false
			}
		}
		late := p.content("marker-late")
		f, err := wantRefused(p.confirm404(ctx, func() error { return p.put(ctx, key, engine.IfMatch(w.etag), &late) }))
		if f.verdict != Pass {
			f.got = "If-Match over a delete marker: " + f.got
			return f, err
		}
		next := p.content("marker-%d", i)
		switch err := p.put(ctx, key, engine.IfAbsent(), &next); judge(err) {
		case took:
			w = next
		case none, failed:
			return finding{}, err
		default:
			create = "If-None-Match:* over a delete marker returns " + words(err)
			return limited(LimitCreateOverMarker, "%s", create), nil
		}
		diff, err := p.compare(ctx, key, w)
		if err != nil {
			return finding{}, err
		}
		if diff != "" {
			return found(Fail, "created over a delete marker, but %s", diff), nil
		}
	}
	if lost != "" {
		return limited(LimitFenceLost, "%s", lost), nil
	}
	return found(Pass, "the marker is seen, If-Match refused, If-None-Match:* accepted, twice"), nil
}

// underMarker looks for w's record in the versions under the marker.
func (p *probe) underMarker(ctx context.Context, key string, w written) (string, error) {
	marker := false
	for v, err := range engine.Versions(ctx, p.Store, key) {
		if err != nil {
			err = step("list versions", err)
			if a := judge(err); (a == none && !errors.Is(err, engine.ErrDenied)) || a == failed || p.repeats(err) {
				return "", err
			}
			return "versions can't be listed: " + words(err), nil
		}
		if v.DeleteMarker {
			marker = true
			continue
		}
		obj, err := p.Store.Head(ctx, key, engine.HeadOptions{VersionID: v.ID})
		if err != nil {
			if a := judge(err); (a == none && !errors.Is(err, engine.ErrDenied)) || a == failed {
				return "", err
			}
			return "the version under the marker can't be read: " + words(err), nil
		}
		switch {
		case !marker:
			return "the list of versions does not begin with the marker", nil
		case obj.Metadata[tagKey] != w.meta[tagKey]:
			return "the newest version under the marker is not the newest write", nil
		}
		return "", nil
	}
	return "the versions are not listed", nil
}
