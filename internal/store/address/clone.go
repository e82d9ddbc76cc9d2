package address

import "github.com/aws/aws-sdk-go-v2/service/s3"

// Clone returns a client that has base's options after change, and shares base's connections. Under a
// defaults mode such as in-region, [s3.New] alone would copy the HTTP client and so start a new pool.
func Clone(base *s3.Client, change func(*s3.Options)) *s3.Client {
	options := base.Options()
	return s3.New(options, func(o *s3.Options) { o.HTTPClient = options.HTTPClient }, change)
}
