package dirsync_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/s3fence/s3fence/internal/dirsync"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/state"
)

// Which runs can be continued.
func ExampleEnd() {
	dir, _ := os.MkdirTemp("", "s3fence-example-*")
	defer os.RemoveAll(dir)
	file, err := state.Open(filepath.Join(dir, "state"))
	if err != nil {
		panic(err)
	}
	defer file.Close()
	run := state.Run{Op: "put", Source: "public", Target: "s3://www/"}
	tok, _ := engine.NewToken(engine.IssuerID{1}, "site", 7)

	for _, e := range []dirsync.EndOptions{
		{},
		{Err: context.Canceled},
		{Err: engine.ErrStale},
		{Err: engine.ErrReplayed},
		{Err: engine.ErrStale, TokenGiven: true},
		{Err: engine.ErrStale, DryRun: true},
	} {
		journal, _ := file.Begin(run, tok)
		abandoned, _ := dirsync.End(journal, e)
		journal, err = file.Resume(run)
		fmt.Printf("%+v: abandoned %t, continues %t\n", e, abandoned, !errors.Is(err, state.ErrNoRun))
		if err == nil {
			journal.Close()
		}
	}
	// Output:
	// {Err:<nil> TokenGiven:false DryRun:false}: abandoned false, continues false
	// {Err:context canceled TokenGiven:false DryRun:false}: abandoned false, continues true
	// {Err:stale token TokenGiven:false DryRun:false}: abandoned true, continues false
	// {Err:replayed token TokenGiven:false DryRun:false}: abandoned true, continues false
	// {Err:stale token TokenGiven:true DryRun:false}: abandoned false, continues true
	// {Err:stale token TokenGiven:false DryRun:true}: abandoned false, continues true
}
