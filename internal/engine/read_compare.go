package engine

import (
	"context"
	"errors"
	"strings"
)

// Compare reports whether the object at key has content identical to body, without downloading it. It
// uses the stored checksum, or the ETag if that is the MD5 of the bytes. known is false if neither is
// conclusive: the checksum may be a composite of the parts, or the caller may lack permission to read
// it. An object encrypted with a KMS key requires an extra permission.
//
// The Info and the errors are as for [Guard.Stat]. A tombstone is returned as a tombstone.
func (g *Guard) Compare(ctx context.Context, key string, body Body) (info Info, same, known bool, err error) {
	c := &call{g: g}
	info = Info{Key: key, URL: g.store.URL(key)}
	if err = CheckKey(key); err == nil {
		info.Object, err = c.head(ctx, key, HeadOptions{Checksum: true})
		if errors.Is(err, ErrDenied) {
			info.Object, err = c.head(ctx, key, HeadOptions{})
		}
	}
	if err == nil {
		err = info.fill()
	}
	info.Requests = c.requests
	if err == nil && info.Size >= 0 && info.Size != body.Size() {
		return info, false, true, nil
	}
	if err == nil {
		same, known, err = info.Checksum.matches(ctx, body)
	}
	if err == nil && !known && isMD5(ctx, strings.Trim(info.ETag, `"`), body) {
		same = true
		known = true
	}
	if err != nil {
		return info, false, false, naming("compare", info.URL, err)
	}
	return info, same, known, nil
}
