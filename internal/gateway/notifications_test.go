package gateway_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/loopback"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

// A notifyingStore reads its notification rules from a server, which responds with status and rules.
type notifyingStore struct {
	engine.Store
	server        engine.Store
	status, reads atomic.Int64
	rules         atomic.Pointer[string]
	// stages makes the gateway stage a program's uploads, as on AWS.
	stages atomic.Bool
}

func (s *notifyingStore) NotificationRules(ctx context.Context) ([]engine.NotificationRule, error) {
	return s.server.NotificationRules(ctx)
}

func (s *notifyingStore) Settings(ctx context.Context) (engine.Settings, error) {
	settings, err := s.Store.Settings(ctx)
	settings.CompletesAfterChange = !s.stages.Load()
	return settings, err
}

// notifying gives the fixture's bucket notification rules.
func (w *gatewayFixture) notifying(t *testing.T, rules string) *notifyingStore {
	s := &notifyingStore{Store: w.store}
	s.status.Store(http.StatusOK)
	s.rules.Store(&rules)
	server := loopback.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		s.reads.Add(1)
		w.WriteHeader(int(s.status.Load()))
		_, _ = io.WriteString(w, "<NotificationConfiguration>"+*s.rules.Load()+"</NotificationConfiguration>")
	}))
	t.Cleanup(server.Close)
	client := serverstest.S3Client(&servers.Server{URL: server.URL, AccessKey: "a", SecretKey: "b", Region: "us-east-1"})
	s.server = front.Unseal(s3store.New(client, w.bucket, nil))
	w.store = s
	w.guard.Backoff = func(int) time.Duration { return 0 }
	return s
}

// notificationRule returns a rule for a destination of some kind, such as Queue. events are the names after s3:ObjectCreated:.
func notificationRule(kind, destination, events string, filters ...string) string {
	rule := fmt.Sprintf("<%[1]sConfiguration><Id>id</Id><%[1]s>%[2]s</%[1]s>", kind, destination)
	for event := range strings.FieldsSeq(events) {
		rule += "<Event>s3:ObjectCreated:" + event + "</Event>"
	}
	rule += "<Filter><S3Key>"
	for _, filter := range filters {
		name, value, _ := strings.Cut(filter, " ")
		rule += "<FilterRule><Name>" + name + "</Name><Value>" + value + "</Value></FilterRule>"
	}
	return rule + "</S3Key></Filter></" + kind + "Configuration>"
}

func TestWriteThatANotificationRuleWouldMiss(t *testing.T) {
	t.Parallel()
	const key, parts = "out/dt=1/a b.csv", "s3:ObjectCreated:CompleteMultipartUpload"
	large := strings.Repeat("x", 6<<20)
	put := func(body string) func(*gatewayFixture, *owner) error {
		return func(_ *gatewayFixture, o *owner) error { return ok(o.put(key, body)) }
	}
	copyOf := func(body string) func(*gatewayFixture, *owner) error {
		return func(w *gatewayFixture, o *owner) error {
			w.plain(o.t, "source", body)
			return o.copy("source", key)
		}
	}
	upload := func(body string) func(*gatewayFixture, *owner) error {
		return func(_ *gatewayFixture, o *owner) error { return o.inOnePart(key, body) }
	}
	staged := func(body string) func(*gatewayFixture, *owner) error {
		return func(w *gatewayFixture, o *owner) error {
			w.store.(*notifyingStore).stages.Store(true)
			return o.inOnePart(key, body)
		}
	}
	queue := func(events string, filters ...string) string {
		return notificationRule("Queue", "q", events, filters...)
	}
	for name, c := range map[string]struct {
		rules string
		write func(*gatewayFixture, *owner) error
		add   string // the event that the refusal names
	}{
		"large PUT":                {queue("Put"), put(large), parts},
		"streamed PUT":             {queue("Put"), put(large + large), parts},
		"topic":                    {notificationRule("Topic", "t", "Put Post"), put(large), parts},
		"function":                 {notificationRule("CloudFunction", "f", "Put"), put(large), parts},
		"matching filters":         {queue("Put", "Prefix out/", "Suffix .csv"), put(large), parts},
		"encoded filters":          {queue("Put", "prefix out/dt%3D1/", "suffix a+b.csv"), put(large), parts},
		"wildcards":                {queue("Put", "prefix out/*", "suffix *.csv"), put(large), parts},
		"parts go elsewhere":       {queue("Put") + notificationRule("Queue", "other", "*"), put(large), parts},
		"parts of other keys":      {queue("Put") + queue("CompleteMultipartUpload", "prefix in/"), put(large), parts},
		"large copy":               {queue("Put Copy"), copyOf(large), parts},
		"small copy":               {queue("Copy"), copyOf("x"), "s3:ObjectCreated:Put"},
		"small PUT":                {queue("Put"), put("x"), ""},
		"no rules":                 {"<EventBridgeConfiguration/>", put(large), ""},
		"all events":               {queue("*"), put(large), ""},
		"both events":              {queue("Put CompleteMultipartUpload"), put(large), ""},
		"both events in two rules": {queue("Put") + queue("CompleteMultipartUpload"), put(large), ""},
		"another prefix":           {queue("Put", "Prefix in/"), put(large), ""},
		"another suffix":           {queue("Put", "Prefix out/", "Suffix .jpg"), put(large), ""},
		"PUT, rule for copies":     {queue("Copy"), put(large), ""},
		"copy, rule for PUTs":      {queue("Put"), copyOf(large), ""},
		"small copy, both events":  {queue("Put Copy"), copyOf("x"), ""},
		"program's own upload":     {queue("Put"), upload("x"), ""},
		"small upload":             {queue("CompleteMultipartUpload"), upload("x"), ""},
		"small staged upload":      {queue("CompleteMultipartUpload"), staged("x"), "s3:ObjectCreated:Put"},
		"empty staged upload":      {queue("CompleteMultipartUpload"), staged(""), "s3:ObjectCreated:Put"},
		"large staged upload":      {queue("CompleteMultipartUpload"), staged(large), ""},
		"staged, both events":      {queue("Put CompleteMultipartUpload"), staged("x"), ""},
		"staged, rule for PUTs":    {queue("Put"), staged(large), ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := localFixture(t).exclusive(t, "")
			store := w.notifying(t, c.rules)
			o := w.owner(t)
			err := c.write(w, o)
			if c.add == "" {
				must(t, err)
				return
			}
			refused(t, err, "AccessDenied", "add "+c.add)
			if _, err := o.guard.Stat(t.Context(), key); err == nil {
				t.Error("the object was written")
			}
			if writes, _ := o.gateway.Refused(); len(writes) != 1 {
				t.Errorf("the refusals are %v", writes)
			}
			for left := range store.List(t.Context(), engine.ListOptions{Prefix: ".s3fence/staging/"}) {
				t.Errorf("%s was left behind", left.Key)
			}
			store.rules.Store(new(strings.ReplaceAll(c.rules, "</Id>", "</Id><Event>"+c.add+"</Event>")))
			must(t, w.store.Delete(t.Context(), "source"))
			must(t, c.write(w, o))
		})
	}
}

func TestReadsOfNotificationRules(t *testing.T) {
	t.Parallel()
	// Only a transient error leads to more reads, and to a warning. No error refuses a write.
	for status, want := range map[int64]int64{http.StatusOK: 1, http.StatusForbidden: 1, http.StatusNotImplemented: 1, http.StatusServiceUnavailable: 6} {
		w := localFixture(t).exclusive(t, "")
		store := w.notifying(t, notificationRule("Queue", "q", "*"))
		store.status.Store(status)
		var log strings.Builder
		w.guard.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		o := w.owner(t)
		must(t, o.writes("small"))
		must(t, o.inOnePart("upload", "x"))
		if store.reads.Load() != 0 {
			t.Errorf("status %d: a write that keeps its event has read the rules", status)
		}
		for _, key := range []string{"first", "second"} {
			must(t, ok(o.put(key, strings.Repeat("x", 6<<20))))
		}
		if store.reads.Load() != want || (strings.Count(log.String(), "notification rules can't be read") == 1) != (want > 1) {
			t.Errorf("status %d: %d reads, want %d\n%s", status, store.reads.Load(), want, &log)
		}
	}
}
