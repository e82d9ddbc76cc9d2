package handlers

import (
	"errors"
	"fmt"
	"image"
	"image/jpeg"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// removed is the version of an input that no longer exists.
const removed = 0

// A change gives an input a version, and returns the event that reports it.
type change func(a *account, name string, version int) string

func (a *account) notification(key string) string {
	return fmt.Sprintf(`{"Records": [{"s3": {"bucket": {"name": %q}, "object": {"key": %q}}}]}`, a.bucket, url.QueryEscape(key))
}

func changeObject(a *account, name string, version int, body string) string {
	key := "in/" + name
	if version == removed {
		_, err := a.direct.DeleteObject(a.t.Context(), &s3.DeleteObjectInput{Bucket: &a.bucket, Key: &key})
		check(a.t, err)
	} else {
		a.put(key, body)
	}
	return a.notification(key)
}

func changePhoto(a *account, name string, version int) string {
	photo := image.NewGray(image.Rect(0, 0, 64, 48))
	for i := range photo.Pix {
		photo.Pix[i] = byte(i * version)
	}
	var file strings.Builder
	check(a.t, jpeg.Encode(&file, photo, nil))
	return changeObject(a, name, version, file.String())
}

func changeCSV(a *account, name string, version int) string {
	return changeObject(a, name, version, fmt.Sprintf("id,total\n\"tea, green\",%d\n", version))
}

func changeAPI(a *account, name string, version int) string {
	file := filepath.Join(a.apiFiles, name)
	if version == removed {
		check(a.t, os.Remove(file))
	} else {
		check(a.t, os.WriteFile(file+".new", fmt.Appendf(nil, `[["id", "total"], ["tea, green", "%d"]]`, version), 0o600))
		check(a.t, os.Rename(file+".new", file))
	}
	return fmt.Sprintf(`{"name": %q}`, name)
}

func changeItem(a *account, name string, version int) string {
	ctx := a.t.Context()
	db := serverstest.DynamoDBClient(a.dynalite)
	table := a.bucket + "-items"
	_, err := db.CreateTable(ctx, &dynamodb.CreateTableInput{
		TableName: &table, BillingMode: types.BillingModePayPerRequest,
		AttributeDefinitions: []types.AttributeDefinition{{AttributeName: new("id"), AttributeType: types.ScalarAttributeTypeS}},
		KeySchema:            []types.KeySchemaElement{{AttributeName: new("id"), KeyType: types.KeyTypeHash}},
	})
	if _, exists := errors.AsType[*types.ResourceInUseException](err); !exists {
		check(a.t, err)
	}
	serverstest.Until(a.t, "the table is active", func() bool {
		got, err := db.DescribeTable(ctx, &dynamodb.DescribeTableInput{TableName: &table})
		check(a.t, err)
		return got.Table.TableStatus == types.TableStatusActive
	})
	item := map[string]types.AttributeValue{"id": &types.AttributeValueMemberS{Value: name}}
	if version == removed {
		_, err = db.DeleteItem(ctx, &dynamodb.DeleteItemInput{TableName: &table, Key: item})
	} else {
		item["total"] = &types.AttributeValueMemberN{Value: fmt.Sprint(version)}
		_, err = db.PutItem(ctx, &dynamodb.PutItemInput{TableName: &table, Item: item})
	}
	check(a.t, err)
	return fmt.Sprintf(`{"Records": [{"dynamodb": {"Keys": {"id": {"S": %q}}}}]}`, name)
}
