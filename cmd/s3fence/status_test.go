package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
)

func TestStatusSumsUpManyScopes(t *testing.T) {
	inHistory(t, "but shows all that need attention", func(l *scopeSimulation) {
		upload := func(url string) { l.exits(0, "put --scope "+url+" - "+url) }
		for i := range 20 {
			upload(fmt.Sprint("s3://data/idle/", i))
			upload(fmt.Sprint("s3://data/left/", i))
		}
		upload("s3://data/left/20")
		l.exits(0, "leave --yes -r s3://data/left/")
		l.exits(0, "status s3://data", "idle/0/: exclusive", "idle/19/: exclusive", "21 left scopes")
		upload("s3://data/idle/20")

		l.exits(0, "init --workers --scope events s3://data/events/")
		held, err := l.ownAt("s3://data/z/held")
		l.must(err)
		defer held.Close()
		upload("s3://data/z/wrong")
		l.must(l.local.Remove(l.Context(), "data", engine.ScopeKey("", "counters", scopename.Of("s3://data/z/wrong/"))))
		for _, url := range []string{"s3://data/z/permit", "s3://data/z/wait"} {
			upload(url)
			l.try(mishap{holds: true}, "rm --scope "+url+" "+url)
		}
		l.exits(17, "claim --no-wait --scope s3://data/z/wait")

		said := l.exits(1, "status s3://data", "21 idle scopes", "21 left scopes", "47 scopes",
			"events: shared", "z/held/: exclusive", "z/wrong/: exclusive", "z/permit/: exclusive", "z/wait/: exclusive")
		if strings.Contains(said, "idle/") || strings.Contains(said, "left/") {
			l.Errorf("it lists what it sums up:\n%s", said)
		}
		if n := strings.Count(l.exits(1, "status --json s3://data"), `"status-scope"`); n != 47 {
			l.Errorf("the JSON has %d scopes", n)
		}
		l.exits(0, "status s3://data/idle/7", "idle/7/: exclusive")
		l.exits(0, "status --scope s3://data/left/7", "left/7/: exclusive, left")
		l.exits(0, "init --scope s3://data/left/")
		l.exits(0, "leave --yes s3://data/left/")
		l.exits(0, "status s3://data/left/", "s3://data/left/: exclusive, left", "21 left scopes")
	})
}
