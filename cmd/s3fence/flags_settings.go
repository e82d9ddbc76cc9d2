package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/hint"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/nested"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/resolve"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/s3store"
)

// settings are what the global flags and the environment say.
type settings struct {
	getenv func(string) string // nil for an empty environment
	flags  *pflag.FlagSet      // the global ones
	given  globalFlags
	env    environment

	headers s3store.Options // of --write-headers and --sse
}

// globalFlags are the flags of all commands, except those of [streams].
type globalFlags struct {
	endpoint, tableEndpoint, region, profile, caBundle, addressing setting
	issuer, local, root, payer, bucketOwner, writeHeaders          setting
	token, scope, number, owner                                    setting
	texts                                                          []*setting // all of the above

	noProof, noVerify toggle
	noSign            bool
	fenceMaxAge       time.Duration
}

// environment has the variables that are not the default of a global flag.
type environment struct {
	run              nested.Run // the innermost run, which forwards each note to the runs around it
	runs, blocks     owner.Runs
	sequence         string
	bucketOwners     string
	storeEndpoint    string // run sets it, because s3Endpoint points to its gateway
	s3Endpoint       string
	region, caBundle string
	awsFiles         map[string]string // by the variable's name
	logFormat        string

	onlyS3                 bool // the process has only the credentials of a run's gateway
	noVerify, dumbTerminal bool
}

// A setting is a global flag that takes text, and its variable.
type setting struct {
	flag     string // its name
	value    string // the flag's, or else the variable's
	fromFlag bool
	variable string // the variable's value, even if the flag overrides it
	typed    string // value, before it was trimmed
	replaced bool   // the flag was given with different values
}

// Set implements pflag.Value.
func (s *setting) Set(text string) error {
	s.replaced = s.replaced || (s.fromFlag && s.value != usage.Trim(text))
	s.typed = text
	s.value = usage.Trim(text)
	s.fromFlag = true
	return nil
}

// String implements pflag.Value.
func (s *setting) String() string { return s.value }

// Type implements pflag.Value.
func (s *setting) Type() string { return "string" }

func (s setting) forResolve() resolve.Setting {
	return resolve.Setting{Value: s.value, FromFlag: s.fromFlag, Variable: s.variable, Typed: s.typed}
}

func forHint(s resolve.Setting) hint.Setting {
	return hint.Setting{Given: s.Value != "", Flag: s.FromFlag, Variable: s.Variable != ""}
}

// A toggle is a global flag that takes no value, and its variable.
type toggle struct {
	on, fromFlag bool
	invalid      error // the error in the variable's value, unless the flag overrides it
}

func (t *toggle) add(f *pflag.FlagSet, name, help string) {
	f.VarPF(&parsed[toggle]{value: t, kind: "bool", text: "false", parse: func(text string) (toggle, error) {
		on, err := strconv.ParseBool(text)
		return toggle{on: on, fromFlag: true}, err
	}}, name, "", help).NoOptDefVal = "true"
}

// bind reads the environment, and adds the flags that override it to f. The variables that the SDK
// reads itself, such as AWS_PROFILE, are left to the SDK.
func (set *settings) bind(f *pflag.FlagSet) {
	raw := func(name string) string {
		if set.getenv == nil || name == "" {
			return ""
		}
		return set.getenv(name)
	}
	get := func(name string) string { return usage.Trim(raw(name)) }
	key := get("S3FENCE_ACCESS_KEY_ID")
	set.env = environment{
		run: nested.Run(get(runVariable)), sequence: get("S3FENCE_SEQUENCE"), bucketOwners: get(bucketOwnersVariable),
		runs: owner.ParseRuns(get(owner.RunsVariable)), blocks: owner.ParseRuns(get(blocksVariable)),
		storeEndpoint: get("S3FENCE_STORE_ENDPOINT"), s3Endpoint: get("AWS_ENDPOINT_URL_S3"), caBundle: get("AWS_CA_BUNDLE"),
		region: cmp.Or(get("AWS_REGION"), get("AWS_DEFAULT_REGION")), awsFiles: make(map[string]string), logFormat: get("S3FENCE_LOG"),
		onlyS3: key != "" && key == get("AWS_ACCESS_KEY_ID"), noVerify: get("S3FENCE_NO_VERIFY_SSL") == "1", dumbTerminal: get("TERM") == "dumb",
	}
	for _, name := range []string{"AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"} {
		set.env.awsFiles[name] = get(name)
	}
	set.flags = f
	set.given = globalFlags{noProof: readNoProof(get), noVerify: toggle{on: set.env.noVerify}}
	g := &set.given
	text := func(s *setting, flag, variable, help string) {
		f.Var(s, flag, help) // first, or the help would show the variable's value as the default
		*s = setting{flag: flag, value: get(variable), variable: get(variable), typed: raw(variable)}
		g.texts = append(g.texts, s)
	}
	text(&g.endpoint, "endpoint-url", "", "S3 endpoint `URL` (MinIO, Ceph, ...) [AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL]")
	text(&g.tableEndpoint, "dynamodb-endpoint-url", "", "DynamoDB endpoint `URL` [AWS_ENDPOINT_URL_DYNAMODB, AWS_ENDPOINT_URL]")
	text(&g.region, "region", "", "AWS region [AWS_REGION]")
	text(&g.profile, "profile", "", "profile in the AWS configuration files [AWS_PROFILE]")
	text(&g.caBundle, "ca-bundle", "S3FENCE_CA_BUNDLE", "`FILE` with the certificates to trust, instead of the system's [S3FENCE_CA_BUNDLE, AWS_CA_BUNDLE]")
	text(&g.addressing, "addressing", "S3FENCE_ADDRESSING",
		"S3 addressing style: auto, path or virtual; auto uses path style if an endpoint is set [S3FENCE_ADDRESSING]")
	text(&g.issuer, "issuer", "S3FENCE_ISSUER",
		"where a new scope gets its token counter: dynamodb://TABLE, with a name or an ARN, or for a named scope also s3://BUCKET/PREFIX "+
			"(default: a URL scope's bucket, and dynamodb://s3fence for a named scope); a URL's first use ignores the variable [S3FENCE_ISSUER]")
	text(&g.local, "local", "S3FENCE_LOCAL", "use an embedded store and token issuer in the directory `DIR`; needs no account or server [S3FENCE_LOCAL]")
	text(&g.root, "root", "S3FENCE_ROOT",
		"location of .s3fence/, which holds scope fences and the store test's result, as s3://`BUCKET/PREFIX` (default: the top level of the bucket) [S3FENCE_ROOT]")
	text(&g.payer, "request-payer", "S3FENCE_REQUEST_PAYER", "set to requester to accept the charges for a Requester Pays bucket [S3FENCE_REQUEST_PAYER]")
	text(&g.bucketOwner, "expected-bucket-owner", "",
		"12-digit ID of the `ACCOUNT` that must own every bucket used; AWS rejects requests to other accounts' buckets, and stores without accounts ignore it")
	text(&g.writeHeaders, "write-headers", "S3FENCE_WRITE_HEADERS",
		"headers that a policy requires on every write, "+
			"as a `LIST` of sse=VALUE, sse-kms-key-id=KEY and acl=bucket-owner-full-control (default: follows --sse) [S3FENCE_WRITE_HEADERS]")
	text(&g.token, "token", "S3FENCE_TOKEN", "fencing token, or @FILE to read it from a file [S3FENCE_TOKEN]")
	text(&g.scope, "scope", "S3FENCE_SCOPE",
		"scope to get a new token for, unless S3FENCE_TOKEN or an enclosing run has one: the `URL` of a prefix or a file, or a name [S3FENCE_SCOPE]")
	text(&g.number, "number", "", "claim a numbered --scope with `N[.A]`, such as a build number and attempt; it must be higher than the last number claimed")
	text(&g.owner, "owner", "S3FENCE_OWNER",
		"`LABEL` to record when this command claims a scope, such as a CI job's URL; stat and refusals show it [S3FENCE_OWNER]")
	g.noProof.add(f, "no-proof",
		"write to a store other than AWS without first running the store test [S3FENCE_NO_PROOF]")
	g.noVerify.add(f, "no-verify-ssl", "do not verify TLS certificates, which lets anyone on the network path read and change all traffic [S3FENCE_NO_VERIFY_SSL]")
	f.BoolVar(&g.noSign, "no-sign-request", false, "send unsigned requests, to read public objects without credentials")
	f.DurationVar(&g.fenceMaxAge, "fence-max-age", engine.DefaultFenceMaxAge, "how long a writer may cache the scope fence; 0 reads it for every write")
}

// readNoProof reads the variable of --no-proof.
func readNoProof(get func(string) string) toggle {
	switch v := get("S3FENCE_NO_PROOF"); strings.ToLower(v) {
	case "", "0", "false":
		return toggle{}
	case "1", "true":
		return toggle{on: true}
	default:
		return toggle{invalid: usage.Errorf("S3FENCE_NO_PROOF is %q; it must be 1 or 0", v)}
	}
}

// trimEnvironment trims our variables and the SDK's. A file of variables from Windows leaves a
// carriage return after each value, which would name another root, and so another fence.
func trimEnvironment() error {
	for _, kv := range os.Environ() { // the SDK and the command of run read these
		name, value, _ := strings.Cut(kv, "=")
		if trimmed := usage.Trim(value); trimmed != value && (strings.HasPrefix(name, "AWS_") || strings.HasPrefix(name, "S3FENCE_")) {
			if err := os.Setenv(name, trimmed); err != nil {
				return fmt.Errorf("trim %s: %w", name, err)
			}
		}
	}
	return nil
}

// exactFlags take a key, or a part of one. They are never trimmed.
var exactFlags = []string{"start-after"}

// trimFlags trims the flags that take any text. All others refuse what they can't parse.
func trimFlags(flags *pflag.FlagSet) (err error) {
	flags.Visit(func(f *pflag.Flag) {
		if _, ok := f.Value.(*setting); ok {
			return // it has trimmed itself
		}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			values := list.GetSlice()
			for i, v := range values {
				values[i] = usage.Trim(v)
			}
			err = errors.Join(err, list.Replace(values))
		} else if f.Value.Type() == "string" && !slices.Contains(exactFlags, f.Name) {
			err = errors.Join(err, f.Value.Set(usage.Trim(f.Value.String())))
		}
	})
	return err
}

// checkSettings refuses settings that no command can use.
func (set *settings) checkSettings(c *command) (err error) {
	g := &set.given
	for _, s := range g.texts {
		if v, ok := strings.CutPrefix(s.value, "--"); ok && s.fromFlag && c.Flags().Lookup(v) != nil {
			return usage.Errorf("--%s has no value before --%s: is its variable set?", s.flag, v)
		}
		if err := checkNoSecret(s.flag, s.value); err != nil {
			return fmt.Errorf("the %s %w", s.flag, err)
		}
	}
	if err := cmp.Or(checkNoneEmpty(c.Flags()), g.checkNoneReplaced()); err != nil {
		return err
	}
	set.headers, err = site.WriteHeaders(g.writeHeaders.value, *c.sse, *c.sseKey)
	switch {
	case err != nil:
		return err
	case g.payer.value != "" && g.payer.value != "requester":
		return usage.Errorf("--request-payer %q is not requester; it may come from S3FENCE_REQUEST_PAYER", g.payer.value)
	case g.bucketOwner.fromFlag && !account.MatchString(g.bucketOwner.value):
		return usage.Errorf("--expected-bucket-owner %q is not a 12-digit account ID", g.bucketOwner.value)
	case len(g.owner.value) > engine.MaxOwnerLabel:
		return usage.Errorf("the label of --owner or S3FENCE_OWNER has %d bytes: shorten it to %d", len(g.owner.value), engine.MaxOwnerLabel)
	case notURL(g.local.value) != nil:
		return usage.Errorf("--local needs a directory, but got the URL %s; use --endpoint-url to connect to a server", g.local.value)
	}
	// Any prefix is valid, so a stray character would silently select another fence or counter.
	for _, s := range []setting{g.root, g.issuer} {
		switch {
		case strings.ContainsFunc(s.value, console.Unprintable) || !utf8.ValidString(s.value):
			return usage.Errorf("the %s %+q has an invisible character: type it again", s.flag, s.value)
		case !s.fromFlag && strings.Contains(s.value, " #"):
			return usage.Errorf("the %s %q ends in a comment: move that to a line of its own, or pass --%[1]s", s.flag, s.value)
		}
	}
	return nil
}

// warnOfCarriageReturns warns of URLs that end in white space, as in a script from Windows. Keys are never trimmed.
// Only the first own arguments are shown, because the others are a job's.
func (s *streams) warnOfCarriageReturns(c *cobra.Command, own int) {
	for i, arg := range c.Flags().Args() {
		shown := arg
		if i >= own {
			shown = "CMD"
		}
		if strings.HasPrefix(arg, "s3://") && strings.HasSuffix(arg, "\r") {
			s.log.WarnContext(c.Context(), "the URL ends in a carriage return, which is part of its key; "+
				"if that is not meant, save the script with Unix line ends", "url", shown)
		} else if strings.HasPrefix(arg, "s3://") && arg != usage.Trim(arg) {
			s.log.WarnContext(c.Context(), "the URL ends in white space, which is part of its key", "url", shown)
		}
	}
}

// needLocalStore refuses a --local directory that has no store, so that a typo creates none.
func (set *settings) needLocalStore() error {
	dir, err := set.localDir()
	if dir == "" || err != nil {
		return err
	}
	if _, err := os.Stat(localstack.Paths(dir)[0]); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("the embedded store in %s: %w: check --local and S3FENCE_LOCAL; the first write creates a store", dir, engine.ErrNotFound)
	}
	return nil
}
