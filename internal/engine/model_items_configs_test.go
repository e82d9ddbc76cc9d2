package engine

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

var itemModelTime = flag.Duration("model.items", time.Hour, "with -model.long, how long the model of key items goes on to further configurations")

// explore visits every state of the configuration, breadth first. It returns a shortest path to a broken promise, if
// there is one, and counts the steps of each kind in taken.
func (c imConfig) explore(taken map[string]int) (states int, path []string) {
	type visit struct {
		// state is dropped once its steps have been taken.
		state  *imState
		from   int
		step   string
		writer int
		etag   imETag
		last   imWrite
	}
	search := &imSearch{imConfig: c, verdicts: map[imQuestion]imVerdict{}}
	start := search.start()
	visits := []visit{{state: &start}}
	known := map[imState]struct{}{start: {}}
	at := 0
	broken := 0
	search.yield = func(step string, writer int, s *imState) {
		taken[step]++
		next := *s
		next.canonical()
		if imIsViolation(step) && broken == 0 {
			broken = len(visits)
		} else if _, ok := known[next]; ok {
			return
		}
		known[next] = struct{}{}
		visits = append(visits, visit{new(next), at, step, writer, next.object.etag, next.last})
	}
	for ; at < len(visits) && broken == 0; at++ {
		search.steps(visits[at].state)
		visits[at].state = nil
	}
	for at = broken; at != 0; at = visits[at].from {
		v := visits[at]
		if v.writer >= 0 {
			v.step += fmt.Sprintf(" (writer %d; the object is %v, the last write %v)", v.writer+1, v.etag, v.last)
		}
		path = append(path, v.step)
	}
	slices.Reverse(path)
	return len(known), path
}

// imOn returns the configuration in which writers with the tokens 1, 2 and 3 run these programs on an object, which is 'A'
// or imDelete. With a sweeper, the object is a tombstone.
func imOn(object byte, programs string) imConfig {
	c := imConfig{programs: strings.Fields(programs), tokens: [3]int8{1, 2, 3}}
	if object != imDelete {
		c.object = 1
	}
	return c
}

func (c imConfig) at(positions ...int8) imConfig {
	copy(c.positions[:], positions)
	return c
}

func (c imConfig) with(faults, ticks int8) imConfig {
	c.faults = faults
	c.ticks = ticks
	return c
}

// twice makes the first two writers deliveries of one event.
func (c imConfig) twice() imConfig {
	c.tokens[1] = c.tokens[0]
	return c
}

func (c imConfig) unpredicted() imConfig {
	c.unpredictable = true
	return c
}

func (c imConfig) inBucket() imConfig {
	c.bucket = true
	return c
}

// inEveryOrder returns c without positions, with positions in every order, and with two deliveries of one event.
func (c imConfig) inEveryOrder() []imConfig {
	all := []imConfig{c, c.at(1, 2, 3), c.at(2, 1, 3)}
	if len(c.programs) == 3 {
		all = append(all, c.at(1, 3, 2), c.at(2, 3, 1), c.at(3, 1, 2), c.at(3, 2, 1))
	}
	for i := range len(c.programs) - 1 {
		// The deliveries may put different content, but make the same kinds of write. An update has its own tokens.
		kinds := strings.NewReplacer("B", "A", "C", "A", "L", "A", imSweep, "-")
		if kinds.Replace(c.programs[i]) == kinds.Replace(c.programs[i+1]) && !strings.ContainsAny(c.programs[i], "ab") {
			twice := c
			twice.tokens[i+1] = twice.tokens[i]
			all = append(all, twice, twice.at(4-twice.tokens[0], 4-twice.tokens[1], 4-twice.tokens[2]))
		}
	}
	return all
}

// imEvery returns the configurations in which each of n writers runs one of the programs, without those that only
// rename B and C.
func imEvery(n int, programs string) (all []imConfig) {
	chosen := []string{""}
	for range n {
		var longer []string
		for _, before := range chosen {
			for program := range strings.FieldsSeq(programs) {
				if program != "C" || strings.Contains(before, "B") {
					longer = append(longer, before+" "+program)
				}
			}
		}
		chosen = longer
	}
	for _, programs := range chosen {
		all = slices.Concat(all, imOn('A', programs).inEveryOrder(), imOn(imDelete, programs).inEveryOrder())
	}
	return all
}

// imSweeps returns the configurations in which a sweeper races workers that run each of these lists of programs. The
// tombstone has every place among their tokens and their positions, or no position.
func imSweeps(lists ...string) (all []imConfig) {
	for _, list := range lists {
		workers := strings.Fields(list)
		for i := range len(workers) + 1 {
			c := imOn(imDelete, strings.Join(slices.Insert(slices.Clone(workers), i, imSweep), " "))
			all = append(all, c.inEveryOrder()...)
			for _, c := range []imConfig{c.at(1, 2, 3), c.at(3, 2, 1)}[:len(workers)] { // one worker has only one order
				c.positions[i] = 0
				all = append(all, c)
			}
		}
	}
	return all
}

// imInBucket returns the configurations with their item in a bucket.
func imInBucket(configs []imConfig) (all []imConfig) {
	for _, c := range configs {
		all = append(all, c.inBucket())
	}
	return all
}

// imConfigs returns the configurations of the default size, or of the long one.
func imConfigs() (configs []imConfig) {
	add := func(faults, ticks int8, more ...imConfig) {
		for _, c := range more {
			configs = append(configs, c.with(faults, ticks))
		}
	}
	for _, c := range imEvery(2, "A B - BA") {
		add(0, 0, c.unpredicted())
	}
	if *modelLong {
		add(2, 2, imEvery(2, "A B - L a b")...)
		add(1, 1, imEvery(2, "A B - L b BA A- -A")...)
		// Three writers with several updates would need too much memory.
		three := slices.DeleteFunc(imEvery(3, "A B C - L b"), func(c imConfig) bool { return strings.Count(strings.Join(c.programs, ""), "b") > 1 })
		add(1, 0, three...)
		add(0, 2, three...)
		add(1, 1, imEvery(3, "A B -")...)
		add(2, 2, imSweeps("A", "-", "L", "b")...)
		add(1, 1, imSweeps("A-", "-A", "A B", "A -", "- A", "- -")...)
		add(2, 1, imInBucket(slices.Concat(imEvery(2, "A B -"), imSweeps("A", "-")))...)
		add(1, 0, imInBucket(imEvery(3, "A B -"))...)
		// A run that ends early has a sample of every kind.
		rand.New(rand.NewPCG(1, 1)).Shuffle(len(configs), func(i, j int) { configs[i], configs[j] = configs[j], configs[i] })
		return configs
	}
	add(1, 0, imEvery(2, "A B - L b")...)
	add(0, 2, imEvery(2, "A B -")...)
	add(0, 0, imEvery(2, "B b BA A- -A")...)
	if !testing.Short() {
		add(0, 0, imEvery(3, "A B -")...)
		add(0, 0, imOn('A', "- A b").at(2, 1, 3), imOn('A', "b a -").at(3, 1, 2), imOn('A', "B L A"))
		add(1, 0, imOn('A', "B C A"))
	}
	add(1, 1, imOn('A', "- B").at(2, 1), imOn('A', "B -"), imOn('A', "A B"))

	add(1, 1, imSweeps("A", "-")...)
	add(1, 0, imSweeps("L", "b", "A-", "-A")...)
	add(1, 0, imOn(imDelete, "S -A").twice())
	add(1, 0, imInBucket(slices.Concat(imEvery(2, "A B -"), imSweeps("A", "-")))...)
	if !testing.Short() {
		add(0, 0, imSweeps("A B", "A -", "- A", "- -", "- b")...)
		add(0, 1, imOn(imDelete, "S A -").inEveryOrder()...)
		add(0, 1, imOn(imDelete, "S - A").at(1, 3, 2), imOn(imDelete, "A S -"), imOn(imDelete, "S S A"))
		add(1, 1, imOn(imDelete, "S A -"))
		add(1, 1, imInBucket([]imConfig{imOn('A', "- B").at(2, 1), imOn('A', "B -"), imOn(imDelete, "S A")})...)
		add(1, 0, imOn('A', "B CA").inBucket())
	}
	return configs
}

func TestModelOfItems(t *testing.T) {
	configs := imConfigs()
	begun := time.Now()
	all := 0
	explored := 0
	taken := map[string]int{}
	for _, c := range configs {
		if *modelLong && time.Since(begun) > *itemModelTime {
			break
		}
		states, path := c.explore(taken)
		if path != nil {
			t.Fatalf("%+v:\n%s", c, strings.Join(path, "\n"))
		}
		all += states
		explored++
	}
	t.Logf("%d of %d configurations, %d states", explored, len(configs), all)
	for _, step := range []string{
		"HEAD, and the write waits", "HEAD, and the parts are uploaded", "the item has changed since it was read", "the write is overtaken",
		"the write is superseded, or was already applied", "the update starts again", "the update was already applied",
		"the table refuses the swap", "the table applies the swap, late", "the release is lost", "the attempt stays open", "the item expires",
		"the store responds: expired", "the store responds: 412", "the store applies a request, but nobody waits for that copy",
		"the sweep crashes, and is repeated", "the sweep finds that the tombstone is gone", "the table applies the swap of a sweep that will complete a worker's delete",
		"the bucket rejects a release", "the bucket applies a release, late", "the bucket rejects a release, late",
	} {
		if taken[step] == 0 {
			t.Errorf("never: %s", step)
		}
	}
}

func TestModelOfItemsFindsPlantedBugs(t *testing.T) {
	for _, tt := range []struct {
		bug    string
		config imConfig
	}{
		{"the HEAD precedes the item", imOn('A', "- B")},
		{"the HEAD's own date shows that an attempt is dead", imOn('A', "- A").at(2, 1).with(0, 1)},
		{"the mark does not stand in for the object", imOn('A', "B -")},
		{"the mark also counts beside an object", imOn('A', "B -")},
		{"the mark is not confirmed", imOn('A', "- B -").with(0, 1)},
		{"the absence of a mark is not confirmed", imOn('A', "B A-").at(2, 1)},
		{"the mark forgets the position", imOn('A', "- B").at(2, 1)},
		{"the mark forgets the sequence", imOn('A', "BA- BA-").twice()},
		{"a put erases the mark", imOn('A', "B - C")},
		{"a put does not wait for *", imOn('A', "- B")},
		{"a put does not wait for its own ETag", imOn('A', "B CA")},
		{"a delete waits only for creates and *", imOn('A', "B -").at(2, 1)},
		{"a delete does not wait for creates", imOn(imDelete, "A -")},
		{"a delete names its ETag", imOn('A', "- B")},
		{"an identical put names its ETag", imOn('A', "A B").at(2, 1)},
		{"the swap has no condition", imOn('A', "- B")},
		{"an item with a mark expires", imOn('A', "B -").with(0, 2)},
		{"an item expires before its attempts", imOn('A', "B A")},
		{"puts have no condition", imOn('A', "B C")},
		{"requests have no time limit", imOn('A', "- B").with(0, 1)},
		{"one final response releases an attempt", imOn('A', "- B").with(1, 0)},
		{"an update compares only the ETag", imOn('A', "A b").at(2, 1)},
		{"an update forgets the key's position", imOn('A', "A b").at(2, 1)},
		{"parts have fixed sizes", imOn('A', "LB L")},
		{"an ETag is wrongly taken for the MD5", imOn('A', "B A").unpredicted()},
		{"the sweep has no IfETag", imOn(imDelete, "S A")},
		{"the sweep leaves no mark", imOn(imDelete, "A S")},
		{"the sweep overwrites a later mark", imOn(imDelete, "S -").with(0, 1)},
		{"the sweep marks the key with its own token", imOn(imDelete, "S A")},
		{"the sweep's token is just above the tombstone", imOn(imDelete, "S A")},
		{"the sweep takes every attempt for dead", imOn(imDelete, "S A")},
		{"the sweep forgets the position", imOn(imDelete, "S A").at(2, 1)},
		{"a release has no condition", imOn('A', "B CA").inBucket()},
		{"a swap without a response counts as applied", imOn('A', "- B").with(1, 0).inBucket()},
		// The protocol assumes that these don't happen.
		{"the table is restored", imOn('A', "B -")},
		{"an object is deleted without s3fence", imOn('A', "B C")},
	} {
		t.Run(tt.bug, func(t *testing.T) {
			if _, path := tt.config.explore(map[string]int{}); path != nil {
				t.Fatalf("without the bug:\n%s", strings.Join(path, "\n"))
			}
			tt.config.bug = tt.bug
			_, path := tt.config.explore(map[string]int{})
			if path == nil {
				t.Error("it was not found")
			}
			t.Log("\n" + strings.Join(path, "\n"))
		})
	}
}
