package handlers

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/internal/testhelp/lambdaapi"
)

// busConverter returns the named converter for the events of EventBridge, whose keys are not URL-encoded.
func busConverter(t *testing.T) string {
	return strings.NewReplacer(
		"worker.s3(process)", "worker.eventbridge(process)",
		`unquote_plus(record["s3"]["object"]["key"])`, `record["detail"]["object"]["key"]`,
		`record["s3"]`, `record["detail"]`, "eTag", "etag",
	).Replace(program(t, "named/convert.py"))
}

// routed returns a notification in the form in which it reaches a variant of the converter.
func (a *account) routed(variant, notification string) string {
	switch variant {
	case "queue":
		return lambdaapi.Message(fmt.Sprint(lastSequencer.Add(1)), notification)
	case "bus":
		var e events.S3Event
		check(a.t, json.Unmarshal([]byte(notification), &e))
		o := e.Records[0].S3.Object
		return fmt.Sprintf(`{"id": %q, "source": "aws.s3", "detail-type": "Object Created", "time": "2030-01-31T12:00:00Z",
			"detail": {"bucket": {"name": %q}, "object": {"key": %q, "etag": %q}}}`, o.Sequencer, a.bucket, o.URLDecodedKey, o.ETag)
	}
	return notification
}

// With every trigger, a function that uses Powertools stores what its twin stores, and shares its tokens with Go.
func TestPythonTriggers(t *testing.T) {
	t.Parallel()
	for variant, wrong := range map[string]struct{ variant, decorator string }{
		"direct": {"queue", "@worker.s3_via_sqs "},
		"queue":  {"bus", "@worker.eventbridge "},
		"bus":    {"direct", "@worker.s3 "},
	} {
		t.Run(variant, func(t *testing.T) {
			t.Parallel()
			env := []string{"VARIANT=" + variant, "S3FENCE_WRITE_HEADERS=acl=bucket-owner-full-control",
				`OPTIONS=content_disposition="attachment", tags={"Team": "a/b"}, acl="private", storage_class="REDUCED_REDUNDANCY"`}
			w := twins{guarded: newAccount(t).setUpConvert(), plain: newAccount(t)}
			w.plain.unguarded = true
			w.guardedF = w.guarded.instance("worker_powertools.handler", env...)
			w.plainF = w.plain.instance("worker_powertools.handler", env...)
			w.both("two uploads, a failed write and an outdated event", 1, func(a *account, f instance) {
				first := a.routed(variant, a.upload("in/a +%41", "first"))
				f.succeeds(first)
				outdated := a.routed(variant, a.upload("in/a +%41", "second"))
				last := a.routed(variant, a.upload("in/a +%41", "last"))
				f.failsAt(a.s3, putOf("out/a +%41"), last)
				f.succeeds(outdated)
				a.wantIn("out/a +%41", "FIRST")
				f.succeeds(last, first)
				a.wantPutHeaders("out/a +%41", map[string]string{
					"Content-Disposition": "attachment", "X-Amz-Tagging": "Team=a%2Fb", "X-Amz-Acl": "private", "X-Amz-Storage-Class": "REDUCED_REDUNDANCY",
				})
			})

			a := w.guarded
			python := w.guardedF
			inGo := a.instance("convert", "VARIANT="+variant)
			python.raises(a.routed(wrong.variant, a.created("in/a", "")), "use "+wrong.decorator)
			e := a.upload("in/a", "first")
			inGo.succeeds(a.routed(variant, e))
			python.succeeds(a.routed(variant, e))
			if variant == "queue" {
				python.succeeds(a.routed(variant, fmt.Sprintf(`{"Type": "Notification", "Message": %q}`, e)))
			}
			if writes := a.writesOf("out/a"); writes != 1 {
				t.Errorf("one event has caused %d writes", writes)
			}
			resume := python.pausedAt(a.s3.Hold(putOf("out/a")), a.routed(variant, a.upload("in/a", "older")))
			inGo.succeeds(a.routed(variant, a.upload("in/a", "newer")))
			a.wantSuccess(resume())
			a.wantIn("out/a", "NEWER")
		})
	}
}

// wantPutHeaders checks the headers of every PUT of a key.
func (a *account) wantPutHeaders(key string, want map[string]string) {
	a.t.Helper()
	for _, q := range a.s3.Requests() {
		for name, value := range want {
			if got := q.Header.Get(name); q.Method == http.MethodPut && q.Key == key && got != value {
				a.t.Errorf("%s is %q, want %q", name, got, value)
			}
		}
	}
}
