package engines

import (
	"fmt"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"github.com/s3fence/s3fence/internal/testhelp/daemon"
	"github.com/s3fence/s3fence/internal/testhelp/installed"
)

// nobody runs the database hosts in place of root, since PostgreSQL requires an unprivileged user.
const nobody = 65534

// wrapPrograms copies PostgreSQL and Barman to $TO, since that user can't read root's cache, and puts their commands
// into $TO/database. Debian's programs run with their own libraries, and find each other in their usual directory.
const wrapPrograms = `
	cd "$TO"
	cp -a "$POSTGRES" debian
	cp -a "$BARMAN" barman
	mkdir database
	wrapper() {
		printf '#!/bin/sh\n%s\n' "$2" >"$1"
		chmod +x "$1"
	}
	lib=$(echo "$TO"/debian/lib/*-linux-gnu):$(echo "$TO"/debian/usr/lib/*-linux-gnu)
	loader=$(echo "$TO"/debian/lib/*-linux-gnu/ld-linux*.so.?)
	for program in "$TO"/debian/usr/lib/postgresql/*/bin/* "$TO"/debian/usr/bin/pgbackrest; do
		mv "$program" "$program.real"
		wrapper "$program" "exec $loader --argv0 $program --library-path $lib $program.real \"\$@\""
		ln -s "$program" database
	done
	for pair in backup:backup backup-delete:backup_delete restore:restore wal-archive:walarchive wal-restore:walrestore; do
		wrapper "database/barman-cloud-${pair%:*}" "exec $TO/barman/bin/python -m barman.clients.cloud_${pair#*:} \"\$@\""
	done
	wrapper database/sudo 'echo "$*" >"$HOME/sudo"' # host.script does what was asked
	barman/bin/python -c 'import barman.clients.cloud_backup, boto3' # only this user can save the bytecode
	chmod -R a+rX .`

var wrapProgramsOnce sync.Once

// A database is a set of hosts that back up to one prefix, as the recipe says or without s3fence.
type database struct {
	*site
	tool          backupTool
	guarded       bool
	scope, prefix string
	store         string // its URL
	tlsPort       string // the store's, for pgBackRest
}

func newDatabase(s *site, tool backupTool, guarded bool) *database {
	installed.OnPath(s, "openssl")
	from := []string{"POSTGRES=" + installed.Client(s, "postgres"), "BARMAN=" + filepath.Dir(filepath.Dir(installed.Client(s, "barman")))}
	wrapProgramsOnce.Do(func() { s.run(`sh -ec "$SCRIPT"`, append(from, "SCRIPT="+wrapPrograms, "TO="+bin)...) })
	d := &database{site: s, tool: tool, guarded: guarded, store: s.variable("AWS_ENDPOINT_URL")}
	d.scope, d.prefix, _ = names(tool.name)
	store, err := url.Parse(d.store)
	s.check(err)
	secure := httptest.NewTLSServer(httputil.NewSingleHostReverseProxy(store))
	s.Cleanup(secure.Close)
	d.tlsPort = secure.URL[strings.LastIndex(secure.URL, ":")+1:]
	return d
}

// A host is a machine with PostgreSQL. It stands in for systemd too.
type host struct {
	*site
	db *database
	// local turns the recipe's paths, port and names into this host's.
	local             *strings.Replacer
	postgres, gateway *process
}

// newHost returns a host that is set up as the recipe says, and has no data yet.
func (d *database) newHost(name string) *host {
	dir, err := os.MkdirTemp("", name) // the test's own directory is too long for the names of sockets
	d.check(err)
	d.Cleanup(func() { os.RemoveAll(dir) })
	port, err := daemon.FreePort(d.Context())
	d.check(err)
	d.Cleanup(port.Release)
	h := &host{site: &site{T: d.T, s3: d.s3, dir: dir}, db: d}
	if os.Geteuid() == 0 {
		h.user = &syscall.Credential{Uid: nobody, Gid: nobody}
		d.check(os.Chown(dir, nobody, nobody))
	}
	path := dir + ":" + bin + "/database:" + bin
	// As with a role, the store's keys are not in the environment, where they would win over the gateway's.
	h.env = slices.Concat(d.env, []string{
		"AWS_ACCESS_KEY_ID=", "AWS_SECRET_ACCESS_KEY=", "PATH=" + path + ":/usr/bin:/bin", "HOME=" + dir, "TMPDIR=" + dir, "PYTHONPATH=",
		"PGDATA=" + dir + "/data", "PGHOST=" + dir, "PGUSER=postgres", "PGDATABASE=postgres", "PGBACKREST_CONFIG=" + dir + "/pgbackrest.conf",
	})
	var pairs []string
	if !d.guarded {
		pairs = []string{"http://127.0.0.1:9443", d.store, "/var/lib/s3fence/credentials", dir + "/.aws/credentials"}
	}
	h.local = strings.NewReplacer(append(pairs,
		"/var/lib/s3fence", dir+"/s3fence", "/etc/pgbackrest", dir, "9443", strconv.Itoa(port.Number), "shop-backups", d.scope,
		"s3://bucket/pg", "s3://"+bucket+"/"+d.prefix+"pg", "s3://bucket", "s3://"+bucket,
	)...)
	h.run("mkdir .aws s3fence")
	h.save(".aws/credentials", fmt.Sprintf("[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n",
		d.variable("AWS_ACCESS_KEY_ID"), d.variable("AWS_SECRET_ACCESS_KEY")))
	if d.guarded {
		h.save("become-primary", h.printed("token issue"))
	} else {
		h.save("become-primary", "#!/bin/sh\n\"$@\"\n")
	}
	d.tool.setUp(h)
	return h
}

// printed returns the recipe's block of code that contains text, for this host.
func (h *host) printed(text string) string { return h.local.Replace(h.backupRecipe(text)) }

func (h *host) save(name, text string) {
	h.Helper()
	h.run(`sh -c 'printf %s "$TEXT" >"$NAME" && chmod 700 "$NAME"'`, "NAME="+name, "TEXT="+text)
}

func (h *host) shell(script string, env ...string) *process {
	h.Helper()
	return h.start(`sh -c "$SCRIPT"`, append(env, "SCRIPT="+script)...)
}

// script waits for a script that must succeed, and restarts the unit if the script has asked for that.
func (h *host) script(p *process) {
	h.Helper()
	p.exits(0)
	if asked, _ := os.ReadFile(filepath.Join(h.dir, "sudo")); string(asked) == "systemctl restart s3fence\n" {
		h.run("rm sudo")
		h.restartUnit()
	}
}

// restartUnit stops the gateway, and starts it again if the unit's condition holds.
func (h *host) restartUnit() {
	if h.gateway != nil {
		h.gateway.stop(syscall.SIGTERM)
	}
	h.gateway = nil
	if _, err := os.Stat(h.unit("ConditionPathExists")); err == nil {
		h.gateway = h.start(h.unit("ExecStart") + h.local.Replace(" --listen 127.0.0.1:9443 ") + h.db.tool.flags(h))
	}
}

func (h *host) unit(setting string) string {
	return regexp.MustCompile(`(?m)^` + setting + `=(.*)$`).FindStringSubmatch(h.printed("[Unit]"))[1]
}

// serves waits until the gateway, if the database has any, accepts writes.
func (h *host) serves() {
	h.Helper()
	if h.db.guarded {
		h.gateway.says(`(serving) `)
	}
}

// staysDown checks that the gateway refuses its token, in a way that keeps systemd from restarting it.
func (h *host) staysDown() {
	h.Helper()
	code, err := strconv.Atoi(h.unit("RestartPreventExitStatus"))
	h.check(err)
	h.gateway.exits(code)
}

// boot starts the host's services, with more flags for PostgreSQL.
func (h *host) boot(flags ...string) {
	h.restartUnit()
	h.save("data/postgresql.conf", h.db.tool.settings(h)+"listen_addresses = ''\nfsync = off\nshared_buffers = 16MB\n")
	h.postgres = h.start(`postgres -k "$PGHOST" ` + strings.Join(flags, " "))
}

// powerOff stops PostgreSQL without letting it archive.
func (h *host) powerOff() {
	if h.postgres != nil {
		h.postgres.stop(syscall.SIGQUIT)
	}
	if h.gateway != nil {
		h.gateway.stop(syscall.SIGTERM)
	}
}

// createPrimary starts a new database with an empty table, and archives it.
func (h *host) createPrimary() {
	h.Helper()
	if h.db.guarded {
		h.run(h.printed("s3fence init"))
	}
	h.run("initdb --no-sync --username postgres --wal-segsize 1")
	h.script(h.start("become-primary"))
	h.boot()
	h.serves()
	h.postgres.says("(ready to accept connections)")
	h.run(h.db.tool.prepare)
	h.sql("CREATE TABLE orders (id serial, name text)")
}

// restore replaces the host's data with the latest backup, and starts to recover as the signal file says.
func (h *host) restore(signal string, flags ...string) {
	h.Helper()
	h.powerOff()
	h.run("rm -rf data")
	h.shell(h.printed(h.db.tool.restore) + "chmod 700 data && touch data/" + signal).exits(0)
	h.boot(flags...)
}

// follow makes the host a standby, and waits until it has these rows.
func (h *host) follow(rows string) {
	h.Helper()
	h.restore("standby.signal")
	h.postgres.says("(ready to accept read-only connections)")
	h.postgres.until("it has "+rows, func() bool { return h.rows() == rows })
}

// promote makes a standby the primary, and waits until it can take a backup.
func (h *host) promote() {
	h.Helper()
	h.script(h.shell(h.printed("become-primary pg_ctl")))
	h.serves()
	h.sql("CHECKPOINT") // pgBackRest fails until the new timeline has one
}

func (h *host) sql(statement string) string {
	h.Helper()
	return strings.TrimSpace(h.run(`psql -XAtqc "$SQL"`, "SQL="+statement))
}

func (h *host) rows() string {
	h.Helper()
	return h.sql("SELECT string_agg(name, ' ' ORDER BY id) FROM orders")
}

// insert adds a row, and returns the WAL segment that has it, which is then ready to be archived.
func (h *host) insert(name string) string {
	h.Helper()
	h.sql("INSERT INTO orders (name) VALUES ('" + name + "')")
	return h.sql("SELECT pg_walfile_name(pg_switch_wal())")
}

// archives waits until a WAL segment has been archived.
func (h *host) archives(segment string) {
	h.Helper()
	h.postgres.until("it has archived "+segment, func() bool {
		return !h.cued("data/pg_wal/archive_status/" + segment + ".ready")
	})
}

func (h *host) backUp() *process { return h.shell(h.db.tool.backup(h)) }

// findsNoGateway checks that a backup fails for lack of the gateway or its keys. The variables shorten the tools' retries.
func (h *host) findsNoGateway() {
	h.Helper()
	said := h.shell(h.db.tool.backup(h), "AWS_MAX_ATTEMPTS=1", "PGBACKREST_IO_TIMEOUT=1").fails()
	if !regexp.MustCompile(`(Could not|Can't|unable to) connect|Unable to locate credentials`).MatchString(said) {
		h.Fatalf("the backup has failed for another reason:\n%s", said)
	}
}
