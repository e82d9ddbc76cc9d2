package engine

import (
	"crypto/md5"
	"crypto/rand"
	"encoding/hex"
	"sync"
	"sync/atomic"
	"time"

	"github.com/s3fence/s3fence/internal/base/bounded"
)

// A Stamp is a random string to include in the content of a write, for example in a JSON field or a
// comment. Nobody else can have written content that contains it, so the ETag is new to every key, and
// the write need not wait for older requests to expire. See [PutOptions.Stamp].
//
// That is no longer true once the content has been sent, because another writer may copy it. So a
// Stamp remembers what was sent with it. A second write of identical content, to any key, waits if the
// key may have held that content in the meantime. Pass the Stamp to every write whose content contains
// it, and don't share such content in any other way before it is written.
//
// The zero value is ready for use. A Stamp is safe for concurrent use, and must not be copied. Create
// a new one for each unit of work, because it keeps about 300 bytes for each write.
type Stamp struct {
	mu   sync.Mutex
	text string
	sent map[[md5.Size]byte]firstSend
}

// A writeIdentity is the same for all attempts of one write. The URL alone does not tell two stores apart.
type writeIdentity struct {
	// guard stands for the Guard that makes the write, and so for its store.
	guard  *stampedWrites
	url    string
	record Record
}

// A firstSend is the first committing request for some bytes that contain a stamp.
type firstSend struct {
	by writeIdentity
	// observed is a date of that write's store from before the request. It is zero if none is known.
	observed time.Time
	moment   uint64
	// repeated is set once another write has sent the bytes too.
	repeated bool
}

// moments is a logical clock that orders events in this process.
var moments atomic.Uint64

// String returns the text: 128 random bits in hexadecimal, the same at each call. It is safe to publish.
func (s *Stamp) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.text == "" {
		var random [16]byte
		rand.Read(random[:])
		s.text = hex.EncodeToString(random[:])
	}
	return s.text
}

// sending notes that a write is about to send the bytes with this MD5.
func (s *Stamp) sending(sum [md5.Size]byte, by writeIdentity, observed time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sent == nil {
		s.sent = make(map[[md5.Size]byte]firstSend)
	}
	first, ok := s.sent[sum]
	if !ok {
		first = firstSend{by: by, observed: observed, moment: moments.Add(1)}
	}
	first.repeated = first.repeated || first.by != by
	s.sent[sum] = first
}

// sentByAnother reports whether a write other than w has sent the bytes with this MD5. The attempts of w
// don't count: at most one of them is applied, and none is made after that.
func (s *Stamp) sentByAnother(sum [md5.Size]byte, w writeIdentity) (first firstSend, sent bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	first, ok := s.sent[sum]
	own := !first.repeated && first.by == w
	return first, ok && !own
}

// stampedWrites keeps a Guard's last stamped write to each key. Forgetting one is safe, and an
// entry is used only while the object still has that write's fence record.
type stampedWrites struct {
	mu sync.Mutex
	m  bounded.Map[string, stampedWrite]
}

type stampedWrite struct {
	record string
	moment uint64
}

// applied notes that the write with this record has been applied to key.
func (s *stampedWrites) applied(key string, record Record) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.m.Put(key, stampedWrite{record.String(), moments.Add(1)}, maxRemembered)
}

// appliedBefore reports whether the write with this record is known to have been applied to key before moment.
func (s *stampedWrites) appliedBefore(key, record string, moment uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	last, ok := s.m.Get(key)
	return ok && last.record == record && last.moment < moment
}
