// This file is the work for the recipe's handler. It copies the input's rows in the way that the file's
// name selects.
package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// convert ignores the context, and is stuck on the row "slow".
func convert(r io.Reader) ([]byte, error) {
	rows, err := io.ReadAll(r)
	if bytes.Contains(rows, []byte("slow")) {
		fmt.Println("reached the slow row")
		time.Sleep(time.Hour)
	}
	return rows, err
}

// rewrite is the recipe's, except for the file "flush", whose writer stores its rows on any return.
func rewrite(ctx context.Context, client *s3.Client, bucket, name string) error {
	if name != "flush" {
		return printedRewrite(ctx, client, bucket, name)
	}
	in, err := client.GetObject(ctx, &s3.GetObjectInput{Bucket: &bucket, Key: new("in/" + name)})
	if err != nil {
		return err
	}
	defer in.Body.Close()
	var out []byte
	defer func() {
		_, _ = client.PutObject(context.Background(), &s3.PutObjectInput{Bucket: &bucket, Key: new("out/" + name), Body: bytes.NewReader(out)})
	}()
	for rows := bufio.NewScanner(in.Body); rows.Scan(); {
		if rows.Text() == "slow" {
			fmt.Println("reached the slow row")
			<-ctx.Done()
			break
		}
		out = fmt.Appendln(out, rows.Text())
	}
	return nil
}
