package engine

import (
	"context"
	"time"
)

// A Profile is the saved result of the store test for one bucket at one endpoint, so that a Guard need
// not trust an unknown store. The test (package internal/storetest/probe, or s3fence doctor) produces it,
// [Guard.SaveProfile] keeps it in the store, and [StoredProfile] reads it back.
type Profile struct {
	// Endpoint is the host that the store was reached at, with its port if it has one. Bucket is the
	// bucket that was tested.
	Endpoint, Bucket string
	// AlsoEndpoints are other hosts at which the bucket passed the test. [Guard.SaveProfile] keeps them.
	AlsoEndpoints []string
	// Pass reports whether the store has every property that plain guarded PUTs need.
	Pass bool
	// Failed are the properties that do not hold, when Pass is false.
	Failed []string
	// Limits name capabilities that are unsafe although Pass is true, such as
	// multipart-if-match.
	Limits []string
	// UniqueETags: every write gets an ETag of its own, whatever its bytes, without requesting
	// encryption. It exempts replacements from the ETag rule.
	UniqueETags bool
	// ETagKinds per encryption: none, AES256, aws:kms. Unsupported ones are absent.
	ETagKinds map[string]ETagKind
	// TimeLimited: the store rejects requests that arrive after their [Limit], and meets every other
	// requirement for replacing an object whose ETag may recur. TimeLimitedFailed lists the
	// requirements that it fails. If neither is set, the profile comes from a run that did not test
	// them all, or from an older version of the test.
	TimeLimited       bool
	TimeLimitedFailed []string
	// TimeLimitedProven is when those two were determined, if they come from an earlier run
	// than the other fields. [Guard.SaveProfile] fills it in.
	TimeLimitedProven time.Time
	// CompletesAfterChange: the store completes a multipart upload under a condition that
	// holds, even if the object was written after the upload began. AWS does not.
	CompletesAfterChange bool
	// LimitedWrites: the store also rejects creates and deletes that arrive after their [Limit].
	// Exclusive scopes need that.
	LimitedWrites bool
	// LimitedWritesFailed lists the requirements of LimitedWrites that the store fails. If
	// neither is set, they were not all tested.
	LimitedWritesFailed []string
	// ConditionalDelete: the store honours If-Match on a delete.
	ConditionalDelete bool
	// WritesPassReaders: a download does not keep a write to its key waiting. Without it, the
	// request-expiry wait after an owner's crash is ten minutes longer.
	WritesPassReaders bool
	// KeysArePaths: the store resolves ".." in a key, or reads a backslash as a slash, as SeaweedFS does.
	// Some keys are then refused ([Guard.CheckPath]), and so is a new prefix with a backslash.
	KeysArePaths bool
	// Probe is the version of the store test. Quick is set if it was a quick run.
	Probe int
	Quick bool
	// Proven is when the store was tested. If it is zero, the profile is assumed, as in a bucket from
	// package fencetest: writers accept it, but commands report that the store was not tested.
	Proven time.Time
	// WriteID identifies the write that saved it. It makes the bytes unique, so that the
	// profile can be replaced on every store.
	WriteID WriteID
	// Previous is the most recent earlier profile with the opposite verdict. It is
	// informational only. [Guard.SaveProfile] fills it in. It has no Previous of its own.
	Previous *Profile
}

// A ProfileSource returns a store's profile. If the store was never tested, or is not the one that was
// tested, it returns a [*Refusal] with [ErrStoreUnsafe]. Other errors may be transient and are retried
// like request errors.
type ProfileSource func(context.Context) (Profile, error)

// An ETagKind is what the store test has found out about the ETags of writes with one kind of encryption.
type ETagKind string

// The kinds.
const (
	// ETagUnique: every write gets a different ETag.
	ETagUnique ETagKind = "unique"
	// ETagRepeatable: identical content gets the same ETag.
	ETagRepeatable ETagKind = "repeatable"
)
