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
// into $TO/path. As on Debian, PostgreSQL's own programs are not there, except for psql. Debian's programs run with
// their own libraries, and find each other in their usual directory.
const wrapPrograms = `
	cd "$TO"
	cp -a "$POSTGRES" debian
	cp -a "$BARMAN" barman
	cp -a "$OLD_BARMAN" old-barman
	mkdir -p path/all path/barman path/old-barman
	wrapper() {
		printf '#!/bin/sh\n%s\n' "$2" >"$1"
		chmod +x "$1"
	}
	loader() {
		echo "$TO/$1"/lib/*-linux-gnu/ld-linux*.so.? --library-path "$(echo "$TO/$1"/lib/*-linux-gnu):$(echo "$TO/$1"/usr/lib/*-linux-gnu)"
	}
	for program in "$TO"/debian/usr/lib/postgresql/*/bin/* "$TO"/debian/usr/bin/pgbackrest; do
		mv "$program" "$program.real"
		wrapper "$program" "exec $(loader debian) --argv0 $program $program.real \"\$@\""
	done
	ln -s "$TO"/debian/usr/lib/postgresql/*/bin/psql "$TO"/debian/usr/bin/pgbackrest path/all
	old_python="$(loader old-barman) $TO/old-barman/usr/bin/python3"
	for pair in backup:backup backup-delete:backup_delete backup-list:backup_list restore:restore wal-archive:walarchive wal-restore:walrestore; do
		name=barman-cloud-${pair%:*}
		wrapper "path/barman/$name" "exec $TO/barman/bin/python -m barman.clients.cloud_${pair#*:} \"\$@\""
		wrapper "path/old-barman/$name" "exec $old_python $TO/old-barman/usr/bin/$name \"\$@\""
	done
	# host.script does what sudo was asked. A script's sleep lasts until then, however slow the machine is.
	wrapper path/all/sudo 'echo "$*" >"$HOME/sudo"'
	wrapper path/all/sleep 'echo sleeping; while /bin/sleep 0.1; [ -e "$HOME/sudo" ]; do :; done'
	for python in barman/bin/python "$old_python"; do
		$python -c 'import barman.clients.cloud_backup, barman.cloud_providers.aws_s3' # only this user can save the bytecode
	done
	chmod -R a+rX .`

// These are Debian's directories for PostgreSQL.
const (
	debianPrograms = "/usr/lib/postgresql/15/bin"
	debianData     = "/var/lib/postgresql/15/main"
)

var wrapProgramsOnce sync.Once

// A database is a set of hosts that back up to one prefix, as the recipe says or without s3fence.
type database struct {
	*site
	tool    backupTool
	guarded bool
	prefix  string
	store   string // its URL
	tlsPort string // the store's, for pgBackRest
}

func newDatabase(s *site, tool backupTool, guarded bool) *database {
	installed.OnPath(s, "openssl")
	installed.OnPath(s, "flock")
	from := []string{
		"POSTGRES=" + installed.Client(s, "postgres"), "OLD_BARMAN=" + installed.Client(s, "old-barman"),
		"BARMAN=" + filepath.Dir(filepath.Dir(installed.Client(s, "barman"))),
	}
	wrapProgramsOnce.Do(func() { s.run(`sh -ec "$SCRIPT"`, append(from, "SCRIPT="+wrapPrograms, "TO="+bin)...) })
	d := &database{site: s, tool: tool, guarded: guarded, store: s.variable("AWS_ENDPOINT_URL")}
	_, d.prefix, _ = names(tool.name)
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
	db   *database
	path string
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
	h.path = strings.Join([]string{dir, bin + "/path/all", bin + "/path/" + d.tool.name, bin, "/usr/bin", "/bin"}, ":")
	// As with a role, the store's keys are not in the environment, where they would win over the gateway's.
	h.env = slices.Concat(d.env, []string{
		"AWS_ACCESS_KEY_ID=", "AWS_SECRET_ACCESS_KEY=", "PATH=" + h.path, "HOME=" + dir, "TMPDIR=" + dir, "PYTHONPATH=",
		"PGHOST=" + dir, "PGUSER=postgres", "PGDATABASE=postgres", "PGBACKREST_CONFIG=" + dir + "/pgbackrest.conf",
		"AWS_PROFILE=store",
	})
	var pairs []string
	if !d.guarded {
		pairs = []string{"http://127.0.0.1:9443", d.store, "/var/lib/s3fence/credentials", dir + "/.aws/credentials"}
	}
	h.local = strings.NewReplacer(append(pairs,
		"/var/lib/s3fence", dir+"/s3fence", "/etc/pgbackrest", dir, "9443", strconv.Itoa(port.Number),
		"s3://bucket/pg", "s3://"+bucket+"/"+d.prefix+"pg", "s3://bucket", "s3://"+bucket, "https://STORE", d.store,
		"/usr/local/bin/s3fence", bin+"/s3fence", debianPrograms, bin+"/debian"+debianPrograms, debianData, dir+"/data",
	)...)
	h.run("mkdir .aws s3fence")
	keys := fmt.Sprintf("aws_access_key_id = %s\naws_secret_access_key = %s\n", d.variable("AWS_ACCESS_KEY_ID"), d.variable("AWS_SECRET_ACCESS_KEY"))
	h.save(".aws/credentials", "[default]\n"+keys+"[store]\n"+keys)
	if d.guarded {
		h.save("become-primary", h.printed("token issue"))
	} else {
		h.save("become-primary", "#!/bin/sh\n\"$@\"\n")
	}
	d.tool.setUp(h)
	return h
}

// printed returns the recipe's block of code that contains text, for this host.
func (h *host) printed(text string) string {
	h.Helper()
	block := h.local.Replace(h.backupRecipe(text))
	if len(withLoopback.FindAllString(block, -1)) != strings.Count(block, "barman-cloud-") {
		h.Fatalf("Debian's Barman ignores AWS_ENDPOINT_URL, so it would contact AWS:\n%s", block)
	}
	return block
}

var withLoopback = regexp.MustCompile(`barman-cloud-\S+ --endpoint-url http://127\.0\.0\.1:`)

// program returns the path of one of PostgreSQL's programs.
func (h *host) program(name string) string { return h.local.Replace(debianPrograms + "/" + name) }

func (h *host) save(name, text string) {
	h.Helper()
	h.run(`sh -c 'printf %s "$TEXT" >"$NAME" && chmod 700 "$NAME"'`, "NAME="+name, "TEXT="+text)
}

func (h *host) shell(script string, env ...string) *process {
	h.Helper()
	return h.start(`sh -c "$SCRIPT"`, append(env, "SCRIPT="+script)...)
}

// script restarts the unit if a running script asks for that, and returns the script.
func (h *host) script(p *process) *process {
	h.Helper()
	asked := func() bool {
		command, _ := os.ReadFile(filepath.Join(h.dir, "sudo"))
		return string(command) == "systemctl restart s3fence\n"
	}
	p.until("it has ended or restarts the unit", func() bool { return ended(p) || asked() })
	if asked() {
		h.restartUnit()
		claimed := regexp.MustCompile("serving|waiting")
		h.gateway.until("it has ended or claimed", func() bool { return ended(h.gateway) || claimed.MatchString(h.gateway.output()) })
		h.run("rm sudo")
	}
	return p
}

func ended(p *process) bool {
	select {
	case <-p.done:
		return true
	default:
		return false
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
	// Debian starts PostgreSQL without PATH. A shell then has a default, which it does not export.
	settings := strings.ReplaceAll(h.db.tool.settings(h), "_command = '", "_command = 'PATH="+h.path+"; ")
	h.save("postgresql.conf", settings+"listen_addresses = ''\nfsync = off\nshared_buffers = 16MB\n")
	h.postgres = h.start("env -u PATH " + h.program("postgres") + ` -D "$HOME/data" -c config_file="$HOME/postgresql.conf" -k "$PGHOST" ` + strings.Join(flags, " "))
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
	h.run(h.program("initdb") + " -D data --no-sync --username postgres --wal-segsize 1")
	h.boot()
	h.postgres.says("(ready to accept connections)")
	h.script(h.start("become-primary")).exits(0)
	h.serves()
	h.run(h.db.tool.prepare)
	h.sql("CREATE TABLE orders (id serial, name text)")
}

// restore replaces the host's data with the latest backup, and does not start PostgreSQL.
func (h *host) restore() {
	h.Helper()
	h.powerOff()
	h.run("rm -rf data")
	h.shell(h.printed(h.db.tool.restore)).exits(0)
}

// follow makes the host a standby, and waits until it has these rows.
func (h *host) follow(rows string) {
	h.Helper()
	h.restore()
	h.run("mv data/recovery.signal data/standby.signal")
	h.boot()
	h.postgres.says("(ready to accept read-only connections)")
	h.postgres.until("it has "+rows, func() bool { return h.rows() == rows })
}

// promote makes a standby the primary, and waits until it can take a backup.
func (h *host) promote() {
	h.Helper()
	h.script(h.shell(h.printed("pg_ctl promote"))).exits(0)
	h.serves()
	h.sql("CHECKPOINT") // pgBackRest fails until the new timeline has one
}

// stall starts become-primary, which notes the current owner, and runs the command once the file go exists.
func (h *host) stall(command string) *process {
	h.Helper()
	p := h.start(`become-primary sh -c 'until [ -e go ]; do sleep 1; [ -d "$HOME" ] || exit; done; ` + command + `'`)
	p.says("(sleeping)")
	return p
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
