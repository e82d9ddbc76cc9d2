// Package probe implements the store test, which uses real requests to find out how a
// store behaves. Many S3-compatible stores accept If-Match and If-None-Match but ignore
// them, or enforce them for a PUT but not for a multipart upload, or respond to HEAD with
// the metadata of one write and the ETag of another. s3fence can't protect writes to such
// a store.
//
//	report, err := probe.Run(ctx, probe.Target{
//		Store: s3store.New(client, "bucket", nil), S3: client, Bucket: "bucket",
//	}, nil)
//
// Run writes objects, most of them small, under <root>/.s3fence/probe-<random>/ and removes them
// afterwards. It never changes a setting of the bucket. If the bucket keeps each new
// object under retention, the probe's objects ask for a retention measured in seconds.
//
// A check passes only on evidence. After a timeout, throttling, a 5xx or a broken connection, the
// request or the check is repeated. If a check stays inconclusive and has no safe fallback, the run
// has no verdict. Checks with rounds have a time budget, so a slow store gets fewer rounds.
//
// A run can show that a store is unsafe. A clean run is strong evidence but no
// guarantee, since races and torn reads happen by chance. The result applies to the
// store at the time of the run: test it again after an upgrade.
package probe

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/s3store"
)

// Version is the probe's version. It increases when the findings of earlier runs no longer
// count. A new property does not raise it: a profile shows whether that was tested.
const Version = 2

// S3API is the subset of *s3.Client that the probe uses for operations that [engine.Store] lacks.
type S3API interface {
	PutObject(context.Context, *s3.PutObjectInput, ...func(*s3.Options)) (*s3.PutObjectOutput, error)
	DeleteObject(context.Context, *s3.DeleteObjectInput, ...func(*s3.Options)) (*s3.DeleteObjectOutput, error)
	CopyObject(context.Context, *s3.CopyObjectInput, ...func(*s3.Options)) (*s3.CopyObjectOutput, error)
	CreateMultipartUpload(context.Context, *s3.CreateMultipartUploadInput, ...func(*s3.Options)) (*s3.CreateMultipartUploadOutput, error)
	UploadPart(context.Context, *s3.UploadPartInput, ...func(*s3.Options)) (*s3.UploadPartOutput, error)
	CompleteMultipartUpload(context.Context, *s3.CompleteMultipartUploadInput, ...func(*s3.Options)) (*s3.CompleteMultipartUploadOutput, error)
	AbortMultipartUpload(context.Context, *s3.AbortMultipartUploadInput, ...func(*s3.Options)) (*s3.AbortMultipartUploadOutput, error)
	ListMultipartUploads(context.Context, *s3.ListMultipartUploadsInput, ...func(*s3.Options)) (*s3.ListMultipartUploadsOutput, error)
	ListObjectVersions(context.Context, *s3.ListObjectVersionsInput, ...func(*s3.Options)) (*s3.ListObjectVersionsOutput, error)
	GetBucketVersioning(context.Context, *s3.GetBucketVersioningInput, ...func(*s3.Options)) (*s3.GetBucketVersioningOutput, error)
	GetBucketEncryption(context.Context, *s3.GetBucketEncryptionInput, ...func(*s3.Options)) (*s3.GetBucketEncryptionOutput, error)
	GetBucketLifecycleConfiguration(
		context.Context, *s3.GetBucketLifecycleConfigurationInput, ...func(*s3.Options),
	) (*s3.GetBucketLifecycleConfigurationOutput, error)
	GetBucketReplication(context.Context, *s3.GetBucketReplicationInput, ...func(*s3.Options)) (*s3.GetBucketReplicationOutput, error)
	GetObjectLockConfiguration(context.Context, *s3.GetObjectLockConfigurationInput, ...func(*s3.Options)) (*s3.GetObjectLockConfigurationOutput, error)
}

var _ S3API = (*s3.Client)(nil)

// A Target is the bucket to test.
type Target struct {
	// Store is the bucket as a Guard would use it. Required.
	Store engine.Store
	// S3 is a client for the same bucket, if the store speaks S3. Without it, the S3-only
	// checks (multipart uploads, deletes, copies, settings) are skipped.
	S3 S3API
	// Bucket is the bucket's name, required with S3.
	Bucket string
	// Remove deletes one of the probe's objects if S3 is nil. Default: none, and the
	// probe's objects stay.
	Remove func(ctx context.Context, key string) error
	// Guarded is the prefix of the keys that will be guarded: lifecycle rules that expire
	// them produce a warning. Default: the whole bucket.
	Guarded string
	// Open creates Store with another client, for requests that the probe gives their own
	// retention or alters in transit. Default: [s3store.New] without options.
	Open func(*s3.Client) engine.Store
}

// Options configure a run. A nil *Options or a zero field means the default.
type Options struct {
	// Quick runs fewer and smaller races and shorter searches for torn reads. It takes
	// under three seconds on a local store, and still covers every property.
	Quick bool
	// Overwrites ends each search for torn reads in a quick run after this many overwrites, or
	// after 300 ms, whichever comes first. Default: 100.
	Overwrites int
	// TimeLimited makes a quick run include the check that takes up to two minutes: whether
	// the store drops a request whose body stalls ([LimitTimeLimited]). Full runs always
	// include it.
	TimeLimited bool
	// Progress is called before each check, and every second while a check waits, from
	// one goroutine.
	Progress func(done, total int, property string)
	// Checked is called after each check, from one goroutine.
	Checked func(Check)
	// Interrupted is called when the context has ended and the probe's objects are about
	// to be removed. where is their location.
	Interrupted func(where string)
	// Prefix is the root: the probe's objects go to <Prefix>/.s3fence/. Default:
	// the top level of the bucket.
	Prefix string
	// Leave allows the probe's objects to stay if a bucket keeps each new object under
	// retention, and a shorter one is not possible. Without it, Run returns
	// [ErrRetention] in that case.
	Leave bool
	// Logger receives the warning that a finding is only assumed. Default: [slog.Default].
	Logger *slog.Logger
}

// A Verdict is the result of one check or of a whole run.
type Verdict string

// The verdicts. A run's verdict is Pass or Fail.
const (
	// Pass: the store does what was wanted.
	Pass Verdict = "pass"
	// Fail: the store lacks a property that guarded writes need.
	Fail Verdict = "fail"
	// Limit: the store lacks a property that only the capability in [Check.Limit] needs.
	Limit Verdict = "limit"
	// Info: a fact about the store that nothing depends on.
	Info Verdict = "info"
	// Skipped: not applicable here, or not allowed.
	Skipped Verdict = "skipped"
	// Warn: nothing that s3fence needs, but worth knowing.
	Warn Verdict = "warn"
)

// The limits: capabilities that plain guarded PUTs don't need.
const (
	LimitMultipartIfNoneMatch = "multipart-if-none-match"
	LimitMultipartIfMatch     = "multipart-if-match"
	LimitMultipartMetadata    = "multipart-metadata"
	LimitMultipartRace        = "multipart-put-race"
	LimitMultipartParts       = "multipart-parts"
	LimitCopySource           = "copy-source-if-match"
	LimitMetadata2KB          = "metadata-2kb"
	LimitCreateOverMarker     = "create-over-delete-marker"
	LimitFenceLost            = "fence-lost-detection"
)

// A Check is one property and its result.
type Check struct {
	Property string
	// Why explains why the property matters.
	Why         string
	Wanted, Got string
	Verdict     Verdict
	// Limit is the capability that is unsafe, if the verdict is Limit.
	Limit string
	// Duration of the check.
	Duration time.Duration
}

// A Report is what a run found.
type Report struct {
	// Verdict is Fail when a property that plain guarded PUTs need fails, else Pass.
	Verdict Verdict
	// Limits are the capabilities that are unsafe regardless of Verdict, sorted.
	Limits []string
	Checks []Check
	// ETagKinds says for each requested encryption ("none", "AES256", "aws:kms") whether
	// identical content gets the same ETag again. An encryption that the store rejects
	// is absent.
	ETagKinds map[string]engine.ETagKind
	// UniqueETags reports whether every write gets its own ETag without encryption.
	UniqueETags bool
	// CompletesAfterChange reports whether an upload can be completed over an object that
	// was written after the upload began, using that object's ETag.
	CompletesAfterChange bool
	// TimeLimited reports whether the store rejects expired replacements, and has predictable ETags.
	// TimeLimitedFailed lists the properties that failed. An untested property counts as
	// neither passed nor failed.
	TimeLimited       bool
	TimeLimitedFailed []string
	// LimitedWrites and LimitedWritesFailed are the same for what every scope needs: that expired
	// replacements, creates and deletes are rejected.
	LimitedWrites       bool
	LimitedWritesFailed []string
	// ConditionalDelete reports whether the store honours If-Match on a delete.
	ConditionalDelete bool
	// Version of the probe, and whether the run was a quick one.
	Version int
	Quick   bool
	// Duration of the run.
	Duration time.Duration
}

// Run tests target. If the network, permissions or the context keep it from continuing,
// it returns its findings so far and an error. Such an error says nothing about the
// store. The report then has no verdict, or Fail if a property had failed before.
//
// The probe's objects are removed at the end, even after an error or when ctx has ended
// (with a separate timeout of 30 seconds).
func Run(ctx context.Context, target Target, opts *Options) (Report, error) {
	p := newProbe(target, opts)
	return p.execute(ctx, p.properties())
}

func newProbe(target Target, opts *Options) *probe {
	p := &probe{Target: target, silence: maxSilence}
	if opts != nil {
		p.opts = *opts
	}
	p.Store = notedStore{p.Store, p}
	p.client, _ = p.S3.(*s3.Client)
	if p.S3 != nil {
		p.S3 = notedS3{p.S3, p}
	}
	p.run = strings.ToLower(rand.Text()[:16])
	p.root = engine.RootKey(p.opts.Prefix, "probe-"+p.run+"/")
	p.report = Report{Version: Version, Quick: p.opts.Quick, ETagKinds: map[string]engine.ETagKind{}}
	return p
}

// execute tests these properties, and cleans up.
func (p *probe) execute(ctx context.Context, props []property) (Report, error) {
	begin := time.Now()
	err := p.all(ctx, props)
	p.stopSilent()
	p.reportChanged(ctx)
	p.clean(ctx)
	p.report.Duration = time.Since(begin)
	switch {
	case p.report.failed():
		p.report.Verdict = Fail
	case err == nil:
		p.report.Verdict = Pass
	}
	for _, c := range p.report.Checks {
		if c.Verdict == Limit && !slices.Contains(p.report.Limits, c.Limit) {
			p.report.Limits = append(p.report.Limits, c.Limit)
		}
	}
	slices.Sort(p.report.Limits)
	p.report.timeLimited(p.S3 != nil)
	if err != nil {
		p.report.UniqueETags = false // establishing this takes several checks
		if errors.Is(err, engine.ErrNoBucket) {
			return p.report, err
		}
		if p.report.Verdict == "" && ctx.Err() == nil && p.untried != nil {
			err = fmt.Errorf("%w; the store test is inconclusive, and must be repeated", err)
		}
		return p.report, fmt.Errorf("probe %s: %w", p.Store.URL(p.root), err)
	}
	return p.report, nil
}

// failed reports whether a property has failed that plain guarded PUTs need.
func (r *Report) failed() bool {
	return slices.ContainsFunc(r.Checks, func(c Check) bool { return c.Verdict == Fail })
}

// A probe is one run.
type probe struct {
	Target
	opts   Options
	run    string // random, in every key and body
	root   string
	report Report

	// versioning is the status that the bucket reports: "", Enabled, Suspended; or unknown.
	versioning string
	// first is the trial write made when a setting can't be read.
	first *firstWrite
	// retention is what the probe's objects ask for, if the bucket has a default retention.
	retention *BriefRetention
	// stays reports whether the objects must stay until the default retention ends.
	stays bool
	// changed are the rejected writes after which the object had changed.
	changed   []string
	refusals  int
	bigBuffer []byte
	// untried is why the store can't pass, although it may have failed nothing. The run goes on, since
	// it may still show a failure.
	untried error
	// slowRaces reports whether the store keeps racing writers waiting for each other.
	slowRaces bool
	// lateRaces is how many races in a row have had only late losers.
	lateRaces int
	// mayRepeat reports whether the current check will be repeated if a fault ends it.
	mayRepeat bool

	// client is S3, if that is the SDK's own client.
	client *s3.Client
	// firstDate is the first date that the store returned, at local time firstAt.
	firstDate, firstAt time.Time
	// undated reports whether a response to a PUT had no Date.
	undated bool
	// silent are the deliberately stalled requests. If there are none, notSilent or silentErr says why.
	silent      []*silentRun
	silence     time.Duration
	silentErr   error
	notSilent   string
	done, total int

	mu     sync.Mutex
	serial int
	keys   []string
	left   left
}

// A property is one row of the report.
type property struct {
	name, why, wanted string
	// s3 reports whether the check needs Target.S3.
	s3 bool
	// needed reports whether plain guarded PUTs depend on the property. If so, a store
	// can't pass without a test of it.
	needed bool
	// assumed reports whether writers rely on the property unless the profile says otherwise. If so,
	// a store can pass without a test of it only if it lacks the feature.
	assumed bool
	check   func(context.Context) (finding, error)
}

// A finding is what a check found.
type finding struct {
	verdict Verdict
	got     string
	limit   string
}

func found(v Verdict, format string, args ...any) finding {
	return finding{verdict: v, got: fmt.Sprintf(format, args...)}
}

func limited(limit, format string, args ...any) finding {
	return finding{Limit, fmt.Sprintf(format, args...), limit}
}

func (p *probe) all(ctx context.Context, props []property) error {
	if p.S3 != nil && p.Bucket == "" {
		return errors.New("a target with S3 needs its bucket's name")
	}
	if err := p.reach(ctx); err != nil {
		return err
	}
	p.total = len(props)
	for i, prop := range props {
		p.done = i
		if err := ctx.Err(); err != nil {
			return err
		}
		if p.opts.Progress != nil {
			p.opts.Progress(i, len(props), prop.name)
		}
		begin := time.Now()
		f := found(Skipped, "not applicable: not an S3 store")
		if !prop.s3 || p.S3 != nil {
			var err error
			if f, err = p.test(ctx, prop); err != nil {
				return fmt.Errorf("%s: %w", prop.name, err)
			}
		}
		p.checked(Check{
			Property: prop.name, Why: prop.why, Wanted: prop.wanted, Got: f.got, Verdict: f.verdict, Limit: f.limit,
			Duration: time.Since(begin),
		})
		if prop.name == limitETagForm {
			_, _ = p.despiteOutage(ctx, func(ctx context.Context) (finding, error) {
				p.startSilent(ctx)
				return finding{}, p.silentErr // limitSilent reports it
			})
		}
	}
	if p.opts.Progress != nil {
		p.opts.Progress(len(props), len(props), "")
	}
	return p.untried
}

// test runs the check of prop. It returns an error if the run can't go on.
func (p *probe) test(ctx context.Context, prop property) (finding, error) {
	f, err := p.despiteOutage(ctx, prop.check)
	switch {
	case err == nil:
		return p.unlessSignedAgain(ctx, prop, f), nil
	case ctx.Err() != nil: // whatever the requests in flight returned
		return f, ctx.Err()
	case errors.Is(err, errDelayed) && slices.Contains(limitsInTime, prop.name): // in every repeat
		return noTimeLimits("%v", errDelayed), nil
	}
	f = found(Skipped, "could not be tried: %v", err)
	switch step, ok := errors.AsType[*stepError](err); {
	case errors.Is(err, errContradictory404):
	case !ok:
		// While the store serves other requests, a later check may still prove a failure. But nothing
		// may be written until its retention is known.
		if !isFault(err) || prop.name == objectLock || !p.control(ctx, commits) {
			if inconclusive(err) || serverError(err) {
				p.untried = cmp.Or(p.untried, err)
			}
			return f, meaning(err)
		}
	case prop.needed && judge(err) != rejected: // the store's handling of conditions or ETags made the step fail
		return found(Fail, "could not be tried: %v", step), nil
	case prop.needed, prop.assumed && judge(err) != unsupported:
		err = fmt.Errorf("%s: %w", step.step, step.err)
	default:
		return f, nil
	}
	p.untried = cmp.Or(p.untried, fmt.Errorf("%s could not be tried: %w", prop.name, err))
	return f, nil
}

// reportChanged reports the rejected writes that have changed an object, if the run has ended before
// their check.
func (p *probe) reportChanged(ctx context.Context) {
	for _, prop := range p.writeProperties() {
		if _, failed := p.report.hold(prop.name); prop.name == refusedUnchanged && len(p.changed) > 0 && len(failed) == 0 {
			f, _ := prop.check(ctx) // it sends no request
			p.checked(Check{Property: prop.name, Why: prop.why, Wanted: prop.wanted, Got: f.got, Verdict: f.verdict})
		}
	}
}

// reach returns an error if the client can't talk to the bucket at all, for example because of
// its region or a certificate. Every check would fail, through no fault of the store. A denied
// HEAD does not count: S3 denies it for a missing key unless the caller may list the bucket.
func (p *probe) reach(ctx context.Context) error {
	ctx, _ = repeatOnly(ctx, rateLimited)
	_, err := p.Store.Head(ctx, p.root+"absent", engine.HeadOptions{})
	status, _ := statusOf(err)
	if errors.Is(err, engine.ErrNoBucket) || (errors.Is(err, engine.ErrNotSent) && status == 0) ||
		(errors.Is(err, engine.ErrRejected) && s3store.CauseOf(err) != nil) {
		return err
	}
	return nil
}

func (p *probe) checked(c Check) {
	p.report.Checks = append(p.report.Checks, c)
	if p.opts.Checked != nil {
		p.opts.Checked(c)
	}
}

// size picks the value for a full or a quick run.
func size[T any](p *probe, full, quick T) T {
	if p.opts.Quick {
		return quick
	}
	return full
}

// key returns a new key, which will be removed.
func (p *probe) key(name string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.serial++
	k := fmt.Sprintf("%s%s-%d", p.root, name, p.serial)
	p.keys = append(p.keys, k)
	return k
}
