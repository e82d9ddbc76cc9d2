package localstack

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
)

func TestAttributesThatS3Rejects(t *testing.T) {
	s := front.Unseal(open(t, t.TempDir(), nil).Store("bucket"))
	eleven := map[string]string{}
	for i := range 11 {
		eleven[fmt.Sprint(i)] = ""
	}
	for i, c := range []struct {
		headers engine.Headers
		tags    map[string]string
		want    error
	}{
		{engine.Headers{StorageClass: "GLACIER_IR", ACL: "private"}, map[string]string{"é 1": "+-=._:/@", "empty": ""}, nil},
		{engine.Headers{StorageClass: "standard_ia"}, nil, engine.ErrRejected},
		{engine.Headers{StorageClass: "EXPRESS_ONEZONE"}, nil, engine.ErrRejected},
		{engine.Headers{ACL: "public"}, nil, engine.ErrRejected},
		{engine.Headers{}, map[string]string{"a": "b,c"}, engine.ErrRejected},
		{engine.Headers{}, map[string]string{"a&b": ""}, engine.ErrRejected},
		{engine.Headers{}, map[string]string{"aws:a": ""}, engine.ErrRejected},
		{engine.Headers{}, map[string]string{"": "a"}, engine.ErrRejected},
		{engine.Headers{}, map[string]string{"a": strings.Repeat("x", 257)}, engine.ErrRejected},
		{engine.Headers{}, eleven, engine.ErrRejected},
	} {
		key := fmt.Sprint(i)
		_, put := s.Put(t.Context(), key, engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes(nil), Headers: c.headers, Tags: c.tags})
		_, upload := s.CreateUpload(t.Context(), key, engine.UploadRequest{Headers: c.headers, Tags: c.tags})
		if !errors.Is(put, c.want) || !errors.Is(upload, c.want) {
			t.Errorf("%+v, %q: the put got %v and the upload %v, want %v", c.headers, c.tags, put, upload, c.want)
		}
	}
}
