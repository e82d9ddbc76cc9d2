package binding

import (
	"strings"
	"testing"
	"time"
)

func TestManyOutputsAfterSlowWork(t *testing.T) {
	testDrain(t, []drainCase{
		{"four outputs", 30 * time.Second, strings.Repeat("27s,put,put,put,put ", 3), "123"},
		{"a status, and ten outputs", 15 * time.Minute, strings.Repeat("put,14m"+strings.Repeat(",put", 10)+" ", 2), "12"},
	})
}

// The first delivery cannot tell such a handler from one that never ends.
func TestSteadyOutputsUntilTheLastTenth(t *testing.T) {
	steady := strings.Repeat("2.75s,put,", 9) + "2.75s,put "
	testDrain(t, []drainCase{{"two messages", 30 * time.Second, steady + steady, "23"}})
}
