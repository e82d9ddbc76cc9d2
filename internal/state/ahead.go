package state

import "time"

const (
	// minAhead and maxAhead bound how many keys are read in one query.
	minAhead, maxAhead = 4, 256
	// aheadAge is how long rows that were read ahead stay valid: another process may have the
	// file open.
	aheadAge = time.Second
)

// A keyRange is a range of keys read from the file in one query: uploads visit keys in order, and a
// query costs more than its rows. It also knows which keys are absent. The File's lock protects all its
// fields.
type keyRange struct {
	bucket     int64
	from, to   string // both included
	rows       map[string]aheadRow
	at         time.Time
	size, hits int
}

// An aheadRow is a row as it is in the file, not checked yet.
type aheadRow struct {
	record, etag string
	sum          []byte
}

func (k *keyRange) covers(bucket int64, key string) bool {
	return k.rows != nil && k.bucket == bucket && k.from <= key && key <= k.to
}

// row returns the row of a key. known reports whether the range can tell if the row exists.
func (k *keyRange) row(bucket int64, key string) (r aheadRow, there, known bool) {
	if !k.covers(bucket, key) || time.Since(k.at) > aheadAge {
		return r, false, false
	}
	k.hits++
	r, there = k.rows[key]
	return r, there, true
}

// learn records what will be in the file.
func (k *keyRange) learn(p place, r memoryRow) {
	if k.covers(p.bucket, p.key) {
		k.rows[p.key] = aheadRow{r.record, r.ETag, r.sum[:]}
	}
}

// next is how many keys to read next: more while they are used, fewer while they are not.
func (k *keyRange) next() int {
	if k.hits >= k.size/2 {
		return min(max(2*k.size, minAhead), maxAhead)
	}
	return max(k.size/2, minAhead)
}

// readAhead reads the row of a key and some that come after it.
func (f *File) readAhead(bucket int64, key string) (row aheadRow, there bool, err error) {
	f.reading.Lock()
	defer f.reading.Unlock()
	f.mu.Lock()
	if row, there, known := f.ahead.row(bucket, key); known { // read while we waited
		f.mu.Unlock()
		return row, there, nil
	}
	written := f.written
	size := f.ahead.next()
	f.mu.Unlock()

	got := keyRange{bucket: bucket, from: key, to: key, rows: make(map[string]aheadRow, size), at: time.Now(), size: size}
	rows, err := f.recall.Query(bucket, []byte(key), size)
	if err != nil {
		return row, false, err
	}
	defer rows.Close()
	for rows.Next() {
		var k []byte
		var r aheadRow
		if err := rows.Scan(&k, &r.record, &r.etag, &r.sum); err != nil {
			return row, false, err
		}
		got.to = string(k)
		got.rows[got.to] = r
	}
	if err := rows.Err(); err != nil {
		return row, false, err
	}
	row, there = got.rows[key]
	if len(got.rows) < size {
		got.to = "\xff" // above every key, since they are UTF-8
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	if f.written != written {
		return row, there, nil // the rows may miss a concurrent write
	}
	f.ahead = got
	for _, b := range []*batch{f.taken, f.next} {
		if b != nil {
			for p, r := range b.memory {
				f.ahead.learn(p, r)
			}
		}
	}
	return row, there, nil
}
