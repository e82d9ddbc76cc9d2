package storefault

import (
	"regexp"
	"strings"
)

// healable matches as much of a key as mc admin heal can find. mc sends other characters, such as a space, in
// an escaped form that MinIO takes literally, and then heals nothing.
var healable = regexp.MustCompile(`^[A-Za-z0-9/_.~=-]*`)

// Split is the advice for the object at url, if MinIO's drives may hold different writes of it. A read uses
// the first drives that respond, but a condition is checked against all drives. So the store may serve the
// object, and yet return 404 or 412 for an If-Match with its ETag.
func Split(url string) string {
	object := "ALIAS/" + strings.TrimPrefix(url, "s3://")
	if prefix := healable.FindString(object); prefix != object {
		object = "-r " + prefix
	}
	return "MinIO does this if an interrupted write has split the object over its drives; heal it, with your alias for the store: mc admin heal " + object
}

// ForRefusal returns the advice, likeliest cause first, for a store that keeps rejecting a condition that
// holds on the object at url, which was read with etag. missing reports whether the store returns 404 for an If-Match.
func ForRefusal(url, etag string, missing bool) []string {
	switch {
	case missing:
		return []string{Split(url), "if healing does not help: " + Refuses}
	case strings.HasPrefix(strings.TrimPrefix(etag, `"`), "W/"):
		return []string{ChangesETags}
	}
	return []string{Refuses, "with one pool, " + Split(url)}
}
