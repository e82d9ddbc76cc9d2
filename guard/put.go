package guard

import (
	"context"
	"io"
)

// Put writes body to key, if tok's number is higher than the one the object
// holds. Bytes and number change together or not at all.
//
// It returns nil when the object is this write, or was until a newer one replaced it. A
// refusal is a [*Refusal] with one of the reasons as its sentinel; unless it says
// MayHaveApplied, or is [ErrOutcomeUnknown], this call changed nothing. Other errors
// (ErrNoBucket, ErrDenied, a persistent ErrConflict, a context error before anything was sent)
// also mean that nothing changed.
//
// This assumes that no intermediary retries requests by itself. Behind a proxy that does, Put
// may report a refusal for a write that landed and was then replaced. The guarantee about the
// object still holds.
//
// A context that ends before the write is sent means that nothing changed;
// one that ends later gives ErrOutcomeUnknown. In an exclusive scope, or for an upload in parts, Put first waits up
// to three seconds for the answer. The request goes on without body: see [Guard.Release]. Running the same Put
// again with the same WriteID settles it. That compares the bytes, and downloads the object if it
// has no checksum to go by.
//
// Invalid arguments give [ErrInvalid]. This includes keys under .s3fence/, which are reserved
// for the guard ([IsOwn]).
//
// A body of at least twice [DefaultPartSize] is sent as a multipart upload, and so is one of 6
// MiB or more that replaces an object where the ETag of a single part could come back: the
// boundaries of the parts make it unique. The object is checked while the parts are sent, and
// once more before they are committed, so that an upload that is too late ends early. Put
// removes its parts before it returns, and tries that for a quarter of a second even after the
// context's deadline. In a shared scope, the parts of a completion that is still out are removed after
// its answer. Bodies are at most [MaxObject] bytes. The rules are in docs/internals/protocol.md.
func (g *Guard) Put(ctx context.Context, tok Token, key string, body Body, opts *PutOptions) (Result, error) {
	var o PutOptions
	if opts != nil {
		o = *opts
	}
	k := putSpec(o)
	k.comparesBytes = true
	return g.write(ctx, tok, key, k, body, o)
}

// PutStream is [Guard.Put] for a stream of unknown length. It reads r once, to its end, and
// only after it has observed the object. It holds at most Concurrency plus two parts of
// PartSize in memory. After every 900 parts (7 GiB at 8 MiB each), the part size doubles and
// the concurrency halves, down to one part being sent while one is read. From 56 GiB on,
// memory use grows with the stream, up to 5 GiB for a 5 TiB stream. A larger PartSize starts
// further along this progression. If r has a method Size() int64, as a [bytes.Reader] does, a
// small object can replace this one as soon as after a Put of that size, and the stream may take
// as long as that Put.
//
// R2 accepts only parts of one size, so there a stream must end within its first 900 parts.
//
// Any read error other than io.EOF ends the call, and nothing is written. If the store drops
// the parts, the stream can't be resent, and the error is ErrRejected. When the context ends,
// a read in progress is abandoned; the caller must unblock it.
func (g *Guard) PutStream(ctx context.Context, tok Token, key string, r io.Reader, opts *PutOptions) (Result, error) {
	var o PutOptions
	if opts != nil {
		o = *opts
	}
	k := putSpec(o)
	k.sender = &bodySender{stream: &stream{r: r}}
	return g.write(ctx, tok, key, k, Body{}, o)
}

// putSpec writes the caller's bytes.
func putSpec(o PutOptions) writeSpec {
	return writeSpec{op: OpPut, verb: "put", wants: proposal{createOnly: o.CreateOnly, adopts: o.Adopt}}
}
