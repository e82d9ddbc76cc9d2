package publish

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
)

// A Manifest is a published set, as it was when it was read.
type Manifest struct {
	Dataset string
	// Info is the manifest's own object. Its Record says who published it.
	guard.Info
	// Files are sorted by name.
	Files []SetFile
}

// Resolve reads the manifest of a dataset, which is its current set. The files are complete
// until they are removed as [Publisher.Garbage].
//
// Errors are those of [guard.Guard.Get], with ErrNotFound for a dataset that was never published or was
// deleted; [guard.ErrUnfenced] for a manifest that was written without s3fence;
// [guard.ErrCorruptRecord] for an invalid manifest. opts may be nil.
func (p *Publisher) Resolve(ctx context.Context, dataset string, opts *guard.GetOptions) (Manifest, error) {
	var o guard.GetOptions
	if opts != nil {
		o = *opts
	}
	m, err := p.resolve(ctx, dataset, o.Floor)
	if err != nil {
		return m, naming("resolve", p.url(dataset), err)
	}
	return m, nil
}

func (p *Publisher) resolve(ctx context.Context, dataset string, floor guard.Floor) (m Manifest, err error) {
	key := ManifestKey(dataset)
	m = Manifest{Dataset: dataset, Info: guard.Info{Key: key, URL: p.url(key)}}
	if err := checkDataset(dataset); err != nil {
		return m, err
	}
	requests := 0
	var ended error // final: repeating the request can't help
	err = p.g.Retry(ctx, func(ctx context.Context) error {
		var body io.ReadCloser
		m.Info, body, ended = front.Guard(p.g).Get(ctx, key, &guard.GetOptions{Floor: floor})
		requests += m.Requests
		if ended != nil {
			if bare := errors.Unwrap(ended); m.Record != nil && bare != nil { // a tombstone
				ended = bare // report the dataset as deleted, not the manifest's key
			}
			return nil
		}
		b, err := readManifest(m.Size, body)
		if err == nil {
			ended = m.read(b)
		}
		return err
	})
	m.Requests = requests
	if err == nil {
		err = ended
	}
	return m, err
}

func (m *Manifest) read(b []byte) (err error) {
	if m.Record == nil {
		return &guard.Refusal{
			Reason: guard.ErrUnfenced, Key: m.Key, URL: m.URL, Detail: "the manifest was written without s3fence",
			Cures: []guard.Cure{engine.Fix("publish the set again")},
		}
	}
	if m.Files, err = parseManifest(m.Dataset, b); err != nil {
		return noManifest(m.Key, m.URL, err)
	}
	return nil
}

// readManifest reads and closes the body of a manifest, whose size may not be
// known.
func readManifest(size int64, body io.ReadCloser) ([]byte, error) {
	var b []byte
	var err error
	if size < maxManifest {
		b, err = io.ReadAll(io.LimitReader(body, maxManifest))
	}
	switch err = errors.Join(err, body.Close()); {
	case err != nil:
		return nil, err
	case size >= maxManifest || len(b) == maxManifest:
		return nil, fmt.Errorf("%w: it has %d bytes or more, which is too large for a manifest", engine.ErrRejected, max(size, maxManifest))
	}
	return b, nil
}

// noManifest returns the error for an invalid manifest.
func noManifest(key, url string, err error) error {
	return &guard.Refusal{
		Reason: guard.ErrCorruptRecord, Key: key, URL: url, Err: err, Detail: "it is not a manifest",
		Cures: []guard.Cure{engine.Fix("publish the set again")},
	}
}
