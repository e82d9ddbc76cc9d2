package issuer

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"
	"github.com/aws/smithy-go"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/frozen"
)

// restorable is a table that calls updating before each update.
type restorable struct {
	*fakeEvents
	updating func()
}

func (r *restorable) UpdateItem(ctx context.Context, in *dynamodb.UpdateItemInput, _ ...func(*dynamodb.Options)) (*dynamodb.UpdateItemOutput, error) {
	r.updating()
	return r.fakeEvents.UpdateItem(ctx, in)
}

// A table is restored under its own name while a process is frozen, between two calls or in one.
func TestTableRestoredDuringAFreeze(t *testing.T) {
	for name, take := range map[string]func(*DynamoDB) error{
		"token": func(d *DynamoDB) error { _, err := d.Issue(t.Context(), "nightly"); return err },
		"event": func(d *DynamoDB) error { _, err := d.IssueFor(t.Context(), "nightly", "A"); return err },
		"lease": func(d *DynamoDB) error {
			_, err := d.SwapLease(t.Context(), "nightly", engine.WriteID{}, LeaseRecord{}, engine.Record{})
			return err
		},
	} {
		for _, when := range []string{"before", "during"} {
			t.Run(name+" "+when, func(t *testing.T) {
				f := &restorable{newFakeEvents(), func() {}}
				d, err := OpenDynamoDB(t.Context(), f, "fences")
				if err != nil {
					t.Fatal(err)
				}
				restore := func() {
					f.table.TableId, f.updating = aws.String("table-2"), func() {}
					d.describedAt = frozen.Since(t, time.Minute+time.Second)
				}
				if f.updating = restore; when == "before" {
					restore()
				}
				wantRefused(t, take(d), "the table was restored")
				if len(f.events) > 0 {
					t.Error("the event has a number of the restored counter, and will be superseded after the repair")
				}
			})
		}
	}
}

// A process goes on at once in a restored table that another has reconciled.
func TestTableReconciledByAnother(t *testing.T) {
	f := newFakeTable()
	d := open(t, f)
	f.table.TableId, f.item["table_id"] = aws.String("table-2"), str("table-2")
	if tok, err := d.Issue(t.Context(), "nightly"); err != nil || tok.Number() != 48 {
		t.Errorf("%v, %v", tok, err)
	}
}

// After a lost response, the SDK's second CreateTable finds the table.
func TestTimeToLiveAfterALostResponse(t *testing.T) {
	for _, ttlErr := range []error{nil, &smithy.GenericAPIError{Code: "AccessDeniedException"}} {
		f := &made{fakeTable: newFakeTable(), err: &types.ResourceInUseException{}, ttl: fakeTTL{updateErr: ttlErr}}
		f.table.TableStatus, f.table.ItemCount = types.TableStatusActive, aws.Int64(0)
		if _, _, err := InitDynamoDB(t.Context(), f, "fences"); err != nil || len(f.ttl.updates) != 1 {
			t.Errorf("%v: %d updates, %v", ttlErr, len(f.ttl.updates), err)
		}
	}
}

// The time to live of an empty table may be somebody else's to set, unless this call made the table.
func TestInitDynamoDBWithoutTimeToLive(t *testing.T) {
	for _, tt := range []struct {
		created bool
		code    string
		fails   bool
	}{
		{true, "AccessDeniedException", true},
		{false, "AccessDeniedException", false},
		{false, "ValidationException", false},
		{false, "InternalServerError", true},
	} {
		f := &made{fakeTable: newFakeTable(), ttl: fakeTTL{updateErr: &smithy.GenericAPIError{Code: tt.code}}}
		if f.table.TableStatus = types.TableStatusActive; !tt.created {
			f.err = &types.ResourceInUseException{}
		}
		if _, created, err := InitDynamoDB(t.Context(), f, "fences"); created != tt.created || (err != nil) != tt.fails {
			t.Errorf("%+v: created %t, %v", tt, created, err)
		}
	}
}

// A new counter is bound to the table as it is now, however recently that was described.
func TestCreateScopeDescribesTheTable(t *testing.T) {
	a := &answers{described: &newFakeTable().table}
	d, err := OpenDynamoDB(t.Context(), a, "fences")
	if err != nil {
		t.Fatal(err)
	}
	a.err = errors.New("denied")
	if _, created, err := d.CreateScope(t.Context(), "nightly"); created || !errors.Is(err, a.err) {
		t.Errorf("created %t, %v", created, err)
	}
}

// A replacedTable is missing for one update. Then it is back, restored and reconciled.
type replacedTable struct{ *fakeTable }

func (r replacedTable) UpdateItem(ctx context.Context, in *dynamodb.UpdateItemInput, _ ...func(*dynamodb.Options)) (*dynamodb.UpdateItemOutput, error) {
	if *r.table.TableId == "table-2" {
		return r.fakeTable.UpdateItem(ctx, in)
	}
	r.table.TableId, r.item["table_id"] = aws.String("table-2"), str("table-2")
	return nil, &types.ResourceNotFoundException{}
}

func TestMissingTableIsDescribedAgain(t *testing.T) {
	d, err := OpenDynamoDB(t.Context(), replacedTable{newFakeTable()}, "fences")
	if err != nil {
		t.Fatal(err)
	}
	if tok, err := d.Issue(t.Context(), "nightly"); err != nil || tok.Number() != 48 {
		t.Errorf("%v, %v", tok, err)
	}
}

func TestCuresInAnotherReplica(t *testing.T) {
	f := newFakeTable()
	f.table.Replicas = []types.ReplicaDescription{{RegionName: aws.String("us-east-2")}}
	f.table.MultiRegionConsistency, f.table.TableId = types.MultiRegionConsistencyStrong, aws.String("table-2")
	_, err := open(t, f).Issue(t.Context(), "nightly")
	if e, ok := errors.AsType[*Error](err); !ok || !slices.Equal(e.Cures, []engine.Cure{{Kind: engine.CureEndpoint}, reconcileCure("nightly")}) {
		t.Error(told(err))
	}
}

// A heartbeat takes no number, so it does not depend on DescribeTable.
func TestHeartbeatDescribesNoTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &answers{described: &newFakeTable().table}
		d, err := OpenDynamoDB(t.Context(), a, "fences")
		if err != nil {
			t.Fatal(err)
		}
		a.err = errors.New("throttled")
		time.Sleep(time.Hour)
		tok, _ := engine.NewToken(engine.IssuerID{1}, "nightly", 47)
		if _, err := d.SwapLease(t.Context(), "nightly", engine.WriteID{1}, LeaseRecord{Token: tok}, engine.Record{}); err != nil {
			t.Error(err)
		}
	})
}

// Each replica of a global table has a TableId of its own.
func TestCounterOfAnotherReplica(t *testing.T) {
	f := newFakeTable()
	f.table.Replicas = []types.ReplicaDescription{{RegionName: aws.String("us-east-2")}}
	f.table.MultiRegionConsistency = types.MultiRegionConsistencyStrong
	if tok, err := open(t, f).Issue(t.Context(), "s"); err != nil || tok.Number() != 48 {
		t.Errorf("in the counter's own Region: %s, %v", tok, err)
	}
	f.table.TableId = aws.String("table-2")
	_, err := open(t, f).Issue(t.Context(), "s")
	wantRefused(t, err, "a replica of a global table: a counter issues numbers in one Region only")
}

// A table is UPDATING for hours while an index is built, and serves requests meanwhile.
func TestInitDynamoDBWhileTheTableIsUpdating(t *testing.T) {
	for _, ttlErr := range []error{nil, &types.ResourceInUseException{}} {
		synctest.Test(t, func(t *testing.T) {
			f := &made{fakeTable: newFakeTable(), got: "it exists", ttl: fakeTTL{updateErr: ttlErr}}
			f.table.TableStatus = types.TableStatusUpdating
			f.table.ItemCount = aws.Int64(0)
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond) // too short for any wait
			defer cancel()
			_, created, err := InitDynamoDB(ctx, f, "fences")
			if created || err != nil || len(f.ttl.updates) != 1 {
				t.Errorf("%v: created %t, %v, after %d updates", ttlErr, created, err, len(f.ttl.updates))
			}
		})
	}
}

// slowlyDescribed is a table whose description takes a second to arrive.
type slowlyDescribed struct {
	*fakeTable
	restoredAt time.Time
	describes  int
}

func (s *slowlyDescribed) DescribeTable(context.Context, *dynamodb.DescribeTableInput, ...func(*dynamodb.Options)) (*dynamodb.DescribeTableOutput, error) {
	s.describes++
	table := s.table
	if time.Now().After(s.restoredAt) {
		table.TableId = aws.String("table-2")
	}
	time.Sleep(time.Second)
	return &dynamodb.DescribeTableOutput{Table: &table}, nil
}

// Concurrent calls of Reconcile share a description, but none uses one that was requested before it began.
func TestConcurrentReconcilesShareADescription(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &slowlyDescribed{fakeTable: newFakeTable(), restoredAt: time.Now().Add(1100 * time.Millisecond)}
		d, err := OpenDynamoDB(t.Context(), f, "fences")
		if err != nil {
			t.Fatal(err)
		}
		reconcile := func() bool {
			r, err := d.Reconcile(t.Context(), "nightly", ReconcileOptions{DryRun: true})
			return err == nil && r.Moved
		}
		var calls sync.WaitGroup
		calls.Go(func() { reconcile() })
		time.Sleep(time.Second / 2) // the table is restored while that call describes it
		for range 50 {
			calls.Go(func() {
				if !reconcile() {
					t.Error("the restored table was not noticed")
				}
			})
		}
		calls.Wait()
		if f.describes != 3 {
			t.Errorf("%d descriptions", f.describes)
		}
	})
}
