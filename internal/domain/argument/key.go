package argument

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"fmt"
)

// keyBytes is the size of each half of a secret.
const keyBytes = 32

// NewSecret returns a random secret for NewKey.
func NewSecret() []byte {
	secret := make([]byte, 2*keyBytes)
	rand.Read(secret)
	return secret
}

// Key hides the values of one app. It is safe for concurrent use.
type Key struct {
	hashes cipher.Block
	texts  cipher.AEAD
}

// NewKey takes what NewSecret has returned.
func NewKey(secret []byte) (*Key, error) {
	if len(secret) != 2*keyBytes {
		return nil, fmt.Errorf("the secret of the app's limits has %d bytes instead of %d", len(secret), 2*keyBytes)
	}

	hashes, _ := aes.NewCipher(secret[:keyBytes]) // only a wrong size fails
	block, _ := aes.NewCipher(secret[keyBytes:])
	texts, err := cipher.NewGCMWithRandomNonce(block)
	return &Key{hashes: hashes, texts: texts}, err
}

// Hide turns a hash into one that cannot be computed without the key, and is never 0. Those are stored. A nil key
// returns the hash itself.
func (k *Key) Hide(hash uint64) uint64 {
	if k == nil {
		return hash
	}

	var block [aes.BlockSize]byte
	binary.BigEndian.PutUint64(block[:], hash)
	k.hashes.Encrypt(block[:], block[:])
	return max(binary.BigEndian.Uint64(block[:]), 1)
}

// Seal encrypts the text of a value.
func (k *Key) Seal(text []byte) []byte { return k.texts.Seal(nil, nil, text, nil) }

// Open reverses Seal.
func (k *Key) Open(sealed []byte) ([]byte, error) { return k.texts.Open(nil, nil, sealed, nil) }
