package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence"
)

var ownerCalls = map[string]func(){
	"own":     func() { counted(func() { ownAndPut(exclusive, "data/new", nil) }) },
	"own-new": func() { counted(func() { ownAndPut("s3://"+bucket+"/fresh/", "fresh/new", nil) }) },
	"own-file": func() {
		counted(func() { ownAndPut("s3://"+bucket+"/fresh/new", "fresh/new", &s3fence.Options{File: true}) })
	},
	"own-for-invocation": func() {
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		counted(func() {
			check(s3fence.OwnForInvocation(ctx, client, exclusive, nil, func(_ context.Context, c *s3.Client) error { return putObject(c, "data/new") }))
		})
	},
	"client-put": owning(func(c *s3.Client) {
		var all sync.WaitGroup
		for i := range n {
			all.Go(func() { check(putObject(c, fmt.Sprint(treePrefix, i))) })
		}
		all.Wait()
	}),
	"client-get": owning(func(c *s3.Client) {
		readAll(must(c.GetObject(ctx, &s3.GetObjectInput{Bucket: &bucket, Key: new(objectKey)})).Body)
	}),
	"client-copy": owning(func(c *s3.Client) {
		must(c.CopyObject(ctx, &s3.CopyObjectInput{Bucket: &bucket, Key: new("data/new"), CopySource: new(bucket + "/" + objectKey)}))
	}),
	"client-list": owning(func(c *s3.Client) { expect(len(listTree(c)), n) }),
	"client-delete": func() {
		keys := listTree(client)
		owning(func(c *s3.Client) {
			res := must(c.DeleteObjects(ctx, &s3.DeleteObjectsInput{Bucket: &bucket, Delete: &types.Delete{Objects: keys}}))
			expect(len(res.Deleted), n)
		})()
	},
}

func ownAndPut(scope, key string, opts *s3fence.Options) {
	o := must(s3fence.Own(ctx, client, scope, opts))
	check(o.Finish(putObject(o.Client(), key)))
}

// owning counts a call of an owner's client.
func owning(call func(*s3.Client)) func() {
	return func() {
		o := must(s3fence.Own(ctx, client, exclusive, nil))
		counted(func() { call(o.Client()) })
		check(o.Close())
	}
}

func putObject(c *s3.Client, key string) error {
	_, err := c.PutObject(ctx, &s3.PutObjectInput{Bucket: &bucket, Key: &key, Body: bytes.NewReader(content)})
	return err
}

func listTree(c *s3.Client) (keys []types.ObjectIdentifier) {
	for pages := s3.NewListObjectsV2Paginator(c, &s3.ListObjectsV2Input{Bucket: &bucket, Prefix: new(treePrefix)}); pages.HasMorePages(); {
		for _, o := range must(pages.NextPage(ctx)).Contents {
			keys = append(keys, types.ObjectIdentifier{Key: o.Key})
		}
	}
	return keys
}

// readAll checks that r has the content of $FILE.
func readAll(r io.ReadCloser) {
	defer r.Close()
	expect(bytes.Equal(must(io.ReadAll(r)), content), true)
}
