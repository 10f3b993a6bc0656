package connector

import (
	"crypto/sha256"
	"fmt"
	"slices"
)

// Digest identifies the settings of one connector. It depends on secrets, so it must not leave the process.
type Digest [sha256.Size]byte

// record adds a value to the digest of the connector that is being decoded.
func (d *decoder) record(path, value string) {
	d.resolved = append(d.resolved, fmt.Sprintf("%q %x\n", path, sha256.Sum256([]byte(value))))
}

// digestOf ignores the order of the values, as YAML does for the keys of a mapping.
func digestOf(values []string) Digest {
	hash := sha256.New()
	for _, value := range slices.Sorted(slices.Values(values)) {
		hash.Write([]byte(value))
	}
	return Digest(hash.Sum(nil))
}
