package cli

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/s3fence/s3fence/internal/base/usage"
)

var encryptions = []string{"AES256", "aws:kms", "aws:kms:dsse"}

// SSEFlags adds the flags for server-side encryption. Set c.Args first.
func (c *Command) SSEFlags(sse, key *string) {
	c.sse = sse
	c.sseKey = key
	f := c.Flags()
	f.StringVar(sse, "sse", "", "server-side encryption: AES256, aws:kms or aws:kms:dsse (default: the bucket's setting)")
	f.StringVar(key, "sse-kms-key-id", "", "KMS key for --sse aws:kms")
	CompleteWith(f, "sse", encryptions...)
	c.explainBareSSE()
}

// explainBareSSE gives --sse without a value, which the AWS CLI accepts, an error of its own. Such a flag
// either ends the command line, or takes the next argument or flag as its value.
func (c *Command) explainBareSSE() {
	bare := usage.Errorf("--sse needs a value: for the AWS CLI's plain --sse, use --sse AES256")
	c.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if missing, ok := errors.AsType[*pflag.ValueRequiredError](err); ok && missing.GetSpecifiedName() == "sse" {
			return bare
		}
		return cmd.Root().FlagErrorFunc()(cmd, err)
	})
	checkArgs := c.Args
	c.Args = func(cmd *cobra.Command, args []string) error {
		err := checkArgs(cmd, args)
		tookArgument := err != nil && *c.sse != "" && !slices.Contains(encryptions, *c.sse)
		if tookArgument || strings.HasPrefix(*c.sse, "-") {
			return bare
		}
		return err
	}
}
