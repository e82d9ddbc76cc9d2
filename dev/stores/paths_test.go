//go:build linux

package stores

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/s3store"
)

// asPath is in the refusal of a key that leads out of its folder.
const asPath = "as a path"

// SeaweedFS reads keys as paths. No owner may leave its folder that way, for the folder victim/ or
// for another bucket.
func TestSeaweedFSPaths(t *testing.T) {
	t.Parallel()
	s := startSeaweedFS(t, shortIdle)
	b := s.provenBy(t, command)
	other := s.newBucket(t)
	b.plainPut(t, "victim/old")
	other.plainPut(t, "victim/old")
	b.share(t, "shared/")

	build := 0
	for kind, flags := range map[string]func() []string{
		"exclusive": func() []string { return []string{"--scope", b.url("exclusive/")} },
		"numbered": func() []string {
			build++
			return []string{"--scope", b.url("numbered/"), "--number", strconv.Itoa(build)}
		},
		"shared": func() []string { return []string{"--scope", "shared", "--issuer", b.url(""), "--root", b.url("")} },
	} {
		o := escaper{bucket: b, folder: kind + "/", flags: flags}
		o.exits = []string{o.folder + "../victim/", o.folder + `..\victim\`, o.folder + "../../" + other.name + "/victim/"}
		o.command(t, 0, "put", "doc.go", b.url(o.folder+"own"))
		t.Run(kind+"/command", o.testCommand)
		t.Run(kind+"/library", o.testLibrary)
		if !o.isShared() {
			t.Run(kind+"/gateway", o.testGateway)
		}
		if got, _ := b.get(t, o.folder+"own"); got != readFile(t, "doc.go") {
			t.Errorf("%sown holds %q", o.folder, got)
		}
		for _, in := range []bucket{b, other} {
			in.hasOnlyVictim(t)
		}
	}
	t.Run("prefix", b.testBackslashPrefix)
	t.Run("0.6.0", b.testProfileOfRelease)
}

func (b bucket) plainPut(t *testing.T, key string) {
	_, err := b.s3.PutObject(t.Context(), &s3.PutObjectInput{Bucket: &b.name, Key: &key, Body: strings.NewReader("plain")})
	check(t, err)
}

func (b bucket) hasOnlyVictim(t *testing.T) {
	t.Helper()
	if got := b.contents(t, "victim/"); !maps.Equal(got, map[string]string{"old": "plain"}) {
		t.Fatalf("%s has %q", b.url("victim/"), got)
	}
	tags, err := b.s3.GetObjectTagging(t.Context(), &s3.GetObjectTaggingInput{Bucket: &b.name, Key: new("victim/old")})
	check(t, err)
	if _, metadata := b.get(t, "victim/old"); len(metadata)+len(tags.TagSet) > 0 {
		t.Fatalf("%s has got the metadata %v, and %d tags", b.url("victim/old"), metadata, len(tags.TagSet))
	}
}

// An escaper is the owner of a folder, which has the object own.
type escaper struct {
	bucket
	folder string
	// flags give a command the scope's next token.
	flags func() []string
	// exits are prefixes in the folder that the store reads as another folder.
	exits []string
}

// isShared reports whether the scope is shared, and so takes no sync, adoption or gateway.
func (o escaper) isShared() bool { return o.folder == "shared/" }

// command runs one of s3fence's commands under a new token.
func (o escaper) command(t *testing.T, code int, name string, args ...string) string {
	t.Helper()
	return o.run(t, code, slices.Concat([]string{name}, o.flags(), args)...)
}

// claimedToken returns a new token, which has claimed the scope unless that is shared.
func (o escaper) claimedToken(t *testing.T) string {
	t.Helper()
	if o.isShared() {
		return find(t, `(f1:\S+)`, o.run(t, 0, append([]string{"token", "issue"}, o.flags()...)...))
	}
	return find(t, `token=(\S+)`, o.command(t, 0, "run", "--", "sh", "-c", "echo token=$S3FENCE_TOKEN"))
}

// folderWith returns a local folder that has one file.
func folderWith(t *testing.T, name string) string {
	dir := t.TempDir()
	check(t, os.WriteFile(filepath.Join(dir, name), []byte("new"), 0o600))
	return dir
}

func (o escaper) testCommand(t *testing.T) {
	refused := func(name string, args ...string) {
		t.Helper()
		if o.isShared() && (name == "sync" || name == "adopt") {
			return
		}
		code, said := o.start(t, slices.Concat([]string{name}, o.flags(), args)...).wait(t)
		if code == 0 || !strings.Contains(said, asPath) {
			t.Errorf("%s %q: exit code %d\n%s", name, args, code, said)
		}
	}
	own := o.url(o.folder + "own")
	files := folderWith(t, "new")
	for _, exit := range o.exits {
		refused("put", "doc.go", o.url(exit+"new"))
		refused("put", "--dryrun", "doc.go", o.url(exit+"new"))
		refused("put", "doc.go", o.url(exit+"old"))
		refused("put", "-r", files, o.url(exit+"sub/"))
		refused("cp", own, o.url(exit+"new"))
		refused("mv", own, o.url(exit+"new"))
		refused("mv", o.url(exit+"old"), o.url(o.folder+"taken"))
		refused("rm", o.url(exit+"old"))
		refused("adopt", o.url(exit+"old"))
		refused("publish", files, o.url(exit+"set"))
		refused("sync", "--delete", files, o.url(exit+"sub/"))
	}
	// On Linux, a file's name may have backslashes.
	refused("put", "-r", folderWith(t, `..\victim\new`), o.url(o.folder))
	refused("sync", folderWith(t, `..\victim\new`), o.url(o.folder))
	refused("publish", folderWith(t, `..\..\..\..\victim\new`), o.url(o.folder+"set"))

	// The delete of this move would remove the only copy.
	find(t, `(are the same object)`, o.command(t, 2, "mv", own, o.url(o.folder+"./own")))
	key := `..dots../back\slash`
	if o.isShared() { // two names of one object would have two key items
		key = find(t, `same object as shared/(\S+): use that key`, o.command(t, 2, "put", "doc.go", o.url(o.folder+key)))
	}
	o.command(t, 0, "put", "doc.go", o.url(o.folder+key))
}

func (o escaper) testLibrary(t *testing.T) {
	ctx := t.Context()
	tok, err := engine.ParseToken(o.claimedToken(t))
	check(t, err)
	small := engine.Bytes([]byte("new"))
	large := make([]byte, 2*engine.DefaultPartSize)
	files := []publish.File{{Name: "new", Open: func() (engine.Body, func() error, error) { return small, nil, nil }}}
	counters := issuer.NewS3(s3store.New(o.s3, o.name, nil), "")
	options := &guard.Options{Issuer: counters}
	for sdk, g := range map[string]*engine.Guard{
		"aws":      front.Engine(s3store.New(o.s3, o.name, nil).Guard(options)),
		"minio-go": front.Engine(s3store.NewMinIO(serverstest.MinIOClient(t, o.store.node(0)), o.name, nil).Guard(options)),
	} {
		refused := func(_ any, err error) {
			t.Helper()
			if !errors.Is(err, engine.ErrInvalid) || !strings.Contains(err.Error(), asPath) {
				t.Errorf("%s: %v", sdk, err)
			}
		}
		for _, exit := range o.exits {
			refused(g.Put(ctx, tok, exit+"new", small, nil))
			refused(g.Put(ctx, tok, exit+"new", engine.Bytes(large), nil))
			refused(g.PutStream(ctx, tok, exit+"new", bytes.NewReader(large), nil))
			refused(g.Copy(ctx, tok, exit+"new", engine.CopyFrom{Key: o.folder + "own"}, nil))
			refused(g.Delete(ctx, tok, exit+"old", nil))
			if !o.isShared() {
				refused(g.NewParts(ctx, tok, exit+"new", nil))
				refused(g.Adopt(ctx, tok, exit+"old", nil))
			}
			refused(publish.New(front.Guard(g)).Publish(ctx, tok, exit+"set", files, nil))
			copied, _, err := g.Move(ctx, tok, exit+"new", o.folder+"own", nil)
			refused(copied, err)
			copied, _, err = g.Move(ctx, tok, o.folder+"taken", exit+"old", nil)
			refused(copied, err)
		}
	}
}

func (o escaper) testGateway(t *testing.T) {
	ctx := t.Context()
	args := []string{"run", "--guard-s3", "--fail-on-refused"}
	job := o.start(t, slices.Concat(args, o.flags(), []string{"--", "sh", "-c", `echo "gateway=$AWS_ENDPOINT_URL_S3."; cat`})...)
	serverstest.Until(t, "the job has started", func() bool { return !job.Alive() || strings.Contains(readFile(t, job.log), "gateway=") })
	url := find(t, `gateway=(\S+)\.\n`, readFile(t, job.log))
	c := serverstest.S3Client(serverstest.At(o.store.node(0), url))
	refused := func(_ any, err error) {
		t.Helper()
		if !strings.Contains(fmt.Sprint(err), asPath) {
			t.Errorf("got %v", err)
		}
	}
	tags := &types.Tagging{TagSet: []types.Tag{{Key: new("by"), Value: new("another")}}}
	for _, exit := range o.exits {
		fresh := new(exit + "new")
		old := new(exit + "old")
		refused(c.PutObject(ctx, &s3.PutObjectInput{Bucket: &o.name, Key: fresh, Body: strings.NewReader("new")}))
		refused(c.PutObject(ctx, &s3.PutObjectInput{Bucket: &o.name, Key: old, Body: bytes.NewReader(make([]byte, 7<<20))}))
		refused(c.PutObject(ctx, &s3.PutObjectInput{Bucket: &o.name, Key: new(exit + "folder/")}))
		refused(c.CopyObject(ctx, &s3.CopyObjectInput{Bucket: &o.name, Key: fresh, CopySource: new(o.name + "/" + o.folder + "own")}))
		refused(c.CreateMultipartUpload(ctx, &s3.CreateMultipartUploadInput{Bucket: &o.name, Key: fresh}))
		refused(c.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &o.name, Key: old}))
		refused(c.DeleteObjects(ctx, &s3.DeleteObjectsInput{Bucket: &o.name, Delete: &types.Delete{Objects: []types.ObjectIdentifier{{Key: old}}}}))
		refused(c.PutObjectTagging(ctx, &s3.PutObjectTaggingInput{Bucket: &o.name, Key: old, Tagging: tags}))
		refused(c.DeleteObjectTagging(ctx, &s3.DeleteObjectTaggingInput{Bucket: &o.name, Key: old}))
		refused(c.PutObjectAcl(ctx, &s3.PutObjectAclInput{Bucket: &o.name, Key: old, ACL: types.ObjectCannedACLPublicRead}))
	}

	// Other keys of a batch are deleted all the same.
	kept := o.exits[0] + "old"
	gone := o.folder + "gone"
	_, err := c.PutObject(ctx, &s3.PutObjectInput{Bucket: &o.name, Key: &gone, Body: strings.NewReader("new")})
	check(t, err)
	batch, err := c.DeleteObjects(ctx, &s3.DeleteObjectsInput{Bucket: &o.name, Delete: &types.Delete{Objects: []types.ObjectIdentifier{{Key: &kept}, {Key: &gone}}}})
	check(t, err)
	if len(batch.Errors) != 1 || *batch.Errors[0].Key != kept || len(batch.Deleted) != 1 {
		t.Errorf("%d keys were refused, and %d deleted", len(batch.Errors), len(batch.Deleted))
	}
	check(t, job.stdin.Close())
	job.exits(t, 22)
}

// testBackslashPrefix tries each way to make a second scope for www/site/.
func (b bucket) testBackslashPrefix(t *testing.T) {
	b.run(t, 0, "put", "--scope", b.url("www/site/"), "doc.go", b.url("www/site/index"))
	before := b.contents(t, ".s3fence/scopes/")
	second := b.url(`www\site/`)
	for _, args := range [][]string{
		{"run", second, "--", "true"},
		{"put", "--scope", second, "doc.go", second + "index"},
		{"put", "--dryrun", "--scope", second, "doc.go", second + "index"},
		{"sync", "--number", "1", folderWith(t, "index"), second},
		{"init", "--scope", second},
		{"init", "--scope", second, "--numbered", "--number", "7"},
		{"init", "--scope", "named", "--exclusive", second, "--issuer", b.url("")},
		{"init", "--scope", "named", "--exclusive", second, "--numbered"},
	} {
		find(t, `(write the prefix with slashes)`, b.run(t, 2, args...))
	}
	if after := b.contents(t, ".s3fence/scopes/"); !maps.Equal(after, before) {
		t.Errorf("the fences were %q, and are %q", before, after)
	}
}

// testProfileOfRelease opens a profile that release 0.6.0 has saved, which lacks the finding.
func (b bucket) testProfileOfRelease(t *testing.T) {
	dir, err := exec.CommandContext(t.Context(), "../../.ci/release", "ac9daf6").Output()
	check(t, err)
	old := b
	old.program = filepath.Join(strings.TrimSpace(string(dir)), "s3fence")
	put := func(by bucket, code int, scope, key string) {
		t.Helper()
		by.run(t, code, "put", "--scope", b.url(scope), "doc.go", b.url(scope+key))
	}
	put(b, 0, "exclusive/", "first")

	old.run(t, 0, "doctor", "--quick", "--save", b.url(""))
	put(b, 0, "exclusive/", "../outside/key")
	b.get(t, "outside/key")
	put(b, 0, `old\site/`, "first")

	find(t, `(warn +keys-as-given)`, b.run(t, 0, "doctor", "--quick", "--save", b.url("")))
	put(b, 2, "exclusive/", "../outside/key")
	put(b, 0, `old\site/`, "second")
	b.run(t, 0, "leave", "--yes", b.url(`old\site/`))
}
