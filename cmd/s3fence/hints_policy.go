package main

import (
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/s3text"
	"github.com/s3fence/s3fence/internal/scopename"
	"github.com/s3fence/s3fence/internal/sdkerr"
)

// offerPolicy prints the command for the role's policy, if err is a denial in a URL scope.
func (a *app) offerPolicy(err error) {
	ofWriters := a.cmd.traits.Scope == traits.TakesToken || a.cmd.traits.Scope == traits.UsesLease
	if !sdkerr.IsDenial(err) || a.env.onlyS3 || !ofWriters {
		return
	}
	if len(a.resolved) > 0 {
		s := a.resolved[0]
		if _, ofURL := scopename.Bucket(s.Name); !ofURL && s.Exclusive() {
			a.printHint(s.URL + " belongs to scope " + s.Name + ", so the role needs that scope's policy: run s3fence policy --role writer with the flags of its init")
			return
		}
	}
	h := a.invocation("")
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
