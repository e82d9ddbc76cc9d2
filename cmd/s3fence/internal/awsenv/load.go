package awsenv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
)

// Load is [config.LoadDefaultConfig], but also accepts the settings that only boto3 and the AWS CLI do.
// If the credentials derive from keys in a file, they are a [*Rotation].
func Load(ctx context.Context, opts ...func(*config.LoadOptions) error) (aws.Config, error) {
	var given config.LoadOptions
	for _, opt := range opts {
		if err := opt(&given); err != nil {
			return aws.Config{}, err
		}
	}
	l := loader{env: Environ(), asFile: asFile, opts: append(slices.Clip(opts), config.WithSharedConfigProfile(sdkName(given.SharedConfigProfile)))}
	for variable, f := range map[string]*configFile{configVariable: &l.files.config, credentialsVariable: &l.files.credentials} {
		text, err := readText(configFileName(l.env, variable))
		if err != nil {
			return aws.Config{}, err
		}
		*f = parseConfigFile(variable, text)
	}
	l.chain = l.files.chain(cmp.Or(given.SharedConfigProfile, l.env.profile()))
	outranked := given.Credentials != nil || (given.SharedConfigProfile == "" && l.env.hasCredentials())
	if outranked && len(l.chain) > 0 { // the SDK would still check the profile's credentials
		l.chain = []link{{name: l.chain[0].name, settings: l.chain[0].settings}}
		maps.DeleteFunc(l.chain[0].settings, func(key, _ string) bool { return credentialKey.MatchString(key) })
	}
	cfg, err := l.load(ctx)
	if err != nil {
		files := configFileName(l.env, configVariable) + " and " + configFileName(l.env, credentialsVariable)
		if given.CustomCABundle == nil && len(l.chain) > 0 && l.chain[0].settings["ca_bundle"] != "" {
			files += "; the profile's ca_bundle is " + l.chain[0].settings["ca_bundle"]
		}
		return cfg, fmt.Errorf("%w (the files are %s)", err, files)
	}
	if n := len(l.chain); n > 0 && l.chain[n-1].keys.HasKeys() {
		cfg.Credentials, err = newRotation(ctx, l)
	} else if p, ok := l.process(cfg.Credentials); ok {
		cfg.Credentials = cachedProcess{aws.NewCredentialsCache(p), p}
	}
	return cfg, err
}

// hasCredentials reports whether the SDK takes its credentials from the variables.
func (e Env) hasCredentials() bool { return e.hasKeys() || e.webIdentity().tokenFile != "" }

func (e Env) hasKeys() bool {
	access := cmp.Or(e.Get("AWS_ACCESS_KEY_ID"), e.Get("AWS_ACCESS_KEY"))
	secret := cmp.Or(e.Get("AWS_SECRET_ACCESS_KEY"), e.Get("AWS_SECRET_KEY"))
	return access != "" && secret != ""
}

// A loader has the settings as they were at the start.
type loader struct {
	env   Env
	files profiles
	chain []link
	opts  []func(*config.LoadOptions) error

	asFile func(text string) (name string, remove func(), err error)
}

func (l loader) load(ctx context.Context) (aws.Config, error) {
	files := []string{} // nil would mean the usual ones
	credentialFiles := []string{}
	if len(l.chain) > 0 {
		if name, remove, err := l.asFile(l.files.forSDK(l.env, l.chain)); err == nil {
			defer remove()
			files = append(files, name)
		} else { // as in a read-only jail without /proc; the SDK understands most files as they are
			files = append(files, configFileName(l.env, configVariable))
			credentialFiles = append(credentialFiles, configFileName(l.env, credentialsVariable))
		}
	}
	defer respellVariables()()
	return config.LoadDefaultConfig(ctx, append(slices.Clip(l.opts),
		config.WithSharedConfigFiles(files), config.WithSharedCredentialsFiles(credentialFiles), l.withKeys)...)
}

// process returns our replacement for the SDK's provider, if that runs a credential_process.
func (l loader) process(sdk aws.CredentialsProvider) (process, bool) {
	if len(l.chain) == 0 || !aws.IsCredentialsProvider(sdk, (*processcreds.Provider)(nil)) {
		return process{}, false
	}
	return process{l.chain[len(l.chain)-1].settings[processKey]}, true
}

// withKeys makes the SDK assume the chain's first role with the chain's keys, whose secrets the SDK's copy lacks,
// or with the chain's [process].
func (l loader) withKeys(all *config.LoadOptions) error {
	given := all.AssumeRoleCredentialOptions
	all.AssumeRoleCredentialOptions = func(role *stscreds.AssumeRoleOptions) {
		if client, ok := role.Client.(*sts.Client); ok {
			o := client.Options()
			keys := l.chain[len(l.chain)-1].keys
			if _, static := o.Credentials.(credentials.StaticCredentialsProvider); static && keys.HasKeys() {
				o.Credentials = credentials.StaticCredentialsProvider{Value: keys}
				role.Client = sts.New(o)
			} else if p, ok := l.process(o.Credentials); ok {
				o.Credentials = p
				role.Client = sts.New(o)
			}
		}
		if given != nil {
			given(role)
		}
	}
	return nil
}

// assumesRole reports whether the keys of the chain only serve to assume a role.
func (l loader) assumesRole() bool { return l.chain[0].settings["role_arn"] != "" }

// credentials returns the credentials that the profile has with these keys at the end of its chain.
func (l loader) credentials(ctx context.Context, keys aws.Credentials) (aws.CredentialsProvider, error) {
	if !l.assumesRole() {
		keys.Source = fileSource + configFileName(l.env, keys.Source)
		return credentials.StaticCredentialsProvider{Value: keys}, nil
	}
	l.chain = slices.Clone(l.chain)
	l.chain[len(l.chain)-1].keys = keys
	cfg, err := l.load(ctx)
	return cfg.Credentials, err
}

// asFile returns a name under which text can be read once, since the SDK reads settings only from files.
// If the system gives pipes names, it uses a pipe, which needs no writable directory.
func asFile(text string) (name string, remove func(), err error) {
	r, w, err := os.Pipe()
	if err != nil {
		return "", nil, err
	}
	name = fmt.Sprintf("/dev/fd/%d", r.Fd())
	if reopened, err := os.Open(name); err == nil {
		reopened.Close()
		go func() {
			defer w.Close()
			_, _ = w.WriteString(text) // it fails if the SDK has given up before it came to the file
		}()
		return name, func() { r.Close() }, nil
	}
	r.Close()
	w.Close()
	return asTemporaryFile(text)
}

func asTemporaryFile(text string) (name string, remove func(), err error) {
	f, err := os.CreateTemp("", "s3fence-profile-")
	if err != nil {
		return "", nil, err
	}
	remove = func() { _ = os.Remove(f.Name()) }
	_, err = f.WriteString(text)
	if err := errors.Join(err, f.Close()); err != nil {
		remove()
		return "", nil, err
	}
	return f.Name(), remove, nil
}

// respelling is held while the environment is not the user's.
var respelling sync.Mutex

// Environ returns the environment of this process, as the user has spelled it.
func Environ() Env {
	respelling.Lock()
	defer respelling.Unlock()
	return os.Environ()
}

// respellVariables gives the SDK's variables values that it accepts, until restore is called. The SDK
// reads them itself, and rejects a value even if an option overrides it.
func respellVariables() (restore func()) {
	respelling.Lock()
	env := Env(os.Environ())
	var changed []string
	set := func(name, value string) {
		if value != env.Get(name) && os.Setenv(name, value) == nil {
			changed = append(changed, name)
		}
	}
	for _, kv := range env {
		name, value, _ := strings.Cut(kv, "=")
		if key, ok := strings.CutPrefix(name, "AWS_"); ok {
			set(name, sdkValue(env, strings.ToLower(key), value))
		}
	}
	set("AWS_SESSION_TOKEN", cmp.Or(env.Get("AWS_SESSION_TOKEN"), env.Get("AWS_SECURITY_TOKEN")))
	return func() {
		defer respelling.Unlock()
		for _, name := range changed {
			if value := env.Get(name); value != "" {
				_ = os.Setenv(name, value) // it has been set before
			} else {
				_ = os.Unsetenv(name)
			}
		}
	}
}
