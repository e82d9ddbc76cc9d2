package gateway_test

import (
	"fmt"
	"net/http"
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
)

// A role may list more than it may read, and the store rejects a plain HEAD of an object with SSE-C.
func TestListingShowsUnreadableObjects(t *testing.T) {
	versions := answering(t, func(w http.ResponseWriter, r *http.Request) {
		if !r.URL.Query().Has("versions") {
			w.WriteHeader(http.StatusNotImplemented)
			return
		}
		fmt.Fprintf(w, "<ListVersionsResult><Version><Key>secret</Key><Size>%d</Size></Version></ListVersionsResult>", len(tombstoneSized))
	})
	for _, cause := range []error{engine.ErrDenied, engine.ErrRejected} {
		w := localFixture(t).exclusive(t, "out/")
		w.bury(t, "gone")
		w.plain(t, "secret", tombstoneSized)
		w.plain(t, "secrets/k", tombstoneSized)
		w.store = unreadableStore{Store: &bareListing{Store: w.store}, prefix: "secret", err: cause}
		o := w.owner(t, versions)
		if got := o.folders(t, ""); !slices.Equal(got, []string{"secret", "secrets/"}) {
			t.Errorf("%v: it lists %q", cause, got)
		}
		out, err := o.ListObjectVersions(t.Context(), &s3.ListObjectVersionsInput{Bucket: o.bucket})
		if err != nil || len(out.Versions) != 1 {
			t.Errorf("%v: the versions are %+v, %v", cause, out, err)
		}
	}
}
