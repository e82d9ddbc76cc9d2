package jobs

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/binding"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/hint"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/store/s3text"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
	"github.com/s3fence/s3fence/worker"
)

// PythonWorkerCommand returns the python-worker command.
func (h *Host) PythonWorkerCommand(version string) *cli.Command {
	var o worker.Options
	c := cli.Declare(traits.Command{}, &cobra.Command{
		Use:    "python-worker URL",
		Short:  "Handle events for the Python package's Worker; private to that package",
		Hidden: true,
		Args:   cli.NamedArgs("URL"),
		RunE: func(c *cobra.Command, args []string) error {
			return runPythonWorker(c.Context(), h, args[0], version, o)
		},
	})
	c.Flags().BoolVar(&o.ReportBatchItemFailures, "report-batch-item-failures", false, "the trigger reads a list of failed messages")
	return c
}

// runPythonWorker prints a greeting, by which the package recognises its own version, and then serves it.
func runPythonWorker(ctx context.Context, h *Host, url, version string, o worker.Options) error {
	session := binding.New(h.out.Stdout, h.describeForWorker)
	o.Logger = session.Logger()
	greeting := map[string]string{"op": "python-worker", "version": version}
	w, err := h.openWorker(ctx, url, &o)
	if err != nil {
		greeting["reason"], greeting["error"] = h.describeForWorker(err)
	}
	if err := h.out.Answer(greeting, ""); err != nil {
		return err
	}
	if err != nil {
		return cli.Reported(err)
	}
	return session.Serve(ctx, w, h.out.Stdin)
}

func (h *Host) openWorker(ctx context.Context, url string, o *worker.Options) (*worker.Worker, error) {
	bucket, prefix, err := cli.ParseURL(url)
	scope := h.scopes.Choice.Scope
	switch {
	case err != nil:
		return nil, err
	case prefix != "":
		return nil, usage.Errorf("a Worker takes the URL of a bucket, not %s: use s3://%s, and give put the whole key", url, bucket)
	case s3text.IsURL(scope):
		return nil, usage.Errorf(`a Worker's scope is the name of a shared scope, such as "convert", not %q`, scope)
	}
	if err := engine.CheckScope(scope); err != nil {
		return nil, err
	}
	at := h.stores.Site
	at.Options.Logger = o.Logger
	g, err := at.Guard(ctx, bucket)
	if err != nil {
		return nil, err
	}
	shared := owner.Scope{Name: scope, Site: at, Outer: h.scopes.OuterRuns(ctx, scope)}
	checkOuter := func(ctx context.Context) error {
		err := shared.CheckOuter(ctx)
		if err != nil {
			h.reporter.NoteError(err)
		}
		return err
	}
	followKeys := func(tok engine.Token) { h.stores.FollowKeys(ctx, shared.Landmark(g, tok)) } // a token identifies the scope's counter
	followKeys(engine.Token{})
	iss := &lazyIssuer{site: at, checkOuter: checkOuter, issued: followKeys}
	return worker.New((*guard.Guard)(g), iss, scope, o), nil
}

// describeForWorker returns the reason and the message of the Python exception for err.
func (h *Host) describeForWorker(err error) (reason, message string) {
	reason, _, _ = cli.OutcomeOf(err)
	cause := sdkerr.Brief(err).Error()
	if hints := binding.InPython(err); hints != nil {
		return reason, strings.Join(append([]string{cause}, hints...), "\n"+hint.Prefix)
	}
	line := h.reporter.Invocation("")
	// Whoever pastes a hint's command does not have the function's environment.
	line.Args = []string{h.proc.Cmd.Name()}
	for _, s := range []cli.Setting{h.settings.Given.Issuer, h.settings.Given.Root, {Flag: "region", Value: h.settings.Env.Region}} {
		if s.Value != "" && !h.stores.Site.Embedded {
			line.Args = append(line.Args, "--"+s.Flag, s.Value)
		}
	}
	return reason, strings.Join(append([]string{cause}, line.ForWorker(err)...), "\n"+hint.Prefix)
}

// A lazyIssuer opens the site's issuer at its first use, and so within an invocation's deadline.
type lazyIssuer struct {
	front.Private[engine.WorkerTable] // that of the issuer, once it is open

	site site.Site
	// checkOuter refuses if a surrounding run or block has been replaced. [owner.Outer] says when to call it.
	checkOuter func(context.Context) error
	issued     func(engine.Token) // is called with each token
}

func (l *lazyIssuer) open(ctx context.Context) (engine.EventIssuer, error) {
	iss, err := l.site.Issuer(ctx)
	if err != nil {
		return nil, err
	}
	if iss, ok := iss.(engine.EventIssuer); ok {
		*front.Field(l) = front.Lookup[engine.WorkerTable](iss) // a session runs one invocation at a time
		return iss, nil
	}
	return nil, usage.Errorf("a Worker needs a counter in DynamoDB, but S3FENCE_ISSUER is %s: set it to dynamodb://TABLE", l.site.Counters)
}

// Issue implements [engine.Issuer].
func (l *lazyIssuer) Issue(ctx context.Context, scope string) (engine.Token, error) {
	return l.take(ctx, func(iss engine.EventIssuer) (engine.Token, error) { return iss.Issue(ctx, scope) })
}

// IssueAfter implements [engine.Issuer].
func (l *lazyIssuer) IssueAfter(ctx context.Context, claim engine.Record) (engine.Token, error) {
	return l.take(ctx, func(iss engine.EventIssuer) (engine.Token, error) { return iss.IssueAfter(ctx, claim) })
}

// IssueFor implements [engine.EventIssuer].
func (l *lazyIssuer) IssueFor(ctx context.Context, scope, event string) (engine.Token, error) {
	return l.take(ctx, func(iss engine.EventIssuer) (engine.Token, error) { return iss.IssueFor(ctx, scope, event) })
}

func (l *lazyIssuer) take(ctx context.Context, issue func(engine.EventIssuer) (engine.Token, error)) (engine.Token, error) {
	if err := l.checkOuter(ctx); err != nil {
		return engine.Token{}, err
	}
	iss, err := l.open(ctx)
	if err != nil {
		return engine.Token{}, err
	}
	tok, err := issue(iss)
	if err != nil {
		return engine.Token{}, err
	}
	l.issued(tok)
	if err := l.checkOuter(ctx); err != nil {
		return engine.Token{}, err
	}
	return tok, nil
}
