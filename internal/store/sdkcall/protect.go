// Package sdkcall makes s3fence's requests work with the middleware of a program's own S3 client.
package sdkcall

import (
	"context"
	"maps"
	"net/http"
	"reflect"
	"strings"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/rules"
)

// A Protector protects the writes of one client. Its zero value is ready for use.
type Protector struct {
	// Payer is the RequestPayer of the HEADs that the Protector sends.
	Payer types.RequestPayer

	histories [changeKinds]history
	// busy is set once a renaming has waited in vain during a write.
	busy atomic.Bool
}

// Protect returns the protection of the call with the input in. It restores s3fence's metadata and the
// condition, if middleware or a wrapper of the client removes them. It also restores a changed metadata value,
// unless the client can read only the changed one. Their other changes are kept.
//
// A wrapper may use the option for calls of its own too, such as a write to a second bucket. So a call of
// another operation, or for another object, has the condition that the wrapper gave it. The object is the same
// if the wrapper's reads rename it in the same way.
func (pr *Protector) Protect(ctx context.Context, in any, client s3.HeadObjectAPIClient) *Write {
	ours := read(in)
	renaming := &renaming{client: client, ours: ours.object, payer: pr.Payer, busy: &pr.busy}
	if ours.hasCondition() && pr.busy.Load() {
		renaming.findBeforeWrite(ctx)
	}
	var called atomic.Bool // for our object, under its own name
	return &Write{protector: pr, client: client, verdict: pr.verdictIn(ctx), choose: func(ctx context.Context, input any) protected {
		p := read(input)
		if reflect.TypeOf(input) != reflect.TypeOf(in) {
			return p
		}
		if p.object == ours.object {
			called.Store(true)
			return ours
		}
		dropped := ours.hasCondition() && !p.hasCondition()
		if dropped && !called.Load() && renaming.leadsTo(ctx, p.object) {
			return ours
		}
		p.metadata = ours.metadata
		p.isExtra = dropped
		return p
	}}
}

// ProtectAny is [Protector.Protect] for any call. It sees the input only once the SDK has it, so it does not
// undo what a wrapper has changed.
func (pr *Protector) ProtectAny(ctx context.Context) *Write {
	return &Write{protector: pr, verdict: pr.verdictIn(ctx), choose: func(_ context.Context, input any) protected { return read(input) }}
}

const metadataHeader = "X-Amz-Meta-"

// protected holds the headers on which the safety of one write depends.
type protected struct {
	object
	metadata                            map[string]string
	ifMatch, ifNoneMatch, sourceIfMatch string

	// isExtra is set for a wrapper's own write, such as a backup.
	isExtra bool
	// encoded are the request's headers, if the client needs the changed metadata in them.
	encoded http.Header
}

func read(input any) (p protected) {
	switch in := input.(type) {
	case *s3.PutObjectInput:
		p.bucket, p.key = aws.ToString(in.Bucket), aws.ToString(in.Key)
		p.readMetadata(in.Metadata)
		p.ifMatch = aws.ToString(in.IfMatch)
		p.ifNoneMatch = aws.ToString(in.IfNoneMatch)
	case *s3.CreateMultipartUploadInput:
		p.bucket, p.key = aws.ToString(in.Bucket), aws.ToString(in.Key)
		p.readMetadata(in.Metadata)
	case *s3.UploadPartCopyInput:
		p.bucket, p.key = aws.ToString(in.Bucket), aws.ToString(in.Key)
		p.sourceIfMatch = aws.ToString(in.CopySourceIfMatch)
	case *s3.CompleteMultipartUploadInput:
		p.bucket, p.key = aws.ToString(in.Bucket), aws.ToString(in.Key)
		p.ifMatch = aws.ToString(in.IfMatch)
		p.ifNoneMatch = aws.ToString(in.IfNoneMatch)
	case *s3.DeleteObjectInput:
		p.bucket, p.key = aws.ToString(in.Bucket), aws.ToString(in.Key)
		p.ifMatch = aws.ToString(in.IfMatch)
	}
	return p
}

func (p *protected) hasCondition() bool {
	return p.ifMatch != "" || p.ifNoneMatch != "" || p.sourceIfMatch != ""
}

func (p *protected) readMetadata(metadata map[string]string) {
	p.metadata = make(map[string]string)
	for name, value := range metadata {
		if strings.HasPrefix(name, rules.MetadataPrefix) || guard.IsOwn(p.key) {
			p.metadata[name] = value
		}
	}
}

func (p *protected) restore(h http.Header) {
	for name, value := range p.metadata {
		name = metadataHeader + name
		if now := h.Get(name); now != "" && now == p.encoded.Get(name) {
			continue
		}
		maps.DeleteFunc(h, func(other string, _ []string) bool { return strings.EqualFold(other, name) })
		h.Set(name, value)
	}
	restoreCondition(h, "If-Match", p.ifMatch)
	restoreCondition(h, "If-None-Match", p.ifNoneMatch)
	restoreCondition(h, "X-Amz-Copy-Source-If-Match", p.sourceIfMatch)
}

// hasNewChange reports whether h has a changed metadata value that this write has not accepted yet.
func (p *protected) hasNewChange(h http.Header) bool {
	for name, value := range p.metadata {
		name = metadataHeader + name
		if now := h.Get(name); now != "" && now != value && now != p.encoded.Get(name) {
			return true
		}
	}
	return false
}

// restoreCondition sets a condition unless the header names an ETag, which middleware may have rewritten into
// the form that its store accepts.
func restoreCondition(h http.Header, name, value string) {
	if now := h.Get(name); value != "" && (now == "" || now == "*") {
		h.Set(name, value)
	}
}
