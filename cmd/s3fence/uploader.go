package main

// An uploader has the commands that write or delete objects.
type uploader struct {
	*settings
	*streams
	*oneCall
	*stores
	*scopes
	*reporter

	early earlyCheck
}

// newUploader returns an uploader.
func newUploader(set *settings, out *streams, proc *oneCall, st *stores, sc *scopes, rep *reporter) *uploader {
	return &uploader{settings: set, streams: out, oneCall: proc, stores: st, scopes: sc, reporter: rep}
}
