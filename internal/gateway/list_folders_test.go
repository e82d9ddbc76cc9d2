package gateway_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

// listingCounts are the listings that a store has served, and their keys.
type listingCounts struct{ requests, keys atomic.Int64 }

// countListings counts what the fixture's next owners list on MinIO.
func (w *gatewayFixture) countListings(t *testing.T) *listingCounts {
	counts := new(listingCounts)
	options := serverstest.S3Client(serverstest.SharedMinIO(t)).Options()
	next := options.HTTPClient
	options.HTTPClient = smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
		if !r.URL.Query().Has("list-type") {
			return next.Do(r)
		}
		counts.requests.Add(1)
		resp, err := next.Do(r)
		if err != nil {
			return nil, err
		}
		defer resp.Body.Close()
		page, err := io.ReadAll(resp.Body)
		counts.keys.Add(int64(bytes.Count(page, []byte("<Key>"))))
		resp.Body = io.NopCloser(bytes.NewReader(page))
		return resp, err
	})
	client := s3.New(options)
	w.store = front.Unseal(s3store.New(client, w.bucket, nil))
	w.forward = s3store.NewForwarder(client, w.bucket, nil)
	return counts
}

func (o *owner) folders(t *testing.T, prefix string) []string {
	t.Helper()
	page, err := o.ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: o.bucket, Prefix: &prefix, Delimiter: new("/")})
	must(t, err)
	return entries(page.Contents, page.CommonPrefixes)
}

func TestListingOfFoldersReadsFewKeysOfEach(t *testing.T) {
	const size, few = 25, 10
	w := minioFixture(t, serverstest.SharedMinIO(t), openLocal(t), true)
	for i := range size {
		w.plain(t, fmt.Sprintf("in/large/%02d", i), tombstoneSized+tombstoneSized+tombstoneSized)
		w.plain(t, fmt.Sprintf("in/small/%02d", i), tombstoneSized)
		for _, folder := range []string{"dead", "nearly"} {
			w.bury(t, fmt.Sprintf("old/%s/%02d", folder, i))
		}
	}
	w.plain(t, "old/nearly/last", "data")
	counts := w.countListings(t)
	o := w.exclusive(t, "out/").owner(t, onlyPrefix("out/"))

	counts.requests.Store(0)
	counts.keys.Store(0)
	if got := o.folders(t, "in/"); !slices.Equal(got, []string{"in/large/", "in/small/"}) {
		t.Errorf("in/ has %q", got)
	}
	if requests, keys := counts.requests.Load(), counts.keys.Load(); requests != 2+2 || keys != 2*few {
		t.Errorf("two folders took %d listings of %d keys", requests, keys)
	}

	counts.requests.Store(0)
	if got := o.folders(t, "old/"); !slices.Equal(got, []string{"old/nearly/"}) {
		t.Errorf("old/ has %q", got)
	}
	if requests := counts.requests.Load(); requests != 2+2*2 {
		t.Errorf("two folders of tombstones took %d listings", requests)
	}
}
