package issuer_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"

	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
)

const fencesARN = "arn:aws:dynamodb:eu-west-1:111122223333:table/fences"

// A tableService takes the place of the network for a client in us-east-2. It has one table.
type tableService struct {
	arn        string
	attributes string            // the table's AttributeDefinitions
	namesOnly  bool              // it rejects an ARN as TableName
	creating   int               // how many more responses describe the table as CREATING
	rejects    map[string]string // error codes, by operation
	requests   []tableRequest
}

type tableRequest struct{ operation, host, region, table string }

func (s *tableService) Do(r *http.Request) (*http.Response, error) {
	var in struct{ TableName string }
	if err := json.NewDecoder(r.Body).Decode(&in); err != nil {
		return nil, err
	}
	_, operation, _ := strings.Cut(r.Header.Get("X-Amz-Target"), ".")
	s.requests = append(s.requests, tableRequest{operation, r.URL.Host, strings.Split(r.Header.Get("Authorization"), "/")[2], in.TableName})
	code := s.rejects[operation]
	if s.namesOnly && in.TableName != "fences" {
		code = "ValidationException"
	}
	status := "ACTIVE"
	if s.creating > 0 {
		s.creating--
		status = "CREATING"
	}
	w := httptest.NewRecorder()
	if code != "" {
		http.Error(w, fmt.Sprintf(`{"__type": %q}`, code), http.StatusBadRequest)
	} else {
		io.WriteString(w, strings.Replace(anyAnswer, `"ACTIVE"`, fmt.Sprintf(`%q, "TableArn": %q, "AttributeDefinitions": [%s]`, status, s.arn, s.attributes), 1))
	}
	return w.Result(), nil
}

func (s *tableService) client(endpoint *string) *dynamodb.Client {
	return dynamodb.New(dynamodb.Options{
		Region: "us-east-2", BaseEndpoint: endpoint, HTTPClient: s, Credentials: credentials.NewStaticCredentialsProvider("key", "secret", ""),
	})
}

func (s *tableService) operations() string {
	var all []string
	for _, r := range s.requests {
		all = append(all, r.operation)
	}
	slices.Sort(all)
	return strings.Join(slices.Compact(all), " ")
}

func TestEveryRequestGoesToTheRegionOfTheARN(t *testing.T) {
	for _, tt := range []struct {
		partition, region string
		endpoint          *string
		wantHost          string
	}{
		{"aws", "eu-west-1", nil, ".eu-west-1.amazonaws.com"},
		{"aws-cn", "cn-north-1", nil, ".cn-north-1.amazonaws.com.cn"},
		{"aws-us-gov", "us-gov-west-1", nil, ".us-gov-west-1.amazonaws.com"},
		{"aws-eusc", "eusc-de-east-1", nil, ".eusc-de-east-1.amazonaws.eu"},
		{"aws", "eu-west-1", new("http://127.0.0.1:1"), "127.0.0.1:1"},
	} {
		ctx := t.Context()
		arn := "arn:" + tt.partition + ":dynamodb:" + tt.region + ":111122223333:table/fences"
		s := &tableService{arn: arn}
		d, created, err := issuer.InitDynamoDB(ctx, s.client(tt.endpoint), arn)
		if err != nil {
			t.Fatal(err)
		}
		_, _, createErr := d.CreateScope(ctx, "nightly")
		_, issueErr := d.Issue(ctx, "nightly")
		_, reconcileErr := d.Reconcile(ctx, "nightly", issuer.ReconcileOptions{AtLeast: 5})
		if err := errors.Join(createErr, issueErr, reconcileErr); err != nil || created || d.Name() != arn {
			t.Errorf("%s: opened %s, created %t, %v", arn, d.Name(), created, err)
		}
		for _, err := range private.Lookup[engine.WorkerTable](d).Items(ctx, engine.ItemKey{Scope: "nightly", Name: "key#"}) {
			t.Error(err)
		}
		for _, err := range d.Scopes(ctx) {
			t.Error(err)
		}
		if got, want := s.operations(), "DescribeTable GetItem PutItem Query Scan UpdateItem"; got != want {
			t.Errorf("%s: sent %s, want %s", arn, got, want)
		}
		for _, r := range s.requests {
			if !strings.HasSuffix(r.host, tt.wantHost) || r.region != tt.region || r.table != arn {
				t.Errorf("%s: sent %+v", arn, r)
			}
		}
	}
}

func TestAnARNOpensNoOtherTable(t *testing.T) {
	const own = "arn:aws:dynamodb:eu-west-1:444455556666:table/fences"
	emulator := new("http://127.0.0.1:1")
	for name, tt := range map[string]struct {
		service  tableService
		endpoint *string
		want     string
	}{
		"an emulator has the table":           {tableService{arn: fencesARN, namesOnly: true}, emulator, "<nil>"},
		"an emulator has another account":     {tableService{arn: own, namesOnly: true}, emulator, "not in account 111122223333: its ARN is " + own},
		"an emulator ignores the account":     {tableService{arn: own}, emulator, "not in account 111122223333"},
		"an emulator reports no account":      {tableService{namesOnly: true}, emulator, "not in account 111122223333"},
		"AWS rejects the ARN":                 {tableService{arn: fencesARN, namesOnly: true}, nil, "ValidationException"},
		"the other account denies access":     {tableService{rejects: map[string]string{"DescribeTable": "AccessDeniedException"}}, nil, "to print the policy that the role needs"},
		"the other account has no such table": {tableService{rejects: map[string]string{"DescribeTable": "ResourceNotFoundException"}}, nil, "does not exist in Region eu-west-1 (check the ARN"},
	} {
		_, _, err := issuer.InitDynamoDB(t.Context(), tt.service.client(tt.endpoint), fencesARN)
		if sent := tt.service.operations(); !strings.Contains(fmt.Sprint(err), tt.want) || sent != "DescribeTable" {
			t.Errorf("%s: sent %s, and got %v, want %q", name, sent, err, tt.want)
		}
		if e, ok := errors.AsType[*issuer.Error](err); ok && !slices.Equal(e.Cures, []engine.Cure{{Kind: engine.CureOtherIssuer}}) {
			t.Errorf("%s: offers %v", name, e.Cures)
		}
	}
}

func TestAMalformedARNSendsNothing(t *testing.T) {
	var s tableService
	if _, err := issuer.OpenDynamoDB(t.Context(), s.client(nil), fencesARN+"/index/i"); !errors.Is(err, engine.ErrInvalid) || len(s.requests) > 0 {
		t.Errorf("sent %v: %v", s.requests, err)
	}
}

func TestInitWithARoleThatCannotManageTables(t *testing.T) {
	attribute := func(name, kind string) string {
		return fmt.Sprintf(`{"AttributeName": %q, "AttributeType": %q}`, name, kind)
	}
	for name, tt := range map[string]struct {
		service      tableService
		describeCode string
		want         string
	}{
		"it exists":                  {want: "<nil>"},
		"it is being created":        {service: tableService{creating: 3}, want: "<nil>"},
		"an index has a numeric key": {service: tableService{attributes: attribute("scope", "S") + "," + attribute("number", "N")}, want: "<nil>"},
		"one wrong type":             {service: tableService{attributes: attribute("scope", "S") + "," + attribute("item", "N")}, want: "type S (string), but item has type N"},
		"two wrong types":            {service: tableService{attributes: attribute("scope", "B") + "," + attribute("item", "N")}, want: "but scope has type B and item has type N"},
		"it is missing":              {describeCode: "ResourceNotFoundException", want: "create table fences: it does not exist in Region us-east-2"},
		"it can't be read":           {describeCode: "AccessDeniedException", want: "describe table fences in Region us-east-2"},
	} {
		synctest.Test(t, func(t *testing.T) {
			const denied = "AccessDeniedException"
			s := &tt.service
			s.rejects = map[string]string{"DescribeTable": tt.describeCode, "CreateTable": denied, "DescribeTimeToLive": denied, "UpdateTimeToLive": denied}
			_, created, err := issuer.InitDynamoDB(t.Context(), s.client(nil), "fences")
			if !strings.Contains(fmt.Sprint(err), tt.want) || created || s.creating > 0 {
				t.Errorf("%s: created %t after %v: got %v, want %q", name, created, s.requests, err, tt.want)
			}
		})
	}
}
