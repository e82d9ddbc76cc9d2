package localstack

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/guard"
)

func TestAttributesThatS3Rejects(t *testing.T) {
	s := open(t, t.TempDir(), nil).Store("bucket")
	eleven := map[string]string{}
	for i := range 11 {
		eleven[fmt.Sprint(i)] = ""
	}
	for i, c := range []struct {
		headers guard.Headers
		tags    map[string]string
		want    error
	}{
		{guard.Headers{StorageClass: "GLACIER_IR", ACL: "private"}, map[string]string{"é 1": "+-=._:/@", "empty": ""}, nil},
		{guard.Headers{StorageClass: "standard_ia"}, nil, guard.ErrRejected},
		{guard.Headers{StorageClass: "EXPRESS_ONEZONE"}, nil, guard.ErrRejected},
		{guard.Headers{ACL: "public"}, nil, guard.ErrRejected},
		{guard.Headers{}, map[string]string{"a": "b,c"}, guard.ErrRejected},
		{guard.Headers{}, map[string]string{"a&b": ""}, guard.ErrRejected},
		{guard.Headers{}, map[string]string{"aws:a": ""}, guard.ErrRejected},
		{guard.Headers{}, map[string]string{"": "a"}, guard.ErrRejected},
		{guard.Headers{}, map[string]string{"a": strings.Repeat("x", 257)}, guard.ErrRejected},
		{guard.Headers{}, eleven, guard.ErrRejected},
	} {
		key := fmt.Sprint(i)
		_, put := s.Put(t.Context(), key, guard.PutRequest{Condition: guard.IfAbsent(), Body: guard.Bytes(nil), Headers: c.headers, Tags: c.tags})
		_, upload := s.CreateUpload(t.Context(), key, guard.UploadRequest{Headers: c.headers, Tags: c.tags})
		if !errors.Is(put, c.want) || !errors.Is(upload, c.want) {
			t.Errorf("%+v, %q: the put got %v and the upload %v, want %v", c.headers, c.tags, put, upload, c.want)
		}
	}
}
