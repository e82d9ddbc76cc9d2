package owner

import (
	"maps"
	"net/url"
	"slices"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/owned"
)

// A Run is one of the runs that surround a program, which may be nested.
type Run struct {
	Token engine.Token
	// Sequence is the file that counts the writes under the token.
	Sequence string
	// Place is nil if the program was given only the run's token and sequence file, as a container may be.
	Place *RunPlace
}

// A RunPlace says where the fence of a run is. The commands inside the run read it there, whatever
// store and root they use themselves.
type RunPlace struct {
	Store StoreAddress
	Root  string   // "" if the run has not claimed its scope
	URL   string   // of the scope, for messages
	Owns  []string // the scope's prefixes
}

// A StoreAddress is the directory of an embedded store, or the endpoint and the region of any other store.
type StoreAddress struct{ Local, Endpoint, Region string }

// Runs are the contents of [RunsVariable]: for each run's token, its sequence file and its place.
// Entries that this release can't read are passed on unchanged.
type Runs url.Values

// ParseRuns keeps what it can parse of text.
func ParseRuns(text string) Runs {
	values, _ := url.ParseQuery(text)
	return Runs(values)
}

// String returns the variable's value.
func (runs Runs) String() string { return url.Values(runs).Encode() }

// All returns the runs, in the order of their tokens' texts.
func (runs Runs) All() (all []Run) {
	for _, text := range slices.Sorted(maps.Keys(runs)) {
		tok, err := engine.ParseToken(text)
		if err != nil {
			continue
		}
		run := Run{Token: tok, Sequence: runs[text][0]}
		if len(runs[text]) > 1 {
			v, _ := url.ParseQuery(runs[text][1]) // it keeps what it can parse
			run.Place = &RunPlace{StoreAddress{v.Get("local"), v.Get("endpoint"), v.Get("region")}, v.Get("root"), v.Get("url"), v["owns"]}
		}
		all = append(all, run)
	}
	return all
}

// Of returns the run of a scope that has the highest token. It is zero if the scope has none.
func (runs Runs) Of(scope string) (newest Run) {
	for _, run := range runs.All() {
		if run.Token.Scope() == scope && run.Token.Number() > newest.Token.Number() {
			newest = run
		}
	}
	return newest
}

// Sequence returns the sequence file of the run with this token, or "".
func (runs Runs) Sequence(tok engine.Token) string { return url.Values(runs).Get(tok.String()) }

// With returns a copy of runs with run added. If run joins a surrounding run, the existing place is kept.
func (runs Runs) With(run Run) Runs {
	all := Runs{}
	maps.Copy(all, runs)
	text := run.Token.String()
	if len(all[text]) > 1 {
		return all
	}
	all[text] = []string{run.Sequence}
	if p := run.Place; p != nil {
		v := url.Values{"local": {p.Store.Local}, "endpoint": {p.Store.Endpoint}, "region": {p.Store.Region}, "root": {p.Root}, "url": {p.URL}}
		maps.DeleteFunc(v, func(_ string, values []string) bool { return values[0] == "" })
		v["owns"] = p.Owns
		all[text] = append(all[text], v.Encode())
	}
	return all
}

// URLs returns the URLs of the runs' scopes, as far as they are known.
func (runs Runs) URLs() (urls []string) {
	for _, run := range runs.All() {
		if run.Place != nil && run.Place.URL != "" {
			urls = append(urls, run.Place.URL)
		}
	}
	return urls
}

// Owning returns the token with which a program writes to the object or the prefix at url, if its innermost run has the token
// inner. It is that of another run in the same store if only that run's scope owns url.
func (runs Runs) Owning(inner engine.Token, url string) engine.Token {
	all := runs.All()
	i := slices.IndexFunc(all, func(run Run) bool { return run.Token == inner })
	if i < 0 || all[i].Place == nil || owned.Covers(all[i].Place.Owns, url) {
		return inner
	}
	for _, run := range all {
		if p := run.Place; p != nil && p.Store == all[i].Place.Store && owned.Covers(p.Owns, url) {
			return run.Token
		}
	}
	return inner
}
