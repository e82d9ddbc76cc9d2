package sdkcall

import "net/http"

// WithoutAcceptEncoding calls sign while r has no Accept-Encoding. Some proxies, such as Cloudflare's, rewrite
// that header, which would invalidate a signature that covers it.
func WithoutAcceptEncoding(r *http.Request, sign func() error) error {
	const name = "Accept-Encoding"
	if values, ok := r.Header[name]; ok {
		delete(r.Header, name)
		defer func() { r.Header[name] = values }()
	}
	return sign()
}
