package mems3

import "github.com/s3fence/s3fence/internal/engine"

// A Stub is embedded by a fake store that implements only the requests that its test expects. Any other one panics.
type Stub struct {
	engine.InProcess
	unimplemented
}

// unimplemented puts the methods of a nil Store one level below those of InProcess.
type unimplemented struct{ engine.Store }
