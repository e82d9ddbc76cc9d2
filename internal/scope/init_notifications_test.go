package scope_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/site"
)

// A notifyingStore has notification rules.
type notifyingStore struct {
	engine.Store
	rules []engine.NotificationRule
}

func (s notifyingStore) NotificationRules(context.Context) ([]engine.NotificationRule, error) {
	return s.rules, nil
}

// warningsOfInit runs init in a bucket that has the rules, and returns its log.
func (w *scopeFixture) warningsOfInit(setup scope.Setup, rules []engine.NotificationRule) string {
	var log strings.Builder
	at := w.site(nil)
	at.Embedded = true
	at.Options.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	at.Bucket = func(_ context.Context, name string) (site.Bucket, error) {
		return site.Bucket{Store: notifyingStore{front.Unseal(w.local.Store(name)), rules}, Endpoint: site.Local}, nil
	}
	setup.MayHaveIssuer = func(context.Context) bool { return true }
	_, err := w.initWith(at, setup)
	w.is(err, nil)
	return log.String()
}

func TestInitNamesARuleThatWouldMissWrites(t *testing.T) {
	type rules = []engine.NotificationRule
	rule := func(events, prefix, suffix string) engine.NotificationRule {
		r := engine.NotificationRule{Destination: "arn:queue", Prefix: prefix, Suffix: suffix}
		for event := range strings.FieldsSeq(events) {
			r.Events = append(r.Events, "s3:ObjectCreated:"+event)
		}
		return r
	}
	const parts = "CompleteMultipartUpload"
	job := scope.Setup{Name: reports}
	workers := scope.Setup{Name: reports, Workers: true}
	for name, c := range map[string]struct {
		setup scope.Setup
		rules rules
		named bool
	}{
		"job":                     {job, rules{rule("Put", "", "")}, true},
		"workers":                 {workers, rules{rule("Put", "", "")}, true},
		"numbered":                {scope.Setup{Name: reports, Numbered: true}, rules{rule("Put", "", "")}, true},
		"named":                   {scope.Setup{Name: "app", Owns: []string{reports}}, rules{rule("Put", "", "")}, true},
		"only a bucket":           {scope.Setup{Stores: []string{"s3://data"}}, rules{rule("Put", "any/", "")}, true},
		"wider prefix":            {job, rules{rule("Put Copy", "rep", "")}, true},
		"narrower filters":        {job, rules{rule("Put", "reports/dt%3D1/", ".csv")}, true},
		"wildcards":               {job, rules{rule("Put", "reports/*", "*.csv")}, true},
		"copies":                  {job, rules{rule("Copy", "", "")}, true},
		"uploads":                 {job, rules{rule(parts, "", "")}, true},
		"parts of fewer keys":     {job, rules{rule("Put", "", ""), rule(parts, "reports/a/", "")}, true},
		"workers make no copies":  {workers, rules{rule("Copy", "", "")}, false},
		"workers make no uploads": {workers, rules{rule(parts, "", "")}, false},
		"the workers' inputs":     {workers, rules{rule("Put", "in/", "")}, false},
		"similar prefix":          {job, rules{rule("Put", "reports-old/", "")}, false},
		"all events":              {job, rules{rule("*", "", "")}, false},
		"both events":             {job, rules{rule("Put Copy "+parts, "", "")}, false},
		"two rules":               {job, rules{rule("Put", "", ".csv"), rule(parts, "", ".csv")}, false},
		"forms":                   {job, rules{rule("Post", "", "")}, false},
	} {
		withScopeFixture(t, name, func(w *scopeFixture) {
			log := w.warningsOfInit(c.setup, c.rules)
			if named := strings.Count(log, "arn:queue") == 1 && strings.Contains(log, "event to s3:ObjectCreated:*"); named != c.named || (!named && log != "") {
				w.Errorf("named: %t, want %t\n%s", named, c.named, log)
			}
			c.rules[0].Events = []string{engine.AnyCreation}
			w.equal(w.warningsOfInit(c.setup, c.rules), "")
		})
	}
}
