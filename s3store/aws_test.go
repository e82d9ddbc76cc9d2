package s3store_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"testing"
	"time"

	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/s3store"
)

// Only an answer that says that there is no object is an observation, with the store's date.
func TestFailedReadIsDatedOnlyIfAbsent(t *testing.T) {
	marker := map[string]string{"x-amz-delete-marker": "true"}
	for _, c := range []struct {
		reply reply
		err   error
		date  time.Time
	}{
		{reply{status: 404}, engine.ErrNotFound, scriptedDate},
		{reply{status: 404, header: marker}, engine.ErrNotFound, scriptedDate},
		{reply{status: 500, header: marker}, nil, time.Time{}},
	} {
		obj, err := s3store.NewAWSAdapter(scriptedClient(script(c.reply)), "bucket", nil).Head(t.Context(), "k", engine.HeadOptions{})
		if only(t, "head", err, c.err); !obj.Date.Equal(c.date) {
			t.Errorf("%+v: %+v", c.reply, obj)
		}
	}
}

func TestHeadReportsEachKindOfChecksum(t *testing.T) {
	for _, name := range []string{"CRC32", "CRC32C", "CRC64NVME", "SHA1", "SHA256"} {
		store := script(reply{header: map[string]string{"ETag": `"e"`, "x-amz-checksum-" + name: "c3Vt"}})
		obj, err := s3store.NewAWSAdapter(scriptedClient(store), "bucket", nil).Head(t.Context(), "k", engine.HeadOptions{Checksum: true})
		if err != nil || obj.Checksum != (engine.Checksum{Algorithm: name, Value: "c3Vt"}) {
			t.Errorf("%s: %+v, %v", name, obj.Checksum, err)
		}
	}
}

// A range is read from one version, and comes with the size of the whole object.
func TestRangeOfOneVersion(t *testing.T) {
	store := script(reply{status: 206, header: map[string]string{"ETag": `"e"`, "Content-Range": "bytes 2-4/9"}})
	obj, r, err := s3store.NewAWSAdapter(scriptedClient(store), "bucket", nil).Get(t.Context(), "k", engine.ReadOptions{VersionID: "v", ETag: `"e"`, Offset: 2, Size: 3})
	if err != nil || obj.Size != 9 {
		t.Fatalf("%+v, %v", obj, err)
	}
	defer r.Close()
	req := store.requests[0]
	if got := []string{req.URL.Query().Get("versionId"), req.Header.Get("If-Match"), req.Header.Get("Range")}; !slices.Equal(got, []string{"v", `"e"`, "bytes=2-4"}) {
		t.Errorf("asked for %q", got)
	}
}

// The default encryption is that of the first rule that has one.
func TestDefaultEncryptionAmongRules(t *testing.T) {
	rule := func(sse, key string) string {
		return "<Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>" + sse + "</SSEAlgorithm><KMSMasterKeyID>" + key +
			"</KMSMasterKeyID></ApplyServerSideEncryptionByDefault></Rule>"
	}
	for want, rules := range map[string]string{
		"":        "",
		"AES256":  "<Rule></Rule>" + rule("AES256", "") + rule("aws:kms", "team-key"),
		"aws:kms": rule("aws:kms", "team-key"),
	} {
		store := serve(t, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Query().Has("encryption") && rules != "" {
				io.WriteString(w, "<ServerSideEncryptionConfiguration>"+rules+"</ServerSideEncryptionConfiguration>")
			}
		})
		if got, err := (client{url: store.URL}).aws(t).Settings(t.Context()); err != nil || got.DefaultSSE != want {
			t.Errorf("%+v, %v, want %q", got, err, want)
		}
	}
}

func TestSettingsAfterTheContextEnded(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if got, err := s3store.NewAWSAdapter(scriptedClient(script(stored)), "bucket", nil).Settings(ctx); !errors.Is(err, context.Canceled) || got.Requests != 0 {
		t.Errorf("%+v, %v", got, err)
	}
}

// That the first request was sent says nothing about the second.
func TestSecondSettingIsNotSent(t *testing.T) {
	store := script(reply{status: http.StatusNotImplemented})
	stop := lastStep(func(*smithyhttp.Request) error {
		if len(store.requests) > 0 {
			return context.DeadlineExceeded
		}
		return nil
	})
	_, err := s3store.NewAWSAdapter(scriptedClient(store, stop), "bucket", nil).Settings(t.Context())
	only(t, "settings", err, engine.ErrNotSent)
}
