// Package keytest makes and revokes API keys in memory, for tests that build their own verifier.
//
//	keys := keytest.New()
//	verifier := auth.NewForKeys(keys.Set, nil)
//	secret := keys.Create(t, keyset.Key{Name: "mailer"}, "consume:emails@mailers")
//	keys.Revoke(secret)
package keytest

import (
	"cmp"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/domain/grant"
	"waggle/internal/domain/keyset"
)

const defaultTenant = "00000000-0000-0000-0000-000000000001"

// Keys is safe for concurrent use.
type Keys struct {
	// Set is what a verifier takes.
	Set *keyset.Set

	mu    sync.Mutex // guards known
	known map[keyset.Hash]keyset.Key
}

// New returns a loaded set without keys.
func New() *Keys {
	keys := &Keys{Set: &keyset.Set{}, known: map[keyset.Hash]keyset.Key{}}
	keys.Set.Replace(nil)
	return keys
}

// Create adds a key with the grants and returns its secret. An empty Tenant selects the default tenant.
func (k *Keys) Create(t testing.TB, key keyset.Key, grants ...string) string {
	t.Helper()
	parsed, err := grant.Parse(grants)
	require.NoError(t, err)
	key.Grants = parsed
	key.Tenant = cmp.Or(key.Tenant, defaultTenant)

	k.mu.Lock()
	defer k.mu.Unlock()
	secret := keyset.NewSecret()
	k.known[keyset.HashOf(secret)] = key
	k.Set.Replace(k.known)
	return secret
}

// Revoke removes a key. Its validity has ended when Revoke returns.
func (k *Keys) Revoke(secret string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.known, keyset.HashOf(secret))
	k.Set.Replace(k.known)
}
