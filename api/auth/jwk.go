package auth

import (
	"crypto/rsa"
	"encoding/json"
	"fmt"

	"github.com/MicahParks/jwkset"
)

// maxSkipCauses bounds how many skipped keys one log entry explains.
const maxSkipCauses = 10

// skippedKeys counts the unusable keys of a JWK set and explains the first few.
type skippedKeys struct {
	count  int
	causes []string
}

// parseJWKs returns the usable keys among the entries of a JWK set.
func parseJWKs(entries []json.RawMessage) (keys []jwkset.JWK, skipped skippedKeys) {
	for i, entry := range entries {
		key, id, err := parseJWK(entry)
		if err == nil {
			keys = append(keys, key)
			continue
		}
		if skipped.count++; skipped.count <= maxSkipCauses {
			skipped.causes = append(skipped.causes, fmt.Sprintf("key %d (kid %.100q): %.300s", i+1, id, err))
		}
	}
	return keys, skipped
}

// parseJWK parses one public key. It returns the key id, if readable, even on failure.
func parseJWK(entry json.RawMessage) (key jwkset.JWK, id string, err error) {
	var fields jwkset.JWKMarshal
	if err := json.Unmarshal(entry, &fields); err != nil {
		return key, fields.KID, err
	}
	// Some providers write thumbprints in hex, which jwkset rejects. Signature verification does not use them.
	fields.X5T, fields.X5TS256 = "", ""
	key, err = jwkset.NewJWKFromMarshal(fields, jwkset.JWKMarshalOptions{}, jwkset.JWKValidateOptions{})
	if public, ok := key.Key().(*rsa.PublicKey); ok && public.N.BitLen() < minRSABits {
		err = fmt.Errorf("RSA key has %d bits; at least %d are required", public.N.BitLen(), minRSABits)
	}
	return key, fields.KID, err
}
