package front

import "github.com/s3fence/s3fence/internal/engine"

// putOptions has the fields of guard.PutOptions.
type putOptions = struct {
	engine.Headers
	Tags                 map[string]string
	SSE, SSEKMSKeyID     string
	Sequence             int64
	WriteID              engine.WriteID
	CreateOnly           bool
	IfETag               string
	Adopt                bool
	PartSize             int64
	Concurrency          int
	Stage                bool
	AcceptRepeatableETag bool
	StrictETag           bool
	Wait                 func(engine.Waiting)
	Stamp                *engine.Stamp
	DryRun               bool
}

// PutOptions converts a *guard.PutOptions, which may be nil.
func PutOptions[O ~putOptions](opts *O) engine.PutOptions {
	if opts == nil {
		return engine.PutOptions{}
	}
	o := putOptions(*opts)
	return engine.PutOptions{
		Headers: o.Headers, Tags: o.Tags, SSE: o.SSE, SSEKMSKeyID: o.SSEKMSKeyID,
		Sequence: o.Sequence, WriteID: o.WriteID, CreateOnly: o.CreateOnly, IfETag: o.IfETag, Adopt: o.Adopt,
		PartSize: o.PartSize, Concurrency: o.Concurrency, Stage: o.Stage,
		AcceptRepeatableETag: o.AcceptRepeatableETag, StrictETag: o.StrictETag, Wait: o.Wait, Stamp: o.Stamp, DryRun: o.DryRun,
	}
}

// deleteOptions has the fields of guard.DeleteOptions.
type deleteOptions = struct {
	SSE, SSEKMSKeyID string
	Sequence         int64
	WriteID          engine.WriteID
	Absent           bool
	IfETag           string
	Adopt            bool
	DryRun           bool
}

// DeleteOptions converts a *guard.DeleteOptions, which may be nil.
func DeleteOptions[O ~deleteOptions](opts *O) engine.DeleteOptions {
	if opts == nil {
		return engine.DeleteOptions{}
	}
	o := deleteOptions(*opts)
	return engine.DeleteOptions{
		SSE: o.SSE, SSEKMSKeyID: o.SSEKMSKeyID, Sequence: o.Sequence, WriteID: o.WriteID,
		Absent: o.Absent, IfETag: o.IfETag, Adopt: o.Adopt, DryRun: o.DryRun,
	}
}
