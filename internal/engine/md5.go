package engine

import (
	"crypto/md5"
	"encoding/base64"
)

// MD5Key is the metadata in which rclone keeps the MD5 of an object, in base64, if its ETag is not that
// MD5. Without it, rclone --checksum compares only sizes. The Guard adds it to an object that it writes in
// parts, if it knows the MD5: from [PutOptions.KnownMD5], or from the source of a copy or an adoption.
//
// Programs may reuse an object's metadata for new content, and rclone trusts this entry even if the
// ETag contradicts it. So a Guard corrects the entry whenever it sends the content itself, and stages
// a stream in order to do so. With [Parts], and in a large copy of a source whose ETag is not an MD5,
// the Guard checks only an entry that equals that of the replaced object. It stages such parts, and removes the
// entry if the sizes differ. Otherwise it downloads the new content to compute the MD5.
const MD5Key = "md5chksum"

// isEncodedMD5 reports whether text is an MD5 in base64. rclone ignores any other value of MD5Key.
func isEncodedMD5(text string) bool {
	sum, err := base64.StdEncoding.DecodeString(text)
	return err == nil && len(sum) == md5.Size
}

// inheritsMD5 reports whether the metadata has an unverified MD5 that may have been carried over from replaced.
func (o PutOptions) inheritsMD5(replaced Object) bool {
	return o.doubtsMD5() && o.Metadata[MD5Key] == replaced.Metadata[MD5Key]
}

// doubtsMD5 reports whether the metadata has an MD5 that may be that of different content.
func (o PutOptions) doubtsMD5() bool {
	return !isEncodedMD5(o.KnownMD5) && isEncodedMD5(o.Metadata[MD5Key])
}
