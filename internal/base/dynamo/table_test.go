package dynamo

import (
	"errors"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/base/usage"
)

func TestFromIssuer(t *testing.T) {
	for url, want := range map[string]string{
		"":                  "s3fence",
		"dynamodb://fences": "fences",
		"dynamodb://arn":    "arn",
		"dynamodb://arn:aws:dynamodb:eu-west-1:111122223333:table/My_t.1-a":          "My_t.1-a aws eu-west-1 111122223333",
		"dynamodb://arn:aws:dynamodb:ddblocal:000000000000:table/fences":             "fences aws ddblocal 000000000000",
		"dynamodb://arn:aws-cn:dynamodb:cn-north-1:111122223333:table/fences":        "fences aws-cn cn-north-1 111122223333",
		"dynamodb://arn:aws-iso-b:dynamodb:us-isob-east-1:111122223333:table/fences": "fences aws-iso-b us-isob-east-1 111122223333",
		"dynamodb://arn:aws-future:dynamodb:future-east-1:111122223333:table/fences": "fences aws-future future-east-1 111122223333",
	} {
		table, err := FromIssuer(url)
		got := strings.Join([]string{table.Name, table.Partition, table.Region, table.Account}, " ")
		if err != nil || strings.TrimSpace(got) != want {
			t.Errorf("%s: got %q, %v, want %q", url, got, err, want)
		}
	}
}

func TestFromIssuerRefuses(t *testing.T) {
	const arn = "arn:aws:dynamodb:eu-west-1:111122223333:table/fences"
	const malformed = "is not a table's ARN, such as"
	for _, tt := range []struct{ old, new, want string }{
		{Scheme, "", "put dynamodb:// before"},
		{Scheme, "https://", "is neither"},
		{arn, "", "is neither"},
		{arn, "eu-west-1/fences", "is neither"},
		{arn, "arn:", malformed},
		{"arn:", "ARN:", malformed},
		{":dynamodb:", ":s3:", malformed},
		{"eu-west-1", "", malformed},
		{"eu-west-1", "*", malformed},
		{"eu-west-1", "eu.west.1", malformed},
		{"111122223333", "", malformed},
		{"111122223333", "1111", malformed},
		{"table/", "", malformed},
		{"table/", "global-table/", malformed},
		{"fences", "", malformed},
		{"fences", "fences/", malformed},
		{"fences", "fences\n", malformed},
		{"fences", "fences/index/by-owner", malformed},
		{"fences", "fences/stream/2026-01-01T00:00:00.000", malformed},
		{"eu-west-1", "cn-north-1", "partition aws has no Region cn-north-1"},
		{":aws:", ":aws-cn:", "partition aws-cn has no Region eu-west-1"},
	} {
		url := strings.Replace(Scheme+arn, tt.old, tt.new, 1)
		if _, err := FromIssuer(url); !errors.Is(err, usage.Err) || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: got %v, want %q", url, err, tt.want)
		}
	}
}
