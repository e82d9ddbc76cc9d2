package s3store_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

// Each id has the kind of its entry, its true place, and the second that is listed for it.
func TestOrderOfVersionsAndMarkers(t *testing.T) {
	for name, c := range map[string]struct{ listed, want string }{
		"one second":            {"V15 V25 M35 V45 M55", "V15 V25 M35 V45 M55"},
		"the marker is oldest":  {"V15 V25 M35", "V15 V25 M35"},
		"markers are newest":    {"M15 M25 V35", "M15 M25 V35"},
		"an upload began early": {"V19 V22 M35 V41", "V19 V22 M35 V41"},
		"markers listed last":   {"V19 V37 M28", "V19 M28 V37"},
		"markers listed first":  {"M37 V19 V28", "V19 V28 M37"},
		"the latest comes last": {"V25 M15", "M15 V25"},
	} {
		t.Run(name, func(t *testing.T) {
			r := serve(t, func(w http.ResponseWriter, _ *http.Request) {
				fmt.Fprint(w, "<ListVersionsResult><Name>bucket</Name><EncodingType>url</EncodingType>")
				for _, key := range []string{"a+b", "c"} {
					for id := range strings.FieldsSeq(c.listed) {
						fmt.Fprintf(w, "<%s><Key>%s</Key><VersionId>%s</VersionId><IsLatest>%t</IsLatest><LastModified>2026-12-02T10:00:0%c.000Z</LastModified></%[1]s>",
							map[byte]string{'V': "Version", 'M': "DeleteMarker"}[id[0]], key, id, id[1] == '1', id[2])
					}
				}
				fmt.Fprint(w, "</ListVersionsResult>")
			})
			for _, metadata := range []bool{false, true} {
				listed, err := names(t, client{url: r.URL}.aws(t), engine.ListOptions{Versions: true, Metadata: metadata})
				got := strings.NewReplacer("a b@", "", "c@", "").Replace(strings.Join(listed, " "))
				if err != nil || got != c.want+" "+c.want {
					t.Errorf("%q, %v; want %s for each key", listed, err, c.want)
				}
			}
		})
	}
}
