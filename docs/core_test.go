package docs

import (
	"bytes"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var coreSection = regexp.MustCompile(`(?ms)^## The core\r?$(.*?)(?:^## |\z)`)

// coreTables returns the files in the first column of each table under "The core".
func coreTables(t *testing.T) (tables [][]string) {
	t.Helper()
	page, err := os.ReadFile("internals/architecture.md")
	section := coreSection.FindSubmatch(page)
	if section == nil {
		t.Fatalf("architecture.md has no section The core: %v", err)
	}
	row := 0
	for line := range strings.Lines(string(section[1])) {
		if row++; !strings.HasPrefix(line, "|") {
			row = 0
		}
		if row == 1 {
			tables = append(tables, nil)
		}
		if row <= 2 { // the heading and its rule
			continue
		}
		names := inlineCode.FindAllString(strings.Split(line, "|")[1], -1)
		if names == nil {
			t.Errorf("this row of the core names no file: %s", line)
		}
		for _, name := range names {
			tables[len(tables)-1] = append(tables[len(tables)-1], strings.Trim(name, "`"))
		}
	}
	if len(tables) == 0 || len(tables[0]) == 0 {
		t.Fatal("architecture.md lists no files under The core")
	}
	return tables
}

// With -v, this prints the size of each part of the core.
func TestCoreExists(t *testing.T) {
	for i, table := range coreTables(t) {
		lines := 0
		for _, name := range table {
			text, err := os.ReadFile(path.Join("..", name))
			if err != nil {
				t.Error(err)
			}
			lines += bytes.Count(text, []byte("\n"))
		}
		t.Logf("table %d: %d lines in %d files", i+1, lines, len(table))
	}
}

// An exception lets a file outside the core, or a folder with its slash, use some of the functions
// that can send a changing request. Without names, it may use all.
type exception struct{ where, names, why string }

var exceptions = []exception{
	{"internal/engine/owner_list.go", "Put", "the list of owners under .s3fence/, which no token protects"},
	{"internal/engine/profile_save.go", "Put", "the profile under .s3fence/, which is replaced by compare-and-swap"},
	{"guard/publish/garbage.go", "Delete", "a file that no manifest can name any more, at a key that nobody writes twice"},
	{"internal/issuer/lease_s3.go", "DeleteVersion", "replaced versions of a counter, under .s3fence/"},
	{"internal/engine/legacy_signpost.go", "Put", "the signpost under .s3fence/, which only makes writers refuse"},

	{"internal/storetest/probe/", "", "scratch keys in a random folder under .s3fence/"},
	{"internal/storetest/storecheck/scratch.go", "Put Delete DeleteVersion", "scratch keys under .s3fence/staging/"},
	{"internal/site/retention.go", "Put Delete", "one scratch key with a random name"},
	{"internal/storetest/prove/", "Put CompleteUpload Delete DeleteWithin", "scratch keys in a random folder"},
	{"cmd/s3fence/internal/ops/demo_steps.go", "Put Delete", "scratch keys in a random folder"},

	{"internal/gateway/list_buckets.go", "ListBuckets", "a listing"},
	{"s3store/forward_buckets.go", "send", "a GET of the list of buckets"},
	{"internal/gateway/list_direct.go", "send", "a listing"},
	{"internal/gateway/list_resume.go", "send", "a listing"},
	{"internal/gateway/local.go", "object tryObject tags fail", "answers reads from a Store"},
	{"internal/store/sdkcall/through.go", "PutObjectTagging DeleteObjectTagging PutObjectAcl", "collects the middleware's headers for a request that the core sends"},
	{"internal/owner/inprocess/caller.go", "RoundTrip ListBuckets Through", "passes on what the gateway forwards, except for listings"},
	{"internal/owner/inprocess/calls.go", "RoundTrip", "hands the requests of Owner.Client to its gateway, through pipes in memory"},
	{"cmd/s3fence/internal/awsenv/relay.go", "SetURL", "passes on requests for services other than S3"},
	{"cmd/s3fence/internal/awsenv/rotation_switch.go", "Do", "passes on the requests of an SDK's client, and repeats only a refused one that has no time limit"},
	{"internal/site/silence.go", "Do Send", "passes on the requests of an SDK's client unchanged, and times them"},
	{"internal/store/silence/silence.go", "Do Send", "the same, for the library"},
	{"cmd/s3fence/internal/connect/dynamodb.go", "Do", "DynamoDB's client"},
	{"internal/issuer/dynamodb_contact.go", "Do", "DynamoDB's client"},
	{"internal/issuer/dynamodb_silence.go", "Do", "DynamoDB's client"},
	{"cmd/s3fence/internal/endpoint/listen.go", "DialTimeout", "asks whether a Unix socket is in use, and sends nothing"},

	{"internal/testhelp/storesuite/", "", "tests a Store, in a bucket of the test"},
	{"internal/testhelp/bubble/client.go", "RoundTrip", "an HTTP client for tests"},
	{"internal/testhelp/corrupt/", "", "tests a Store, in a bucket of the test"},
	{"internal/testhelp/faulty/faulty.go", "Put", "a Store for tests"},
	{"internal/testhelp/likeaws/likeaws.go", "NewSingleHostReverseProxy ServeHTTP", "a proxy for tests"},
	{"internal/testhelp/faultproxy/forward.go", "RoundTrip", "a proxy for tests"},
	{"internal/testhelp/loopback/", "Dial", "connects to its own listener, and sends nothing"},
	{"internal/testhelp/storeclock/", "forward RoundTrip", "a proxy for tests"},
	{"internal/testhelp/unconverted/", "Put", "writes an older release's objects into a bucket of the test"},
	{"localstack/fencetest/", "CreateBucket DeleteObject DeleteBucket", "creates and removes a bucket of the test"},
	{"internal/testhelp/servers/", "", "starts the servers of tests, and empties their buckets"},
	{"internal/testhelp/policytest/proxy.go", "ServeHTTP", "a proxy for tests"},
}

// offenders returns the uses that neither the core nor an exception allows, and the exceptions that
// allow nothing.
func offenders(uses []use, core []string, exceptions []exception) (found []string) {
	uses = slices.DeleteFunc(slices.Clone(uses), func(u use) bool { return slices.Contains(core, u.file) })
	for _, e := range exceptions {
		for name := range strings.SplitSeq(e.names, " ") {
			before := len(uses)
			uses = slices.DeleteFunc(uses, func(u use) bool {
				within := u.file == e.where || strings.HasSuffix(e.where, "/") && strings.HasPrefix(u.file, e.where)
				return within && (name == "" || name == u.name)
			})
			if len(uses) == before {
				found = append(found, strings.TrimSpace("unused exception: "+e.where+" "+name))
			}
		}
	}
	for _, u := range uses {
		found = append(found, u.String())
	}
	return found
}

func TestOnlyTheCoreChangesObjects(t *testing.T) {
	p := load(t)
	if found := offenders(p.uses(), slices.Concat(coreTables(t)...), exceptions); found != nil {
		t.Errorf("Outside the core, write through a Guard. If these can't change a guarded object, say why in the exceptions:\n%s", strings.Join(found, "\n"))
	}

	t.Run("planted", func(t *testing.T) {
		const file = "docs/testdata/planted/planted.go"
		p.check(t, listed{ImportPath: "planted", Dir: "testdata/planted", GoFiles: []string{"planted.go"}})
		uses := slices.DeleteFunc(p.uses(), func(u use) bool { return u.file != file })
		text, err := os.ReadFile(path.Join("..", file))
		if err != nil {
			t.Fatal(err)
		}
		var want []string
		for i, line := range strings.Split(string(text), "\n") {
			if _, name, ok := strings.Cut(line, "// finds "); ok {
				want = append(want, use{file, i + 1, strings.TrimSpace(name)}.String())
			}
		}
		if got := offenders(uses, nil, nil); len(got) == 0 || !slices.Equal(got, want) {
			t.Errorf("found:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
		want = slices.DeleteFunc(want, func(s string) bool { return strings.HasSuffix(s, " Put") })
		want = append([]string{"unused exception: docs/testdata Put", "unused exception: docs/ Head"}, want...)
		if got := offenders(uses, nil, []exception{{where: "docs/testdata", names: "Put"}, {where: "docs/", names: "Put Head"}}); !slices.Equal(got, want) {
			t.Errorf("with exceptions, found:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	})
}
