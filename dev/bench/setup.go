package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/s3store"
)

// populate creates the objects to be replaced, unless the new-keys workload has done so in this
// round.
func (r *runner) populate(ctx context.Context, w *workload, c contestant, u upload, endpoint string) error {
	if r.populated[u.key] {
		return nil
	}
	u.mode = "new"
	u.sse = ""
	if err := r.newToken(&u); err != nil {
		return err
	}
	how := library("raw")
	switch {
	case w.mode == "replace":
		u.source += earlier
		if strings.HasPrefix(c.name, command) || c.gateway {
			how = c.argv
		} else {
			endpoint = r.server.URL
		}
	case c.is(ours) || c.is(command) || w.mode == "get":
		how = library("s3fence")
	}
	var err error
	if c.gateway {
		_, err = r.throughGateway(ctx, u, how(u), endpoint)
	} else {
		_, err = r.process(ctx, how(u), endpoint, nil)
	}
	r.populated[u.key] = err == nil
	return err
}

// fill sends the tree for the first time, and changes some of its files if the workload
// requires it. It changes the same files each time, so that each contestant has the same number
// to send.
func (r *runner) fill(ctx context.Context, w *workload, c contestant, u upload, endpoint string) error {
	if !strings.HasPrefix(c.name, ours) { // whose state and profile belong to an endpoint
		endpoint = r.server.URL
	}
	if !r.populated[u.key] {
		if err := r.newToken(&u); err != nil {
			return err
		}
		if _, err := r.process(ctx, c.argv(u), endpoint, nil); err != nil {
			return err
		}
		r.populated[u.key] = true
	}
	if w.mode == "synced" { // send the changes made for the previous run
		if err := r.newToken(&u); err != nil {
			return err
		}
		_, err := r.process(ctx, c.argv(u), endpoint, nil)
		return err
	}
	every := w.objects / changed
	for i := range changed {
		n := i * every
		path := filepath.Join(u.source, fileName(n))
		b := make([]byte, 4<<10)
		for i := range b {
			b[i] = byte(rand.Uint32())
		}
		if err := os.WriteFile(path, b, 0o600); err != nil {
			return err
		}
	}
	return nil
}

func (r *runner) newToken(u *upload) error {
	r.number++
	tok, err := engine.NewToken(r.issuer, exclusiveScope, r.number)
	if err == nil {
		tok, err = tok.Exclusive(r.home)
	}
	u.token = tok.String()
	return err
}

const exclusiveScope = "bench"

// The URL scope has a bucket of its own, since the exclusive scope owns all of the other one.
const (
	urlBucket = "bench-url"
	urlPrefix = "owned/"
	urlScope  = "s3://" + urlBucket + "/" + urlPrefix
)

// makeURLScope creates the URL scope by a first upload, which also runs the race test of the store check.
func (r *runner) makeURLScope(ctx context.Context) error {
	if _, err := r.client.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: new(urlBucket)}); err != nil {
		return err
	}
	r.hasURLs = true
	if err := r.prove(ctx, r.endpoint); err != nil {
		return err
	}
	put := []string{r.base.cli, "put", "-q", "--scope", urlScope, "-", urlScope + "first"}
	_, err := r.process(ctx, put, r.endpoint, strings.NewReader("first"))
	return err
}

// prove saves what s3fence init finds out about this MinIO, for the endpoint. It does so for the
// server's own address too, through which prefixes are filled.
func (r *runner) prove(ctx context.Context, endpoint string) error {
	for _, endpoint := range slices.Compact([]string{r.server.URL, endpoint}) {
		err := r.saveProfile(ctx, endpoint, r.base.bucket)
		if err == nil && r.hasURLs {
			err = r.saveProfile(ctx, endpoint, urlBucket)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *runner) saveProfile(ctx context.Context, endpoint, bucket string) error {
	name, err := s3store.EndpointName(endpoint)
	if err != nil {
		return err
	}
	r.number++
	tok, err := engine.NewToken(r.issuer, engine.ProfileScope, r.number)
	if err != nil {
		return err
	}
	_, err = engine.New(front.Unseal(s3store.New(r.client, bucket, nil)), nil).SaveProfile(ctx, tok, "", engine.Profile{
		Endpoint: name, Bucket: bucket, Probe: 1, Pass: true, TimeLimited: true, LimitedWrites: true, CompletesAfterChange: true,
	})
	return err
}

// setupGuard returns a Guard for the preparations, which don't depend on a saved profile.
func setupGuard(client *s3.Client, bucket string) *engine.Guard {
	return engine.New(front.Unseal(s3store.New(client, bucket, nil)), &engine.Options{Profile: front.EngineProfile(s3store.AWSProfile(bucket))})
}

// makeExclusive makes the scope that owns the whole bucket. Each run claims it anew.
func (r *runner) makeExclusive(ctx context.Context) error {
	g := setupGuard(r.client, r.base.bucket)
	r.home = g.Home()
	_, err := g.MakeExclusive(ctx, exclusiveScope, engine.ExclusiveOptions{Issuer: r.issuer, Owns: []string{r.home}})
	return err
}

// environment returns the caller's environment, with every program pointed at the server.
func (r *runner) environment(endpoint string) []string {
	env := slices.DeleteFunc(os.Environ(), func(kv string) bool {
		return slices.ContainsFunc([]string{"AWS_", "MC_", "RCLONE_", "S3FENCE_", "S3_", "GOGC="}, func(p string) bool { return strings.HasPrefix(kv, p) })
	})
	s := r.server
	awsConfig := filepath.Join(r.dir, "aws-config")
	text := "[default]\n"
	if r.concurrency > 0 {
		text += fmt.Sprintf("s3 =\n  max_concurrent_requests = %d\n", r.concurrency)
	}
	_ = os.WriteFile(awsConfig, []byte(text), 0o600) // without it the program uses its defaults
	if s.Roots != "" {
		env = append(env, "AWS_CA_BUNDLE="+s.Roots)
	}
	if r.tables != "" {
		env = append(env, "AWS_ENDPOINT_URL_DYNAMODB="+r.tables)
	}
	return append(env,
		"AWS_EC2_METADATA_DISABLED=true", "AWS_ENDPOINT_URL="+endpoint, "AWS_ACCESS_KEY_ID="+s.AccessKey, "AWS_SECRET_ACCESS_KEY="+s.SecretKey,
		"AWS_REGION="+s.Region, "AWS_DEFAULT_REGION="+s.Region, "AWS_CONFIG_FILE="+awsConfig, "S3_ENDPOINT_URL="+endpoint,
		"MC_HOST_bench="+strings.Replace(endpoint, "://", "://"+s.AccessKey+":"+s.SecretKey+"@", 1),
		"MC_CONFIG_DIR="+filepath.Join(r.dir, "mc"),
		"RCLONE_CONFIG="+filepath.Join(r.dir, "rclone.conf"), "RCLONE_CONFIG_BENCH_TYPE=s3", "RCLONE_CONFIG_BENCH_PROVIDER=Minio",
		"RCLONE_CONFIG_BENCH_ENDPOINT="+endpoint, "RCLONE_CONFIG_BENCH_REGION="+s.Region,
		"RCLONE_CONFIG_BENCH_ACCESS_KEY_ID="+s.AccessKey, "RCLONE_CONFIG_BENCH_SECRET_ACCESS_KEY="+s.SecretKey,
	)
}

// stored checks that all objects exist. In a folder's first round it lists them, which is slow.
// Otherwise it checks one of them.
func (r *runner) stored(ctx context.Context, w *workload, u upload, objects int, oneOnly bool) error {
	if w.mode == "get" {
		return got(filepath.Join(r.dir, "got.bin"), r.big)
	}
	prefix := u.key
	if !strings.HasSuffix(w.tree, "big") {
		prefix += "/"
	}
	in := &s3.ListObjectsV2Input{Bucket: &u.bucket, Prefix: &prefix}
	if oneOnly {
		in.MaxKeys = aws.Int32(1)
		objects = 1
	}
	found := 0
	for pages := s3.NewListObjectsV2Paginator(r.client, in); pages.HasMorePages() && (!oneOnly || found == 0); {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return err
		}
		found += len(page.Contents)
	}
	if found != objects {
		return fmt.Errorf("%d of %d objects are there", found, objects)
	}
	return nil
}

// remove deletes all keys that begin with the key of u.
func (r *runner) remove(ctx context.Context, u upload) error {
	delete(r.populated, u.key)
	for pages := s3.NewListObjectsV2Paginator(r.client, &s3.ListObjectsV2Input{Bucket: &u.bucket, Prefix: &u.key}); pages.HasMorePages(); {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return err
		}
		if len(page.Contents) == 0 {
			break
		}
		var keys []types.ObjectIdentifier
		for _, o := range page.Contents {
			keys = append(keys, types.ObjectIdentifier{Key: o.Key})
		}
		if _, err := r.client.DeleteObjects(ctx, &s3.DeleteObjectsInput{
			Bucket: &u.bucket, Delete: &types.Delete{Objects: keys, Quiet: aws.Bool(true)},
		}); err != nil {
			return err
		}
	}
	// MinIO keeps deleted data for five minutes, long enough for the large workloads to fill a
	// RAM disk.
	trash, err := filepath.Glob(filepath.Join(r.dir, "minio", "data", ".minio.sys", "tmp", ".trash", "*"))
	for _, name := range trash {
		_ = os.RemoveAll(name) // MinIO may be removing it, too
	}
	return err
}

const bigFile = "big.bin"

const perFolder = 100

// fileName returns the name of a tree's i-th file. The names are in order.
func fileName(i int) string { return fmt.Sprintf("d%04d/f%06d.bin", i/perFolder, i) }

// makeTree creates the given number of files of random bytes.
func makeTree(dir string, files int, size int64, seed byte) error {
	random := rand.NewChaCha8([32]byte{seed})
	for i := range files {
		path := filepath.Join(dir, fileName(i))
		if files == 1 {
			path = filepath.Join(dir, bigFile)
		}
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		f, err := os.Create(path)
		if err != nil {
			return err
		}
		_, err = io.CopyN(f, random, size)
		if err = errors.Join(err, f.Close()); err != nil {
			return err
		}
	}
	return nil
}

// copyTree is makeTree with the first small files of -source. Each gets seed as its first byte, so that the
// trees of two seeds differ.
func (r *runner) copyTree(dir string, files int, _ int64, seed byte) error {
	all, err := list(r.source)
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(f file) bool { return f.size == 0 || f.size > 32<<10 })
	if len(all) < files {
		return fmt.Errorf("%s has only %d small files: lower -files", r.source, len(all))
	}
	for _, f := range all[:files] {
		content, err := os.ReadFile(f.path)
		if err != nil {
			return err
		}
		content[0] = seed
		path := filepath.Join(dir, f.name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, content, 0o600)); err != nil {
			return err
		}
	}
	return nil
}
