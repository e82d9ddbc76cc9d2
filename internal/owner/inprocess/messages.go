package inprocess

import (
	"context"
	"log/slog"
	"strings"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
)

// OnlyWarnings returns log without the records below the warning level, such as the line that a gateway logs
// for each request.
func OnlyWarnings(log *slog.Logger) *slog.Logger { return slog.New(onlyWarnings{log.Handler()}) }

type onlyWarnings struct{ slog.Handler }

// Enabled implements slog.Handler.
func (o onlyWarnings) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn && o.Handler.Enabled(ctx, level)
}

// Show returns err with URLs in its text instead of the internal names of their scopes. url is the scope as
// it was passed to Own.
func Show(err error, url string) error {
	if err == nil {
		return nil
	}
	if text := scopename.Show(err.Error(), url); text != err.Error() {
		return sdkerr.Worded(text, err)
	}
	return err
}

// outside returns the hint for a write to url, which is under none of the prefixes in owns.
func outside(held *owner.Owner, owns []string, url string) string {
	return "this Owner owns only " + strings.Join(owns, ", ") + "; " + held.Scope().CureOutside(owns, url).String() + ", or write the object through a second Owner"
}
