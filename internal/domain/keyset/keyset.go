// Package keyset holds a broker's copy of the API keys. feature/apikey fills it, and api/auth reads it.
//
// Finding a known key takes no lock and reads no database. Each secret has a context that ends when the secret expires
// or leaves the set, for the requests and connections that outlast their authentication.
package keyset

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"waggle/internal/domain/grant"
)

// The errors of Find.
var (
	ErrNotLoaded = errors.New("the API keys have not been loaded")
	ErrUnknown   = errors.New("unknown or revoked API key")
	ErrExpired   = errors.New("expired API key")
)

// Key is what one secret stands for.
type Key struct {
	// ID is shared by the secrets of a rotated key.
	ID   uuid.UUID
	Name string
	// Tenant is a UUID, or * for an operator.
	Tenant string
	// Role is admin, read-write, read-only, write-only or empty.
	Role   string
	Grants grant.Set
	// Until is when the secret expires; zero for never.
	Until time.Time
}

// entry is a secret in one version of the set. It is immutable.
type entry struct {
	key Key
	*lifetime
	// expiry ends the lifetime; nil for a secret that does not expire.
	expiry *time.Timer
}

// lifetime is what a secret keeps from one version of the set to the next.
type lifetime struct {
	validity context.Context
	end      context.CancelFunc
	// usedAt is in Unix seconds, or zero if the secret has not been used since the last TakeUses.
	usedAt atomic.Int64
}

// Set is safe for concurrent use. The zero value is a set that has not been loaded.
type Set struct {
	// Refresh, if set, is called before a secret is reported as unknown, because its key may be new. It must limit its
	// own rate and duration.
	Refresh func(context.Context)

	replacing sync.Mutex // serializes Replace
	entries   atomic.Pointer[map[Hash]*entry]
}

// Loaded reports whether Replace has been called.
func (s *Set) Loaded() bool { return s.entries.Load() != nil }

func (s *Set) current() map[Hash]*entry {
	if entries := s.entries.Load(); entries != nil {
		return *entries
	}
	return nil
}

// Find returns a secret's key, which must not be changed, and a context that ends when the secret stops being valid.
// It counts as a use of the key.
func (s *Set) Find(ctx context.Context, secret string) (*Key, context.Context, error) {
	if !s.Loaded() {
		return nil, nil, ErrNotLoaded
	}
	if len(secret) != secretBytes {
		return nil, nil, ErrUnknown
	}

	hash := HashOf(secret)
	found := s.current()[hash]
	if found == nil && s.Refresh != nil {
		s.Refresh(ctx)
		found = s.current()[hash]
	}
	if found == nil {
		return nil, nil, ErrUnknown
	}

	now := time.Now()
	if found.expiry != nil && !now.Before(found.key.Until) {
		found.end() // timers do not follow a step of the clock
	}
	if found.validity.Err() != nil {
		return nil, nil, ErrExpired
	}

	if found.usedAt.Load() != now.Unix() {
		found.usedAt.Store(now.Unix())
	}
	return &found.key, found.validity, nil
}

// Replace makes these the only valid secrets. One that stays keeps its context, even if its expiry has moved.
func (s *Set) Replace(keys map[Hash]Key) {
	s.replacing.Lock()
	defer s.replacing.Unlock()

	before := s.current()
	for _, old := range before {
		if old.expiry != nil {
			old.expiry.Stop()
		}
	}

	after := make(map[Hash]*entry, len(keys))
	for hash, key := range keys {
		after[hash] = newEntry(key, before[hash])
	}
	s.entries.Store(&after)

	for hash, old := range before {
		if after[hash] == nil {
			old.end()
		}
	}
}

func newEntry(key Key, old *entry) *entry {
	made := &entry{key: key}
	if old != nil && old.validity.Err() == nil {
		made.lifetime = old.lifetime
	} else {
		made.lifetime = &lifetime{}
		made.validity, made.end = context.WithCancel(context.Background())
	}

	if !key.Until.IsZero() {
		made.expiry = time.AfterFunc(time.Until(key.Until), made.end)
	}
	return made
}

// HasOtherTenant reports whether a key is confined to another tenant than this one.
func (s *Set) HasOtherTenant(tenant string) bool {
	for _, known := range s.current() {
		if known.key.Tenant != tenant && known.key.Tenant != "*" {
			return true
		}
	}
	return false
}

// TakeUses adds the last use of each key that has been used since the previous call, by the key's ID.
func (s *Set) TakeUses(uses map[uuid.UUID]time.Time) {
	for _, known := range s.current() {
		seconds := known.usedAt.Swap(0)
		at := time.Unix(seconds, 0)
		if seconds != 0 && at.After(uses[known.key.ID]) {
			uses[known.key.ID] = at
		}
	}
}
