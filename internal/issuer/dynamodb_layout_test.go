package issuer_test

import (
	"errors"
	"maps"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// counterAttributes returns the attributes of a table's only counter that its layout names.
func counterAttributes(t *testing.T, client *dynamodb.Client, table string) map[string]string {
	t.Helper()
	scanned, err := client.Scan(t.Context(), &dynamodb.ScanInput{TableName: &table, ConsistentRead: aws.Bool(true)})
	if err != nil {
		t.Fatal(err)
	}
	attributes := make(map[string]string)
	for _, item := range scanned.Items {
		for name, value := range item {
			if item["table_id"] == nil || item["number"] == nil || (!strings.HasSuffix(name, "issuer") && !strings.HasSuffix(name, "number") && !strings.HasSuffix(name, "home")) {
				continue
			}
			switch v := value.(type) {
			case *types.AttributeValueMemberS:
				attributes[name] = v.Value
			case *types.AttributeValueMemberN:
				attributes[name] = v.Value
			}
		}
	}
	return attributes
}

// A shared counter keeps its id, its number and its events, and has nothing with which 0.18.0 could take a number.
func TestSharedLayout(t *testing.T) {
	ctx, client, name := t.Context(), serverstest.DynamoDBClient(serverstest.SharedDynalite(t)), serverstest.Name(t)
	running, _, err := issuer.InitDynamoDB(ctx, client, name)
	if err != nil {
		t.Fatal(err)
	}
	id := oldTokens(t, running, "uploads", 2)[1].Issuer()
	event, err := running.IssueFor(ctx, "uploads", "event")
	if err != nil {
		t.Fatal(err)
	}
	converting, err := issuer.OpenDynamoDB(ctx, client, name)
	if err != nil {
		t.Fatal(err)
	}

	const home = "s3://bucket/"
	want := map[string]string{"shared_issuer": id.String(), "shared_number": "3", "number": "this scope has key items: use a newer s3fence"}
	for _, o := range []issuer.ReconcileOptions{{Shared: true}, {Shared: true, Home: home}, {}} {
		if o.Home != "" {
			want["shared_home"] = home
		}
		if _, err := converting.Reconcile(ctx, "uploads", o); err != nil {
			t.Fatal(err)
		}
		if got := counterAttributes(t, client, name); !maps.Equal(got, want) {
			t.Errorf("after %+v the counter is %v, want %v", o, got, want)
		}
	}

	// This process has last seen the old layout.
	if tok, err := running.Issue(ctx, "uploads"); err != nil || tok.Number() != 4 || tok.Issuer() != id || !engine.OfWorkers(tok) {
		t.Errorf("the next token: %v, %v", tok, err)
	}
	if again, err := converting.IssueFor(ctx, "uploads", "event"); err != nil || again != event {
		t.Errorf("the event had %v, and now has %v, %v", event, again, err)
	}
	if r, err := converting.Reconcile(ctx, "uploads", issuer.ReconcileOptions{AtLeast: 20}); err != nil || r.After != (issuer.Counter{Issuer: id, Number: 20, Home: home, Shared: true}) {
		t.Errorf("a repair: %+v, %v", r, err)
	}
	if tok, err := running.IssueFor(ctx, "uploads", "later"); err != nil || tok.Number() != 21 || !engine.OfWorkers(tok) {
		t.Errorf("a new event: %v, %v", tok, err)
	}

	for _, o := range []issuer.ReconcileOptions{{Home: home}, {Shared: true, Home: "s3://other/"}} {
		if _, err := converting.Reconcile(ctx, "uploads", o); !errors.Is(err, engine.ErrIssuerRefuses) {
			t.Errorf("%+v: %v", o, err)
		}
	}
}
