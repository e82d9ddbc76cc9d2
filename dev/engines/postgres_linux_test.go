package engines

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/testhelp/loopback"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// A backupTool is one section of the recipe, together with what its reader already has.
type backupTool struct {
	name  string
	setUp func(*host)
	// These return more flags for serve, lines of postgresql.conf, and a script that also applies the retention.
	flags, settings, backup func(*host) string
	// prepare is a command that creates the repository, and restore identifies a block of the recipe.
	prepare, restore string
	// manifest ends the key of one object in each backup.
	manifest string
}

// oldBarman is Debian's version, as pgBackRest is.
var barman, oldBarman = barmanFrom("barman"), barmanFrom("old-barman")

func barmanFrom(client string) backupTool {
	return backupTool{
		name:     client,
		setUp:    func(*host) {},
		flags:    func(*host) string { return "" },
		settings: func(h *host) string { return h.printed("archive_command") },
		backup:   func(h *host) string { return h.printed("barman-cloud-backup ") },
		prepare:  "true",
		restore:  "barman-cloud-restore",
		manifest: "/backup.info",
	}
}

var pgBackRest = backupTool{
	name:  "pgbackrest",
	setUp: setUpPgBackRest,
	flags: func(h *host) string { return h.printed("--tls-cert") },
	settings: func(*host) string {
		return "archive_mode = on\narchive_command = 'pgbackrest --stanza=shop archive-push %p'\n"
	},
	backup:   func(*host) string { return "pgbackrest --stanza=shop --type=full backup" },
	prepare:  "pgbackrest --stanza=shop stanza-create",
	restore:  "direct.conf",
	manifest: "/backup.manifest",
}

func setUpPgBackRest(h *host) {
	existing := fmt.Sprintf("[shop]\npg1-path=%[1]s/data\npg1-socket-path=%[1]s\npg1-user=postgres\n"+
		"[global]\nlock-path=%[1]s\nspool-path=%[1]s\nlog-level-file=off\nstart-fast=y\ncompress-type=lz4\nrepo1-bundle=y\nrepo1-retention-full=2\n"+
		"repo1-type=s3\nrepo1-s3-region=us-east-1\nrepo1-s3-bucket=%s\nrepo1-path=/%spg\n", h.dir, bucket, h.db.prefix)
	direct := existing + fmt.Sprintf("repo1-s3-endpoint=127.0.0.1\nrepo1-storage-port=%s\nrepo1-storage-verify-tls=n\nrepo1-s3-uri-style=path\n"+
		"repo1-s3-key=%s\nrepo1-s3-key-secret=%s\n", h.db.tlsPort, h.db.variable("AWS_ACCESS_KEY_ID"), h.db.variable("AWS_SECRET_ACCESS_KEY"))
	h.save("direct.conf", direct)
	if !h.db.guarded {
		h.save("pgbackrest.conf", direct)
		return
	}
	h.shell(h.printed("openssl req")).exits(0)
	h.save("s3fence/credentials", h.printed("aws_access_key_id"))
	h.save("pgbackrest.conf", existing+h.printed("repo1-s3-endpoint"))
}

// restored returns the rows that a new host recovers from the bucket, or else the reason why PostgreSQL gives up.
func (d *database) restored(name string) string {
	d.Helper()
	h := d.newHost(name)
	defer h.powerOff()
	h.restore()
	h.boot("-c archive_mode=off")
	if end := h.postgres.says(`(ready to accept connections|FATAL: .*)`); strings.HasPrefix(end, "FATAL") {
		return end
	}
	return h.rows()
}

func (d *database) backups() []string {
	return slices.DeleteFunc(d.keys(d.prefix), func(key string) bool { return !strings.HasSuffix(key, d.tool.manifest) })
}

// The previous primary keeps running during a failover, and is then rebooted. Each time, it starts a backup.
func TestPostgresFailover(t *testing.T) {
	heavy(t)
	t.Parallel()
	for _, tool := range []backupTool{barman, oldBarman, pgBackRest} {
		t.Run(tool.name+"/unguarded", func(t *testing.T) {
			t.Parallel()
			d := newDatabase(newSite(t), tool, false)
			a, b := d.newHost("a"), d.newHost("b")
			defer a.powerOff()
			defer b.powerOff()
			startPair(a, b)
			failOver(b)
			if got := d.restored("before"); got != "first second" {
				t.Fatalf("before the previous primary's backup, the restore has %q", got)
			}
			a.archives(a.insert("stale"))
			a.backUp().exits(0)
			got := d.restored("restored")
			t.Log("the restore:", got)
			if strings.Contains(got, "second") {
				t.Error("the previous primary has done no harm, so the guarded test shows nothing")
			}
		})
		t.Run(tool.name+"/guarded", func(t *testing.T) {
			t.Parallel()
			testGuardedFailover(newDatabase(newSite(t), tool, true))
		})
	}
}

// Barman 3.20 also lists the backups that a crash or a failover has interrupted.
func TestPostgresRestoreSkipsUnfinishedBackups(t *testing.T) {
	heavy(t)
	t.Parallel()
	d := newDatabase(newSite(t), barman, false)
	a := d.newHost("a")
	defer a.powerOff()
	a.createPrimary()
	a.backUp().exits(0)
	a.archives(a.insert("first"))
	_, info := d.get(d.backups()[0])
	for id, status := range map[string]string{"29990101T000000": "FAILED", "29990102T000000": "STARTED"} {
		_, err := d.s3.PutObject(t.Context(), &s3.PutObjectInput{
			Bucket: &bucket, Key: new(d.prefix + "pg/shop/base/" + id + barman.manifest),
			Body: strings.NewReader(strings.Replace(string(info), "status=DONE", "status="+status, 1)),
		})
		d.check(err)
	}
	if got := d.restored("restored"); got != "first" {
		t.Errorf("the restore has %q", got)
	}
}

// startPair makes a the primary, with one backup, and b its standby.
func startPair(a, b *host) {
	a.createPrimary()
	a.backUp().exits(0)
	a.archives(a.insert("first"))
	b.follow("first")
}

// failOver promotes a standby, which then takes a backup and archives one more row.
func failOver(h *host) {
	h.promote()
	h.backUp().exits(0)
	h.archives(h.insert("second"))
}

func testGuardedFailover(d *database) {
	a, b, slow := d.newHost("a"), d.newHost("b"), d.newHost("slow")
	defer a.powerOff()
	defer b.powerOff()
	defer slow.powerOff()
	startPair(a, b)
	slow.follow("first")
	oldest := d.backups()[0]

	d.Log("a standby has no gateway, and a script that fails changes nothing")
	if b.gateway != nil {
		d.Fatal("the unit has started on a standby")
	}
	b.findsNoGateway()
	b.shell(b.printed("pg_ctl promote"), "AWS_ENDPOINT_URL=http://127.0.0.1:1").fails()
	b.start("become-primary false").fails()
	b.start("become-primary").fails() // as from a hook that also follows a demotion
	if b.cued("s3fence/token") || b.cued("sudo") || b.sql("SELECT pg_is_in_recovery()") != "t" {
		d.Fatal("a script that failed has changed the standby")
	}
	a.restartUnit()
	a.serves()
	a.backUp().exits(0) // pgBackRest rewrites objects from before the restart

	d.Log("a promotion stalls, another one finishes, and the first resumes")
	stalled := slow.stall(slow.program("pg_ctl") + " promote -D data")
	failOver(b)
	before := d.objects(d.prefix)
	slow.cue("go")
	slow.script(stalled).fails()
	if slow.cued("s3fence/token") {
		d.Fatal("the stalled promotion has taken a token")
	}
	slow.powerOff()

	d.Log("the previous primary is refused, before and after its reboot")
	a.insert("stale")
	a.backUp().fails()
	a.gateway.says("(stale token)")
	a.powerOff()
	a.boot()
	a.staysDown()
	a.postgres.says("(ready to accept connections)")
	a.shell(a.printed("pg_ctl promote")).fails()
	a.restartUnit()
	a.staysDown()
	a.findsNoGateway()
	if after := d.objects(d.prefix); !slices.Equal(after, before) {
		d.Fatalf("previous primaries have turned\n%v\ninto\n%v", before, after)
	}
	if got := d.restored("restored"); got != "first second" {
		d.Fatalf("the restore has %q", got)
	}

	d.Log("the primary recovers from a stray run")
	d.run(b.local.Replace("s3fence run s3://bucket/pg/ -- true"))
	segment := b.insert("third")
	b.gateway.says("(stale token)")
	b.script(b.start("become-primary")).exits(0)
	b.archives(segment)

	d.Log("failing back")
	a.follow("first second third")
	a.staysDown()
	a.promote()
	a.backUp().exits(0)
	a.archives(a.insert("fourth"))
	b.restartUnit()
	b.staysDown()
	if got := d.restored("restored-again"); got != "first second third fourth" {
		d.Errorf("the restore has %q", got)
	}
	if kept := d.backups(); len(kept) != 2 || slices.Contains(kept, oldest) {
		d.Errorf("the retention has kept %q", kept)
	}
	d.wantGuarded(d.prefix, nil)
}

// The primary's gateway is killed during an upload. Its restart does not wait. A new primary does wait, but it accepts
// transactions in the meantime, and archives them afterwards.
func TestPostgresAfterACrash(t *testing.T) {
	heavy(t)
	t.Parallel()
	m := serverstest.MinIO(t, &servers.MinIOOptions{NoKMS: true, NoScanner: true})
	store, err := url.Parse(m.URL)
	if err != nil {
		t.Fatal(err)
	}
	var hold, held atomic.Bool
	forward := httputil.NewSingleHostReverseProxy(store)
	network := loopback.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/wals/") && hold.Load() {
			forward.ServeHTTP(httptest.NewRecorder(), r)
			held.Store(true)
			<-r.Context().Done()
			return
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(network.Close)
	s := siteAt(t, serverstest.At(m, network.URL), nil)
	s.env = append(s.env, "S3FENCE_NO_PROOF=1")
	_, err = s.s3.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: new(bucket)})
	s.check(err)
	d := newDatabase(s, barman, true)
	a, b := d.newHost("a"), d.newHost("b")
	defer a.powerOff()
	defer b.powerOff()
	startPair(a, b)

	hold.Store(true)
	segment := a.insert("second")
	a.gateway.until("an upload is in flight", held.Load)
	a.gateway.stop(syscall.SIGKILL)
	hold.Store(false)
	a.restartUnit()
	a.archives(segment)
	if said := a.gateway.output(); strings.Contains(said, "waiting") {
		t.Errorf("the restarted gateway has waited:\n%s", said)
	}
	b.postgres.until("it has caught up", func() bool { return b.rows() == "first second" })
	a.powerOff()

	promotion := b.shell(b.printed("pg_ctl promote"))
	promotion.until("the server is promoted", func() bool { return b.sql("SELECT pg_is_in_recovery()") == "f" })
	segment = b.insert("third")
	if b.cued("s3fence/token") {
		t.Error("the new primary has not waited")
	}
	b.script(promotion).exits(0)
	b.archives(segment)
	if got := d.restored("restored"); got != "first second third" {
		t.Errorf("the restore has %q", got)
	}
	t.Log("the new gateway:", ours(b.gateway.output()))
}
