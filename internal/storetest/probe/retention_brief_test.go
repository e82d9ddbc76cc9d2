package probe

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

func TestPeriod(t *testing.T) {
	hold := &types.EventHoldDuration{Days: aws.Int32(30)}
	for want, d := range map[string]types.DefaultRetention{
		"7 days": {Days: aws.Int32(7)},
		"30 days after the release of an event hold":                 {DefaultEventHold: hold},
		"a year, and for 30 days after the release of an event hold": {Years: aws.Int32(1), DefaultEventHold: hold},
	} {
		if got := RetentionPeriod(d); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestEventHoldIsNotBrief(t *testing.T) {
	var b BriefRetention
	got := types.ObjectLockRetention{RetainUntilDate: b.until()}
	if !b.Applied(&got) {
		t.Error("the requested date does not count as applied")
	}
	got.EventHold = types.ObjectLockEventHoldOn
	if b.Applied(&got) {
		t.Error("an object under an event hold counts as removable")
	}
}
