package nested

// A job may fall back on an s3fence command for a write that the run's gateway has refused. The gateway
// does not see that command. So the run leaves a file with the refused operation, which the command marks.

import (
	"os"
	"strings"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/rundir"
)

// fallbacks counts those files.
const fallbacks = "fallbacks"

func (r Run) fallbackFile(store Store, url string) string {
	return r.file("fallback-" + store.nameFor(url))
}

// AwaitFallback notes that the gateway has refused an operation at url.
func (r Run) AwaitFallback(store Store, operation, url string) {
	name := r.fallbackFile(store, url)
	if !exists(name) {
		if r.counted(fallbacks) >= MaxRefusals {
			return
		}
		r.count(fallbacks)
	}
	if os.WriteFile(name, []byte(operation), 0o600) == nil {
		_ = rundir.Share(name) // if not, the refusal stays
	}
}

// noteFallback notes that a command has written or deleted url.
func (r Run) noteFallback(store Store, url string) {
	f, err := os.OpenFile(r.fallbackFile(store, url), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return // nothing was refused there
	}
	_, _ = f.WriteString(".")
	_ = f.Close()
}

// FellBack reports whether a command has written url since the gateway refused the operation there.
func (r Run) FellBack(store Store, operation, url string) bool {
	text, err := os.ReadFile(r.fallbackFile(store, url))
	return err == nil && strings.HasPrefix(string(text), operation+".")
}
