package s3store_test

import (
	"io"
	"net/http"
	"reflect"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

func TestNotificationRules(t *testing.T) {
	const configured = `<NotificationConfiguration>
		<QueueConfiguration><Queue>queue</Queue><Event>a</Event><Event>b</Event><Filter><S3Key>
			<FilterRule><Name>Prefix</Name><Value>out/</Value></FilterRule><FilterRule><Name>suffix</Name><Value>.csv</Value></FilterRule>
		</S3Key></Filter></QueueConfiguration>
		<TopicConfiguration><Topic>topic</Topic><Event>c</Event><Filter/></TopicConfiguration>
		<CloudFunctionConfiguration><CloudFunction>function</CloudFunction><Event>d</Event></CloudFunctionConfiguration>
		<EventBridgeConfiguration/></NotificationConfiguration>`
	for name, c := range map[string]struct {
		status int
		body   string
		want   []engine.NotificationRule
		fails  bool
	}{
		"rules": {status: 200, body: configured, want: []engine.NotificationRule{
			{Destination: "queue", Events: []string{"a", "b"}, Prefix: "out/", Suffix: ".csv"},
			{Destination: "topic", Events: []string{"c"}},
			{Destination: "function", Events: []string{"d"}},
		}},
		"none":              {status: 200, body: "<NotificationConfiguration/>"},
		"no body":           {status: 200},
		"a listing instead": {status: 200, body: "<ListBucketResult><Name>bucket</Name></ListBucketResult>"},
		"a page instead":    {status: 200, body: "<html><p></html>"},
		"denied":            {status: 403, body: "<Error><Code>AccessDenied</Code></Error>"},
		"not implemented":   {status: 501, body: "<Error><Code>NotImplemented</Code></Error>"},
		"outage":            {status: 502, body: "<html><p></html>", fails: true},
	} {
		server := serve(t, func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(c.status)
			_, _ = io.WriteString(w, c.body)
		})
		at := client{url: server.URL}
		for sdk, store := range map[string]engine.Store{"aws": at.aws(t), "minio-go": at.minio(t)} {
			if got, err := store.NotificationRules(t.Context()); (err != nil) != c.fails || !reflect.DeepEqual(got, c.want) {
				t.Errorf("%s, %s: %+v, %v", name, sdk, got, err)
			}
		}
	}
}
