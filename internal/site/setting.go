package site

import (
	"net/http"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// settingTimeout limits the read of a bucket setting that a role need not be allowed to read.
const settingTimeout = 5 * time.Second

// retryBriefly is the option for such a read. One transient error must not drop the warning, and a store that
// always fails the request must not delay the command for long.
func retryBriefly(o *s3.Options) {
	o.Retryer = retry.NewStandard(func(r *retry.StandardOptions) {
		r.MaxAttempts = 3
		r.MaxBackoff = 200 * time.Millisecond
		r.Retryables = append(r.Retryables, retry.RetryableHTTPStatusCode{Codes: map[int]struct{}{http.StatusTooManyRequests: {}}})
	})
}
