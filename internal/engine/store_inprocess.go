package engine

import (
	"context"
	"io"
	"log/slog"

	"github.com/s3fence/s3fence/internal/base/rules"
)

// InProcess is embedded by a [Store] that has no server, such as the embedded store. It implements the methods
// that only a server needs.
type InProcess struct{}

// StreamPart returns [ErrUnsupported].
func (InProcess) StreamPart(context.Context, Upload, int, io.Reader, int64) (Part, error) {
	return Part{}, ErrUnsupported
}

// Annotated returns false.
func (InProcess) Annotated(context.Context, string, string) (bool, error) { return false, nil }

// Grants returns none.
func (InProcess) Grants(context.Context, string, string) ([]Grant, error) { return nil, nil }

// NotificationRules returns none.
func (InProcess) NotificationRules(context.Context) ([]NotificationRule, error) { return nil, nil }

// DeleteVersion returns [ErrUnsupported].
func (InProcess) DeleteVersion(context.Context, string, string) error { return ErrUnsupported }

// Drain returns immediately, because no write outlives its call.
func (InProcess) Drain(context.Context) {}

// Outlasts returns false.
func (InProcess) Outlasts(context.Context, error) bool { return false }

// Profile returns nil.
func (InProcess) Profile(Store, string, *slog.Logger) ProfileSource { return nil }

// Endpoint returns the name of the embedded store's endpoint.
func (InProcess) Endpoint(context.Context) (string, error) { return rules.LocalEndpoint, nil }

// OnAWS returns false.
func (InProcess) OnAWS(context.Context) bool { return false }

// Traits returns the zero value.
func (InProcess) Traits() Traits { return Traits{} }
