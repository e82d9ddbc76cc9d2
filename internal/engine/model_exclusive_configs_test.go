package engine

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// explore visits every state of the configuration, breadth first. It returns a shortest path to a broken
// promise, if there is one, and counts the steps of each kind in taken.
func (w *pmConfig) explore(taken map[string]int) (states int, path []string) {
	type visit struct {
		state   pmState
		from    int
		step    string
		process int
	}
	start := pmState{now: 1, object: w.object, slowSwaps: w.slowSwaps, lost: w.lost}
	visits, known := []visit{{state: start}}, map[pmState]struct{}{start: {}}
	broken := 0
	for at := 0; at < len(visits) && broken == 0; at++ {
		w.steps(visits[at].state, func(step string, process int, next pmState) {
			taken[step]++
			next = next.canonical()
			if step == pmLate || step == pmUndone {
				broken = len(visits)
			} else if _, ok := known[next]; ok {
				return
			}
			known[next] = struct{}{}
			visits = append(visits, visit{next, at, step, process})
		})
	}
	for at := broken; at != 0; at = visits[at].from {
		v := visits[at]
		if v.process >= 0 {
			v.step += fmt.Sprintf(" (process %d, token %d)", v.process+1, w.numbers[v.process])
		}
		path = append(path, v.step)
	}
	slices.Reverse(path)
	return len(known), path
}

// The smallest configurations of each shape. The last owner only claims and waits.
var (
	pmRetries = pmConfig{numbers: []int8{1, 2}, programs: []string{"-A", ""}, object: 'A', lost: 2, end: 4}
	pmSlow    = pmConfig{numbers: []int8{1, 2}, programs: []string{"-A", ""}, object: 'A', slowSwaps: 1, lost: 1, end: 4}
	pmThree   = pmConfig{numbers: []int8{1, 2, 3}, programs: []string{"-", "A", ""}, object: 'A', end: 5}
	pmJoined  = pmConfig{numbers: []int8{1, 1, 2}, programs: []string{"-", "B", ""}, object: 'A', end: 4, shares: true}
	pmChain   = pmConfig{numbers: []int8{1, 2, 3}, programs: []string{"-", "", ""}, object: 'A', lost: 1, end: 4, shares: true}
	pmFleet   = pmConfig{numbers: []int8{1, 2, 2}, programs: []string{"-", "", "B"}, object: 'A', lost: 1, end: 4}
)

// withOld returns w with these processes, counted from 1, on the release that knows no hand-over.
func (w pmConfig) withOld(processes ...int) pmConfig {
	for _, i := range processes {
		w.old[i-1] = true
	}
	return w
}

// pmAlone is one holder with no other owner.
func pmAlone(object byte, program string) pmConfig {
	return pmConfig{numbers: []int8{1}, programs: []string{program}, object: object, lost: 1, end: 4}
}

// No request of a former owner is committed after a newer one has stopped waiting, and no
// attempt of a holder undoes its later write.
func TestPermitModel(t *testing.T) {
	configs := []pmConfig{
		pmRetries, pmSlow, pmThree, pmJoined, pmChain, pmFleet, pmSlow.withOld(1), pmSlow.withOld(2),
		pmChain.withOld(1), pmChain.withOld(2), pmChain.withOld(3), pmFleet.withOld(1), pmFleet.withOld(2), pmFleet.withOld(3), pmThree.withOld(2),
	}
	if *modelLong {
		configs = configs[1:]
		for i := range configs {
			configs[i].slowSwaps, configs[i].lost = 1, 1
			configs[i].shares = configs[i].shares || i < 2
		}
		configs[0].lost, configs[0].end, configs[2].slowSwaps = 2, 5, 0
	}
	for _, object := range []byte{'A', pmAbsent} {
		for n := range 27 {
			const writes = "AB-"
			configs = append(configs, pmAlone(object, string([]byte{writes[n%3], writes[n/3%3], writes[n/9]})))
		}
	}
	all, taken := 0, map[string]int{}
	for _, w := range configs {
		states, path := w.explore(taken)
		if all += states; path != nil {
			t.Errorf("%+v:\n%s", w, strings.Join(path, "\n"))
		}
		if len(w.numbers) > 1 {
			t.Logf("tokens %v, old %v: %d states", w.numbers, w.old[:len(w.numbers)], states)
		}
	}
	t.Logf("%d worlds, %d states", len(configs), all)
	for _, step := range []string{
		"a release", "a release, slowly", "a claim, slowly", "no answer to the swap", "the store applies the slow swap", "the shared permit is used",
		"no answer, and a retry follows", "the store answers: expired", "the store answers: 412", "the store commits a request",
		"giving way", "giving way, slowly", "the wait is over before the stored quiet", "the answer comes late", "a claim with a permit, slowly",
	} {
		if taken[step] == 0 {
			t.Errorf("never: %s", step)
		}
	}
}

func TestPermitModelFindsPlantedBugs(t *testing.T) {
	for _, tt := range []struct {
		bug    string
		config pmConfig
		want   string
	}{
		{"the margin is too small", pmRetries, pmLate},
		{"the wait ends at quiet, not after it", pmRetries, pmLate},
		{"the store ignores expiry", pmRetries, pmLate},
		{"a release ignores unanswered attempts", pmRetries, pmLate},
		{"a renewal has no condition", pmSlow, pmLate},
		{"a claim forgets quiet", pmThree, pmLate},
		{"signing goes on during a release", pmSlow, pmLate},
		{"two processes have one holder id", pmJoined, pmLate},
		{"a permit shrinks", pmJoined, pmLate},
		{"a claim forgets the shared permit", pmJoined, pmLate},
		{"an expired permit is dropped", pmJoined, pmLate},
		{"a permit is used before it is confirmed", pmSlow, pmLate},
		{"a reading renews a permit", pmSlow, pmLate},
		{"a retry's success answers the first attempt", pmConfig{numbers: []int8{1, 2}, programs: []string{"-", ""}, object: 'A', lost: 1, end: 4}, pmLate},
		{"an owner gives way with an attempt unanswered", pmRetries, pmLate},
		{"signing goes on after giving way", pmRetries, pmLate},
		{"the floor forgets the shared permit", pmJoined, pmLate},
		{"the floor forgets the former floor", pmChain, pmLate},
		{"the floor forgets quiet", pmChain.withOld(2), pmLate},
		{"quiet is lowered without a floor", pmFleet.withOld(2), pmLate},
		{pmNoWait[creates], pmAlone(pmAbsent, "A-"), pmUndone},
		{pmNoWait[removes], pmAlone('A', "-B"), pmUndone},
		{pmNoWait[replaces], pmAlone('A', "BA"), pmUndone},
	} {
		t.Run(tt.bug, func(t *testing.T) {
			tt.config.bug = tt.bug
			_, path := tt.config.explore(map[string]int{})
			if path == nil || !strings.HasPrefix(path[len(path)-1], tt.want) {
				t.Error("it was not found")
			}
			t.Log("\n" + strings.Join(path, "\n"))
		})
	}
}
