package main

import (
	"cmp"
	"context"
	"net/url"
	"path/filepath"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/awsenv"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/connect"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// checkJobSettings refuses the AWS settings that would mean something else to the command than they do without run.
func checkJobSettings(a *jobHost, f guardFlags) error {
	if f.only { // the command gets none of them
		return nil
	}
	job := awsenv.Job{Gateway: f.on, Lends: !a.configured.Embedded && !a.given.noSign}
	if a.given.profile.fromFlag {
		job.Profile = a.given.profile.value
	}
	return job.Check(awsenv.Environ())
}

// childEnv is the environment of the command: our own, and our flags as variables.
func childEnv(ctx context.Context, a *jobHost, o *runOwner) (awsenv.Env, error) {
	place, err := o.place(ctx, a)
	if err != nil {
		return nil, err
	}
	env := awsenv.Environ()
	env.Set(o.token.String(), "S3FENCE_TOKEN")
	env.Set(o.token.Scope(), "S3FENCE_SCOPE")
	env.Set(o.sequence, "S3FENCE_SEQUENCE")
	env.Set(o.dir.Notes, runVariable)
	env.Set(a.choice.Runs().With(owner.Run{Token: o.token, Sequence: o.sequence, Place: &place}).String(), owner.RunsVariable)
	g := &a.given
	for s, names := range map[*setting][]string{
		&g.issuer: {"S3FENCE_ISSUER"}, &g.root: {"S3FENCE_ROOT"},
		&g.endpoint: {"AWS_ENDPOINT_URL_S3"}, &g.tableEndpoint: {"AWS_ENDPOINT_URL_DYNAMODB"},
		&g.owner: {"S3FENCE_OWNER"}, &g.addressing: {"S3FENCE_ADDRESSING"}, &g.writeHeaders: {"S3FENCE_WRITE_HEADERS"},
		&g.payer:  {"S3FENCE_REQUEST_PAYER"},
		&g.region: {"AWS_REGION", "AWS_DEFAULT_REGION"}, // boto3 reads only the second
	} {
		if s.fromFlag {
			env.Set(s.value, names...)
		}
	}
	if g.profile.fromFlag {
		env.ChooseProfile(g.profile.value)
	}
	if o.formerRoot != nil {
		env.Set(*o.formerRoot, "S3FENCE_ROOT")
	}
	if g.endpoint.fromFlag {
		env.Unset("S3FENCE_STORE_ENDPOINT") // a surrounding run's
	}
	for t, name := range map[*toggle]string{&g.noProof: "S3FENCE_NO_PROOF", &g.noVerify: "S3FENCE_NO_VERIFY_SSL"} {
		switch {
		case t.fromFlag && t.on:
			env.Set("1", name)
		case t.fromFlag:
			env.Unset(name)
		}
	}
	// Not AWS_CA_BUNDLE, which would replace the command's certificates for all other services.
	if g.caBundle.value != "" {
		bundle, err := filepath.Abs(env.Expand(g.caBundle.value))
		if err != nil {
			return nil, err
		}
		env.Set(bundle, "S3FENCE_CA_BUNDLE")
	}
	// Absolute, since the command may change directory.
	dir, err := a.localDir()
	if err == nil && dir != "" {
		dir, err = filepath.Abs(dir)
	}
	env.Set(dir, "S3FENCE_LOCAL")
	return env, err
}

// pointAt completes o with our own view of AWS, and makes the command use the gateway.
func pointAt(ctx context.Context, a *jobHost, env *awsenv.Env, o awsenv.Options) (*awsenv.View, error) {
	o.Store = connect.OwnEndpoint
	o.Embedded = a.local != nil
	o.Log = a.log
	if !o.Embedded {
		c, err := a.clients.S3(ctx)
		if err != nil {
			return nil, err
		}
		o.Store = cmp.Or(aws.ToString(c.Options().BaseEndpoint), o.Store)
	}
	o.Config, _ = a.clients.Config(ctx)
	if o.Embedded || a.given.noSign { // the embedded store needs none
		o.Config.Credentials = nil
	}
	view, err := awsenv.Point(ctx, env, o)
	if table := a.given.tableEndpoint; table.fromFlag { // Point has removed it if the SDKs are told to ignore endpoints
		env.Set(table.value, "AWS_ENDPOINT_URL_DYNAMODB")
	}
	return view, err
}

// warnWithoutGateway warns of the settings that defeat our flags in a command that gets no gateway.
func warnWithoutGateway(ctx context.Context, a *jobHost, env awsenv.Env) {
	if a.given.endpoint.fromFlag {
		awsenv.WarnOfOtherStores(ctx, env, a.log)
	}
}

// passBucketOwners makes --expected-bucket-owner apply to the job's commands, for the buckets of these URLs.
func (set *jobHost) passBucketOwners(env *awsenv.Env, urls []string) {
	account := set.given.bucketOwner.value
	if account == "" {
		return
	}
	owners, _ := url.ParseQuery(set.env.bucketOwners) // it keeps what it can parse
	for _, u := range urls {
		if bucket, _, err := s3text.ParseURL(u); err == nil {
			owners.Set(bucket, account)
		}
	}
	env.Set(owners.Encode(), bucketOwnersVariable)
}

// place returns where the run has claimed its scope.
func (o *runOwner) place(ctx context.Context, a *jobHost) (p owner.RunPlace, err error) {
	if o.guard == nil {
		return p, nil
	}
	p.Root = o.guard.Home()
	p.URL = a.scope.URL
	p.Store, err = a.storeAddress(ctx)
	return p, err
}
