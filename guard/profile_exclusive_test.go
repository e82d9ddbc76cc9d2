package guard

import (
	"slices"
	"testing"
)

// What was proven for exclusive scopes survives its text and a quick run, but not a failure or
// a move to another endpoint.
func TestLimitedWritesAreKept(t *testing.T) {
	quick := Profile{Endpoint: "here", Bucket: "b", Pass: true, Probe: 2, WriteID: WriteID{1}, ConditionalDelete: true}
	full, failed, elsewhere := quick, quick, quick
	full.LimitedWrites, failed.LimitedWritesFailed, elsewhere.Endpoint = true, []string{"limit-delete"}, "there"
	for name, tt := range map[string]struct{ old, now, want Profile }{
		"quick after full":    {full, quick, full},
		"quick after failure": {failed, quick, failed},
		"failure after full":  {full, failed, failed},
		"full after failure":  {failed, full, full},
		"quick elsewhere":     {full, elsewhere, quick},
	} {
		text, err := tt.old.MarshalText()
		if err == nil {
			text, err = tt.now.keeping(text).MarshalText()
		}
		if err != nil {
			t.Fatal(err)
		}
		got, err := ParseProfile(text)
		if err != nil || got.LimitedWrites != tt.want.LimitedWrites || !slices.Equal(got.LimitedWritesFailed, tt.want.LimitedWritesFailed) || !got.ConditionalDelete {
			t.Errorf("%s: %s, %v", name, text, err)
		}
	}
}
