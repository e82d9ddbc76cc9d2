// Package otels3fence reports s3fence's operations to OpenTelemetry: a span and some
// metrics for each operation. It is a separate module, so that s3fence does not pull
// OpenTelemetry into programs that don't use it.
//
//	o, err := otels3fence.New(nil)
//	g := store.Guard(&guard.Options{Observer: o})
//
// Each operation is a span named "s3fence put", "s3fence issue" and so on, which encloses the spans of
// the SDK's own instrumentation. Refusing a stale write is a normal outcome: its span has no error
// status, and no metric counts it as a failure. docs/reference/observability.md lists all the names.
package otels3fence

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/trace"

	"github.com/s3fence/s3fence/guard"
)

// scopeName is the instrumentation scope of all spans and metrics.
const scopeName = "github.com/s3fence/s3fence/otels3fence"

// The metrics. Dashboards depend on the names: new ones may be added, but existing ones
// never change.
const (
	// metricOperations counts operations by operation, outcome and reason.
	metricOperations = "s3fence.operations"
	// metricDuration is a histogram of operation durations in seconds. Like the next two
	// metrics, it is broken down by operation and outcome.
	metricDuration = "s3fence.operation.duration"
	// metricRequests is a histogram of the requests per operation.
	metricRequests = "s3fence.operation.requests"
	// metricWritten counts the bytes that became objects, including those that the store copied.
	metricWritten = "s3fence.written"
)

// The attributes of both spans and metrics, followed by the span-only attributes.
const (
	attrOperation = attribute.Key("s3fence.operation")
	attrOutcome   = attribute.Key("s3fence.outcome")
	attrReason    = attribute.Key("s3fence.reason")
	// attrScope appears on metrics only with Options.ScopeInMetrics.
	attrScope = attribute.Key("s3fence.scope")

	attrURL       = attribute.Key("s3fence.url")
	attrToken     = attribute.Key("s3fence.token")
	attrSequence  = attribute.Key("s3fence.sequence")
	attrHeldToken = attribute.Key("s3fence.held.token")
	attrRequests  = attribute.Key("s3fence.requests")
	attrBytes     = attribute.Key("s3fence.bytes")
)

// Options configure New. The zero value of each field means its default.
type Options struct {
	// TracerProvider and MeterProvider are where spans and metrics go. Default:
	// the global ones.
	TracerProvider trace.TracerProvider
	MeterProvider  metric.MeterProvider
	// ScopeInMetrics adds the scope to the metrics. Each scope then has its own series,
	// so it is for programs that use few scopes. Default: only spans have it.
	ScopeInMetrics bool
}

type observer struct {
	tracer   trace.Tracer
	ops      metric.Int64Counter
	duration metric.Float64Histogram
	requests metric.Int64Histogram
	written  metric.Int64Counter
	scoped   bool
}

// New returns an observer for [guard.Options] and for the leases of package issuer. opts
// may be nil. It fails if the instruments can't be created.
func New(opts *Options) (guard.Observer, error) {
	var o Options
	if opts != nil {
		o = *opts
	}
	if o.TracerProvider == nil {
		o.TracerProvider = otel.GetTracerProvider()
	}
	if o.MeterProvider == nil {
		o.MeterProvider = otel.GetMeterProvider()
	}
	meter := o.MeterProvider.Meter(scopeName)
	ops, err1 := meter.Int64Counter(metricOperations, metric.WithUnit("{operation}"),
		metric.WithDescription("Operations by outcome. Refusals do not count as failures."))
	duration, err2 := meter.Float64Histogram(metricDuration, metric.WithUnit("s"),
		metric.WithDescription("Duration of operations, including all their requests."),
		metric.WithExplicitBucketBoundaries(0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300, 1800))
	requests, err3 := meter.Int64Histogram(metricRequests, metric.WithUnit("{request}"),
		metric.WithDescription("Requests that operations made, failed ones included."),
		metric.WithExplicitBucketBoundaries(1, 2, 3, 4, 6, 10, 20, 100, 1000, 10000))
	written, err4 := meter.Int64Counter(metricWritten, metric.WithUnit("By"),
		metric.WithDescription("Bytes that were written and became objects."))
	if err := errors.Join(err1, err2, err3, err4); err != nil {
		return nil, err
	}
	return &observer{
		tracer: o.TracerProvider.Tracer(scopeName), ops: ops, duration: duration,
		requests: requests, written: written, scoped: o.ScopeInMetrics,
	}, nil
}

// Begin implements guard.Observer.
func (o *observer) Begin(ctx context.Context, op guard.Operation) (context.Context, func(guard.Completion)) {
	begun := time.Now()
	attrs := []attribute.KeyValue{attrOperation.String(string(op.Op)), attrScope.String(op.Scope)}
	if op.URL != "" {
		attrs = append(attrs, attrURL.String(op.URL))
	}
	ctx, span := o.tracer.Start(ctx, "s3fence "+string(op.Op), trace.WithAttributes(attrs...))
	return ctx, func(c guard.Completion) {
		o.measure(ctx, op, c, time.Since(begun))
		describe(span, c)
		span.End()
	}
}

func describe(span trace.Span, c guard.Completion) {
	span.SetAttributes(attrOutcome.String(string(c.Outcome)), attrRequests.Int(c.Requests))
	if c.Reason != "" {
		span.SetAttributes(attrReason.String(c.Reason))
	}
	if !c.Token.IsZero() {
		span.SetAttributes(attrToken.Int64(c.Token.Number()))
	}
	if s := c.Result.Record.Sequence; s > 0 {
		span.SetAttributes(attrSequence.Int64(s))
	}
	if c.Held != nil {
		span.SetAttributes(attrHeldToken.Int64(c.Held.Number))
	}
	if wrote(c) {
		span.SetAttributes(attrBytes.Int64(c.Result.Bytes))
	}
	if c.Outcome == guard.Failed {
		span.SetStatus(codes.Error, fmt.Sprint(c.Err))
	}
}

func (o *observer) measure(ctx context.Context, op guard.Operation, c guard.Completion, took time.Duration) {
	attrs := []attribute.KeyValue{attrOperation.String(string(op.Op)), attrOutcome.String(string(c.Outcome))}
	if o.scoped {
		attrs = append(attrs, attrScope.String(op.Scope))
	}
	what := metric.WithAttributes(attrs...)
	o.duration.Record(ctx, took.Seconds(), what)
	o.requests.Record(ctx, int64(c.Requests), what)
	if wrote(c) {
		o.written.Add(ctx, c.Result.Bytes, what)
	}
	if c.Reason != "" {
		what = metric.WithAttributes(append(attrs, attrReason.String(c.Reason))...)
	}
	o.ops.Add(ctx, 1, what)
}

// wrote reports whether the operation sent the object's current bytes. Bytes that an
// earlier call sent or that the store copied don't count.
func wrote(c guard.Completion) bool {
	switch c.Outcome {
	case guard.Created, guard.Replaced, guard.Removed, guard.Claimed:
		return true
	}
	return false
}
