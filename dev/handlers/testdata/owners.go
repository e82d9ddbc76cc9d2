package main

import (
	"bytes"
	"context"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"image"
	"image/jpeg"
	"io"
	"net/http"
	"os"
	"strings"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	item "github.com/aws/aws-sdk-go-v2/service/dynamodb/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence"
)

// owners are the handlers that own their output, besides the guide's.
var owners = map[string]any{
	"refresh": refresh, "mirror": mirror, "batch": batch, "status": status, "index": index, "keep version": keepVersion,
	"consume": func(ctx context.Context, e events.S3Event) error {
		return consume(ctx, client, bucket, strings.TrimPrefix(e.Records[0].S3.Object.URLDecodedKey, "in/"))
	},
}

func consume(ctx context.Context, client *s3.Client, bucket, name string) error {
	key := "in/" + name
	url := "s3://" + bucket + "/out/" + name
	opts := &s3fence.Options{File: true}
	var etag *string // of the input that was converted
	err := s3fence.OwnForInvocation(ctx, client, url, opts, func(ctx context.Context, guarded *s3.Client) error {
		in, err := guarded.GetObject(ctx, &s3.GetObjectInput{Bucket: &bucket, Key: &key})
		if _, gone := errors.AsType[*types.NoSuchKey](err); gone {
			return nil // another delivery has done the work
		}
		if err != nil {
			return err
		}
		defer in.Body.Close()
		etag = in.ETag
		data, err := convert(in.Body)
		if err != nil {
			return err
		}
		_, err = guarded.PutObject(ctx, &s3.PutObjectInput{Bucket: &bucket, Key: new("out/" + name), Body: bytes.NewReader(data)})
		return err
	})
	if err != nil || etag == nil {
		return err
	}

	// The output is stored. Delete with the plain client, because the guarded one can change only the output.
	_, err = client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &bucket, Key: &key, IfMatch: etag})
	if err == nil {
		_, err = client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &bucket, Key: &key, IfMatch: etag})
	}
	var response interface{ HTTPStatusCode() int }
	if errors.As(err, &response) && (response.HTTPStatusCode() == 404 || response.HTTPStatusCode() == 412) {
		return nil // the input is already deleted, or a newer upload has replaced it
	}
	return err
}

// convert makes a thumbnail.
func convert(r io.Reader) ([]byte, error) {
	photo, err := jpeg.Decode(r)
	if err != nil {
		return nil, err
	}
	step := 4
	if fixed {
		step = 2
	}
	small := image.NewRGBA(image.Rectangle{Max: photo.Bounds().Max.Div(step)})
	for y := range small.Rect.Dy() {
		for x := range small.Rect.Dx() {
			small.Set(x, y, photo.At(x*step, y*step))
		}
	}
	var out bytes.Buffer
	err = jpeg.Encode(&out, small, nil)
	return out.Bytes(), err
}

func ownKey(ctx context.Context, key string, work func(context.Context, *s3.Client) error) error {
	return own(ctx, client, "s3://"+bucket+"/"+key, &s3fence.Options{File: true}, work)
}

func put(ctx context.Context, c *s3.Client, key, body string) error {
	_, err := c.PutObject(ctx, &s3.PutObjectInput{Bucket: &bucket, Key: &key, Body: strings.NewReader(body)})
	return err
}

func remove(ctx context.Context, c *s3.Client, key string) error {
	_, err := c.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &bucket, Key: &key})
	return err
}

func putCSV(ctx context.Context, c *s3.Client, key string, rows [][]string) error {
	var out strings.Builder
	w := csv.NewWriter(&out)
	w.UseCRLF = fixed
	if err := w.WriteAll(rows); err != nil {
		return err
	}
	return put(ctx, c, key, out.String())
}

// refresh saves the rows of an API as CSV. Its schedule has a constant input.
func refresh(ctx context.Context, e struct{ Name string }) error {
	key := "out/" + e.Name
	return ownKey(ctx, key, func(ctx context.Context, guarded *s3.Client) error {
		res, err := http.Get(os.Getenv("API") + "/" + e.Name)
		if err != nil {
			return err
		}
		defer res.Body.Close()
		if res.StatusCode == http.StatusNotFound {
			return remove(ctx, guarded, key)
		}
		var rows [][]string
		if err := json.NewDecoder(res.Body).Decode(&rows); err != nil {
			return err
		}
		return putCSV(ctx, guarded, key, rows)
	})
}

// mirror keeps a JSON file for each item of a table.
func mirror(ctx context.Context, e events.DynamoDBEvent) error {
	id := e.Records[0].Change.Keys["id"].String()
	key := "out/" + id
	return ownKey(ctx, key, func(ctx context.Context, guarded *s3.Client) error {
		got, err := dynamodb.NewFromConfig(cfg).GetItem(ctx, &dynamodb.GetItemInput{
			TableName: new(bucket + "-items"), ConsistentRead: new(true),
			Key: map[string]item.AttributeValue{"id": &item.AttributeValueMemberS{Value: id}},
		})
		if err != nil {
			return err
		}
		if got.Item == nil {
			return remove(ctx, guarded, key)
		}
		total := got.Item["total"].(*item.AttributeValueMemberN).Value
		return put(ctx, guarded, key, fmt.Sprintf(`{"id": %q, "total": %s, "fixed": %t}`, id, total, fixed))
	})
}

// batch writes a stream's batch as one file, named after its first record.
func batch(ctx context.Context, e events.KinesisEvent) error {
	var rows [][]string
	for _, r := range e.Records {
		rows = append(rows, []string{r.Kinesis.SequenceNumber, string(r.Kinesis.Data)})
	}
	key := "out/" + e.Records[0].EventID + ".csv"
	return ownKey(ctx, key, func(ctx context.Context, guarded *s3.Client) error { return putCSV(ctx, guarded, key, rows) })
}

// status reports on work that needs the object in/work.
func status(ctx context.Context, e events.SQSEvent) error {
	key := "out/" + e.Records[0].MessageId
	return ownKey(ctx, key, func(ctx context.Context, guarded *s3.Client) error {
		if err := put(ctx, guarded, key, "RUNNING"); err != nil {
			return err
		}
		if _, err := client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &bucket, Key: new("in/work")}); err != nil {
			return errors.Join(err, put(context.WithoutCancel(ctx), guarded, key, "FAILED"))
		}
		return put(ctx, guarded, key, "DONE")
	})
}

// index writes a row, and then the list of all rows.
func index(ctx context.Context, e events.SQSEvent) error {
	if err := put(ctx, client, "rows/"+e.Records[0].MessageId, e.Records[0].Body); err != nil {
		return err
	}
	return ownKey(ctx, "out/index.csv", func(ctx context.Context, guarded *s3.Client) error {
		list, err := guarded.ListObjectsV2(ctx, &s3.ListObjectsV2Input{Bucket: &bucket, Prefix: new("rows/")})
		if err != nil {
			return err
		}
		var rows [][]string
		for _, o := range list.Contents {
			rows = append(rows, []string{*o.Key})
		}
		return putCSV(ctx, guarded, "out/index.csv", rows)
	})
}

// keepVersion writes a message's own data, unless the file has a newer version.
func keepVersion(ctx context.Context, e events.SQSEvent) error {
	var sent, stored struct{ Version int }
	body := e.Records[0].Body
	if err := json.Unmarshal([]byte(body), &sent); err != nil {
		return err
	}
	key := "out/order.json"
	return ownKey(ctx, key, func(ctx context.Context, guarded *s3.Client) error {
		old, err := guarded.GetObject(ctx, &s3.GetObjectInput{Bucket: &bucket, Key: &key})
		if _, missing := errors.AsType[*types.NoSuchKey](err); missing {
			return put(ctx, guarded, key, body)
		}
		if err != nil {
			return err
		}
		defer old.Body.Close()
		if err := json.NewDecoder(old.Body).Decode(&stored); err != nil || stored.Version > sent.Version {
			return err
		}
		return put(ctx, guarded, key, body)
	})
}
