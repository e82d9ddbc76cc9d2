package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/s3fence/s3fence/gateway"
	"github.com/s3fence/s3fence/guard"
)

// guardFlags are the flags of run for programs that are unaware of s3fence.
type guardFlags struct {
	on, require, only bool
	buckets           []string
	gatewayFlags
}

func (g *guardFlags) add(f *pflag.FlagSet) {
	f.BoolVar(&g.on, "guard-s3", false, "give CMD an S3 endpoint on this machine, through which every write is guarded")
	f.StringArrayVar(&g.buckets, "guard-bucket", nil, "with --guard-s3: what CMD may write, s3://`BUCKET/PREFIX`; may be repeated (default: the whole bucket of --root)")
	f.BoolVar(&g.only, "only-s3", false, "with --guard-s3: give CMD credentials that only the endpoint accepts, in place of the real ones")
	f.BoolVar(&g.require, "require-guarded", false, "with --guard-s3: exit with 21 if CMD succeeds without having written through the endpoint")
	g.gatewayFlags.add(f)
}

// check refuses flags that mean nothing without --guard-s3.
func (g *guardFlags) check(f *pflag.FlagSet) error {
	if g.on {
		return nil
	}
	for _, name := range []string{"guard-bucket", "only-s3", "require-guarded", "adopt", "allow-bucket-changes", "max-wait"} {
		if f.Changed(name) {
			return usagef("--%s requires --guard-s3", name)
		}
	}
	return nil
}

// guardedJSON is run's summary of CMD's writes.
type guardedJSON struct {
	Writes  int64 `json:"writes"`
	Refused int64 `json:"refused"`
	Failed  int64 `json:"failed,omitempty"`
	Reads   int64 `json:"reads"`
}

// exitUnguarded is the exit code of --require-guarded.
const exitUnguarded = 21

// stopTimeout limits how long writes in progress may take to finish when the lease is lost.
const stopTimeout = 5 * time.Second

// guarding opens the endpoint of a run. Its writes have the run's token and sequence.
func (a *app) guarding(ctx context.Context, tok guard.Token, sequence string, f guardFlags) (*endpoint, []string, error) {
	urls := f.buckets
	if len(urls) == 0 {
		bucket, _, err := a.root("")
		if err != nil {
			return nil, nil, err
		}
		if bucket == "" {
			return nil, nil, usagef("--guard-s3 needs --guard-bucket s3://BUCKET/PREFIX, or --root s3://BUCKET: what may the command write?")
		}
		urls = []string{"s3://" + bucket}
	}
	e := &endpoint{}
	o := f.options(a.log, e.counts.observe)
	for _, url := range urls {
		bucket, prefix, err := parseURL(url)
		if err != nil {
			return nil, nil, err
		}
		b, ok := o.Buckets[bucket]
		if !ok {
			if b, err = a.gatewayBucket(ctx, bucket); err != nil {
				return nil, nil, err
			}
			o.Buckets[bucket] = b
		}
		s, err := b.Guard.ResumeSession(ctx, tok, &guard.SessionOptions{
			NoClaim: true, // the run has claimed the scope
			Next:    func(ctx context.Context) (int64, error) { return nextSequence(ctx, sequence) },
		})
		if err != nil {
			return nil, nil, err
		}
		o.Scopes = append(o.Scopes, gateway.Scope{Bucket: bucket, Prefix: prefix, Session: s})
	}
	run := gateway.NewKey()
	o.Keys = []gateway.Key{run}
	if !f.only {
		own, err := a.ownKeys(ctx)
		if err != nil {
			return nil, nil, err
		}
		o.Keys = append(o.Keys, own...)
	}
	var err error
	if e.gateway, err = gateway.New(o); err != nil {
		return nil, nil, err
	}
	l, url, err := listenLocal(ctx)
	if err != nil {
		return nil, nil, fmt.Errorf("open the S3 endpoint: %w", err)
	}
	e.url = url
	e.start(l, e.gateway)
	return e, a.guardedEnv(e.url, run, len(o.Keys) == 1), nil
}

// guardedEnv returns the variables that CMD gets in addition to the run's own. If only is
// set, the run's credentials replace all others.
func (a *app) guardedEnv(url string, key gateway.Key, only bool) []string {
	store, _ := a.setting("endpoint-url")
	for _, name := range []string{"S3FENCE_STORE_ENDPOINT", "AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"} {
		if store == "" {
			store = a.getenv(name)
		}
	}
	if store == "" {
		store = ownEndpoint
	}
	env := []string{
		"AWS_ENDPOINT_URL_S3=" + url, "S3FENCE_ENDPOINT=" + url, "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=false",
		// s3fence commands in CMD write to the store themselves, under the same token.
		"S3FENCE_STORE_ENDPOINT=" + store,
		"S3FENCE_ACCESS_KEY_ID=" + key.Access, "S3FENCE_SECRET_ACCESS_KEY=" + key.Secret,
	}
	if a.getenv("AWS_REGION") == "" && a.getenv("AWS_DEFAULT_REGION") == "" && !a.flags.Lookup("region").Changed {
		env = append(env, "AWS_REGION=us-east-1") // a client needs a region to sign, and any will do
	}
	if only {
		env = append(env, "AWS_ACCESS_KEY_ID="+key.Access, "AWS_SECRET_ACCESS_KEY="+key.Secret)
	}
	return env
}

// underOnlyS3 reports whether this process has only the credentials of a run's endpoint.
func (a *app) underOnlyS3() bool {
	key := a.getenv("S3FENCE_ACCESS_KEY_ID")
	return key != "" && key == a.getenv("AWS_ACCESS_KEY_ID")
}

// secretVariables are where SDKs find credentials. --only-s3 removes them.
var secretVariables = []string{
	"AWS_SESSION_TOKEN", "AWS_SECURITY_TOKEN", "AWS_PROFILE", "AWS_DEFAULT_PROFILE", "AWS_ROLE_ARN", "AWS_WEB_IDENTITY_TOKEN_FILE",
	"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI", "AWS_CONTAINER_AUTHORIZATION_TOKEN",
	"AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
}

// withGuard adds more to env and removes the variables that more replaces.
func withGuard(env, more []string, only bool) []string {
	set := make(map[string]bool)
	if only {
		for _, name := range secretVariables {
			set[name] = true
		}
		more = append(slices.Clone(more), "AWS_SHARED_CREDENTIALS_FILE="+os.DevNull, "AWS_CONFIG_FILE="+os.DevNull, "AWS_EC2_METADATA_DISABLED=true")
	}
	for _, kv := range more {
		name, _, _ := strings.Cut(kv, "=")
		set[name] = true
	}
	env = slices.DeleteFunc(env, func(kv string) bool {
		name, _, _ := strings.Cut(kv, "=")
		return set[name]
	})
	return append(env, more...)
}

// guarded reports at the end of a run what went through the endpoint. code is CMD's exit
// code.
func (a *app) guarded(e *endpoint, f guardFlags, code int) (j *guardedJSON, _ error) {
	j = e.counts.json()
	if !a.quiet && !a.json {
		fmt.Fprintf(a.stderr, "s3fence: %s\n", j)
	}
	if j.Writes > 0 || j.Refused > 0 || code != 0 {
		return j, nil
	}
	why := "the command wrote nothing through the guarded endpoint: did it use another endpoint or another S3 client? See AWS_ENDPOINT_URL_S3 and S3FENCE_ENDPOINT in its environment"
	if j.Failed > 0 {
		why = "none of the command's writes through the guarded endpoint succeeded"
	}
	if f.require {
		return j, &exitError{errors.New(why), exitUnguarded}
	}
	a.log.Warn(why)
	return j, nil
}

func counted(n int64, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}
