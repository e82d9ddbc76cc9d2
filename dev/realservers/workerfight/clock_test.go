//go:build unix

package workerfight

import (
	"bytes"
	"cmp"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/storeclock"
)

// pastEveryAttempt is longer than an open attempt blocks its key.
const pastEveryAttempt = 800 * time.Second

// startClock starts the relay through which all workers reach MinIO. Without its skips, each attempt that a kill leaves open would
// block its key for 765 seconds. Each process has its name as its access key.
func (f *fight) startClock(minio *servers.Server) {
	var mu sync.Mutex
	rng := fork(f.rng)
	f.clock = storeclock.Start(f.T, minio, storeclock.Hooks{
		// Each request for an output may skip time, so a slow machine gets no more skips than a fast one. Most requests
		// that are held outlive the short skips.
		Before: func(r *http.Request) {
			mu.Lock()
			defer mu.Unlock()
			if _, key, _ := strings.Cut(r.URL.Path[1:], "/"); strings.HasPrefix(key, "out/") && rng.IntN(25) == 0 {
				f.clock.Skip(oneOf(rng, 3*time.Second, 10*time.Second, 20*time.Second, pastEveryAttempt, pastEveryAttempt))
			}
		},
		After: func(r *http.Request, header http.Header, body []byte) {
			if bytes.Contains(body, []byte("Request has expired")) {
				f.tally.add(expiredRequest)
			}
			if version := header.Get("X-Amz-Version-Id"); r.Method == http.MethodDelete && version != "" {
				f.journal.addDelete(version, accessKey(r))
			}
		},
	})
}

// accessKey returns the key with which r is signed, in its query or in its header.
func accessKey(r *http.Request) string {
	_, inHeader, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
	key, _, _ := strings.Cut(cmp.Or(r.URL.Query().Get("X-Amz-Credential"), inHeader), "/")
	return key
}
