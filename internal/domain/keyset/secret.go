package keyset

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"strings"
)

const (
	// prefix tells API keys from JWTs, and lets secret scanners find them.
	prefix      = "wgk_"
	randomBytes = 32
	secretBytes = len(prefix) + 2*randomBytes
)

// Hash is the stored form of a secret. A secret has 256 random bits, so it needs no salt and no slow hash.
type Hash = [sha256.Size]byte

// NewSecret returns a random secret, which needs no escaping in a header, cookie, URL or shell.
func NewSecret() string {
	random := make([]byte, randomBytes)
	_, _ = rand.Read(random) // it never fails
	return prefix + hex.EncodeToString(random)
}

// IsSecret reports whether a token is meant as an API key.
func IsSecret(token string) bool { return strings.HasPrefix(token, prefix) }

// HashOf returns the hash of a secret.
func HashOf(secret string) Hash { return sha256.Sum256([]byte(secret)) }
