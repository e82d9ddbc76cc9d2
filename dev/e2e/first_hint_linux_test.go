package e2e

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// A task writes one key. In its fields, PROD/ and STAGE/ stand for the URLs of two buckets.
type task struct {
	scope, key string
	issuer     string // by default, the team's table
	region     string // by default, the Region of that table
	numbered   bool
	sameKey    bool // by default, each attempt appends a number to the key
	root       string
}

const (
	teamTable    = "dynamodb://fences"
	teamTableARN = "dynamodb://arn:aws:dynamodb:us-east-1:000000000000:table/fences"
	defaultTable = "dynamodb://s3fence"
)

// A mistake is a task that is refused or gets a warning, and what its first hint leads to.
type mistake struct {
	name  string
	setUp []string // arguments of s3fence
	// working succeeds before the mistake, and after its correction.
	working task
	wrong   task
	// right is the task as a user corrects it, if the first hint has nothing to paste. By default, it is working.
	right task
	// want is in the message or the first hint.
	want string
	// ruledOut is in no hint.
	ruledOut string
	only     []string // the audiences that can make the mistake; by default, put, run, Go and Python
	// repair matches a later command, after which the wrong task succeeds.
	repair string
}

func mistakes() []mistake {
	const initReports = "init --issuer " + teamTable + " --scope reports --exclusive PROD/reports/"
	const anyChange = `s3fence (init|leave|token|adopt)`
	reports := task{scope: "PROD/reports/", key: "PROD/reports/k"}
	byName := task{scope: "reports", key: reports.key}
	nightly := task{scope: "PROD/nightly/", key: "PROD/nightly/k"}
	site := task{scope: "PROD/site/", key: "PROD/site/k", issuer: defaultTable, numbered: true}
	return []mistake{{
		name: "a mistyped name, in an upload", setUp: []string{initReports}, working: byName, only: []string{"put"},
		wrong: task{scope: "reprots", key: reports.key},
		want:  `no counter in Region us-east-1.* belongs to scope reports`, ruledOut: anyChange,
	}, {
		name: "a mistyped name, in a job", setUp: []string{initReports}, working: byName, only: []string{"run", "Go", "Python"},
		wrong: task{scope: "reprots", key: reports.key},
		want:  `(?s)dynamodb://fences.* in Region us-east-1.*(if scope reprots is new|correct the name)`, ruledOut: `reconcile`,
	}, {
		name: "a mistyped name of a shared scope", setUp: []string{"init --issuer " + teamTable + " --workers --scope uploads PROD/in/"}, only: []string{"put"},
		working: task{scope: "uploads", key: "PROD/in/k"},
		wrong:   task{scope: "uplaods", key: "PROD/in/k"}, //nolint:misspell // the mistake
		want:    `belongs to scope uploads.*\n.*to write in scope uploads`,
	}, {
		name: "a mistyped name of a numbered scope", setUp: []string{"init --numbered --scope site --exclusive PROD/site/"}, working: site, only: []string{"put"},
		wrong: task{scope: "stie", key: site.key, issuer: site.issuer, numbered: true},
		want:  `belongs to scope site`, ruledOut: anyChange,
	}, {
		name: "a mistyped URL", working: nightly,
		wrong: task{scope: "PROD/nigthly/", key: nightly.key}, //nolint:misspell // the mistake
		want:  `k\d+ belongs to the scope of PROD/nightly/|PROD/nightly/ has a scope of its own|this Owner owns only .*correct the key or the scope`, ruledOut: `s3fence leave .*nightly`,
	}, {
		name: "a mistyped key", setUp: []string{initReports}, working: reports,
		wrong: task{scope: reports.scope, key: "PROD/reprots/k"},
		want:  `(?s)owns only PROD/reports/.*correct the key`, ruledOut: anyChange,
	}, {
		name: "a mistyped key in the scope of a URL", working: nightly, only: []string{"put", "run"},
		wrong: task{scope: nightly.scope, key: "PROD/nigthly/k"}, //nolint:misspell // the mistake
		want:  `(?s)owns only PROD/nightly/.*correct the key`, ruledOut: anyChange,
	}, {
		name: "the table is in another Region", setUp: []string{initReports}, working: reports,
		wrong: task{scope: reports.scope, key: reports.key, region: "eu-west-1"},
		right: task{scope: reports.scope, key: reports.key, region: "eu-west-1", issuer: teamTableARN},
		want:  `(?s)dynamodb://fences.* in Region eu-west-1.*(name or ARN|check its name and Region)`, ruledOut: `reconcile|--exclusive`,
	}, {
		name: "staging omits the issuer",
		setUp: []string{
			"init --scope reports --exclusive PROD/reports/",
			"init --issuer " + teamTable + " --scope reports --exclusive STAGE/reports/",
		},
		working: task{scope: "reports", key: reports.key, issuer: defaultTable},
		wrong:   task{scope: "reports", key: "STAGE/reports/k", issuer: defaultTable},
		right:   task{scope: "reports", key: "STAGE/reports/k"},
		want:    `(?s)also named reports.* dynamodb://s3fence in Region us-east-1.*check the URL; if you meant that scope|this Owner owns only PROD/reports/`, ruledOut: anyChange,
	}, {
		name: "the counter is in the bucket", setUp: []string{"init --issuer PROD/ --scope reports --exclusive PROD/reports/"}, only: []string{"put", "run", "Python"},
		working: task{scope: reports.scope, key: reports.key, issuer: "PROD/"},
		wrong:   reports,
		want:    `(?s)no counter.*pass (--issuer |issuer=.)s3://BUCKET`, ruledOut: `s3fence (init|leave|adopt)`,
	}, {
		name: "no number", working: site,
		wrong: task{scope: site.scope, key: site.key, issuer: site.issuer},
		want:  `as build N.*(--number N|number=N|Options.Number)|its last build \(\d+\).*--number \d+\.2 `,
	}, {
		name: "a number for a counter", setUp: []string{initReports}, working: reports,
		wrong: task{scope: reports.scope, key: reports.key, numbered: true},
		want:  `to take a token from the counter`,
	}, {
		name: "a URL inside a scope", setUp: []string{initReports}, working: reports,
		wrong: task{scope: "PROD/reports/daily/", key: "PROD/reports/daily/k", issuer: teamTableARN},
		right: task{scope: reports.scope, key: "PROD/reports/daily/k", issuer: teamTableARN},
		want:  `take turns with the jobs of scope PROD/reports/`,
	}, {
		name: "a URL around a scope", working: task{scope: "PROD/a/b/", key: "PROD/a/b/k"},
		wrong: task{scope: "PROD/a/", key: "PROD/a/b/k"},
		want:  `(?s)overlaps PROD/a/b/.*use that URL as its scope`,
	}, {
		name: "an unset variable in the URL", working: nightly,
		wrong: task{scope: "STAGE/", key: "STAGE/k"},
		want:  `add a prefix`,
	}, {
		name: "the URL of a scope that was left", working: reports,
		setUp: []string{initReports, "init --issuer " + teamTable + " --scope old --exclusive PROD/old/", "leave --issuer " + teamTable + " --scope old PROD/old/"},
		wrong: task{scope: "PROD/old/", key: "PROD/old/k"},
		want:  `(?s)was left.*#its-scope-was-left`, ruledOut: anyChange,
	}, {
		name: "init with --workers", setUp: []string{"init --issuer " + teamTable + " --workers --scope reports PROD/reports/"}, working: nightly, only: []string{"run", "Go", "Python"},
		wrong: byName,
		want:  `workers share its scope`,
	}, {
		name: "the name of a numbered scope, and no number", setUp: []string{"init --numbered --scope site --exclusive PROD/site/"}, working: site, only: []string{"run", "Python"},
		wrong: task{scope: "site", key: site.key},
		want:  `if the scope is numbered`,
	}, {
		name: "neither a token nor a scope", working: nightly, only: []string{"put", "sync", "cp"},
		wrong: task{key: nightly.key},
		want:  `hint: .*--scope`,
	}}
}

var (
	anyCommand    = regexp.MustCompile(`: (s3fence (put|run|init|leave|token|adopt)\b[^;\n]*)`)
	hintLine      = regexp.MustCompile(`(?m)^(?:s3fence: )?hint: .*`)
	guardArgument = regexp.MustCompile(`: ((?:scope|number|options)=.*)$`)
	// unusedIssuer is the warning for a URL whose counter is in its bucket, which is not refused.
	unusedIssuer = regexp.MustCompile(`(?m)^.*the given issuer is ignored.*\n.*\n`)
)

// A user makes each mistake, and follows the first hint. The task must then succeed, and the scope that already
// worked must still work. The hints for the same mistake in other commands must be safe to paste and to log.
func TestFirstHint(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for _, m := range mistakes() {
		t.Run(m.name, func(t *testing.T) {
			t.Parallel()
			o := anOffice(t)
			for _, line := range append([]string{"init --issuer " + teamTable}, m.setUp...) {
				o.paste(t, "s3fence "+o.urls.Replace(line))
			}
			o.succeed(t, "put", m.working, "")
			audiences := m.only
			if audiences == nil {
				audiences = []string{"put", "run", "Go", "Python"}
			}
			for _, audience := range audiences {
				t.Run(audience, func(t *testing.T) {
					o.followFirstHint(t, audience, m)
					o.succeed(t, "put", m.working, "")
				})
			}
			if m.repair != "" {
				o.repair(t, m)
			}
			o.checkRules(t, m.wrong)
		})
	}
}

// repair runs the command that the refusal of the mistake's first audience offers.
func (o *office) repair(t *testing.T, m mistake) {
	audience := cmp.Or(cmp.Or(m.only...), "put")
	said, _ := o.attempt(t, audience, m.wrong, "")
	o.paste(t, submatch(t, "("+m.repair+")", said))
	o.succeed(t, audience, m.wrong, "")
	o.succeed(t, "put", m.working, "")
}

func TestServeOfANumberedScope(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	o := anOffice(t)
	o.run(t, 0, "", "init")
	o.run(t, 0, "", "init", "--numbered", "--scope", "site", "--exclusive", o.url+"site/")
	serve := []string{"serve", "--scope", "site", "--listen", "127.0.0.1:0", "--credentials-file", filepath.Join(t.TempDir(), "keys")}
	for _, flags := range [][]string{nil, {"--root", o.url}, {o.url + "site/"}, {"--lease", o.url + "site/"}} {
		code, _, said := runIn(t, o.env, slices.Concat(serve, flags)...)
		if code == 0 || !strings.Contains(said, "numbered") || (flags != nil && regexp.MustCompile(`s3fence (init|token)`).MatchString(said)) {
			t.Errorf("%v: exit code %d:\n%s", flags, code, said)
		}
	}
}

func TestLeftoverRoot(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	o := anOffice(t)
	o.run(t, 0, "", "init", "--workers", "--scope", "uploads", o.url+"in/")
	leftover := o.with("S3FENCE_ROOT", o.url+"old")
	leftover.run(t, 14, `\A.*\n.*hint: to use the scope's own root`, upload("uploads", o.url+"in/k")...)
	o.run(t, 0, "created", upload("uploads", o.url+"in/k")...)

	t.Log("a numbered scope has no counter that records its root")
	o.run(t, 0, "", "init", "--numbered", "--scope", "site", "--exclusive", o.url+"site/")
	build := upload("site", o.url+"site/k", "--number", "1")
	leftover.run(t, 18, `\A.*under this root\n.*hint: check the scope and the root`, build...)
	o.run(t, 0, "created", build...)
}

func TestObjectOfAnotherTable(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	o := anOffice(t)
	o.run(t, 0, "", "init", "--no-proof", "--workers", "--scope", "uploads", "--root", o.url+"other/", o.url+"other/")
	o.run(t, 0, "", "init", "--workers", "--scope", "uploads", "--issuer", teamTable, o.url+"in/")
	o.run(t, 0, "created", upload("uploads", o.url+"in/k", "--issuer", teamTable)...)
	o.run(t, 14, `not to the one in dynamodb://s3fence in Region us-east-1\n.*hint: check the URL; if you meant that scope, use its issuer`, upload("uploads", o.url+"in/k")...)

	t.Log("a copy keeps the token of its source")
	o.run(t, 0, "", "init", "--scope", "job", "--exclusive", o.url+"job/")
	o.run(t, 0, "", "init", "--no-proof", "--scope", "job", "--issuer", teamTable, "--root", o.url+"team/", "--exclusive", o.url+"team/")
	o.run(t, 0, "created", upload("job", o.url+"team/k", "--no-proof", "--issuer", teamTable)...)
	if _, err := o.client().CopyObject(t.Context(), &s3.CopyObjectInput{Bucket: &o.bucket, Key: new("job/k"), CopySource: new(o.bucket + "/team/k")}); err != nil {
		t.Fatal(err)
	}
	o.run(t, 14, `the token is from dynamodb://s3fence in Region us-east-1\n.*hint: if the counter is in another table`, upload("job", o.url+"job/k")...)
}

func (o *office) followFirstHint(t *testing.T, audience string, m mistake) {
	said, ok := o.attempt(t, audience, m.wrong, "")
	if ok {
		t.Fatal("the task has succeeded")
	}
	said = unusedIssuer.ReplaceAllString(said, "")
	if m.ruledOut != "" {
		lacks(t, said, m.ruledOut)
	}
	if n := len(hintLine.FindAllString(said, -1)); n > 2 {
		t.Errorf("there are %d hints", n)
	}
	commands := anyCommand.FindAllStringSubmatch(strings.Join(hintLine.FindAllString(said, -1), "\n"), -1)
	for _, c := range commands[min(1, len(commands)):] { // the first may correct the issuer
		if table := cmp.Or(m.wrong.issuer, teamTable); !strings.Contains(c[1], table) && !strings.Contains(c[1], "--numbered") {
			t.Errorf("%s lacks --issuer %s", c[1], table)
		}
	}

	// An error in Go, or from the gateway, is one line. It is read up to its first command.
	read := said
	first := hintLine.FindString(said)
	if first != "" {
		read = said[:strings.Index(said, first)+len(first)]
	} else if at := anyCommand.FindStringIndex(said); at != nil {
		read = said[:at[0]]
	}
	if want := o.urls.Replace(m.want); !regexp.MustCompile(want).MatchString(read) {
		t.Errorf("%q is not in:\n%s", want, read)
	}

	o.build++
	first = regexp.MustCompile(`(number[ =])N\b`).ReplaceAllString(first, fmt.Sprint("${1}", o.build))
	first = strings.ReplaceAll(first, "dynamodb://TABLE", teamTable)
	first = strings.Replace(first, " -- CMD", " -- env "+clientVariable+"=1 "+testClient(t)+" put "+o.urls.Replace(m.wrong.key)+" x", 1)
	command := anyCommand.FindStringSubmatch(first)
	arguments := guardArgument.FindStringSubmatch(first)
	switch {
	case arguments != nil:
		o.succeed(t, audience, m.wrong, arguments[1])
	case command == nil || strings.Contains(command[1], "s3://BUCKET"): // its condition does not hold
		o.succeed(t, audience, cmp.Or(m.right, m.working), "")
	case m.repair != "": // the user pastes the only fix later, if its condition holds
		o.succeed(t, audience, m.working, "")
	case command[2] == audience, audience == "cp" && command[2] == "put":
		o.paste(t, command[1])
	default:
		t.Errorf("the first hint changes a scope: %s", first)
	}
}

// An office has two buckets, and tables only in us-east-1.
type office struct {
	account
	urls  *strings.Replacer
	build int64 // the last number that a task has used
}

func anOffice(t *testing.T) *office {
	t.Helper()
	u := aUser(t).asAdmin()
	staging := serverstest.Name(t)
	makeBuckets(t, u.minio, staging)
	proven.At(t, u.minio, staging, u.minio.URL)
	tables := proxyTo(t, serverstest.Dynalite(t, nil).URL)
	u = u.with("AWS_ENDPOINT_URL_DYNAMODB", listenWith(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.Contains(r.Header.Get("Authorization"), "/us-east-1/") {
			http.Error(w, `{"__type": "com.amazonaws.dynamodb.v20120810#ResourceNotFoundException"}`, http.StatusBadRequest)
			return
		}
		tables.ServeHTTP(w, r)
	})))
	return &office{account: account{user: u}, urls: strings.NewReplacer("PROD/", u.url, "STAGE/", "s3://"+staging+"/")}
}

func (o *office) succeed(t *testing.T, audience string, k task, arguments string) {
	t.Helper()
	if said, ok := o.attempt(t, audience, k, arguments); !ok {
		t.Fatalf("%+v: %s", k, said)
	}
}

// attempt does a task, with a new number and a new key. arguments replace those of Python's guard.
func (o *office) attempt(t *testing.T, audience string, k task, arguments string) (said string, ok bool) {
	t.Helper()
	o.build++
	k.scope = o.urls.Replace(k.scope)
	k.key = o.urls.Replace(k.key)
	if !k.sameKey {
		k.key += fmt.Sprint(o.build)
	}
	k.issuer = o.urls.Replace(cmp.Or(k.issuer, teamTable))
	k.region = cmp.Or(k.region, "us-east-1")
	flags := []string{"--region", k.region}
	if k.issuer != defaultTable {
		flags = append(flags, "--issuer", k.issuer)
	}
	var args []string
	switch audience {
	case "Go":
		err := o.inGo(t, k)
		t.Log(err)
		return fmt.Sprint(err), err == nil
	case "Python":
		return o.inBlock(t, k, flags, arguments)
	case "put", "cp":
		args = []string{"main_test.go", k.key}
	case "sync":
		args = []string{"testdata/consumer", k.key}
	case "run":
		args = slices.Concat([]string{"--"}, withSecrets, []string{clientVariable + "=1", testClient(t), "put", k.key, "x"})
	default:
		audience, args = riskyCommand(t, audience, k.key)
	}
	if k.scope != "" {
		flags = append([]string{"--scope", k.scope}, flags...)
	}
	if k.root != "" {
		flags = append(flags, "--root", o.urls.Replace(k.root))
	}
	if k.numbered {
		flags = append(flags, "--number", fmt.Sprint(o.build))
	}
	code, out, said := runIn(t, o.env, slices.Concat([]string{audience}, flags, args)...)
	lacks(t, out+said, jobSecret)
	return said, code == 0
}

func (o *office) inGo(t *testing.T, k task) error {
	tables := dynamodb.New(tablesAt(o.env["AWS_ENDPOINT_URL_DYNAMODB"]).Options(), func(o *dynamodb.Options) { o.Region = k.region })
	options := new(s3fence.Options)
	if !strings.HasSuffix(k.scope, "/") || k.issuer != defaultTable { // a URL needs no issuer
		table, err := issuer.OpenDynamoDB(t.Context(), tables, strings.TrimPrefix(k.issuer, "dynamodb://"))
		if err != nil {
			return err
		}
		options.Issuer = table
	}
	if k.numbered {
		options.Number = engine.Number{Run: o.build}
	}
	bucket, key, _ := parseURL(k.key)
	return s3fence.OwnForInvocation(t.Context(), o.client(), k.scope, options, func(ctx context.Context, guarded *s3.Client) error {
		_, err := guarded.PutObject(ctx, &s3.PutObjectInput{Bucket: &bucket, Key: &key, Body: strings.NewReader("x")})
		return err
	})
}

func (o *office) inBlock(t *testing.T, k task, options []string, arguments string) (said string, ok bool) {
	number := "None"
	if k.numbered {
		number = fmt.Sprint(o.build)
	}
	bucket, key, _ := parseURL(k.key)
	program := fmt.Sprintf(`import s3fence, sys
sys.tracebacklimit = 0
with s3fence.guard(**dict(scope=%q, number=%s, options=sys.argv[1:]) | dict(%s)) as owner:
    owner.client().put_object(Bucket=%q, Key=%q, Body=b"x")`, k.scope, number, arguments, bucket, key)
	cmd := exec.CommandContext(t.Context(), installed.Client(t, "pytest"), append([]string{"-B", "-c", program}, options...)...)
	cmd.Env = append(o.environ(), "PYTHONPATH=../../python/src", "PATH="+filepath.Dir(exe()))
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	return string(out), err == nil
}
