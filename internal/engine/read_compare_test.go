package engine_test

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// A described is a store that gives the same answer for every object.
type described struct {
	mems3.Stub
	object engine.Object
	denied bool // the checksum
}

func (described) URL(key string) string { return "s3://b/" + key }

func (d described) Head(_ context.Context, _ string, o engine.HeadOptions) (engine.Object, error) {
	if !o.Checksum {
		d.object.Checksum = engine.Checksum{}
	} else if d.denied {
		return engine.Object{}, engine.ErrDenied
	}
	return d.object, nil
}

func TestCompare(t *testing.T) {
	body := []byte("one")
	const md5, crc = `"f97c5d29941bfb1b2fdab0874906ab82"`, "wYeNgg=="
	record := map[string]string{engine.RecordKey: "nonsense"}
	for _, tt := range []struct {
		name        string
		d           described
		same, known bool
	}{
		{"checksum", described{object: engine.Object{ETag: `"x"`, Size: 3, Checksum: engine.Checksum{Algorithm: "CRC32C", Value: crcOf(t, body)}}}, true, true},
		{"another checksum", described{object: engine.Object{ETag: md5, Size: 3, Checksum: engine.Checksum{Algorithm: "CRC32C", Value: crc}}}, false, true},
		{"the size", described{object: engine.Object{ETag: md5, Size: 4}}, false, true},
		{"the ETag", described{object: engine.Object{ETag: md5, Size: 3}}, true, true},
		{"an ETag that tells nothing", described{object: engine.Object{ETag: `"00000000000000000000000000000000"`, Size: 3}}, false, false},
		{"denied", described{object: engine.Object{ETag: `"x"`, Size: 3, Checksum: engine.Checksum{Algorithm: "CRC32C", Value: crc}}, denied: true}, false, false},
	} {
		info, same, known, err := engine.New(tt.d, nil).Compare(t.Context(), "k", engine.Bytes(body))
		if err != nil || same != tt.same || known != tt.known || info.ETag != tt.d.object.ETag {
			t.Errorf("%s: %t, %t, %v, %+v", tt.name, same, known, err, info)
		}
	}
	d := described{object: engine.Object{ETag: md5, Size: 3, Headers: engine.Headers{Metadata: record}}}
	if _, same, known, err := engine.New(d, nil).Compare(t.Context(), "k", engine.Bytes(body)); !errors.Is(err, engine.ErrCorruptRecord) || same || known {
		t.Errorf("%t, %t, %v", same, known, err)
	}
}

func crcOf(t *testing.T, b []byte) string {
	t.Helper()
	h := engine.Checksum{Algorithm: "CRC32C"}.NewHash()
	if _, err := fmt.Fprintf(h, "%s", b); err != nil {
		t.Fatal(err)
	}
	return base64.StdEncoding.EncodeToString(h.Sum(nil))
}
