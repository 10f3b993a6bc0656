package compaction

import (
	"crypto/hmac"
	"crypto/sha256"
	"hash"

	"waggle/broker/seal"
	"waggle/broker/segment"
	"waggle/feature/compaction/store"
	"waggle/internal/domain/payload"
)

// hasher hashes the message keys of one index. It is not safe for concurrent use.
type hasher struct {
	mac hash.Hash
	sum []byte
}

// newHasher returns a *seal.KeyError if the index is keyed with an encryption key that this broker lacks.
func newHasher(keys *seal.Keyring, index store.Index) (*hasher, error) {
	if index.KeyID == "" {
		return &hasher{mac: hmac.New(sha256.New, index.Salt)}, nil
	}

	secret, err := keys.KeyIndexSecret(index.KeyID, index.Salt)
	if err != nil {
		return nil, err
	}
	return &hasher{mac: hmac.New(sha256.New, secret)}, nil
}

// hash returns 128 bits of the key's HMAC. Producers do not know the secret, so they cannot search for a collision.
func (h *hasher) hash(key []byte) store.Hash {
	h.mac.Reset()
	h.mac.Write(key)
	h.sum = h.mac.Sum(h.sum[:0])
	return store.Hash(h.sum)
}

// isTombstone reports whether a keyed record deletes its key.
func isTombstone(record *segment.Record) bool {
	return payload.IsNull(record.Metadata.Encoding(), record.Payload)
}
