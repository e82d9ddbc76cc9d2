package main

import (
	"bytes"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"

	"github.com/s3fence/s3fence/internal/base/rules"
)

// likeAWS is a transport to MinIO. For the host "aws", it changes the responses that would make s3fence send other
// requests than it sends to AWS. Continuation tokens stay MinIO's, because the next request signs them.
type likeAWS struct{ next http.RoundTripper }

// listedMetadata is MinIO's extension of a listing, which saves a HEAD for each object.
var listedMetadata = regexp.MustCompile(`(?s)<UserMetadata>.*?</UserMetadata>|<Internal>.*?</Internal>`)

// RoundTrip implements [http.RoundTripper].
func (l likeAWS) RoundTrip(r *http.Request) (*http.Response, error) {
	res, err := l.next.RoundTrip(r)
	if err != nil || r.Host != rules.AWSEndpoint {
		return res, err
	}
	res.Header.Set("Server", "AmazonS3")
	for name := range res.Header {
		if strings.HasPrefix(name, "X-Minio-") {
			res.Header.Del(name)
		}
	}
	switch query := r.URL.Query(); {
	case res.StatusCode != http.StatusOK:
	case query.Has("annotation"): // MinIO returns the object
		return withBody(res, func([]byte) []byte {
			return []byte("<ListObjectAnnotationsOutput><Annotations/></ListObjectAnnotationsOutput>")
		})
	case query.Has("metadata"):
		return withBody(res, func(listing []byte) []byte { return listedMetadata.ReplaceAll(listing, nil) })
	}
	return res, nil
}

func withBody(res *http.Response, change func([]byte) []byte) (*http.Response, error) {
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		return nil, err
	}
	body = change(body)
	res.Body = io.NopCloser(bytes.NewReader(body))
	res.ContentLength = int64(len(body))
	res.Header.Set("Content-Length", strconv.Itoa(len(body)))
	return res, nil
}
