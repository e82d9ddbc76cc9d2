package s3store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/address"
	"github.com/s3fence/s3fence/internal/store/s3text"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
	"github.com/s3fence/s3fence/internal/storetest/storecheck"
)

// explained returns source, with [withStoreTestCure] applied to its errors.
func explained(source engine.ProfileSource) engine.ProfileSource {
	return func(ctx context.Context) (engine.Profile, error) {
		p, err := source(ctx)
		return p, withStoreTestCure(err)
	}
}

// withStoreTestCure adds the fix to the message if err says that the store has not been tested, since a
// program such as a worker logs only the message.
func withStoreTestCure(err error) error {
	r, ok := errors.AsType[*engine.Refusal](err)
	if !ok {
		return err
	}
	cured := *r
	switch {
	case errors.Is(r, engine.ErrOtherEndpoint):
		cured.Detail += "; use the profile's endpoint, or test the store under this name too if it is not a replica"
	case errors.Is(r, engine.ErrUnproven):
		cured.Detail += "; to test the store, run this with the program's endpoint: " + storeTestCommand(r) +
			"; if it is a mock server such as moto, which fails that test, create the test's bucket with fencetest.Bucket(t, client)"
	default:
		return err
	}
	return &cured
}

// storeTestCommand returns the command that saves the profile which r is missing.
func storeTestCommand(r *engine.Refusal) string {
	command := "s3fence doctor --save "
	for _, c := range r.Cures {
		if c.Kind == engine.CureProve && c.Root != "" {
			command += "--root " + s3text.ShellWord(c.Root) + " "
		}
	}
	return command + s3text.ShellWord(r.URL)
}

// Profile returns the source of the bucket's profile, which describes how the store at the
// client's endpoint behaves. AWS needs no store test. Any other store needs the test result
// that s3fence init or s3fence doctor --save has saved, and is refused with
// [engine.ErrStoreUnsafe] if there is none or the test failed. The parameters are as in
// [engine.Options].
//
// A store is refused too if it has stopped honouring conditions since it was tested. To detect
// that, the source writes a few tiny objects under .s3fence/staging/check/. It returns
// [engine.ErrDenied] if the role may not write them.
func (s *awsAdapter) Profile(rootStore engine.Store, root string, log *slog.Logger) engine.ProfileSource {
	return explained(s.ProfileFor(engine.Options{RootStore: rootStore, Root: root, Logger: log}))
}

// Profile is [awsAdapter.Profile] for a minio-go client.
func (s *minioAdapter) Profile(rootStore engine.Store, root string, log *slog.Logger) engine.ProfileSource {
	return explained(s.ProfileFor(engine.Options{RootStore: rootStore, Root: root, Logger: log}))
}

// ProfileFor is [awsAdapter.Profile] for the root of o, without the fix in its errors.
// It logs a warning if a rate limit keeps it from checking
// whether the store has changed. Without o.Logger, the warning goes where the Guard's own warnings about
// safety go. A Profile in o takes precedence.
func (s *awsAdapter) ProfileFor(o engine.Options) engine.ProfileSource {
	return s.profile(s, o, s.Endpoint)
}

// ProfileFor is [awsAdapter.ProfileFor] for a minio-go client.
func (s *minioAdapter) ProfileFor(o engine.Options) engine.ProfileSource {
	return s.profile(s, o, s.Endpoint)
}

// OnAWS implements [engine.Store].
func (s *awsAdapter) OnAWS(ctx context.Context) bool { return isAWS(s.Endpoint(ctx)) }

// OnAWS implements [engine.Store].
func (s *minioAdapter) OnAWS(ctx context.Context) bool { return isAWS(s.Endpoint(ctx)) }

func isAWS(endpoint string, err error) bool { return err == nil && endpoint == rules.AWSEndpoint }

// Endpoint implements [engine.Store].
func (s *minioAdapter) Endpoint(context.Context) (string, error) {
	return EndpointName(s.client.EndpointURL().String())
}

// profile returns the profile source for o. The bucket also learns quirks from the
// profiles that the source returns.
func (b bucket) profile(s engine.Store, o engine.Options, endpoint func(context.Context) (string, error)) engine.ProfileSource {
	source := o.Profile
	if source == nil {
		source = b.checkedProfile(s, o, endpoint)
	}
	return func(ctx context.Context) (engine.Profile, error) {
		p, err := source(ctx)
		if slices.Contains(p.Limits, limitCopySource) {
			b.learn(noSourceCondition)
		}
		return p, err
	}
}

func (b bucket) checkedProfile(s engine.Store, o engine.Options, endpoint func(context.Context) (string, error)) engine.ProfileSource {
	rootStore := o.RootStore
	if rootStore == nil {
		rootStore = s
	}
	rootBucket := strings.TrimSuffix(strings.TrimPrefix(rootStore.URL(""), "s3://"), "/")
	root := engine.ProfileRoot(b.name, rootBucket, o.Root)
	stagingRoot := ""
	if rootBucket == b.name {
		stagingRoot = o.Root
	}
	checker := storecheck.New(s, stagingRoot, o.Logger)
	return func(ctx context.Context) (engine.Profile, error) {
		if err := b.checkKind(); err != nil {
			return engine.Profile{}, unsendable{err}
		}
		at, err := endpoint(ctx)
		switch {
		case err != nil:
			return engine.Profile{}, err
		case at == rules.AWSEndpoint:
			return awsProfile(b.name)(ctx)
		}
		p, err := checker.Profile(ctx, engine.StoredProfile(rootStore, root, at, b.name))
		if err != nil {
			err = cmp.Or(sdkerr.GoogleRefusal(at, b.name), err)
		}
		return p, err
	}
}

// Endpoint implements [engine.Store]. To find it, it builds a request
// without sending it.
func (s *awsAdapter) Endpoint(ctx context.Context) (string, error) {
	base, err := address.Endpoint(ctx, s.client, s.name)
	switch {
	case err != nil && ctx.Err() != nil:
		return "", ctx.Err()
	case err != nil:
		return "", &engine.Refusal{
			Reason: engine.ErrStoreUnsafe, URL: "s3://" + s.name, Err: err,
			Detail: "the client's endpoint is unknown; check its resolver and its middleware, or set Options.Profile",
		}
	case base == nil:
		return rules.AWSEndpoint, nil
	}
	return EndpointName(*base)
}

const awsRegion = `(eusc-)?[a-z]{2}(-gov|-iso[a-z]?)?-[a-z]+-[0-9]+`

// awsHost matches the hosts of S3 itself. Other hosts under amazonaws.com, such as
// EC2's and load balancers', belong to customers, and s3express is another store.
// The SDK can build these names but not recognise them.
var awsHost = regexp.MustCompile(`^(.+\.)?(` +
	`s3|s3-external-1|s3-accelerate(\.dualstack)?|` +
	`s3(-fips)?[.-]` + awsRegion + `|s3(-fips)?\.dualstack\.` + awsRegion + `|` +
	`[^.]+\.s3-accesspoint(-fips)?(\.dualstack)?\.` + awsRegion + `|` +
	`vpce-[^.]+\.s3\.` + awsRegion + `\.vpce` +
	`)\.` + address.AWSDomain + `$`)

// EndpointName returns the name by which a profile identifies the endpoint at a URL:
// "aws" for the hosts of S3 itself, which need no profile, and otherwise the host with its
// port.
func EndpointName(endpoint string) (string, error) {
	if err := address.CheckEndpoint(endpoint); err != nil {
		return "", fmt.Errorf("%w: %w", engine.ErrInvalid, err)
	}
	u, err := url.Parse(endpoint)
	if err != nil || u.Host == "" {
		return "", fmt.Errorf("%w: endpoint %q is not a URL such as http://127.0.0.1:9000", engine.ErrInvalid, endpoint)
	}
	if awsHost.MatchString(strings.ToLower(u.Hostname())) {
		return rules.AWSEndpoint, nil
	}
	return strings.ToLower(u.Host), nil
}
