package engine

// In a shared scope, each key has an item beside the scope's counter. The item lists the requests that can still change
// the key, so that writers can ensure that a request is applied only to the state that its writer observed. ETags may
// then repeat, and deletes can be real. docs/internals/protocol.md describes the protocol.
//
// This file has the item's stored format.

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/s3fence/s3fence/internal/base/scopename"
)

// A keyItem is the item of one key. It is zero if the key has none.
type keyItem struct {
	// version is the id of the last attempt that was opened.
	version string
	open    []itemAttempt
	// deleted is the last delete that was opened. It stands in for the object while that is missing.
	deleted deleteMark
	// deletedAt is the store's date of that delete, or zero if it is unknown.
	deletedAt time.Time
}

// An itemAttempt is one request that changes the object, including its resent copies.
type itemAttempt struct {
	id string
	// names is the state to which the request can be applied: an ETag, namesAbsent or namesAny.
	names string
	// dead is the store's date after which the request can no longer be applied.
	dead time.Time
}

const (
	namesAbsent = "absent"
	// namesAny is for a request that its condition does not protect: a delete, or a put that keeps the ETag.
	namesAny = "*"
)

// A deleteMark has the texts of a delete's fence record and position. Either may be empty.
type deleteMark struct{ record, position string }

// An itemSwap opens an attempt.
type itemSwap struct {
	// from is the item that the writer has read.
	from    keyItem
	attempt itemAttempt
	// ignored are the ids of the attempts that can no longer be applied.
	ignored []string
	// deleted is the item's mark afterwards.
	deleted deleteMark
	// observed is the date of the writer's HEAD.
	observed time.Time
}

const (
	attrDeleted   = "deleted"
	attrDeletedAt = "deleted_at" // in seconds since 1970
	attrOpen      = "open_"      // then the attempt's id
	// itemLifetime is how long an item without a delete mark outlasts its last observation.
	itemLifetime = 30 * 24 * time.Hour
)

// itemPrefix returns the common beginning of the items of one counter. Buckets on two stores can have the same name.
func itemPrefix(scope string, id IssuerID) ItemKey {
	return ItemKey{Scope: scope, Name: "key#" + id.String() + "#"}
}

// itemKeyOf returns the item of the object at key in store. It hashes the key, which may be longer than a sort key can be.
// A named scope may have several buckets, so its items' hashes include the bucket.
func itemKeyOf(scope string, id IssuerID, store Store, key string) ItemKey {
	if _, ofURL := scopename.Bucket(scope); !ofURL {
		key = store.URL(key)
	}
	k := itemPrefix(scope, id)
	k.Name += fmt.Sprintf("%x", sha256.Sum256([]byte(key)))
	return k
}

// change returns the stored form of the swap.
func (s *itemSwap) change() ItemChange {
	a := s.attempt
	c := ItemChange{IfVersion: s.from.version, Set: ItemAttributes{ItemVersion: a.id, attrOpen + a.id: fmt.Sprint(a.dead.Unix(), " ", a.names)}}
	for _, id := range s.ignored {
		c.Remove = append(c.Remove, attrOpen+id)
	}
	if s.deleted.record == "" {
		c.Expires = s.observed.Add(itemLifetime)
	} else {
		c.Set[attrDeleted] = strings.TrimSpace(s.deleted.record + " " + s.deleted.position)
	}
	if s.deleted != s.from.deleted {
		c.Set[attrDeletedAt] = strconv.FormatInt(s.observed.Unix(), 10)
	}
	return c
}

// parseKeyItem ignores attributes that it doesn't know.
func parseKeyItem(attributes ItemAttributes) (it keyItem, err error) {
	it.version = attributes[ItemVersion]
	if it.version == "" && len(attributes) > 0 {
		return it, errors.New("it has no version")
	}
	for _, name := range slices.Sorted(maps.Keys(attributes)) {
		id, isAttempt := strings.CutPrefix(name, attrOpen)
		if !isAttempt {
			continue
		}
		seconds, names, _ := strings.Cut(attributes[name], " ")
		dead, err := strconv.ParseInt(seconds, 10, 64)
		if err != nil || names == "" {
			return it, fmt.Errorf("its attribute %q is not an attempt", name)
		}
		it.open = append(it.open, itemAttempt{id: id, names: names, dead: time.Unix(dead, 0).UTC()})
	}
	if text, marked := attributes[attrDeleted]; marked {
		it.deleted.record, it.deleted.position, _ = strings.Cut(text, " ")
		if r, err := ParseRecord(it.deleted.record); err != nil || r.State != Deleted {
			return it, fmt.Errorf("its attribute %q is not the fence record of a delete", attrDeleted)
		}
	}
	if seconds, err := strconv.ParseInt(attributes[attrDeletedAt], 10, 64); err == nil {
		it.deletedAt = time.Unix(seconds, 0).UTC()
	}
	return it, nil
}
