package issuer

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"
)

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
