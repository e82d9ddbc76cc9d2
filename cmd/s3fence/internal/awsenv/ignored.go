package awsenv

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
)

const (
	ignoreKey      = "ignore_configured_endpoint_urls"
	ignoreVariable = "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"
)

// dropIgnoredEndpoints removes the endpoints that the user's SDKs are told to ignore. [pointAt] turns that setting
// off, or S3 clients would ignore the gateway too. [Job.Check] has refused those that must stay for the job's own
// profile. Another profile only gets a warning, since the job may never use it.
//
// It edits the configuration only if that is our copy already, because a copy follows no rotation of keys, and
// may be unreadable for a command that drops root.
func dropIgnoredEndpoints(ctx context.Context, env *Env, o Options) error {
	env.dropIgnoredVariables()
	if o.Only { // the command gets no configuration
		return nil
	}
	p := readProfiles(*env)
	if name := env.Get(configVariable); filepath.Dir(name) == filepath.Clean(o.Dir) {
		p = p.withoutIgnored(*env)
		if err := os.WriteFile(name, []byte(p.config.text), 0o600); err != nil { // it keeps its mode
			return err
		}
	}
	for _, s := range slices.Concat(p.config.sections, p.credentials.sections) {
		if what := p.ignoredEndpoint(*env, s.name); s.kind == "profile" && what != "" {
			engine.Loud(o.Log).WarnContext(ctx, fmt.Sprintf("run turns %s off, so clients of other services would use %s "+
				"with the AWS profile %q: if the job uses that profile, remove the endpoint", ignoreKey, what, s.name))
			break
		}
	}
	return nil
}

// checkIgnored returns an error if [dropIgnoredEndpoints] would leave an endpoint that the job's profile ignores.
// copied says whether the job gets a copy of the configuration.
func (p profiles) checkIgnored(env Env, copied bool) error {
	env.dropIgnoredVariables()
	if copied {
		p = p.withoutIgnored(env)
	}
	if what := p.ignoredEndpoint(env, env.profile()); what != "" {
		return usage.Errorf("run must turn %s off for its gateway, so the job's clients of other services would use %s with the AWS profile %q: "+
			"remove that setting, or move it to a profile that the job does not use", ignoreKey, what, env.profile())
	}
	return nil
}

// dropIgnoredVariables removes the variables that all profiles ignore. Another profile may need those that only one ignores.
func (e *Env) dropIgnoredVariables() {
	if strings.EqualFold(e.Get(ignoreVariable), "true") {
		*e = slices.DeleteFunc(*e, func(kv string) bool { return strings.HasPrefix(kv, "AWS_ENDPOINT_URL") })
	}
}

func (p profiles) ignoresEndpoints(env Env, profile string) bool {
	set, _ := p.section("profile", profile)
	return strings.EqualFold(cmp.Or(env.Get(ignoreVariable), set[ignoreKey]), "true")
}

// withoutIgnored returns the files without the endpoints that the profiles of the configuration ignore.
func (p profiles) withoutIgnored(env Env) profiles {
	for _, key := range []string{"endpoint_url", "services"} {
		p.config = parseConfigFile(configVariable, p.config.with(key, func(s section) (string, bool) {
			return "", s.kind == "profile" && p.ignoresEndpoints(env, s.name)
		}))
	}
	return p
}

// ignoredEndpoint names a variable or a key that sets the endpoint of services other than S3, and that the profile
// ignores. It returns "" if there is none.
func (p profiles) ignoredEndpoint(env Env, profile string) string {
	if !p.ignoresEndpoints(env, profile) {
		return ""
	}
	for _, kv := range env {
		name, value, _ := strings.Cut(kv, "=")
		if strings.HasPrefix(name, "AWS_ENDPOINT_URL") && name != "AWS_ENDPOINT_URL_S3" && value != "" {
			return name
		}
	}
	set, _ := p.section("profile", profile)
	if set["endpoint_url"] != "" {
		return "endpoint_url"
	}
	services, _ := p.section("services", set["services"])
	for key := range services {
		if strings.HasSuffix(key, ".endpoint_url") && key != "s3.endpoint_url" {
			return "services"
		}
	}
	return ""
}
