package main

import (
	"context"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/s3text"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/scopename"
	"github.com/s3fence/s3fence/internal/usage"
)

func commandName(c *cobra.Command) string { return strings.TrimPrefix(c.CommandPath(), "s3fence ") }

// parseRunURL reads run URL [FLAGS] -- CMD as run --scope URL [FLAGS] -- CMD. Parsing has stopped at the URL.
func (a *app) parseRunURL(c *cobra.Command) error {
	flags := c.Flags()
	rest := flags.Args()
	if commandName(c) != "run" || flags.ArgsLenAtDash() == 0 || !scheme.MatchString(flags.Arg(0)) {
		return nil
	}
	url := rest[0]
	at := len(a.args) - len(rest)
	named := flags.Changed("scope")
	a.args = slices.Insert(slices.Clone(a.args), at, "--scope")
	if err := flags.Parse(a.args[at:]); err != nil {
		return err
	}
	if help, _ := flags.GetBool("help"); help {
		return pflag.ErrHelp
	}
	if given, _ := a.setting("scope"); named || given != url {
		return usage.Errorf("the URL %s is the scope: leave out --scope", url)
	}
	if _, _, err := parseURL(url); err != nil {
		return err
	}
	return c.ValidateArgs(flags.Args())
}

// impliedScope returns the argument that stands for --scope, if any.
func (a *app) impliedScope(c *cobra.Command) (url string, err error) {
	args := c.Flags().Args()
	named, scopeFlag := a.setting("scope")
	_, hasToken := a.givenToken()
	switch name := commandName(c); {
	case strings.HasPrefix(name, "lease ") && len(args) == 1:
		if scopeFlag {
			return "", usage.Errorf("the URL %s is the scope: leave out --scope", args[0])
		}
		_, _, err = parseURL(args[0])
		return args[0], err
	case named != "" || hasToken:
	case name == "serve" && len(args) == 1, name == "sync" && a.flags.Changed("number") && s3text.IsURL(args[1]):
		url = args[len(args)-1]
		if name == "sync" { // it is a folder, even if it is named like a file
			url = s3text.Folder(url)
		}
		_, _, err = parseURL(url)
	}
	return url, err
}

// resolveScope gives the command the name of its scope, if that was given as a URL. The commands that
// make, show, repair and end scopes look it up themselves, and the others need none.
func (a *app) resolveScope(c *cobra.Command) error {
	url, err := a.impliedScope(c)
	if url != "" && err == nil {
		err = a.flags.Set("scope", url)
	}
	if url, _ = a.setting("scope"); err != nil || !scope.IsURL(url) {
		return err
	}
	writes := true
	switch commandName(c) {
	case "run", "serve", "put", "rm", "cp", "mv", "publish", "adopt", "claim", "token issue":
	case "sync":
		if !s3text.IsURL(c.Flags().Arg(1)) {
			return nil
		}
	case "publish gc", "lease show", "lease break", "doctor":
		writes = false
	default:
		return nil
	}
	a.scopeName, err = a.resolve(c.Context(), url, writes)
	if err != nil || commandName(c) != "run" {
		return err
	}
	for _, name := range []string{"guard-s3", "fail-on-refused"} {
		if !c.Flags().Changed(name) {
			_ = c.Flags().Set(name, "true") // it is a flag of run
		}
	}
	if on, _ := c.Flags().GetBool("guard-s3"); !on {
		return usage.Errorf("a run of a URL always guards its command: leave out --guard-s3=false")
	}
	return nil
}

// resolve finds the scope of a URL, keeps it for [app.find], and returns its name.
func (a *app) resolve(ctx context.Context, url string, writes bool) (name string, err error) {
	q := owner.Query{Name: url, Writes: writes}
	q.DryRun, _ = a.cmd.Flags().GetBool("dryrun") // false without the flag
	s, err := owner.Find(ctx, a.configured, q)
	if err != nil {
		return "", err
	}
	a.resolved = append(a.resolved, s)
	a.urls = append(a.urls, s.URL)
	return s.Name, nil
}

// showURLs makes messages show a URL instead of the name that is derived from it.
func (a *app) showURLs(c *cobra.Command) {
	named, _ := a.setting("scope")
	a.urls = slices.DeleteFunc(append([]string{named}, c.Flags().Args()...), func(s string) bool { return !s3text.IsURL(s) })
	if a.logFmt != "json" {
		a.stderr = wordWriter{a.stderr, &a.streams}
	}
}

// withURLs is [scopename.Show] with the URLs that the command was given.
func (con *streams) withURLs(text string) string { return scopename.Show(text, con.urls...) }

// contextWords replaces the words of package context for a cause, which say little to a user.
var contextWords = strings.NewReplacer(
	": "+context.DeadlineExceeded.Error(), ": timed out",
	`="`+context.DeadlineExceeded.Error(), `="timed out`,
	": "+context.Canceled.Error(), ": canceled",
	`="`+context.Canceled.Error(), `="canceled`,
)

// forPeople words a text that is not JSON.
func (con *streams) forPeople(text string) string { return contextWords.Replace(con.withURLs(text)) }

// A wordWriter passes each write through [streams.forPeople].
type wordWriter struct {
	io.Writer
	con *streams
}

// Write implements io.Writer.
func (w wordWriter) Write(p []byte) (int, error) {
	_, err := io.WriteString(w.Writer, w.con.forPeople(string(p)))
	return len(p), err
}
