package binding

import (
	"context"
	"encoding/json"
	"os"
	"sync"

	"golang.org/x/sync/semaphore"
)

// maxBytes limits the content of the requests that have no reply yet. A larger request runs alone, since its upload is
// already concurrent. More would only divide the link and the message's time, and count against the function's memory.
const maxBytes = 2 * largeBody

// A room admits requests while their content fits into maxBytes.
type room struct {
	free  *semaphore.Weighted
	taken sync.Map // the bytes of each request, by its id
}

// enter waits until there is room for r, whose body has not been read yet.
func (m *room) enter(ctx context.Context, r request) error {
	size := int64(min(r.Size, maxBytes)) //nolint:gosec // it is at most maxBytes
	var args struct{ Path string }
	_ = json.Unmarshal(r.Arguments, &args) // the write reports wrong arguments
	if file, err := os.Stat(args.Path); err == nil {
		size = min(file.Size(), maxBytes)
	}
	if err := m.free.Acquire(ctx, size); err != nil {
		return err
	}
	m.taken.Store(r.ID, size)
	return nil
}

// leave frees the room of a request.
func (m *room) leave(id int) {
	if size, ok := m.taken.LoadAndDelete(id); ok {
		m.free.Release(size.(int64))
	}
}
