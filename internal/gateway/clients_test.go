package gateway_test

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/feature/s3/transfermanager"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/s3fence/s3fence/internal/gateway"
	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// A program is a third-party S3 client, run against a gateway.
type program struct {
	t   *testing.T
	o   *owner
	dir string
}

// programs gives a test an owner's program, and an older owner's.
func programs(t *testing.T) (newer, old *program) {
	t.Helper()
	m := serverstest.SharedMinIO(t)
	w := minioFixture(t, m, openLocal(t), true)
	dir := t.TempDir()
	for name, size := range map[string]int{"small": 100, "large": 20 << 20} {
		if err := os.WriteFile(filepath.Join(dir, name), bytes.Repeat([]byte(name+"\n"), size/len(name)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	old = &program{t, w.owner(t), dir}
	if _, err := old.o.put("taken", "by the old one"); err != nil {
		t.Fatal(err)
	}
	newer = &program{t, w.owner(t, func(o *gateway.Options) { o.Hosts = []string{"127.0.0.1"} }), dir}
	if _, err := newer.o.put("taken", "by the newer one"); err != nil {
		t.Fatal(err)
	}
	return newer, old
}

// run runs a command in the folder of the files, with {bucket}, {endpoint}, {host}, {access}
// and {secret} filled in, and returns what it prints.
func (p *program) run(argv ...string) (string, error) {
	p.t.Helper()
	fill := strings.NewReplacer("{bucket}", *p.o.bucket, "{endpoint}", p.o.url, "{host}", strings.TrimPrefix(p.o.url, "http://"),
		"{access}", p.o.key.Access, "{secret}", p.o.key.Secret)
	args := make([]string, len(argv))
	for i, a := range argv {
		args[i] = fill.Replace(a)
	}
	cmd := exec.CommandContext(p.t.Context(), args[0], args[1:]...)
	cmd.Dir = p.dir
	for _, kv := range os.Environ() {
		if !strings.HasPrefix(kv, "AWS_") && !strings.HasPrefix(kv, "S3FENCE_") && !strings.HasPrefix(kv, "HOME=") {
			cmd.Env = append(cmd.Env, kv)
		}
	}
	for _, kv := range []string{
		"HOME={home}", "AWS_ENDPOINT_URL_S3={endpoint}", "AWS_ACCESS_KEY_ID={access}", "AWS_SECRET_ACCESS_KEY={secret}",
		"AWS_REGION=us-east-1", "AWS_DEFAULT_REGION=us-east-1", "AWS_MAX_ATTEMPTS=2", "BUCKET={bucket}", "AWS_EC2_METADATA_DISABLED=true",
		"RCLONE_CONFIG=/dev/null", "MC_HOST_g=http://{access}:{secret}@{host}", "MC_CONFIG_DIR={home}/.mc", "PYTHONWARNINGS=ignore",
		"PYTHONDONTWRITEBYTECODE=", // or the AWS CLI compiles itself at every start
	} {
		cmd.Env = append(cmd.Env, strings.ReplaceAll(fill.Replace(kv), "{home}", p.dir))
	}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// does runs a command that must succeed and print the given text.
func (p *program) does(want string, argv ...string) {
	p.t.Helper()
	if out, err := p.run(argv...); err != nil || !strings.Contains(out, want) {
		p.t.Errorf("%q: %v, want ...%s...:\n%s", argv, err, want, out)
	}
}

// fails runs a command that must fail and print the given text.
func (p *program) fails(want string, argv ...string) {
	p.t.Helper()
	if out, err := p.run(argv...); err == nil || !strings.Contains(out, want) {
		p.t.Errorf("%q: %v, want an error with ...%s...:\n%s", argv, err, want, out)
	}
}

// holdsFile checks that an object has the bytes of a file.
func (p *program) holdsFile(key, file string) {
	p.t.Helper()
	b, err := os.ReadFile(filepath.Join(p.dir, file))
	if err != nil {
		p.t.Fatal(err)
	}
	p.o.holds(key, string(b))
}

// TestClientAWSCLI runs both versions of the AWS CLI.
func TestClientAWSCLI(t *testing.T) {
	tier.Second(t)
	t.Run("version 1", func(t *testing.T) {
		script := "#!/bin/sh\nexec '" + installed.Client(t, "aws1") + `' -m awscli "$@"`
		aws := filepath.Join(t.TempDir(), "aws")
		if err := os.WriteFile(aws, []byte(script), 0o700); err != nil {
			t.Fatal(err)
		}
		testAWSCLI(t, aws, "PreconditionFailed")
	})
	// It would read PreconditionFailed as "the file already exists" and succeed.
	t.Run("version 2", func(t *testing.T) { testAWSCLI(t, installed.Client(t, "aws"), "WriteRefused") })
}

func testAWSCLI(t *testing.T, aws, code string) {
	p, old := programs(t)
	for _, f := range []string{"small", "large"} {
		p.does("upload", aws, "s3", "cp", f, "s3://{bucket}/cli/"+f)
		p.holdsFile("cli/"+f, f)
		p.does("download", aws, "s3", "cp", "s3://{bucket}/cli/"+f, f+".back")
		p.does("copy", aws, "s3", "cp", "s3://{bucket}/cli/"+f, "s3://{bucket}/copy/"+f)
		p.holdsFile("copy/"+f, f)
	}
	p.does("move", aws, "s3", "mv", "s3://{bucket}/copy/small", "s3://{bucket}/moved")
	p.holdsFile("moved", "small")
	p.does("cli/large", aws, "s3", "ls", "--recursive", "s3://{bucket}/")
	if out, err := p.run(aws, "s3", "ls", "--recursive", "s3://{bucket}/"); err != nil || strings.Contains(out, "copy/small") || strings.Contains(out, ".s3fence") {
		t.Errorf("%s, %v", out, err)
	}
	if err := os.MkdirAll(filepath.Join(p.dir, "tree/sub"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"a", "b", "sub/c"} {
		if err := os.WriteFile(filepath.Join(p.dir, "tree", name), []byte(name), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	p.does("upload: tree/sub/c", aws, "s3", "sync", "--delete", "tree", "s3://{bucket}/tree")
	if err := os.Remove(filepath.Join(p.dir, "tree/b")); err != nil {
		t.Fatal(err)
	}
	p.does("delete: s3://", aws, "s3", "sync", "--delete", "tree", "s3://{bucket}/tree")
	if out, err := p.run(aws, "s3", "sync", "--delete", "tree", "s3://{bucket}/tree"); out != "" || err != nil {
		t.Errorf("the second time: %s, %v", out, err)
	}
	p.does("delete", aws, "s3", "rm", "--recursive", "s3://{bucket}/tree")
	p.does("taken", aws, "s3api", "list-objects-v2", "--bucket", "{bucket}", "--page-size", "1", "--query", "Contents[].Key")
	old.fails("An error occurred ("+code+") when calling the PutObject operation: stale token", aws, "s3", "cp", "small", "s3://{bucket}/taken")
	old.fails("An error occurred ("+code+") when calling the CreateMultipartUpload operation: stale token", aws, "s3", "cp", "large", "s3://{bucket}/taken")
	old.fails("An error occurred ("+code+") when calling the DeleteObject operation: stale token", aws, "s3", "rm", "s3://{bucket}/taken")
	p.o.holds("taken", "by the newer one")
}

const boto3Script = `
import boto3, io, os, sys
from botocore.exceptions import ClientError
s3 = boto3.client("s3")
b = os.environ["BUCKET"]
if sys.argv[1] == "late":
    try:
        s3.put_object(Bucket=b, Key="taken", Body=b"late")
    except ClientError as e:
        print("ClientError:", e)
    sys.exit()
s3.put_object(Bucket=b, Key="_SUCCESS", Body=b"")
r = s3.put_object(Bucket=b, Key="py/k", Body=b"hello", Metadata={"a": "1"})
assert r["ResponseMetadata"]["RetryAttempts"] == 0, "the PUT after an empty one stalled"
assert s3.get_object(Bucket=b, Key="py/k")["Body"].read() == b"hello"
h = s3.head_object(Bucket=b, Key="py/k")
assert h["Metadata"] == {"a": "1"}, h
s3.upload_fileobj(io.BytesIO(b"x" * (20 << 20)), b, "py/large")
assert s3.head_object(Bucket=b, Key="py/large")["ContentLength"] == 20 << 20
s3.copy({"Bucket": b, "Key": "py/large"}, b, "py/copy")
s3.copy_object(Bucket=b, Key="py/k2", CopySource={"Bucket": b, "Key": "py/k"}, MetadataDirective="REPLACE", Metadata={"b": "2"})
assert s3.head_object(Bucket=b, Key="py/k2")["Metadata"] == {"b": "2"}
keys = [o["Key"] for p in s3.get_paginator("list_objects_v2").paginate(Bucket=b, Prefix="py/", PaginationConfig={"PageSize": 1}) for o in p["Contents"]]
assert keys == ["py/copy", "py/k", "py/k2", "py/large"], keys
r = s3.delete_objects(Bucket=b, Delete={"Objects": [{"Key": "py/k"}, {"Key": "none"}]})
assert len(r["Deleted"]) == 2, r
for op in (s3.get_object, s3.head_object):
    try:
        op(Bucket=b, Key="py/k")
        assert False
    except ClientError as e:
        assert e.response["ResponseMetadata"]["HTTPStatusCode"] == 404, e
from botocore.config import Config
url = boto3.client("s3", config=Config(signature_version="s3v4")).generate_presigned_url("get_object", Params={"Bucket": b, "Key": "py/k2"})
import urllib.request
assert urllib.request.urlopen(url).read() == b"hello"
print("done")
`

func TestClientBoto3(t *testing.T) {
	tier.Second(t)
	p, old := programs(t)
	python := installed.Boto3(t)
	p.does("done", python, "-c", boto3Script, "all")
	old.does("ClientError: An error occurred (PreconditionFailed) when calling the PutObject operation: stale token 1.", python, "-c", boto3Script, "late")
	p.o.holds("taken", "by the newer one")
}

// A job that writes tables with pandas, through s3fs, and reads them with pyarrow.
const pandasScript = `
import os, sys
import pandas as pd, pyarrow.dataset as ds, pyarrow.fs, pyarrow.parquet as pq, s3fs
b = os.environ["BUCKET"]
# Arrow has a client of its own, in C++, which pandas takes. Made like this, it does not know
# the variable with the endpoint.
arrow = pyarrow.fs.S3FileSystem(endpoint_override=os.environ["AWS_ENDPOINT_URL_S3"], connect_timeout=240, request_timeout=240)
if sys.argv[1] == "late":
    pd.DataFrame({"n": [1]}).to_parquet(f"s3://{b}/taken")
    sys.exit("it was written")
if sys.argv[1] == "late arrow":
    pq.write_table(pq.read_table("late.parquet"), f"{b}/taken", filesystem=arrow)
    sys.exit("it was written")
small = pd.DataFrame({"day": ["mon", "tue", "tue"], "n": [1, 2, 3]})
small.to_parquet("late.parquet")
small.to_parquet(f"s3://{b}/pd/small.parquet")
assert pd.read_parquet(f"s3://{b}/pd/small.parquet").equals(small)
# Large enough for several parts, and written a second time.
for first in (1, 0):
    large = pd.DataFrame({"n": range(first, 8_000_000)})
    large.to_parquet(f"s3://{b}/pd/large.parquet", compression=None)
assert pd.read_parquet(f"s3://{b}/pd/large.parquet", columns=["n"])["n"].sum() == large["n"].sum()
assert pd.read_parquet(f"s3://{b}/pd/large.parquet", filters=[("n", ">=", 7_999_999)])["n"].tolist() == [7_999_999]
# A data set of several files.
for _ in range(2):
    small.to_parquet(f"s3://{b}/pd/set", partition_cols=["day"])
fs = s3fs.S3FileSystem()
assert len(fs.glob(f"{b}/pd/set/day=tue/*.parquet")) == 2, fs.find(f"{b}/pd/set")
fs.rm(f"{b}/pd/set/day=mon", recursive=True)
fs.mv(f"{b}/pd/small.parquet", f"{b}/pd/moved.parquet")
fs.invalidate_cache()
assert not fs.exists(f"{b}/pd/small.parquet") and fs.info(f"{b}/pd/moved.parquet")["size"] > 0
assert pd.read_parquet(f"s3://{b}/pd/set")["n"].sum() == 10
pq.write_table(pq.read_table("late.parquet"), f"{b}/arrow/t.parquet", filesystem=arrow)
ds.write_dataset(ds.dataset(f"{b}/pd/set", filesystem=arrow, partitioning="hive"), f"{b}/arrow/set", filesystem=arrow, format="parquet")
assert pq.read_table(f"{b}/arrow/t.parquet", filesystem=arrow).num_rows == 3
assert ds.dataset(f"{b}/arrow/set", filesystem=arrow).count_rows() == 4
print("done")
`

func TestClientPandas(t *testing.T) {
	tier.Second(t)
	p, old := programs(t)
	python := installed.Client(t, "python")
	p.does("done", python, "-c", pandasScript, "all")
	old.fails("stale token", python, "-c", pandasScript, "late")
	old.fails("stale token", python, "-c", pandasScript, "late arrow")
	p.o.holds("taken", "by the newer one")
}

func TestClientS3cmd(t *testing.T) {
	tier.Second(t)
	p, old := programs(t)
	s3cmd := []string{installed.Client(t, "s3cmd"), "-c", "/dev/null", "--access_key={access}", "--secret_key={secret}", "--host={host}", "--host-bucket={host}", "--no-ssl", "--no-progress"}
	cmd := func(args ...string) []string { return append(append([]string{}, s3cmd...), args...) }
	for _, f := range []string{"small", "large"} {
		p.does("upload", cmd("put", f, "s3://{bucket}/s3cmd/"+f)...)
		p.holdsFile("s3cmd/"+f, f)
		p.does("", cmd("get", "--force", "s3://{bucket}/s3cmd/"+f, f+".s3cmd")...)
	}
	p.does("s3cmd/large", cmd("ls", "-r", "s3://{bucket}/")...)
	// It copies, and then sets an ACL, which the owner's permit covers.
	p.does("remote copy", cmd("cp", "s3://{bucket}/s3cmd/small", "s3://{bucket}/s3cmd/copy")...)
	p.holdsFile("s3cmd/copy", "small")
	p.does("delete", cmd("rm", "s3://{bucket}/s3cmd/copy")...)
	old.fails("stale token", cmd("put", "small", "s3://{bucket}/taken")...)
	p.o.holds("taken", "by the newer one")
}

func TestClientRclone(t *testing.T) {
	tier.Second(t)
	p, old := programs(t)
	remote := ":s3,provider=Other,env_auth=true,endpoint='{endpoint}',region=us-east-1:{bucket}/"
	rclone := installed.Client(t, "rclone")
	cmd := func(args ...string) []string {
		return append([]string{rclone, "--retries=1", "--low-level-retries=2", "--s3-chunk-size=5M", "--s3-upload-cutoff=6M"}, args...)
	}
	if err := os.MkdirAll(filepath.Join(p.dir, "rtree/sub"), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, body := range map[string]string{"a": "a", "sub/b c": "b", "big": strings.Repeat("x", 12<<20)} {
		if err := os.WriteFile(filepath.Join(p.dir, "rtree", name), []byte(body), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	p.does("", cmd("copy", "rtree", remote+"rtree")...)
	p.does("0 differences found", cmd("check", "rtree", remote+"rtree")...)
	p.holdsFile("rtree/big", "rtree/big")
	if err := os.Remove(filepath.Join(p.dir, "rtree/a")); err != nil {
		t.Fatal(err)
	}
	p.does("", cmd("sync", "rtree", remote+"rtree")...)
	p.does("sub/b c", cmd("lsf", "-R", remote+"rtree")...)
	if out, err := p.run(cmd("lsf", "-R", remote+"rtree")...); err != nil || strings.Contains(out, "a\n") {
		t.Errorf("%s, %v", out, err)
	}
	p.does("", cmd("moveto", remote+"rtree/big", remote+"moved")...)
	old.fails("stale token", cmd("copyto", "small", remote+"taken")...)
	p.o.holds("taken", "by the newer one")
}

func TestClientMC(t *testing.T) {
	tier.Second(t)
	p, old := programs(t)
	mc := installed.Client(t, "mc")
	for _, f := range []string{"small", "large"} {
		p.does("", mc, "cp", f, "g/{bucket}/mc/"+f)
		p.holdsFile("mc/"+f, f)
		p.does("", mc, "cp", "--checksum", "crc32c", f, "g/{bucket}/summed/"+f)
		p.does("", mc, "cp", "g/{bucket}/mc/"+f, f+".mc")
	}
	p.does("large", mc, "ls", "-r", "g/{bucket}/mc/")
	p.does("", mc, "mirror", "-a", "g/{bucket}/mc", "g/{bucket}/mirror")
	p.holdsFile("mirror/small", "small")
	p.does("", mc, "cp", "--attr", "colour=red", "small", "g/{bucket}/mc/red")
	p.does("mc/red", mc, "find", "g/{bucket}/mc", "--metadata", "X-Amz-Meta-Colour=red")
	p.fails("lifecycle configuration does not exist", mc, "ilm", "rule", "ls", "g/{bucket}")
	p.does("", mc, "mv", "g/{bucket}/mc/small", "g/{bucket}/mc/moved")
	p.does("", mc, "rm", "g/{bucket}/mc/moved")
	old.fails("stale token", mc, "cp", "small", "g/{bucket}/taken")
	p.o.holds("taken", "by the newer one")
}

const jsScript = `
import { createRequire } from "node:module";
const require = createRequire(process.argv[2] + "/");
const { S3Client, PutObjectCommand, GetObjectCommand, DeleteObjectCommand, ListObjectsV2Command } = require("@aws-sdk/client-s3");
const { Upload } = require("@aws-sdk/lib-storage");
const s3 = new S3Client({});
const Bucket = process.env.BUCKET;
try {
  if (process.argv[3] === "late") {
    await s3.send(new PutObjectCommand({ Bucket, Key: "taken", Body: "late" }));
  }
  await s3.send(new PutObjectCommand({ Bucket, Key: "js/k", Body: "hello" }));
  const got = await s3.send(new GetObjectCommand({ Bucket, Key: "js/k" }));
  if (await got.Body.transformToString() !== "hello") throw new Error("not what was put");
  await new Upload({ client: s3, params: { Bucket, Key: "js/large", Body: Buffer.alloc(20 << 20, "x") } }).done();
  await s3.send(new DeleteObjectCommand({ Bucket, Key: "js/k" }));
  const list = await s3.send(new ListObjectsV2Command({ Bucket, Prefix: "js/" }));
  console.log(list.Contents.map(o => o.Key + " " + o.Size).join());
} catch (e) {
  console.log(e.name + ": " + e.message);
  process.exit(1);
}
`

func TestClientJS(t *testing.T) {
	tier.Second(t)
	p, old := programs(t)
	modules, node := installed.Client(t, "js"), installed.OnPath(t, "node")
	if err := os.WriteFile(filepath.Join(p.dir, "client.mjs"), []byte(jsScript), 0o600); err != nil {
		t.Fatal(err)
	}
	p.does("js/large 20971520\n", node, "client.mjs", modules, "all")
	old.fails("PreconditionFailed: stale token", node, "client.mjs", modules, "late")
	p.o.holds("taken", "by the newer one")
}

// open opens or creates one of the program's files.
func (p *program) open(name string) *os.File {
	p.t.Helper()
	f, err := os.OpenFile(filepath.Join(p.dir, name), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { f.Close() })
	return f
}

func TestClientTransferManager(t *testing.T) {
	p, old := programs(t)
	upload := func(p *program, key, file string) error {
		_, err := transfermanager.New(p.o.Client).UploadObject(t.Context(), &transfermanager.UploadObjectInput{Bucket: p.o.bucket, Key: &key, Body: p.open(file)})
		return err
	}
	// It downloads part by part, and the parts of a replacement have random sizes.
	for _, f := range []string{"small", "large", "large"} {
		if err := upload(p, f, f); err != nil {
			t.Fatal(err)
		}
		p.holdsFile(f, f)
		got := p.open("got")
		if err := got.Truncate(0); err != nil {
			t.Fatal(err)
		}
		if _, err := transfermanager.New(p.o.Client).DownloadObject(t.Context(), &transfermanager.DownloadObjectInput{Bucket: p.o.bucket, Key: &f, WriterAt: got}); err != nil {
			t.Fatal(err)
		}
		p.holdsFile(f, "got")
		refused(t, upload(old, "taken", f), "PreconditionFailed", "stale token")
	}
	p.o.holds("taken", "by the newer one")
}

func TestClientMinioGo(t *testing.T) {
	p, old := programs(t)
	ctx, bucket := t.Context(), *p.o.bucket
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	client := func(o *owner) *minio.Client {
		c, err := minio.New(strings.TrimPrefix(o.url, "http://"), &minio.Options{Creds: credentials.NewStaticV4(o.key.Access, o.key.Secret, ""), TrailingHeaders: true})
		must(err)
		return c
	}
	c := client(p.o)
	for _, f := range []string{"small", "large"} {
		file := filepath.Join(p.dir, f)
		_, err := c.FPutObject(ctx, bucket, "go/"+f, file, minio.PutObjectOptions{})
		must(err)
		p.holdsFile("go/"+f, f)
		must(c.FGetObject(ctx, bucket, "go/"+f, file+".got", minio.GetObjectOptions{}))
		p.holdsFile("go/"+f, f+".got")

		_, err = client(old.o).FPutObject(ctx, bucket, "taken", file, minio.PutObjectOptions{})
		if e := minio.ToErrorResponse(err); e.Code != "PreconditionFailed" || !strings.Contains(e.Message, "stale token") {
			t.Errorf("the older owner's %s file: %v", f, err)
		}
	}
	p.o.holds("taken", "by the newer one")

	_, err := c.PutObject(ctx, bucket, "go/stream", struct{ io.Reader }{p.open("small")}, -1, minio.PutObjectOptions{PartSize: 5 << 20})
	must(err)
	_, err = c.CopyObject(ctx, minio.CopyDestOptions{Bucket: bucket, Object: "go/copy"}, minio.CopySrcOptions{Bucket: bucket, Object: "go/stream"})
	must(err)
	p.holdsFile("go/copy", "small")
	must(c.RemoveObject(ctx, bucket, "go/small", minio.RemoveObjectOptions{}))
	var keys []string
	for o := range c.ListObjects(ctx, bucket, minio.ListObjectsOptions{Prefix: "go/", MaxKeys: 2}) {
		must(o.Err)
		keys = append(keys, o.Key)
	}
	if want := []string{"go/copy", "go/large", "go/stream"}; !slices.Equal(keys, want) {
		t.Errorf("listed %q, want %q", keys, want)
	}
}

const tofuConfig = `
terraform {
  backend "s3" {
    bucket         = "{bucket}"
    key            = "tofu/terraform.tfstate"
    use_lockfile   = true
    use_path_style = true

    skip_credentials_validation = true # asks STS
    skip_requesting_account_id  = true
  }
}

variable "n" {}

resource "terraform_data" "n" {
  input = var.n
}

output "n" {
  value = terraform_data.n.output
}
`

// OpenTofu keeps its state, and its lock, in the bucket.
func TestClientTofu(t *testing.T) {
	p, old := programs(t)
	tofu := installed.Client(t, "tofu")
	if err := os.WriteFile(filepath.Join(p.dir, "main.tf"), []byte(strings.ReplaceAll(tofuConfig, "{bucket}", *p.o.bucket)), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := func(args ...string) []string {
		return append([]string{tofu}, append(args, "-no-color", "-input=false")...)
	}
	p.does("Successfully configured the backend", cmd("init")...)
	for _, n := range []string{"1", "2", "1"} {
		p.does("Apply complete!", cmd("apply", "-auto-approve", "-var=n="+n)...)
	}
	old.fails("PreconditionFailed", cmd("apply", "-auto-approve", "-var=n=3")...)
	p.does("n = \"1\"", tofu, "output", "-no-color")
}
