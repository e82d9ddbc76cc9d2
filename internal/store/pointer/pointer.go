// Package pointer reads and writes the object that says which DynamoDB table has the counter of a URL scope. It is
// stored at the key that a counter in the bucket would have, so a scope never has both. Its text and the form of its
// issuer id are stored formats.
package pointer

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/s3fence/s3fence/internal/base/dynamo"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
)

// The counter formats of pointers. A release refuses those that it doesn't know.
const (
	Format        = 3
	WorkersFormat = 4
)

// IsFormat reports whether a counter's object with this format is a pointer.
func IsFormat(format int) bool { return format == Format || format == WorkersFormat }

// A Pointer says where the counter of a URL scope is. A bucket's issuer refuses such a scope with an error that
// wraps the Pointer.
type Pointer struct {
	// Table is an ARN. It is never an endpoint, so an object can't direct credentials to another host. It is empty
	// for the workers of the embedded store.
	Table  string
	Issuer engine.IssuerID
	// Workers is set for a shared scope.
	Workers bool
	// Store is the [Fingerprint] of the endpoint at which the pointer was written.
	Store string
	// ETag is that of the object from which the pointer was read.
	ETag string
}

// URL returns the table as an issuer's URL.
func (p *Pointer) URL() string {
	if p.Table == "" {
		return "the embedded store"
	}
	return dynamo.Scheme + p.Table
}

func (p *Pointer) Error() string { return p.URL() }

// Fingerprint identifies the endpoint of a store, so that a pointer can be told from its copy in another store.
func Fingerprint(endpoint string) string {
	sum := sha256.Sum256([]byte(strings.ToLower(endpoint)))
	return hex.EncodeToString(sum[:8])
}

// CheckEndpoint accepts the pointer of scope in bucket at the endpoint where it was written, and at those that the bucket's saved
// profile lists. Elsewhere the bucket may be a copy, which would use the original's counter, lease and key items. The writers' own
// check of the profile is not enough, because it reads none on AWS, and a missing one is saved at the first use.
func (p *Pointer) CheckEndpoint(ctx context.Context, bucket engine.Store, endpoint, scope string) error {
	if p.Store == Fingerprint(endpoint) {
		return nil
	}
	err := ListsEndpoint(ctx, bucket, endpoint)
	if !errors.Is(err, engine.ErrUnproven) || errors.Is(err, engine.ErrOtherEndpoint) {
		return err
	}
	url := strings.TrimSuffix(bucket.URL(""), "/")
	return &engine.Refusal{
		Reason: engine.ErrStoreUnsafe, URL: url, Cures: []engine.Cure{{Kind: engine.CureProve, URL: url}},
		Detail: "scope " + scope + " was created at another endpoint",
		Err:    sdkerr.Worded("this bucket may be a copy, which would share that scope's counter and lease", engine.ErrOtherEndpoint),
	}
}

// ListsEndpoint returns nil if the profile at the top level of a bucket admits the bucket's endpoint.
func ListsEndpoint(ctx context.Context, bucket engine.Store, endpoint string) error {
	name := strings.TrimSuffix(strings.TrimPrefix(bucket.URL(""), "s3://"), "/")
	return engine.New(bucket, nil).Retry(ctx, func(ctx context.Context) error {
		_, err := engine.GlanceProfile(bucket, "", endpoint, name)(ctx)
		return err
	})
}

// idPrefix begins the issuer id of each counter that has a pointer. Fences and objects record that id, so they show
// that the counter is in a table even after the pointer is lost.
const idPrefix = "\xdb\xdb\xdb"

// NewID returns the issuer id for a new counter in a table.
func NewID() (id engine.IssuerID) {
	n := copy(id[:], idPrefix)
	_, _ = rand.Read(id[n:]) // it never fails
	return id
}

// IsID reports whether id is from [NewID].
func IsID(id engine.IssuerID) bool { return strings.HasPrefix(string(id[:]), idPrefix) }

// text is the JSON of a pointer. It has all fields of a counter, so that an older release reports the unknown format
// instead of damage that it would offer to repair.
type text struct {
	Format int    `json:"s3fence_counter"`
	Scope  string `json:"scope"`
	Issuer string `json:"issuer"`
	Number int64  `json:"number"` // always 0
	URL    string `json:"url"`
	Nonce  string `json:"nonce"`
	Table  string `json:"table"`
	Store  string `json:"store"`
}

// Parse reads the body of an object for whose format [IsFormat] holds.
func Parse(body []byte, etag string) (*Pointer, error) {
	var t text
	if err := json.Unmarshal(body, &t); err != nil {
		return nil, err
	}
	workers := t.Format == WorkersFormat
	if table, _ := dynamo.Parse(t.Table); !table.ByARN() && (t.Table != "" || !workers) {
		return nil, errors.New("its pointer has no table's ARN")
	}
	id, err := engine.ParseIssuerID(t.Issuer)
	if err != nil {
		return nil, fmt.Errorf("the issuer id of its pointer: %w", err)
	}
	return &Pointer{Table: t.Table, Issuer: id, Workers: workers, Store: t.Store, ETag: etag}, nil
}

// Write stores p as the pointer of scope, in place of over, or at a free key if over is nil. written is false if the
// condition has failed. That can be due to a retry of this write, so the caller must read the key.
func Write(ctx context.Context, g *engine.Guard, scope string, p Pointer, over *Pointer) (written bool, err error) {
	key := engine.ScopeKey("", "counters", scope)
	nonce, err := g.NewWriteID()
	if err != nil {
		return false, err
	}
	format := Format
	if p.Workers {
		format = WorkersFormat
	}
	body, err := json.Marshal(text{
		Format: format, Scope: scope, Issuer: p.Issuer.String(), URL: g.Store().URL(key), Nonce: nonce.String(), Table: p.Table, Store: p.Store,
	})
	if err != nil {
		return false, err
	}
	req := engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes(append(body, '\n')), Headers: engine.Headers{ContentType: "application/json"}}
	if over != nil {
		req.Condition = engine.IfMatch(over.ETag)
	}
	err = g.Retry(ctx, func(ctx context.Context) error {
		_, err := g.Store().Put(ctx, key, req)
		written = err == nil
		if errors.Is(err, engine.ErrPreconditionFailed) || (over != nil && errors.Is(err, engine.ErrNotFound)) {
			return nil
		}
		return err
	})
	if err != nil {
		return false, fmt.Errorf("write the pointer of scope %s: %w", scope, err)
	}
	return written, nil
}
