package ephemeral

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
)

// Cluster connects a broker to its peers.
type Cluster interface {
	// Members returns the live brokers that can own partitions. There is at least one.
	Members() Members
	// AwaitMembers waits, for a few seconds after the start at most, until Members is complete.
	AwaitMembers(context.Context)
	// Send sends a request to a peer.
	Send(*http.Request) (*http.Response, error)
}

// Member is a broker, identified by its URL.
type Member struct {
	URL  string
	Self bool
}

// Members is a set of brokers.
type Members []Member

// Owner returns the member with the highest hash for the partition. All releases must compute the same.
func (members Members) Owner(name Name, partition string) (owner Member) {
	var highest uint64
	for _, m := range members {
		sum := sha256.Sum256(append(name.Tenant[:], m.URL+"\x00"+name.Queue+"\x00"+partition...))
		if weight := binary.BigEndian.Uint64(sum[:]); weight >= highest {
			owner, highest = m, weight
		}
	}
	return owner
}

func newEpoch() string { return strconv.FormatUint(rand.Uint64(), 36) }

// ID is a message ID. The epoch identifies one incarnation of the partition.
type ID struct {
	Epoch     string
	Sequence  int64
	Partition string
}

func (id ID) String() string { return fmt.Sprintf("%s:%d:%s", id.Epoch, id.Sequence, id.Partition) }

// ParseID reverses ID.String.
func ParseID(text string) (id ID, ok bool) {
	parts := strings.SplitN(text, ":", 3)
	if len(parts) < 3 {
		return id, false
	}
	sequence, err := strconv.ParseInt(parts[1], 10, 64)
	return ID{parts[0], sequence, parts[2]}, err == nil
}
