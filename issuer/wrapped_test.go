package issuer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"

	"github.com/s3fence/s3fence/internal/engine"
)

// eventTable has the optional methods of a client, and one event whose number is above the counter's.
type eventTable struct{}

func (eventTable) items() []map[string]types.AttributeValue {
	id, _ := engine.ParseIssuerID("8c1d0f2ab64e97d3")
	tok, _ := engine.NewToken(id, "nightly", 60)
	return []map[string]types.AttributeValue{{attrScope: str("nightly"), attrToken: str(tok.String())}}
}

func (e eventTable) Query(context.Context, *dynamodb.QueryInput, ...func(*dynamodb.Options)) (*dynamodb.QueryOutput, error) {
	return &dynamodb.QueryOutput{Items: e.items()}, nil
}

func (e eventTable) Scan(context.Context, *dynamodb.ScanInput, ...func(*dynamodb.Options)) (*dynamodb.ScanOutput, error) {
	return &dynamodb.ScanOutput{Items: e.items()}, nil
}

func (eventTable) Options() dynamodb.Options { return dynamodb.Options{Region: "eu-west-1"} }

type withOptions interface{ Options() dynamodb.Options }

// defaultLog collects what is written to the default logger during the test.
func defaultLog(t *testing.T) *strings.Builder {
	var log strings.Builder
	usual := slog.Default()
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
	t.Cleanup(func() { slog.SetDefault(usual) })
	return &log
}

// lossesOf describes how d differs from an issuer whose client has every optional method.
func lossesOf(t *testing.T, d *DynamoDB) (losses string) {
	for range 2 {
		r, err := d.Reconcile(t.Context(), "nightly", ReconcileOptions{DryRun: true})
		if err != nil {
			t.Fatal(err)
		}
		if r.After.Number != 60 {
			losses = fmt.Sprintf("Reconcile stops at %d. ", r.After.Number)
		}
	}
	if _, err := d.HasEvents(t.Context(), "nightly"); errors.Is(err, engine.ErrUnsupported) {
		losses += "HasEvents refuses. "
	}
	for _, err := range d.Scopes(t.Context()) {
		if errors.Is(err, engine.ErrUnsupported) {
			losses += "Scopes refuses. "
		}
	}
	if d.where.Region == "" {
		losses += "No Region. "
	}
	return losses
}

func TestClientWithoutEachOptionalMethod(t *testing.T) {
	type (
		query = dynamodb.QueryAPIClient
		scan  = dynamodb.ScanAPIClient
	)
	var e eventTable
	source, err := os.ReadFile("dynamodb.go")
	if err != nil {
		t.Fatal(err)
	}
	documented, _, _ := strings.Cut(string(source), "type DynamoDBAPI interface")
	for _, c := range []struct {
		without string
		client  func(DynamoDBAPI, timeToLive) DynamoDBAPI
		want    string
	}{
		{"", func(c DynamoDBAPI, ttl timeToLive) DynamoDBAPI {
			return struct {
				DynamoDBAPI
				timeToLive
				eventTable
			}{c, ttl, e}
		}, ""},
		{"Query", func(c DynamoDBAPI, ttl timeToLive) DynamoDBAPI {
			return struct {
				DynamoDBAPI
				timeToLive
				scan
				withOptions
			}{c, ttl, e, e}
		}, "Reconcile stops at 47. HasEvents refuses. 1 warning. "},
		{"Scan", func(c DynamoDBAPI, ttl timeToLive) DynamoDBAPI {
			return struct {
				DynamoDBAPI
				timeToLive
				query
				withOptions
			}{c, ttl, e, e}
		}, "Scopes refuses. "},
		{"UpdateTimeToLive", func(c DynamoDBAPI, _ timeToLive) DynamoDBAPI {
			return struct {
				DynamoDBAPI
				eventTable
			}{c, e}
		}, "No TTL. "},
		{"Options", func(c DynamoDBAPI, ttl timeToLive) DynamoDBAPI {
			return struct {
				DynamoDBAPI
				timeToLive
				query
				scan
			}{c, ttl, e, e}
		}, "No Region. "},
	} {
		t.Run("without "+c.without, func(t *testing.T) {
			log := defaultLog(t)
			table := newFakeTable()
			table.table.TableStatus = types.TableStatusActive
			var ttl fakeTTL
			d, _, err := InitDynamoDB(t.Context(), c.client(table, &ttl), "fences")
			if err != nil {
				t.Fatal(err)
			}
			got := lossesOf(t, d)
			if len(ttl.updates) == 0 {
				got += "No TTL. "
			}
			if n := strings.Count(log.String(), "level=WARN"); n > 0 {
				got += fmt.Sprint(n, " warning. ")
			}
			if got != c.want || !strings.Contains(documented, c.without) {
				t.Errorf("got %q, want %q, and a line in the godoc\n%s", got, c.want, log)
			}
		})
	}
}

// These calls need no event records, so there is nothing to warn about.
func TestNoWarningWithoutQuery(t *testing.T) {
	log := defaultLog(t)
	d := open(t, newFakeTable())
	for _, o := range []ReconcileOptions{{Home: "s3://bucket/", DryRun: true}, {Create: true, DryRun: true}, {Create: true}} {
		if _, err := d.Reconcile(t.Context(), "nightly", o); err != nil || log.Len() > 0 {
			t.Errorf("%+v: %v\n%s", o, err, log)
		}
	}
}
