package engine

import (
	"slices"
	"testing"
)

// A profile keeps another name of the store only if it promises no more than was found there.
func TestProfileKeepsANameOnlyForItsFindings(t *testing.T) {
	for name, tt := range map[string]struct {
		old, now Profile
		keeps    bool
	}{
		"late deletes landed there": {Profile{TimeLimited: true, LimitedWritesFailed: []string{"limit-delete"}}, Profile{LimitedWrites: true}, false},
		"no limit was tested there": {Profile{}, Profile{LimitedWrites: true}, false},
		"an older probe":            {Profile{TimeLimited: true}, Profile{LimitedWrites: true}, true},
		"limited writes at both":    {Profile{LimitedWrites: true}, Profile{LimitedWrites: true}, true},
		"completes only here":       {Profile{}, Profile{CompletesAfterChange: true}, false},
		"completes at both":         {Profile{CompletesAfterChange: true}, Profile{CompletesAfterChange: true}, true},
		"unique ETags at both":      {Profile{UniqueETags: true}, Profile{UniqueETags: true}, true},
		"deletes only here":         {Profile{}, Profile{ConditionalDelete: true}, true},
		"deletes only there":        {Profile{ConditionalDelete: true}, Profile{}, true},
	} {
		tt.old.Endpoint, tt.old.Pass, tt.now.Endpoint = "there", true, "here"
		if got := tt.now.alsoAt(tt.old); got.at("there") != tt.keeps || got.ConditionalDelete {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

// The names of another bucket are not taken over, and the caller's list of names is not written to.
func TestProfileNamesAreItsOwn(t *testing.T) {
	names := []string{"first", "spare"}
	p, old := Profile{Endpoint: "here", AlsoEndpoints: names[:1], Bucket: "b"}, Profile{Endpoint: "there", Bucket: "b", Pass: true}
	if !p.alsoAt(old).at("there") || names[1] != "spare" {
		t.Errorf("the caller has %q", names)
	}
	if old.Bucket = "other"; p.alsoAt(old).at("there") {
		t.Error("a name of another bucket is kept")
	}
}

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
