package main

import (
	"errors"
	"strings"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/awsenv"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/nested"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/gateway"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// destination returns the URL that the command writes to, as it was given. It is "" for a dry run,
// and for a command that writes no object.
func (a *app) destination() string {
	if a.cmd.traits.Destination == nil || *a.cmd.dryRun {
		return ""
	}
	if url := a.cmd.traits.Destination(a.cmd.Flags().Args()); s3text.IsURL(url) {
		return url
	}
	return ""
}

// notedStore identifies the command's store in the notes of a run. It is empty if the settings select none.
func (a *app) notedStore() nested.Store {
	if a.clients == nil {
		return ""
	}
	at, _ := a.storeAddress(a.cmd.Context()) // whatever opens the store reports the error
	return nested.Store(at.Local + strings.TrimRight(at.Endpoint, "/"))
}

// noteError tells the surrounding runs of an error that the command reports, if their gateways would
// have counted it as a refusal. The failure of the command's own precondition does not count.
func (a *app) noteError(err error) {
	run := a.env.run
	if replaced, ok := errors.AsType[owner.ReplacedError](err); ok {
		run.NoteLate(replaced.Token)
	}
	url := a.destination()
	counts := refused(err) || errors.As(err, new(awsenv.OtherStoreError))
	if run == "" || url == "" || !counts || errors.Is(err, engine.ErrExists) {
		return
	}
	f := newFailure(err)
	note := nested.Refusal{URL: url, Operation: commandName(a.cmd.Command), Code: f.Reason, Error: a.withURLs(f.Error)}
	// An error about a prefix or a fence applies to the whole command. So does every error of a publish,
	// since a retry writes different keys.
	r, ok := errors.AsType[*engine.Refusal](err)
	if ok && a.cmd.traits.Shape != traits.Dataset && s3text.IsURL(r.URL) && !strings.HasSuffix(r.URL, "/") && !engine.IsOwn(r.URL) {
		note.URL = r.URL
	}
	run.NoteRefusal(a.notedStore(), note)
}

// noteEnd tells the surrounding runs how the command has ended.
func (a *app) noteEnd(err error) {
	url := a.destination()
	if url != "" {
		a.env.run.NoteAttempt()
	}
	switch {
	case a.env.run == "":
	case err == nil && url != "":
		a.env.run.NoteSuccess(a.notedStore(), commandName(a.cmd.Command), url)
	case err != nil && !errors.As(err, new(reportedError)): // that was noted when it was reported
		a.noteError(err)
	}
}

// passOnRefusals tells the surrounding runs of the writes that the command's gateway has refused.
func (a *app) passOnRefusals(writes []gateway.RefusedWrite) {
	for _, w := range writes {
		a.env.run.NoteRefusal(a.notedStore(), refusalOf(w))
	}
}

func refusalOf(w gateway.RefusedWrite) nested.Refusal {
	return nested.Refusal{URL: "s3://" + w.Bucket + "/" + w.Key, Operation: w.Operation, Code: w.Code, Error: w.Message}
}
