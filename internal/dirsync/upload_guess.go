package dirsync

import (
	"sync"

	"github.com/s3fence/s3fence/internal/base/pool"
)

// A newKeyGuess predicts from the previous writes whether the next key is new. A key that is guessed to be new gets no HEAD
// before its PUT. If the key exists, that PUT is rejected, and the file is sent again. So a wrong guess costs much
// more than a right one saves, and keys count as new only while nearly all of them are. It is safe for concurrent use.
type newKeyGuess struct {
	mu     sync.Mutex
	anyNew bool // a key was new, or the caller expects new keys
	doubt  int  // how many more keys must be new before the next is guessed to be
}

const (
	// doubtPerKey is how many new keys outweigh an existing one.
	doubtPerKey = 16
	// maxDoubt lets the guess recover after a long series of existing keys. It spans all files in progress, since
	// their results come too late to correct the guess.
	maxDoubt = pool.Most
)

func (g *newKeyGuess) isNew() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.anyNew && g.doubt == 0
}

// note records whether a write has created its key.
func (g *newKeyGuess) note(created bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if created {
		g.anyNew = true
		g.doubt = max(g.doubt-1, 0)
	} else {
		g.doubt = min(g.doubt+doubtPerKey, maxDoubt)
	}
}
