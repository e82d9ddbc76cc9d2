package engines

import (
	"net"
	"strings"
	"testing"
)

// become-primary succeeds only if it has fenced out the previous primary.
func TestPostgresPromotion(t *testing.T) {
	heavy(t)
	t.Parallel()
	for _, tool := range []backupTool{oldBarman, pgBackRest} {
		t.Run(tool.name, func(t *testing.T) {
			t.Parallel()
			testPromotion(newDatabase(newSite(t), tool, true))
		})
	}
}

func testPromotion(d *database) {
	a, b := d.newHost("a"), d.newHost("b")
	defer a.powerOff()
	defer b.powerOff()
	startPair(a, b)
	wantFailure := func(p *process, words string) {
		d.Helper()
		if said := p.fails(); !strings.Contains(said, words) {
			d.Fatalf("the script has failed without saying %q:\n%s", words, said)
		}
	}

	d.Log("the server is promoted, but its gateway does not start")
	taken, err := net.Listen("tcp", b.local.Replace("127.0.0.1:9443"))
	d.check(err)
	defer taken.Close()
	b.script(b.shell(b.printed("pg_ctl promote"))).exits(0)
	wantFailure(b.gateway, "address already in use")
	a.insert("stale")
	a.gateway.says("(stale token)")
	taken.Close()

	d.Log("sudo fails")
	b.run("mkdir denied")
	b.save("denied/sudo", "#!/bin/sh\necho a password is required; exit 1\n")
	wantFailure(b.start("become-primary", "PATH="+b.dir+"/denied:"+b.path), "a password is required")

	d.Log("of two runs on one host, the second must not make the first one's token stale")
	first := b.stall("true")
	wantFailure(b.script(b.start("become-primary")), "already running")
	b.cue("go")
	b.script(first).exits(0)
	b.sql("CHECKPOINT")
	b.backUp().exits(0)
	b.archives(b.insert("second"))

	d.Log("Patroni demotes the previous primary, and later promotes it")
	a.follow("first second")
	a.save("hook", a.printed(`"$2" = primary`))
	a.run("hook on_role_change replica shop")
	hook := a.start("hook on_role_change primary shop")
	hook.says("(sleeping)")
	a.run(a.program("pg_ctl") + " promote -D data")
	a.script(hook).exits(0)
	a.archives(a.insert("third"))
	if got := d.restored("restored"); got != "first second third" {
		d.Errorf("the restore has %q", got)
	}
}
