package main

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
)

// An environ is the environment of a command, as NAME=VALUE.
type environ []string

func (e environ) get(name string) string {
	for _, kv := range e {
		if value, ok := strings.CutPrefix(kv, name+"="); ok {
			return value
		}
	}
	return ""
}

func (e *environ) unset(names ...string) {
	*e = slices.DeleteFunc(*e, func(kv string) bool {
		name, _, _ := strings.Cut(kv, "=")
		return slices.Contains(names, name)
	})
}

// set gives value to each of the names.
func (e *environ) set(value string, names ...string) {
	e.unset(names...)
	for _, name := range names {
		*e = append(*e, name+"="+value)
	}
}

// runVariable has the private folder of the innermost run, and so marks its processes.
const runVariable = "S3FENCE_RUN"

// childEnv is the environment of the command: our own, and our flags as variables.
func childEnv(a *app, o *tenure) (environ, error) {
	env := environ(os.Environ())
	env.set(o.token.String(), "S3FENCE_TOKEN")
	env.set(o.token.Scope(), "S3FENCE_SCOPE")
	env.set(o.sequence, "S3FENCE_SEQUENCE")
	env.set(o.dir, runVariable)
	env.set(a.runsWith(o.token, o.sequence), runsVariable)
	for flag, names := range map[string][]string{
		"issuer": {"S3FENCE_ISSUER"}, "root": {"S3FENCE_ROOT"}, "profile": {"AWS_PROFILE"},
		"endpoint-url": {"AWS_ENDPOINT_URL_S3"}, "dynamodb-endpoint-url": {"AWS_ENDPOINT_URL_DYNAMODB"},
		"owner": {"S3FENCE_OWNER"}, "addressing": {"S3FENCE_ADDRESSING"},
		"region": {"AWS_REGION", "AWS_DEFAULT_REGION"}, // boto3 reads only the second
	} {
		if v, fromFlag := a.setting(flag); fromFlag {
			env.set(v, names...)
		}
	}
	if a.flags.Changed("endpoint-url") {
		env.unset("S3FENCE_STORE_ENDPOINT") // a surrounding run's
	}
	if a.noProof {
		env.set("1", "S3FENCE_NO_PROOF", "S3FENCE_NO_PROFILE") // the command may use an older s3fence
	}
	if a.noVerify {
		env.set("1", "S3FENCE_NO_VERIFY_SSL")
	}
	// Not AWS_CA_BUNDLE, which would replace the command's certificates for all other services.
	if bundle, _ := a.setting("ca-bundle"); bundle != "" {
		bundle, err := filepath.Abs(bundle)
		if err != nil {
			return nil, err
		}
		env.set(bundle, "S3FENCE_CA_BUNDLE")
	}
	// Empty if a flag of ours overrides our variable. Absolute, since the command may
	// change directory.
	dir, err := a.localDir()
	if err == nil && dir != "" {
		dir, err = filepath.Abs(dir)
	}
	env.set(dir, "S3FENCE_LOCAL")
	return env, err
}

// endpointOverrides take precedence over AWS_ENDPOINT_URL_S3 in fsspec, MLflow and awswrangler.
var endpointOverrides = []string{"FSSPEC_S3_ENDPOINT_URL", "MLFLOW_S3_ENDPOINT_URL", "WR_S3_ENDPOINT_URL"}

// pointAt makes the S3 clients of the command use the endpoint at url. It sets no variable that
// the SDKs apply to other services.
func pointAt(ctx context.Context, a *app, env *environ, url string) error {
	store, region := ownEndpoint, ""
	if a.local == nil {
		c, err := a.s3Client(ctx)
		if err != nil {
			return err
		}
		store = cmp.Or(aws.ToString(c.Options().BaseEndpoint), store)
	}
	// s3fence commands in CMD write to the store themselves, under the same token.
	env.set(store, "S3FENCE_STORE_ENDPOINT")

	if strings.EqualFold(env.get("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"), "true") { // they must not come into force
		*env = slices.DeleteFunc(*env, func(kv string) bool { return strings.HasPrefix(kv, "AWS_ENDPOINT_URL") })
	}
	// s5cmd reads S3_ENDPOINT_URL, and Rust's object_store (polars, delta-rs) AWS_ENDPOINT.
	env.set(url, "AWS_ENDPOINT_URL_S3", "S3FENCE_ENDPOINT", "S3_ENDPOINT_URL", "AWS_ENDPOINT")
	env.set("true", "AWS_ALLOW_HTTP")
	env.set("false", "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS")
	for _, name := range endpointOverrides {
		if env.get(name) != "" {
			env.set(url, name)
		}
	}
	// DuckDB would also drop TLS for the endpoints that its secrets name, which is harmless only
	// if the store has none either. It puts the bucket before the host's name.
	if a.local != nil || strings.HasPrefix(store, "http://") || env.get("DUCKDB_S3_ENDPOINT") != "" {
		env.set(strings.Replace(url, "http://127.0.0.1", "localhost", 1), "DUCKDB_S3_ENDPOINT")
		env.set("false", "DUCKDB_S3_USE_SSL")
	}
	env.spareFromProxy("127.0.0.1,localhost,.localhost")

	if cfg, err := a.awsConfig(ctx); err == nil { // the embedded store needs none
		region = cfg.Region
	}
	// A profile's region stays with the profile, unless the command can't read that.
	if region == "" || env.get("AWS_CONFIG_FILE") == os.DevNull {
		region = cmp.Or(region, "us-east-1") // a client needs a region to sign, and any will do
		env.set(region, "AWS_REGION", "AWS_DEFAULT_REGION")
	}
	return nil
}

// spareFromProxy keeps requests for the local hosts away from the proxy, if there is one.
func (e *environ) spareFromProxy(local string) {
	if !slices.ContainsFunc([]string{"http_proxy", "https_proxy", "all_proxy"}, func(name string) bool {
		return e.get(name) != "" || e.get(strings.ToUpper(name)) != ""
	}) {
		return
	}
	// Clients differ in which spelling they prefer, and fall back on the other.
	lower, upper := e.get("no_proxy"), e.get("NO_PROXY")
	for name, hosts := range map[string]string{"no_proxy": cmp.Or(lower, upper), "NO_PROXY": cmp.Or(upper, lower)} {
		if hosts != "*" { // which means everything only by itself
			hosts = strings.TrimPrefix(hosts+","+local, ",")
		}
		e.set(hosts, name)
	}
}
