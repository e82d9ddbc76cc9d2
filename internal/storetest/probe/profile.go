package probe

import (
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// Profile returns the findings as the profile of bucket, for [engine.Guard.SaveProfile]. endpoint
// is the name that [s3store.EndpointName] gives the store. A run without a verdict does not pass.
func (r Report) Profile(endpoint, bucket string) engine.Profile {
	p := engine.Profile{
		Endpoint: endpoint, Bucket: bucket, Pass: r.Verdict == Pass, Limits: r.Limits,
		UniqueETags: r.UniqueETags, ETagKinds: r.ETagKinds,
		CompletesAfterChange: r.CompletesAfterChange, ConditionalDelete: r.ConditionalDelete,
		TimeLimited: r.TimeLimited, TimeLimitedFailed: r.TimeLimitedFailed,
		LimitedWrites: r.LimitedWrites, LimitedWritesFailed: r.LimitedWritesFailed,
		Probe: r.Version, Quick: r.Quick, Proven: time.Now().UTC().Truncate(time.Second),
	}
	p.WritesPassReaders, _ = r.hold(writesPassReaders)
	_, resolved := r.hold(keysAsGiven)
	p.KeysArePaths = len(resolved) > 0
	for _, c := range r.Checks {
		if c.Verdict == Fail {
			p.Failed = append(p.Failed, c.Property)
		}
	}
	return p
}
