package gateway

import (
	"net/http"
	"slices"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/miniolist"
)

// errEndedEarly has a status that SDKs retry, because an object that was written after the page also causes it.
var errEndedEarly = s3Error(http.StatusServiceUnavailable, "ServiceUnavailable",
	"the store ended this listing before its last key, as MinIO does while a node is down: list again when all nodes are up")

// checkEnd confirms the end of a listing, which the store has reported for the page p. keys are those of that
// page's entries.
func (g *Gateway) checkEnd(req *request, p page, keys []string, versions bool) error {
	minio, _ := g.tagsMarkers.get(req.bucket)
	if !minio || p.max == 0 || !(miniolist.Listing{Prefix: p.prefix, PageSize: p.max}).NeedsTag(p.after) {
		return nil
	}
	if req.backend.Guard == nil { // such a bucket has no Store
		return nil
	}
	o := engine.ListOptions{Prefix: p.prefix, Delimiter: p.delimiter, StartAfter: p.after, Versions: versions}
	slices.Sort(keys)
	omits, err := miniolist.Omits(req.Context(), req.backend.engine().Store().List, o, keys)
	if omits {
		return errEndedEarly
	}
	return err
}
