// Package dynamo identifies an issuer's DynamoDB table, which a user gives by its name or by its ARN.
package dynamo

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/s3fence/s3fence/internal/base/usage"
)

// Scheme begins the URL of a table.
const Scheme = "dynamodb://"

// A Table says where a table is.
type Table struct {
	// Given is the user's text: the name or the ARN.
	Given string
	Name  string
	// Partition and Account are set if Given is an ARN.
	Partition, Account string
	// Region is that of the given ARN, or else that of the client that opened the table. It may be unknown.
	Region string
	// ARN is what DynamoDB reported when the table was opened.
	ARN string
}

var tableARN = regexp.MustCompile(`^arn:(aws(?:-[a-z]+)*):dynamodb:([a-z]+(?:-[a-z0-9]+)*):([0-9]{12}):table/([\w.-]{3,})$`)

func looksLikeARN(s string) bool { return strings.HasPrefix(strings.ToLower(s), "arn:") }

// Parse reads a table's name or ARN. It leaves the validation of a name to DynamoDB.
func Parse(s string) (Table, error) {
	if !looksLikeARN(s) {
		return Table{Given: s, Name: s}, nil
	}
	m := tableARN.FindStringSubmatch(s)
	if m == nil {
		return Table{}, fmt.Errorf("%q is not a table's ARN, such as arn:aws:dynamodb:eu-central-1:111122223333:table/s3fence", s)
	}
	t := Table{Given: s, Partition: m[1], Region: m[2], Account: m[3], Name: m[4]}
	if !mayContain(t.Partition, t.Region) {
		return Table{}, fmt.Errorf("%q is not a table's ARN: partition %s has no Region %s", s, t.Partition, t.Region)
	}
	return t, nil
}

// FromIssuer returns the table of an issuer's URL that is not in S3. An empty URL selects the default table.
func FromIssuer(url string) (Table, error) {
	table, ok := strings.CutPrefix(url, Scheme)
	switch {
	case url == "":
		return Parse("s3fence")
	case looksLikeARN(url):
		return Table{}, usage.Errorf("issuer %q is not a URL: put %s before a table's ARN", url, Scheme)
	case !ok || table == "" || (strings.Contains(table, "/") && !looksLikeARN(table)):
		return Table{}, usage.Errorf("issuer %q is neither dynamodb://TABLE nor s3://BUCKET/PREFIX", url)
	}
	t, err := Parse(table)
	if err != nil {
		return t, usage.Errorf("issuer: %w", err)
	}
	return t, nil
}

// ByARN reports whether the user gave an ARN.
func (t Table) ByARN() bool { return t.Account != "" }

// URL returns the table as the value of --issuer.
func (t Table) URL() string { return Scheme + t.Given }

// InRegion returns " in Region NAME" for a message, or "" if the Region is unknown.
func (t Table) InRegion() string {
	if t.Region == "" {
		return ""
	}
	return " in Region " + t.Region
}

// String names the table and its Region in a message. It is empty for the zero Table.
func (t Table) String() string {
	if t.Given == "" {
		return ""
	}
	return t.URL() + t.InRegion()
}

// A Location is embedded in an issuer, so that [Of] can find the issuer's table. It adds nothing to the issuer's API.
type Location struct{ table *Table }

// At returns the Location of t.
func At(t *Table) Location { return Location{t} }

func (l Location) dynamoTable() Table { return *l.table }

// Of returns the table of an issuer. It is zero for any other kind of issuer, and for nil.
func Of(issuer any) Table {
	if l, ok := issuer.(interface{ dynamoTable() Table }); ok {
		return l.dynamoTable()
	}
	return Table{}
}
