package sdkerr

import (
	"fmt"
	"regexp"
)

var processOutput = regexp.MustCompile(`(?s)(parse failed of process output): .*(, error: )`)

// WithoutKeys removes the output of a credential_process from err, because it may contain keys. The SDK
// quotes that output if it is not valid JSON.
func WithoutKeys(err error) error {
	if !processOutput.MatchString(fmt.Sprint(err)) { // Error itself panics for an SDK error that lacks its response
		return err
	}
	return Worded(processOutput.ReplaceAllString(err.Error(), "$1$2"), err)
}
