package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/typed"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/s3store"
)

// scopeMaker is what all issuers of the command can do.
type scopeMaker = issuer.ExclusiveIssuer

// tableName returns the DynamoDB table of --issuer.
func (set *settings) tableName() (string, error) {
	url, _ := set.setting("issuer")
	if url == "" {
		return "s3fence", nil
	}
	table, ok := strings.CutPrefix(url, "dynamodb://")
	if !ok || table == "" || strings.Contains(table, "/") {
		return "", usagef("issuer %q is neither dynamodb://TABLE nor s3://BUCKET/PREFIX", url)
	}
	return table, nil
}

// issuerBucket returns the bucket and the prefix of an --issuer in S3, "" for any
// other.
func (set *settings) issuerBucket() (bucket, prefix string, err error) {
	url, _ := set.setting("issuer")
	if !strings.HasPrefix(url, "s3://") {
		return "", "", nil
	}
	bucket, prefix, err = parseURL(url)
	return bucket, strings.TrimRight(prefix, "/"), err
}

// issuerURL names the issuer in messages.
func (set *settings) issuerURL() (string, error) {
	if dir, err := set.localDir(); dir != "" || err != nil {
		return "local:" + dir, err
	}
	bucket, prefix, err := set.issuerBucket()
	if bucket != "" || err != nil {
		return strings.TrimRight("s3://"+bucket+"/"+prefix, "/"), err
	}
	table, err := set.tableName()
	return "dynamodb://" + table, err
}

func (a *app) dynamoDB(ctx context.Context) (*dynamodb.Client, string, error) {
	table, err := a.tableName()
	if err != nil {
		return nil, "", err
	}
	cfg, err := a.awsConfig(ctx)
	if err != nil {
		return nil, "", err
	}
	endpoint, _ := a.setting("dynamodb-endpoint-url")
	c := dynamodb.NewFromConfig(cfg, func(o *dynamodb.Options) {
		if endpoint != "" {
			o.BaseEndpoint = &endpoint
		}
		o.Region = regionOr(o.Region, o.BaseEndpoint)
		o.HTTPClient = trusting{o.HTTPClient}
	})
	return c, table, checkRegion(c.Options().Region, c.Options().BaseEndpoint)
}

// trusting ends a call at the first certificate that can't be trusted; the SDK would retry.
type trusting struct{ dynamodb.HTTPClient }

// Do implements dynamodb.HTTPClient.
func (t trusting) Do(r *http.Request) (*http.Response, error) {
	resp, err := t.HTTPClient.Do(r)
	if c := s3store.Untrusted(err); c != nil {
		err = finalError{fmt.Errorf("%w: %w", c, err)}
	}
	return resp, err
}

type finalError struct{ error }

func (e finalError) Unwrap() error { return e.error }

// RetryableError tells the SDK not to retry.
func (finalError) RetryableError() bool { return false }

// noDynamoDB reports whether a request did not reach DynamoDB, with no more specific cause.
func noDynamoDB(err error) bool {
	op, ok := errors.AsType[*smithy.OperationError](err)
	return ok && op.Service() == dynamodb.ServiceID && errors.As(err, new(*smithyhttp.RequestSendError)) &&
		!errors.Is(err, context.Canceled) && s3store.CauseOf(err) == nil
}

// openIssuer opens the issuer, which must exist. The bucket of a counter in S3 must be proven,
// like every bucket that is written to.
func (a *app) openIssuer(ctx context.Context) (scopeMaker, error) {
	iss, err := a.reachIssuer(ctx)
	if _, inS3 := iss.(*issuer.S3); err != nil || !inS3 {
		return iss, err
	}
	bucket, _, err := a.issuerBucket()
	if err != nil {
		return nil, err
	}
	s, err := a.openStore(ctx, bucket)
	if err != nil {
		return nil, err
	}
	source, err := a.profileSource(ctx, bucket, s)
	if err != nil {
		return nil, err
	}
	if err := hasProfile(ctx, s.store, source); err != nil {
		return nil, fmt.Errorf("issuer s3://%s: %w", bucket, err)
	}
	return iss, nil
}

// reachIssuer opens the issuer for reading, once.
func (a *app) reachIssuer(ctx context.Context) (scopeMaker, error) {
	if a.issuing.opened != nil {
		return a.issuing.opened, nil
	}
	iss, err := a.newIssuer(ctx)
	if err != nil {
		return nil, err
	}
	a.issuing.opened = iss
	return iss, nil
}

func (a *app) newIssuer(ctx context.Context) (scopeMaker, error) {
	l, err := a.openLocal()
	if l != nil || err != nil {
		return l, err
	}
	bucket, prefix, err := a.issuerBucket()
	if err != nil {
		return nil, err
	}
	if bucket != "" {
		s, err := a.openStore(ctx, bucket)
		return issuer.NewS3(s.store, prefix), err
	}
	client, table, err := a.dynamoDB(ctx)
	if err != nil {
		return nil, err
	}
	return issuer.OpenDynamoDB(ctx, client, table)
}

// token returns the token to write with through g: the given one, or a fresh one of
// the given scope, which is compared with the scope fence, or claims it with --number. A flag
// takes precedence over the environment; in the environment, a token does over a scope. A
// dry run uses the number that would be next without taking it. check is called with the
// token's scope before anything is taken; its error is returned as a [callError].
func (a *app) token(ctx context.Context, g *guard.Guard, dryRun bool, check func(scope string) error) (tok guard.Token, fresh bool, err error) {
	text, textFlag := a.setting("token")
	scope, scopeFlag := a.setting("scope")
	switch {
	case textFlag && scopeFlag:
		return tok, false, usagef("--token and --scope are mutually exclusive: a token already has a scope")
	case text != "" && !scopeFlag, textFlag:
		if tok, err = a.readGiven(text); err == nil {
			err = wrongCall(check(tok.Scope()))
		}
		return tok, false, err
	case scope != "":
		if err := guard.CheckScope(scope); err != nil {
			return tok, false, err
		}
		if err := wrongCall(check(scope)); err != nil {
			return tok, false, err
		}
		if a.bringsNumber(scope) {
			tok, _, err = a.claimNumber(ctx, g, scope, &guard.ClaimOptions{DryRun: dryRun})
			return tok, err == nil && !dryRun, err
		}
		counter, err := a.openIssuer(ctx)
		if err != nil {
			return tok, false, err
		}
		var iss guard.Issuer = counter
		if dryRun {
			iss, err = a.newDryRunIssuer(ctx, counter, scope)
		} else {
			err = noteLease(ctx, a, counter, scope)
		}
		if err != nil {
			return tok, false, err
		}
		tok, err = g.Issue(ctx, iss, scope)
		if fresh = err == nil && !dryRun; fresh {
			a.taken.Token, a.taken.Counter = tok, counter
		}
		return tok, fresh, err
	case a.bringsNumber(""):
		return tok, false, usagef("--number needs --scope or S3FENCE_SCOPE")
	}
	return tok, false, &guard.Refusal{Reason: guard.ErrMissingToken, URL: "this write", Cures: []guard.Cure{
		{Kind: guard.CureGiveToken}, {Kind: guard.CureTakeToken},
	}}
}

// A callError means that a command's arguments are invalid with any token.
type callError struct{ error }

func (e callError) Unwrap() error { return e.error }

func wrongCall(err error) error {
	if err == nil {
		return nil
	}
	return callError{err}
}

// A dryRunIssuer returns the token that the counter would issue next, and takes none.
type dryRunIssuer struct {
	peeker
	home string
}

// Issue implements guard.Issuer.
func (f dryRunIssuer) Issue(ctx context.Context, scope string) (guard.Token, error) {
	id, last, err := f.Peek(ctx, scope)
	if err != nil {
		return guard.Token{}, err
	}
	tok, err := guard.NewToken(id, scope, last+1)
	if err != nil {
		return guard.Token{}, err
	}
	return tok.Exclusive(f.home)
}

// newDryRunIssuer returns an issuer for a dry run.
func (a *app) newDryRunIssuer(ctx context.Context, iss scopeMaker, scope string) (guard.Issuer, error) {
	if a.local != nil { // it creates a counter when its scope is first used
		if _, _, err := iss.CreateScope(ctx, scope); err != nil {
			return nil, err
		}
	}
	home, err := a.scopeHome(ctx, scope)
	return dryRunIssuer{iss, home}, err
}

// readToken parses the text of a token, or of the file after an @.
func readToken(text string) (guard.Token, error) {
	name, isFile := strings.CutPrefix(text, "@")
	if isFile {
		f, err := openFile(name, "read the token")
		if err != nil {
			return guard.Token{}, err
		}
		defer f.Close()
		const more = 4096 // more than any token; do not read all of a wrong file
		b, err := io.ReadAll(io.LimitReader(typed.Text(f), more))
		if err != nil {
			return guard.Token{}, fmt.Errorf("read the token: %w", err)
		}
		if text = typed.Trim(string(b)); text == "" {
			return guard.Token{}, fmt.Errorf("%w: the file %s is empty", guard.ErrMissingToken, name)
		}
	}
	return guard.ParseToken(typed.Trim(text))
}
