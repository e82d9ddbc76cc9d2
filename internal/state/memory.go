package state

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/s3fence/s3fence/internal/engine"
)

// Memory returns the [engine.Memory] of one bucket. endpoint distinguishes buckets of the
// same name: it is only compared, and must not be empty.
//
// An entry is visible immediately in this File, and in other Files at most a second after it is written
// to disk. When the file can't be read or written any more, the first call that notices returns the
// error, and nothing more is remembered. A damaged entry is also an error, until it is replaced.
func (f *File) Memory(endpoint, bucket string) (engine.Memory, error) {
	if endpoint == "" || bucket == "" {
		return nil, f.failed("use", fmt.Errorf("endpoint %q and bucket %q don't name a bucket", endpoint, bucket))
	}
	m := &memory{f: f, endpoint: endpoint, bucket: bucket}
	ctx := context.Background()
	err := f.write(ctx, func(tx *sql.Tx) error {
		if _, err := tx.ExecContext(ctx, "INSERT OR IGNORE INTO buckets (endpoint, bucket) VALUES (?, ?)", endpoint, bucket); err != nil {
			return err
		}
		return tx.QueryRowContext(ctx, "SELECT id FROM buckets WHERE endpoint = ? AND bucket = ?", endpoint, bucket).Scan(&m.id)
	})
	if err != nil {
		return nil, f.failed("write to", err)
	}
	return m, nil
}

type memory struct {
	f                *File
	id               int64
	endpoint, bucket string
}

// A place is a key of a bucket.
type place struct {
	bucket int64
	key    string
}

type memoryRow struct {
	engine.Remembered
	record string
	sum    [16]byte
}

// sum returns the checksum of a row. It covers the bucket and the key, so that one key's row
// can't be mistaken for another's.
func (m *memory) sum(key, record, etag string) [16]byte {
	return digest("memory", m.endpoint, m.bucket, key, record, etag)
}

// Recall implements [engine.Memory].
func (m *memory) Recall(key string) (engine.Remembered, error) {
	f := m.f
	f.mu.Lock()
	if f.broken != nil {
		defer f.mu.Unlock()
		return engine.Remembered{}, f.complaint()
	}
	if r, ok := pending(f, func(b *batch) map[place]memoryRow { return b.memory }, place{m.id, key}); ok {
		f.mu.Unlock()
		return r.Remembered, nil
	}
	row, there, known := f.ahead.row(m.id, key)
	f.mu.Unlock()
	if !known {
		var err error
		if row, there, err = f.readAhead(m.id, key); err != nil {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.giveUp(f.failed("read", err))
			return engine.Remembered{}, f.complaint()
		}
	}
	if !there {
		return engine.Remembered{}, nil
	}
	if sum := m.sum(key, row.record, row.etag); string(row.sum) != string(sum[:]) {
		return engine.Remembered{}, f.failed("read", errDamaged)
	}
	record, err := engine.ParseRecord(row.record)
	if err != nil {
		return engine.Remembered{}, f.failed("read", err)
	}
	return engine.Remembered{Record: record, ETag: row.etag}, nil
}

// Remember implements [engine.Memory]. It waits while the file lags behind.
func (m *memory) Remember(key string, r engine.Remembered) error {
	f := m.f
	p := place{m.id, key}
	row := memoryRow{Remembered: r, record: r.Record.String()}
	row.sum = m.sum(key, row.record, r.ETag)
	_, err := f.add(func(b *batch) {
		// Only pending batches are checked. If an older record arrives later than that, only
		// the ETag is lost, along with some evidence that the object was rolled back.
		if was, ok := pending(f, func(b *batch) map[place]memoryRow { return b.memory }, p); !ok || !r.OlderThan(was.Remembered) {
			b.memory[p] = row
			f.ahead.learn(p, row)
		}
	})
	if err == nil {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.broken == nil {
		return err
	}
	return f.complaint()
}
