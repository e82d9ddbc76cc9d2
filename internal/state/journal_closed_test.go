package state

import (
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

// A goroutine of the first run outlives its journal. The next run is in the same process or in another.
func TestClosedJournalLeavesTheNextRunAlone(t *testing.T) {
	ends := map[string]func(*Journal) error{"Close": (*Journal).Close, "Finish": (*Journal).Finish}
	for name, end := range ends {
		for _, process := range []string{"same", "other"} {
			t.Run(name+"/"+process, func(t *testing.T) {
				path := path(t)
				first := open(t, path)
				old := begin(t, first, put)
				late := plan(t, old, "done late", 7, mtime)
				if err := end(old); err != nil {
					t.Fatal(err)
				}
				second := first
				if process == "other" {
					second = open(t, path)
				}
				next := begin(t, second, put)

				if err := late.Done(engine.Created); err != nil {
					t.Error(err)
				}
				if _, err := old.Plan("planned late", 7, mtime); err == nil {
					t.Error("a closed journal has planned a file")
				}
				for range 2 { // before and after the entries would have reached the file
					for _, key := range []string{"done late", "planned late"} {
						if s, err := next.Peek(key, 7, mtime); err != nil || s.Outcome != "" {
							t.Errorf("%s: %+v, %v", key, s, err)
						}
					}
					if err := first.Flush(); err != nil {
						t.Fatal(err)
					}
				}

				if err := plan(t, next, "of the next run", 7, mtime).Done(engine.Created); err != nil {
					t.Fatal(err)
				}
				if s, err := old.Peek("of the next run", 7, mtime); err == nil && s.Outcome != "" {
					t.Errorf("the closed journal has the next run's entry: %+v", s)
				}
				if err := old.Finish(); err != nil {
					t.Error(err)
				}
				closeAll(t, next)
				closeAll(t, resume(t, second, put))
			})
		}
	}
}
