package handlers

import (
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/lambdaapi"
)

// startBackfill runs the guide's script next to this function.
func (a *account) startBackfill(function string) *process {
	a.t.Helper()
	return a.startPython(installed.Client(a.t, "awslambdaric"), map[string]string{"function.py": function, "main.py": example(a.t, guidePage, "get_paginator")})
}

// outOfStep gives the converter a missing output, an outdated one, and one without an input. It returns the right outputs.
func (a *account) outOfStep() map[string]string {
	for key, body := range map[string]string{
		"in/": "", "in/c++.png": "missing", "in/dir/ü %41": "current", "out/dir/ü %41": "OUTDATED", "out/a+b": "NO INPUT",
	} {
		a.put(key, body)
	}
	return map[string]string{"out/c++.png": "MISSING", "out/dir/ü %41": "CURRENT"}
}

func TestBackfill(t *testing.T) {
	t.Parallel()
	a := guideAccount(t)
	converter := example(t, guidePage, "s3fence.Worker(")
	want := a.outOfStep()
	a.put("in/0", "\xff")
	a.startBackfill(converter).wantExit(1)
	a.wantOutput("a backfill whose first input fails", want)

	a.put("in/0", "older")
	held := holdAnswer(a.s3, readOf("in/0"))
	stalled := a.startBackfill(converter)
	<-held.Reached()
	a.put("in/0", "newer")
	a.remove("in/c++.png")
	a.startBackfill(converter).wantExit(0)
	held.Remove()
	stalled.wantExit(0)
	a.wantOutput("two concurrent backfills", map[string]string{"out/0": "NEWER", "out/dir/ü %41": "CURRENT"})
	a.wantAllowedByGuide()
}

// The script's events also work as messages for the Go function.
func TestBackfillThroughAQueue(t *testing.T) {
	t.Parallel()
	a := guideAccount(t)
	want := a.outOfStep()
	script := a.startBackfill("import boto3, json\ns3 = boto3.client('s3')\ndef handler(event, _): print(json.dumps(event))")
	f := a.instance("guide converter")
	for script.stdout.Scan() {
		f.succeeds(lambdaapi.Message("backfill", script.stdout.Text()))
	}
	script.wantExit(0)
	a.wantOutput("the backfill", want)
}
