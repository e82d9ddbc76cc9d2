package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/usage"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/s3store"
)

// settings are what the flags of all commands and the environment say.
type settings struct {
	flags     *pflag.FlagSet // the persistent ones
	getenv    func(string) string
	runToken  guard.Token // the token of the surrounding run, if the command's scope is that run's
	scopeName string      // of a scope that was given as a URL

	fenceMaxAge time.Duration   // --fence-max-age
	noProof     bool            // --no-proof
	noVerify    bool            // --no-verify-ssl
	noSign      bool            // --no-sign-request
	headers     s3store.Options // --write-headers
}

// settingFlags are those that take text; env is the variable that a flag
// overrides. Variables that the SDK reads itself (AWS_REGION, AWS_PROFILE,
// AWS_ENDPOINT_URL...) are not listed: an empty flag leaves them to the SDK.
var settingFlags = []struct{ flag, env, usage string }{
	{"endpoint-url", "", "S3 endpoint `URL` (MinIO, Ceph, ...) [AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL]"},
	{"dynamodb-endpoint-url", "", "DynamoDB endpoint `URL` [AWS_ENDPOINT_URL_DYNAMODB, AWS_ENDPOINT_URL]"},
	{"region", "", "AWS region [AWS_REGION]"},
	{"profile", "", "profile in the AWS configuration files [AWS_PROFILE]"},
	{"ca-bundle", "S3FENCE_CA_BUNDLE", "`FILE` with the certificates to trust, instead of the system's [S3FENCE_CA_BUNDLE, AWS_CA_BUNDLE]"},
	{"addressing", "S3FENCE_ADDRESSING", "where the bucket name goes: auto, path, virtual (auto: in the path if an endpoint is set) [S3FENCE_ADDRESSING]"},
	{"issuer", "S3FENCE_ISSUER", "where the tokens of a scope with a name come from: dynamodb://TABLE (default dynamodb://s3fence), or s3://BUCKET/PREFIX [S3FENCE_ISSUER]"},
	{"local", "S3FENCE_LOCAL", "embedded store and issuer kept in `DIR`: no account, no server [S3FENCE_LOCAL]"},
	{"root", "S3FENCE_ROOT", "where scope fences and the store's profile are kept, s3://`BUCKET/PREFIX` (default: the top of the bucket) [S3FENCE_ROOT]"},
	{"request-payer", "", "requester: agree to be charged, as requester-pays buckets require"},
	{"expected-bucket-owner", "", "`ACCOUNT` that must own every bucket in use, 12 digits; AWS refuses requests for other owners' buckets, and stores without accounts ignore it"},
	{"write-headers", "S3FENCE_WRITE_HEADERS", "what a policy demands of every write, as a `LIST` of sse=VALUE, sse-kms-key-id=KEY and acl=bucket-owner-full-control (default: as --sse) [S3FENCE_WRITE_HEADERS]"},
	{"token", "S3FENCE_TOKEN", "fencing token, or @FILE that contains it [S3FENCE_TOKEN]"},
	{"scope", "S3FENCE_SCOPE", "take a fresh token of this scope, the `URL` of a folder or a name; inside a run of this scope, use the run's [S3FENCE_SCOPE]"},
	{"number", "", "claim a numbered --scope with `N[.A]`, such as a build's number and attempt; a lower or equal one is refused"},
	{"owner", "S3FENCE_OWNER", "`LABEL` to record when this command claims a scope, such as a CI job's URL; stat and refusals show it [S3FENCE_OWNER]"},
}

// setting returns the flag's value, falling back to its environment variable. The scope of a
// surrounding run never counts as a flag, so that the run's token takes precedence.
func (set *settings) setting(name string) (value string, fromFlag bool) {
	f := set.flags.Lookup(name)
	if name == "scope" && set.scopeName != "" {
		return set.scopeName, f.Changed && set.runToken.IsZero()
	}
	if f.Changed {
		return f.Value.String(), name != "scope" || set.runToken.IsZero()
	}
	for _, s := range settingFlags {
		if s.flag == name && s.env != "" {
			return set.getenv(s.env), false
		}
	}
	return "", false
}

// trimEnvironment trims our variables and the SDK's. A file of variables from Windows leaves a
// carriage return after each value, which would name another root, and so another fence.
func (set *settings) trimEnvironment() error {
	getenv := set.getenv
	set.getenv = func(name string) string { return usage.Trim(getenv(name)) }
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
func (set *settings) checkSettings(c *cobra.Command) (err error) {
	for _, s := range settingFlags {
		if v, ok := strings.CutPrefix(set.flags.Lookup(s.flag).Value.String(), "--"); ok && c.Flags().Lookup(v) != nil {
			return usage.Errorf("--%s has no value before --%s: is its variable set?", s.flag, v)
		}
		if f := set.flags.Lookup(s.flag); f.Changed && f.Value.String() == "" && s.flag != "token" && s.flag != "number" {
			return usage.Errorf("--%s is empty", s.flag)
		}
	}
	headers, _ := set.setting("write-headers")
	if set.headers, err = writeHeaders(headers, c); err != nil {
		return err
	}
	if payer, _ := set.setting("request-payer"); payer != "" && payer != "requester" {
		return usage.Errorf("--request-payer %q is not requester", payer)
	}
	if owner, _ := set.setting("expected-bucket-owner"); owner != "" && !account.MatchString(owner) {
		return usage.Errorf("--expected-bucket-owner %q is not a 12-digit account ID", owner)
	}
	if label, _ := set.setting("owner"); len(label) > guard.MaxOwnerLabel {
		return usage.Errorf("the label of --owner or S3FENCE_OWNER has %d bytes: shorten it to %d", len(label), guard.MaxOwnerLabel)
	}
	if dir, _ := set.setting("local"); notURL(dir) != nil {
		return usage.Errorf("the folder of the embedded store is a URL, %s; --endpoint-url names a server", dir)
	}
	// Any prefix is valid, so a stray character would silently select another fence or counter.
	for _, name := range []string{"root", "issuer"} {
		switch v, fromFlag := set.setting(name); {
		case strings.ContainsFunc(v, console.Unprintable) || !utf8.ValidString(v):
			return usage.Errorf("the %s %+q has an invisible character: type it again", name, v)
		case !fromFlag && strings.Contains(v, " #"):
			return usage.Errorf("the %s %q ends in a comment: move that to a line of its own, or give --%[1]s", name, v)
		}
	}
	return nil
}

// warnOfCarriageReturns names the URLs that a script from Windows has changed. Keys stay exact.
func (con *streams) warnOfCarriageReturns(c *cobra.Command) {
	for _, arg := range c.Flags().Args() {
		if strings.HasPrefix(arg, "s3://") && strings.HasSuffix(arg, "\r") {
			con.log.WarnContext(c.Context(), "the URL ends in a carriage return, which is part of its key; if that is not meant, save the script with Unix line ends", "url", arg)
		} else if strings.HasPrefix(arg, "s3://") && arg != usage.Trim(arg) {
			con.log.WarnContext(c.Context(), "the URL ends in white space, which is part of its key", "url", arg)
		}
	}
}

// readsOnly reports whether a command works only on what the store already has.
func readsOnly(c *cobra.Command) bool {
	switch commandName(c) {
	case "ls", "stat", "get", "cat", "audit", "status", "leave", "adopt", "publish get", "lease break":
		return true
	}
	return false
}

// needLocalStore refuses a --local folder that has no store, so that a typo creates none.
func (set *settings) needLocalStore() error {
	dir, err := set.localDir()
	if dir == "" || err != nil {
		return err
	}
	if _, err := os.Stat(localstack.Paths(dir)[0]); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("the embedded store in %s: %w: check --local and S3FENCE_LOCAL; the first write creates a store", dir, guard.ErrNotFound)
	}
	return nil
}
