package realservers

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// A notificationRule is the rule of a bucket, as one client sees it.
type notificationRule struct {
	// event is empty if the role may not read the rule.
	event atomic.Pointer[string]
	reads atomic.Int64
}

// notified returns a process that finds rule in its bucket.
func (m *mirror) notified(rule *notificationRule, put putter) *function {
	options := serverstest.S3Client(m.minio).Options()
	store := options.HTTPClient
	options.HTTPClient = smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
		if !r.URL.Query().Has("notification") {
			return store.Do(r)
		}
		rule.reads.Add(1)
		status := http.StatusForbidden
		body := "<Error><Code>AccessDenied</Code></Error>"
		if event := *rule.event.Load(); event != "" {
			status = http.StatusOK
			body = "<NotificationConfiguration><QueueConfiguration><Queue>arn:next</Queue><Event>" + event +
				"</Event></QueueConfiguration></NotificationConfiguration>"
		}
		return &http.Response{StatusCode: status, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(body)), Request: r}, nil
	})
	return m.processWith(s3.New(options), m.table, put)
}

func TestWorkerWriteThatANotificationRuleWouldMiss(t *testing.T) {
	t.Parallel()
	m := newMirror(t, false)
	m.deploy(putBytes)
	update := func(ctx context.Context, job *s3fence.Job, key string, data []byte) (guard.Result, error) {
		return job.Update(ctx, key, func([]byte) ([]byte, error) { return data, nil }, nil)
	}
	large := make([]byte, 9<<20)
	for name, put := range map[string]putter{"put": putBytes, "stream": putStream, "update": update} {
		rule := new(notificationRule)
		rule.event.Store(new("s3:ObjectCreated:Put"))
		f := m.notified(rule, put)
		f.mirrors(name, []byte("small"), guard.Created)
		f.mirrors(name, nil, guard.Removed)
		if rule.reads.Load() != 0 {
			t.Errorf("%s: a small write or a delete has read the rules", name)
		}

		f.store("in/"+name, large)
		_, err := f.deliver(name)
		if !errors.Is(err, guard.ErrStoreUnsafe) || !strings.Contains(err.Error(), "arn:next") || !strings.Contains(err.Error(), "or s3:ObjectCreated:* to that rule") {
			t.Errorf("%s: %v", name, err)
		}
		f.holds("out/"+name, nil)

		rule.event.Store(new("s3:ObjectCreated:*"))
		f.mirrors(name, large, guard.Created)
	}
	denied := new(notificationRule)
	denied.event.Store(new(""))
	m.notified(denied, putBytes).mirrors("denied", large, guard.Created)
}
