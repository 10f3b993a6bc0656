package seal

import (
	"crypto/hkdf"
	"crypto/sha256"
	"fmt"
)

const labelKeyIndex = "waggle key index"

// KeyIndexSecret derives the secret with which a key index hashes message keys, from the named key and the index's
// salt. It returns a *KeyError if the keyring lacks that key.
func (r *Keyring) KeyIndexSecret(id string, salt []byte) ([]byte, error) {
	if r == nil || r.byID[id] == nil {
		return nil, &KeyError{ID: id}
	}

	secret, err := hkdf.Key(sha256.New, r.byID[id].secret[:], salt, labelKeyIndex, KeySize)
	if err != nil {
		return nil, fmt.Errorf("derive key index secret: %w", err)
	}
	return secret, nil
}
