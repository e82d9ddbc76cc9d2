package engine_test

import (
	"io"
	"log"
	"testing"
)

// Hundreds of these tests wait for a crashed owner. Their warnings would bury the report of a failure.
func TestMain(m *testing.M) {
	log.SetOutput(io.Discard)
	m.Run()
}
