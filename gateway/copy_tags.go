package gateway

import (
	"net/http"
	"net/url"
	"strconv"

	"github.com/s3fence/s3fence/internal/store/address"
)

// checkUntagged refuses to copy a source whose tags may not be read, if the store says that it has some.
func (g *Gateway) checkUntagged(req *request, src *source) error {
	if address.OnAWS(req.Context(), src.bucket.Guard.Store()) { // it hides their number too
		g.warnings.tags.Do(func() {
			g.log.WarnContext(req.Context(), "this role can't see whether the source of a copy has tags; to copy tags, grant s3:GetObjectTagging")
		})
		return nil
	}
	r, err := http.NewRequestWithContext(req.Context(), http.MethodHead, "/", nil)
	if err != nil {
		return err
	}
	r.URL.Path += src.key
	if src.version != "" {
		r.URL.RawQuery = url.Values{"versionId": {src.version}}.Encode()
	}
	resp, err := src.bucket.send(r)
	if err != nil {
		return err
	}
	_ = resp.Body.Close()
	switch count, _ := strconv.Atoi(resp.Header.Get("X-Amz-Tagging-Count")); {
	case resp.StatusCode != http.StatusOK: // the source has just been read
		return declined(http.StatusServiceUnavailable, "ServiceUnavailable", "the store gave status %d when it was asked whether the source has tags", resp.StatusCode)
	case count > 0:
		return forbidden("the copy would lose the tags of s3://%s/%s, which this role may not read: "+
			"grant s3:GetObjectTagging, or set the copy's tags with the tagging directive REPLACE", src.name, src.key)
	}
	return nil
}
