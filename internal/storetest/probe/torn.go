package probe

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"hash"
	"math"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/s3fence/s3fence/internal/base/storefault"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

func base64Sum(h hash.Hash) string { return base64.StdEncoding.EncodeToString(h.Sum(nil)) }

// readAfterWrite reads every write back immediately.
func (p *probe) readAfterWrite(ctx context.Context) (finding, error) {
	var (
		key string // "" if a new object is needed
		w   written
		bad finding
	)
	n, err := p.play(ctx, size(p, 50, 10), func(i int) (stop bool, err error) {
		if key == "" {
			if key, w, err = p.create(ctx, "read"); err != nil {
				key = ""
				return false, err
			}
		}
		next := p.content("read-%03d", i)
		switch err := p.put(ctx, key, engine.IfMatch(w.etag), &next); judge(err) {
		case took:
			w = next
		case none, failed:
			key = "" // its ETag is not known any more
			return false, err
		default:
			bad = found(Fail, "the ETag of the newest write gets %s", words(err))
			return true, nil
		}
		// The store may catch up while a read is repeated, so only a wrong result counts then.
		reading, rule := repeatOnly(ctx, func(error) bool { return true })
		diff, err := p.compare(reading, key, w)
		switch {
		case diff != "":
			bad = found(Fail, "after write %d: %s", i+1, diff)
			return true, nil
		case err == nil && rule.repeated.Load():
			return false, errDelayed
		}
		return false, err
	})
	if bad.verdict != "" {
		return bad, nil
	}
	return found(Pass, "the newest, in each of %d writes", n), err
}

// A sight is what one read showed: which write each of its parts came from.
type sight struct {
	etag       string
	meta, size int
	body       int // -1 when it was not read
}

const (
	gone  = -2 // the object was not there
	mixed = -3 // a body of two writes, or of none
)

// huntSize returns a size that identifies write n and is large enough for a read to catch
// the write halfway.
func huntSize(n int) int { return 8<<10 + n%1000 }

func (p *probe) huntBody(n int) written {
	w := p.content("hunt")
	w.meta[tagKey] = strconv.Itoa(n) + "-" + p.run
	line := fmt.Sprintf("%08d\n", n)
	w.body = []byte(strings.Repeat(line, huntSize(n)/len(line)+1)[:huntSize(n)])
	return w
}

func huntMeta(obj engine.Object) int {
	text, _, _ := strings.Cut(obj.Metadata[tagKey], "-")
	n, err := strconv.Atoi(text)
	if err != nil {
		return mixed
	}
	return n
}

func (p *probe) headNotTorn(ctx context.Context) (finding, error) {
	return p.hunt(ctx, func(ctx context.Context, key string) (sight, error) {
		obj, err := p.Store.Head(ctx, key, engine.HeadOptions{})
		return sight{s3text.Unquote(obj.ETag), huntMeta(obj), int(obj.Size), -1}, err
	})
}

func (p *probe) getNotTorn(ctx context.Context) (finding, error) {
	return p.hunt(ctx, func(ctx context.Context, key string) (sight, error) {
		obj, body, err := p.read(ctx, key)
		s := sight{s3text.Unquote(obj.ETag), huntMeta(obj), int(obj.Size), mixed}
		if len(body) >= 8 {
			if n, perr := strconv.Atoi(string(body[:8])); perr == nil && bytes.Equal(body, p.huntBody(n).body) {
				s.body = n
			}
		}
		return s, err
	})
}

// hunt overwrites one key as fast as possible while others read it, and looks for a read
// whose parts come from two writes. Each write has its own size, metadata and ETag. Each
// distinct sight is stored once and judged when all ETags are known.
func (p *probe) hunt(ctx context.Context, read func(context.Context, string) (sight, error)) (finding, error) {
	key := p.key("hunt")
	w := p.huntBody(0)
	begin := time.Now()
	if err := p.put(ctx, key, engine.IfAbsent(), &w); err != nil {
		return finding{}, step("create an object", err)
	}
	pacer := storefault.NewPacer(time.Since(begin))
	etags := map[string]int{s3text.Unquote(w.etag): 0}

	hctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// A slow store needs longer for the same number of chances, and a fast one
	// gives enough of them sooner.
	until := time.Now().Add(size(p, 4*time.Second, 300*time.Millisecond))
	atLatest := time.Now().Add(p.budget())
	least := size(p, 50, 5)
	most := size(p, math.MaxInt, cmp.Or(p.opts.Overwrites, 100))
	if p.opts.Quick && p.opts.TimeLimited {
		least = most // the run has to wait for its stalled request anyway
	}
	var (
		mu      sync.Mutex
		seen    = map[sight]int{}
		readErr error
		sights  atomic.Int64
		wg      sync.WaitGroup
	)
	for range 4 {
		wg.Go(func() {
			for hctx.Err() == nil {
				s, err := read(ctx, key)
				if errors.Is(err, engine.ErrNotFound) {
					s = sight{meta: gone}
					err = nil
				}
				mu.Lock()
				if err != nil {
					readErr = err
					mu.Unlock()
					cancel()
					return
				}
				seen[s]++
				mu.Unlock()
				sights.Add(1)
				pacer.GiveWay()
			}
		})
	}
	var bad finding
	var writeErr error
	writes := 0
	watched := 0 // the overwrites during which a read has ended
	for hctx.Err() == nil && bad.verdict == "" && writeErr == nil && (watched < least || (watched < most && time.Now().Before(until))) {
		// The first read may outlast the budget.
		if over := time.Since(atLatest); writes >= 5 && over > 0 && (sights.Load() > 0 || over > maxSilence) {
			break
		}
		next := p.huntBody(writes + 1)
		before := sights.Load()
		end := pacer.Begin()
		err := p.put(ctx, key, engine.IfMatch(w.etag), &next)
		end()
		switch judge(err) {
		case took:
			writes++
			if sights.Load() > before {
				watched++
			}
			w = next
			etags[s3text.Unquote(w.etag)] = writes
		case none, failed:
			writeErr = err
		default:
			bad = found(Fail, "the ETag of the newest write gets %s", words(err))
		}
	}
	cancel()
	wg.Wait()
	err := cmp.Or(writeErr, readErr)
	if bad.verdict != "" {
		return bad, nil
	}
	torn := 0
	example := ""
	for s, n := range seen {
		if _, known := etags[s.etag]; !known && writeErr != nil {
			etags[s.etag] = writes + 1 // this must be the ETag of the write whose response was lost
		}
		if why := s.torn(etags); why != "" {
			torn += n
			example = why
		}
	}
	if torn > 0 {
		return found(Fail, "%d of %d reads were torn during %d overwrites: %s", torn, sights.Load(), writes, example), nil
	}
	if err != nil {
		return finding{}, err
	}
	if watched == 0 {
		return finding{}, errDelayed
	}
	return found(Pass, "0 of %d reads were torn during %d overwrites", sights.Load(), writes), nil
}

// torn describes how a sight mixes two writes. It returns "" if it shows only one.
func (s sight) torn(etags map[string]int) string {
	n, known := etags[s.etag]
	switch {
	case s.meta == gone:
		return "it was not there at all"
	case !known:
		return fmt.Sprintf("an ETag that no write was given: %s", s.etag)
	case s.meta != n:
		return fmt.Sprintf("the ETag of write %d with the metadata of write %d", n, s.meta)
	case s.size != huntSize(n):
		return fmt.Sprintf("the ETag of write %d with the size of another", n)
	case s.body == mixed:
		return "bytes of two writes"
	case s.body >= 0 && s.body != n:
		return fmt.Sprintf("the ETag of write %d with the bytes of write %d", n, s.body)
	}
	return ""
}
