package jobs

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/binding"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/hint"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/scope"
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
	describe := func(err error) (reason, message string) { return h.describeForWorker(err, url) }
	session := binding.New(h.out.Stdout, describe)
	o.Logger = session.Logger()
	greeting := map[string]string{"op": "python-worker", "version": version}
	w, err := h.openWorker(ctx, url, &o)
	if err != nil {
		greeting["reason"], greeting["error"] = describe(err)
	}
	if err := h.out.Answer(greeting, ""); err != nil {
		return err
	}
	if err != nil {
		return cli.Reported(err)
	}
	// A platform may send SIGTERM to every process, and the program must still be able to finish its jobs.
	return session.Serve(context.WithoutCancel(ctx), w, h.out.Stdin)
}

// hasNamedWorker reports whether the Worker was given a scope's name. S3FENCE_SCOPE may be a surrounding run's.
func (h *Host) hasNamedWorker() bool { return h.settings.Given.Scope.FromFlag }

// workerTableTimeout ends a worker's wait for a silent table. A command waits longer, but a worker's job is retried.
const workerTableTimeout = 30 * time.Second

func (h *Host) openWorker(ctx context.Context, url string, o *worker.Options) (*worker.Worker, error) {
	h.stores.Clients.DynamoDBTimeout = workerTableTimeout
	at := h.stores.Site
	at.Options.Logger = o.Logger
	at.Options.Owner = engine.Owner{} // no worker is an owner, so a refusal need not look for one
	at.Options.AwaitKeys = false      // the event is retried instead
	if h.hasNamedWorker() {
		return h.openNamedWorker(ctx, at, url, o)
	}

	workers, err := scope.NewWorkers(ctx, at, url)
	if err != nil {
		return nil, err
	}
	w := worker.New(front.Guard(workers.Guard), nil, workers.URL, o)
	private.Field(w).Scope = workers
	private.Field(w).AroundIssue = h.checksOfTokens(ctx, at, scopename.Of(workers.URL), workers.Guard).take
	return w, nil
}

func (h *Host) openNamedWorker(ctx context.Context, at site.Site, url string, o *worker.Options) (*worker.Worker, error) {
	bucket, prefix, err := cli.ParseURL(url)
	if err != nil {
		return nil, err
	}
	if prefix != "" {
		return nil, usage.Errorf("a named Worker takes the URL of a bucket, not %s: use s3://%s, and give put the whole key", url, bucket)
	}
	name := h.scopes.Choice.Scope
	if err := engine.CheckScope(name); err != nil {
		return nil, err
	}
	g, err := at.ReadingGuard(ctx, bucket) // workers have no permits to release
	if err != nil {
		return nil, err
	}
	w := worker.New(front.Guard(g), nil, name, o)
	private.Field(w).Scope = namedScope{name: name, site: at, guard: g}
	private.Field(w).AroundIssue = h.checksOfTokens(ctx, at, name, g).take
	return w, nil
}

// checksOfTokens returns the checks of a worker that writes through g in the scope with this name.
func (h *Host) checksOfTokens(ctx context.Context, at site.Site, name string, g *engine.Guard) tokenChecks {
	own := owner.Scope{Name: name, Site: at, Outer: h.scopes.OuterRuns(ctx, name)}
	checkOuter := func(ctx context.Context) error {
		err := own.CheckOuter(ctx)
		if err != nil {
			h.reporter.NoteError(err)
		}
		return err
	}
	followKeys := func(tok engine.Token) { // a token identifies the scope's counter
		s := owner.Scope{Name: cmp.Or(tok.Scope(), name)} // a URL's scope gets another name after it was left
		s.Site = at.For(s.Name)
		h.stores.FollowKeys(ctx, s.Landmark(g, tok))
	}
	followKeys(engine.Token{})
	return tokenChecks{checkOuter: checkOuter, issued: followKeys}
}

// describeForWorker returns the reason and the message of the Python exception for err. url is the Worker's.
func (h *Host) describeForWorker(err error, url string) (reason, message string) {
	reason, _, _ = cli.OutcomeOf(err)
	hints := binding.InPython(err)
	if hints == nil {
		hints = h.hintsForWorker(err, url)
	}
	message = strings.Join(append([]string{sdkerr.Brief(err).Error()}, hints...), "\n"+hint.Prefix)
	return reason, scopename.Show(message, s3text.Folder(url))
}

func (h *Host) hintsForWorker(err error, url string) []string {
	line := h.reporter.Invocation("")
	if !h.hasNamedWorker() {
		line.URLs = []string{s3text.Folder(url)}
		line.ScopeName = scopename.Of(line.URLs[0])
	}
	// Whoever pastes a hint's command does not have the function's environment.
	line.Args = []string{h.proc.Cmd.Name()}
	for _, s := range []cli.Setting{h.settings.Given.Issuer, h.settings.Given.Root, {Flag: "region", Value: h.settings.Env.Region}} {
		if s.Value != "" && !h.stores.Site.Embedded {
			line.Args = append(line.Args, "--"+s.Flag, s.Value)
		}
	}
	return line.ForWorker(err)
}
