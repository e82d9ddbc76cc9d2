package storefault

import (
	"regexp"
	"strings"
)

// healable matches as much of a key as mc admin heal can find. mc sends other characters, such as a space, in
// an escaped form that MinIO takes literally, and then heals nothing.
var healable = regexp.MustCompile(`^[A-Za-z0-9/_.~=-]*`)

// HealTarget returns the arguments with which mc admin heal finds the [Split] object at url.
func HealTarget(url string) string {
	object := "ALIAS/" + strings.TrimPrefix(url, "s3://")
	if prefix := healable.FindString(object); prefix != object {
		return "-r " + prefix
	}
	return object
}
