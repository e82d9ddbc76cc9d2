package awsenv

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
)

// A process provides the credentials of a credential_process, as boto3 does. The SDK's provider gives the command
// to a shell, which changes an argument with $, & or *, and it accepts only one form of a time.
type process struct{ command string }

// A cachedProcess runs its process again only when the credentials have expired.
type cachedProcess struct {
	*aws.CredentialsCache
	uncached process
}

// Retrieve implements aws.CredentialsProvider. Its errors leave out the output, which may contain keys.
func (p process) Retrieve(ctx context.Context) (aws.Credentials, error) {
	out, err := p.run(ctx)
	if err != nil {
		return aws.Credentials{}, &processcreds.ProviderError{Err: fmt.Errorf("error in credential_process: %w", err)}
	}
	creds, err := parseCredentials(out)
	if err != nil {
		return aws.Credentials{}, &processcreds.ProviderError{Err: fmt.Errorf("read the output of credential_process: %w", err)}
	}
	return creds, nil
}

func (p process) run(ctx context.Context) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, processcreds.DefaultTimeout)
	defer cancel()
	args := words(p.command)
	if runtime.GOOS == "windows" { // a backslash is no escape there
		args = []string{"cmd.exe", "/C", p.command}
	}
	if len(args) == 0 {
		return nil, errors.New("the command is empty")
	}
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Env = Environ()
	cmd.Stdin = os.Stdin // it may ask for an MFA code
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil && runtime.GOOS != "windows" && strings.ContainsAny(p.command, "$~|&;<>`") {
		err = fmt.Errorf("%w; if the command needs a shell, write it as bash -o pipefail -c 'COMMAND'", err)
	}
	return out, err
}

func parseCredentials(out []byte) (creds aws.Credentials, err error) {
	var printed struct {
		Version                                                           int
		AccessKeyID, SecretAccessKey, SessionToken, Expiration, AccountID string
	}
	if err := json.Unmarshal(out, &printed); err != nil {
		return creds, err
	}
	creds = aws.Credentials{
		AccessKeyID: printed.AccessKeyID, SecretAccessKey: printed.SecretAccessKey, SessionToken: printed.SessionToken,
		AccountID: printed.AccountID, CanExpire: printed.Expiration != "", Source: processcreds.ProviderName,
	}
	switch {
	case printed.Version != 1:
		err = errors.New("its Version is not 1")
	case !creds.HasKeys():
		err = errors.New("it lacks AccessKeyId or SecretAccessKey")
	case creds.CanExpire:
		creds.Expires, err = parseExpiration(printed.Expiration)
	}
	return creds, err
}

// parseExpiration accepts the forms of ISO 8601 that date(1) and Python print.
func parseExpiration(text string) (time.Time, error) {
	for _, zone := range []string{"Z07:00", "Z0700", "Z07"} {
		if t, err := time.Parse("2006-01-02T15:04:05"+zone, strings.Replace(text, " ", "T", 1)); err == nil {
			return t, nil
		}
	}
	return time.Time{}, errors.New("its Expiration is not a time with a zone, such as 2030-01-02T15:04:05Z")
}
