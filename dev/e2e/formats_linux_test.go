package e2e

import (
	"bytes"
	"encoding/json"
	"flag"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	dynamotypes "github.com/aws/aws-sdk-go-v2/service/dynamodb/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"
	"github.com/rogpeppe/go-internal/testscript"

	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

var makeSample = flag.String("formats.make", "", "write the samples of this `NAME` with the build of the commit that begins the name, or else with this one")

// samples are what earlier builds have stored, each with the script that made it and the one that
// opens it. They never change: a release with a new format adds its own. Only releases up to 0.18.0 can run a script that
// makes an unconverted scope.
var samples = []struct{ name, scripts string }{
	{"5aa2b2c", "shared"},      // f1, r1, tombstone, manifest, fence, counters, profile 1, state 1 with the first journal, sequence, folder 4
	{"fc5c639", "shared"},      // l1, profile 2, the second journal
	{"exclusive", "exclusive"}, // x1, the exclusive fence and counters, the profile with limited writes, binding b1
	{"b701c06", "exclusive"},   // the same, as released
	{"7b2c1da", "numbered"},    // numbered fences, the list of owners, a left fence
	{"5f8c526", "urls"},        // the names of URL scopes
	{"positions", "positions"}, // p1, in a worker's output and in its tombstone
	{"a105c3a", "signs"},       // signs, the names of a URL's later scopes, writes_pass_readers
	{"paths", "paths"},         // keys_are_paths

	{"f1893f36-shared", "shared"},       // ledgers, tombstones, manifests, profiles, state files and journals
	{"f1893f36-exclusive", "exclusive"}, // fences with permits, and a credentials file's tokens
	{"f1893f36-numbered", "numbered"},   // numbered and left fences
	{"f1893f36-signs", "signs"},         // signs, and the names of a URL's later scopes
	{"f1893f36-files", "files"},         // file scopes, the state file of sync, and upload ids
	{"f1893f36-events", "events"},       // event records and ids, with the workers' outputs

	{"notifications", "notifications"}, // p1 for an upload, a removal and an expiry
	{"pointers", "pointers"},           // the pointers of URL scopes, and their items

	{"928cae8b-notifications", "notifications"}, // the positions of S3 notifications, as released
	{"928cae8b-pointers", "pointers"},           // pointers, their items and their issuer ids, as released
	{"928cae8b-owners", "owners"},               // a list that has dropped its first owner, and an abandoned lease

	{"workers", "workers"}, // a scope for workers: its pointer, its fence, its event records and its key items
	{"results", "results"}, // the results of runs in a list of owners

	{"504142f0-items", "items"},         // pointer 4, the fence of workers, event records, and key items with delete marks, positions and an open attempt
	{"504142f0-repaired", "repaired"},   // a raised floor with event records from before and after it, and a left scope for workers
	{"504142f0-results", "results"},     // the results of runs, as released
	{"504142f0-resumable", "resumable"}, // the mark of a resumable run

	{"named", "named"},         // the fence and the counter of a named shared scope, with event records, and key items in a table or in the bucket
	{"converted", "converted"}, // a fence that carries a claim, the items of swept tombstones, and a URL's shared scope with its counter in the bucket

	{"88f6d5e5-named", "named"},         // a named shared scope, as released
	{"88f6d5e5-converted", "converted"}, // a converted scope, and a URL's shared scope with its counter in the bucket, as released
}

// TestFormats opens what earlier builds have stored, and goes on writing.
func TestFormats(t *testing.T) {
	t.Parallel()
	for _, s := range samples {
		for _, issuer := range []string{"embedded", "dynamodb", "s3"} {
			t.Run(s.name+"-"+issuer, func(t *testing.T) {
				t.Parallel()
				name := s.name + "-" + issuer
				archive, err := filepath.Abs(filepath.Join("testdata", "formats", name+".tar.gz"))
				if err != nil {
					t.Fatal(err)
				}
				// Journals and state files hold absolute paths.
				env := map[string]string{"S3FENCE_LOCAL": "/proc/self/cwd/store"}
				at := sampleServers{t: t, name: "formats-" + name, source: "../.."}
				if issuer != "embedded" {
					at.s3, at.dynamo = serverstest.SharedMinIO(t), serverstest.SharedDynalite(t)
					env = serverEnv(at.s3, at.dynamo)
					env["S3FENCE_ISSUER"] = issuer + "://" + at.name
					_, err := serverstest.S3Client(at.s3).CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &at.name})
					at.check(err)
				}
				env["NAME"], env["B"], env["ARCHIVE"] = at.name, "s3://"+at.name, archive
				script := "open"
				if *makeSample == s.name {
					script = "make"
					if commit := regexp.MustCompile(`^[0-9a-f]{7,}`).FindString(s.name); commit != "" {
						at.source = installed.Release(t, commit)
						env["PATH"] = at.source + ":" + os.Getenv("PATH")
					}
				}
				p := scriptParams(env)
				p.Files = []string{"testdata/formats/" + s.scripts + "_" + script + ".txtar"}
				p.Cmds["dump"], p.Cmds["restore"] = at.dump, at.restore
				p.Cmds["consume"] = at.consume
				p.Cmds["work"] = at.work
				p.Cmds["deliver"] = at.deliver
				p.Cmds["convert"] = at.convert
				p.Cmds["age-fence"] = at.ageFence
				p.Cmds["released"] = at.released
				p.Cmds["unexpire"] = at.unexpire
				p.Cmds["buffered"] = at.buffered
				p.Cmds["resolving"] = at.resolving
				p.Cmds["passes-readers"] = at.passesReaders
				p.Condition = func(c string) (bool, error) { return c == issuer || c == "by-"+s.name, nil }
				testscript.Run(t, p)
			})
		}
	}
}

// sampleServers hold the bucket and the table of a sample, which have one name.
type sampleServers struct {
	t          *testing.T
	name       string
	source     string // the module that workers are built from
	s3, dynamo *servers.Server
}

// A serverDump is the contents of sampleServers, with placeholders for their address and for
// the identity of the table.
type serverDump struct {
	Objects []dumpedObject
	Items   []map[string]dumpedValue
}

type dumpedObject struct {
	Key, ContentType, Body string
	Metadata               map[string]string
}

type dumpedValue struct {
	S, N *string `json:",omitempty"`
	BOOL *bool   `json:",omitempty"`
}

func (at sampleServers) check(err error) {
	at.t.Helper()
	if err != nil {
		at.t.Fatal(err)
	}
}

// places returns each placeholder and its value.
func (at sampleServers) places(ts *testscript.TestScript, table bool) map[string]string {
	places := map[string]string{"{host}": strings.TrimPrefix(at.s3.URL, "http://")}
	if table {
		d, err := serverstest.DynamoDBClient(at.dynamo).DescribeTable(at.t.Context(), &dynamodb.DescribeTableInput{TableName: &at.name})
		ts.Check(err)
		places["{table}"] = aws.ToString(d.Table.TableId)
		places["{created}"] = strconv.FormatInt(d.Table.CreationDateTime.UnixMilli(), 10)
	}
	return places
}

// dump writes servers.json.
func (at sampleServers) dump(ts *testscript.TestScript, _ bool, _ []string) {
	ctx, c := at.t.Context(), serverstest.S3Client(at.s3)
	var d serverDump
	list, err := c.ListObjectsV2(ctx, &s3.ListObjectsV2Input{Bucket: &at.name})
	ts.Check(err)
	for _, o := range list.Contents {
		got, err := c.GetObject(ctx, &s3.GetObjectInput{Bucket: &at.name, Key: o.Key})
		ts.Check(err)
		b, err := io.ReadAll(got.Body)
		ts.Check(err)
		ts.Check(got.Body.Close())
		d.Objects = append(d.Objects, dumpedObject{*o.Key, aws.ToString(got.ContentType), string(b), got.Metadata})
	}
	if strings.HasPrefix(ts.Getenv("S3FENCE_ISSUER"), "dynamodb") {
		scan, err := serverstest.DynamoDBClient(at.dynamo).Scan(ctx, &dynamodb.ScanInput{TableName: &at.name})
		ts.Check(err)
		for _, item := range scan.Items {
			values := make(map[string]dumpedValue)
			for name, v := range item {
				switch v := v.(type) {
				case *dynamotypes.AttributeValueMemberS:
					values[name] = dumpedValue{S: &v.Value}
				case *dynamotypes.AttributeValueMemberN:
					values[name] = dumpedValue{N: &v.Value}
				case *dynamotypes.AttributeValueMemberBOOL:
					values[name] = dumpedValue{BOOL: &v.Value}
				default:
					ts.Fatalf("%s is a %T", name, v)
				}
			}
			d.Items = append(d.Items, values)
		}
	}
	b, err := json.MarshalIndent(d, "", " ")
	ts.Check(err)
	for placeholder, value := range at.places(ts, len(d.Items) > 0) {
		if value != "" {
			b = bytes.ReplaceAll(b, []byte(value), []byte(placeholder))
		}
	}
	ts.Check(os.WriteFile(ts.MkAbs("servers.json"), b, 0o600))
}

// restore stores the contents of servers.json. The table must exist.
func (at sampleServers) restore(ts *testscript.TestScript, _ bool, _ []string) {
	text := ts.ReadFile("servers.json")
	for placeholder, value := range at.places(ts, strings.HasPrefix(ts.Getenv("S3FENCE_ISSUER"), "dynamodb")) {
		text = strings.ReplaceAll(text, placeholder, value)
	}
	var d serverDump
	ts.Check(json.Unmarshal([]byte(text), &d))
	for _, o := range d.Objects {
		_, err := serverstest.S3Client(at.s3).PutObject(at.t.Context(), &s3.PutObjectInput{
			Bucket: &at.name, Key: &o.Key, ContentType: &o.ContentType, Body: strings.NewReader(o.Body), Metadata: o.Metadata,
		}, func(opts *s3.Options) {
			// An exclusive fence that was stored long after it expired is refused as a copy.
			var fence struct{ Expires string }
			if json.Unmarshal([]byte(o.Body), &fence) == nil && fence.Expires != "" {
				opts.APIOptions = append(opts.APIOptions, smithyhttp.SetHeaderValue("X-Minio-Source-Mtime", fence.Expires))
			}
		})
		ts.Check(err)
	}
	for _, values := range d.Items {
		item := make(map[string]dynamotypes.AttributeValue)
		for name, v := range values {
			switch {
			case v.S != nil:
				item[name] = &dynamotypes.AttributeValueMemberS{Value: *v.S}
			case v.N != nil:
				item[name] = &dynamotypes.AttributeValueMemberN{Value: *v.N}
			default:
				item[name] = &dynamotypes.AttributeValueMemberBOOL{Value: *v.BOOL}
			}
		}
		_, err := serverstest.DynamoDBClient(at.dynamo).PutItem(at.t.Context(), &dynamodb.PutItemInput{TableName: &at.name, Item: item})
		ts.Check(err)
	}
}
