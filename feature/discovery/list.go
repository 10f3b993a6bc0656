package discovery

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/google/uuid"
)

// versionBytes is how much of the hash of a list is sent.
const versionBytes = 6

// Member is a broker as this one sees it.
type Member struct {
	// ID is its start ID.
	ID uuid.UUID
	// URL is empty if it has no HTTP listener.
	URL string
	// Ready is false if it drains, or has not been heard lately.
	Ready bool
}

// list is a snapshot of the cluster. It never changes.
type list struct {
	self    Member
	members []Member
	// version is a header value, which all responses share.
	version []string
	prover  *prover
}

// listed returns the brokers that clients can use, in the order of their URLs. A killed broker stays in the view for a
// while beside its successor, so of several with one URL it keeps this broker, or else a ready one, or else the latest.
func listed(self Member, peers []Member) []Member {
	members := []Member{self}
	for _, peer := range peers {
		if peer.URL != "" && peer.URL != self.URL && peer.ID != self.ID {
			members = append(members, peer)
		}
	}

	slices.SortFunc(members, func(a, b Member) int { return cmp.Or(cmp.Compare(a.URL, b.URL), preference(a, b)) })
	return slices.CompactFunc(members, func(a, b Member) bool { return a.URL == b.URL })
}

// preference orders ready brokers first, and then later starts. Start IDs begin with the time.
func preference(a, b Member) int {
	switch {
	case a.Ready == b.Ready:
		return bytes.Compare(b.ID[:], a.ID[:])
	case a.Ready:
		return -1
	default:
		return 1
	}
}

// versionOf is the same on all brokers that have the same list.
func versionOf(members []Member) string {
	var text []byte
	for _, member := range members {
		text = fmt.Appendf(text, "%s %q %t\n", member.ID, member.URL, member.Ready)
	}
	hash := sha256.Sum256(text)
	return hex.EncodeToString(hash[:versionBytes])
}
