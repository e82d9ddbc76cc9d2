package main

import (
	"cmp"
	"context"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/s3text"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/scopename"
	"github.com/s3fence/s3fence/internal/sdkerr"
)

// offerPolicy prints the command for the role's policy, if err is a denial by DynamoDB, or a writer's denial by
// the store.
func (a *app) offerPolicy(err error) {
	ofWriters := a.cmd.traits.Scope == traits.TakesToken || a.cmd.traits.Scope == traits.UsesLease
	byStore := sdkerr.IsDenial(err) && ofWriters && !a.env.onlyS3
	if !byStore && !sdkerr.IsTableDenial(err) {
		return
	}
	role := "admin"
	if ofWriters {
		role = "writer"
	}
	h := a.invocation("")
	name, at, folder := a.namedScope()
	switch {
	case name != "":
		for _, step := range scope.PolicySteps(context.Background(), a.configured, at, name, folder, role) { // the command may be interrupted
			a.printHint(h.Step(step))
		}
		return
	case !byStore:
		a.printHint(h.Offer(sdkerr.DenialWords, "policy", cmp.Or(folder, "s3://BUCKET"), "--role", role))
		return
	}
	url := a.scopeURL()
	if url == h.WrittenFile()+"/" || a.cmd.host.file {
		url = sdkerr.PolicyPrefix(url)
	}
	if url != "" {
		a.printHint(h.Offer(sdkerr.DenialWords, "policy", "--scope", url, "--role", "writer"))
	}
}

// scopeURL returns the URL that stands for the command's scope, or "".
func (a *app) scopeURL() string {
	if len(a.resolved) > 0 {
		return a.resolved[0].URL
	}
	name := a.ownScope().value
	if s3text.IsURL(name) {
		return name
	}
	if text, given := a.givenToken(); given {
		if tok, err := guard.ParseToken(text); err == nil {
			name = tok.Scope()
		}
	}
	for _, inside := range a.urls {
		if url, ok := scopename.URL(name, inside); ok {
			return url
		}
	}
	return ""
}
