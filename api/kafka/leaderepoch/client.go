package leaderepoch

import (
	"hash/maphash"
	"regexp"
	"time"

	"waggle/broker"
)

const (
	// maxSoftwareBytes bounds the name and version that are examined.
	maxSoftwareBytes = 256
	// maxTracked bounds the partitions of a Client, at about 60 bytes each.
	maxTracked = 32768
	// fenceFor ends the fence of a client that does not validate its offset, because that has no epoch.
	fenceFor = 10 * time.Second
	// recentFor is how long after a failover a new connection may come from a client that has missed it. It is twice
	// the default interval at which librdkafka reloads its metadata.
	recentFor = 10 * time.Minute
)

// ignoresLeaderMoves matches "name-version" of librdkafka 2.4 to 2.6 and its bindings. Those for Go and .NET have the
// version of the library, and others append it to their own.
var ignoresLeaderMoves = regexp.MustCompile(`(rdkafka|^confluent-kafka-go|^confluent-kafka-dotnet)-v?2\.[456]\.`)

var partitionSeed = maphash.MakeSeed()

// Client decides which epochs one connection sees. The zero value sees all. It is not safe for concurrent use.
//
// Leaders move with the brokers while the epoch stays the same. librdkafka 2.4 to 2.6 ignores such a move unless it
// knows no epoch, so Metadata gives it none. Its fetches then name none either, and Client fences them after a failover
// instead. A fenced client reloads its metadata, and then validates its offsets, which ends the fence.
//
// sarama sends the epoch of a fetched offset with all its later commits. After a failover, those would be held at the
// end of that epoch, so OffsetFetch gives it none.
type Client struct {
	hidesLeader    bool
	hidesCommitted bool
	// positions are by the hash of the partition.
	positions map[uint64]position
}

// position is what a connection has learned about one partition.
type position struct {
	// epoch is the one in which it last fetched or validated.
	epoch int32
	// fencedUntil is zero unless it still has to validate.
	fencedUntil time.Time
}

// NewClient takes the software name and version of an ApiVersions request.
func NewClient(name, version string) Client {
	if len(name)+len(version) > maxSoftwareBytes {
		return Client{}
	}
	return Client{hidesLeader: ignoresLeaderMoves.MatchString(name + "-" + version), hidesCommitted: name == "sarama"}
}

// ForMetadata returns what Metadata reports for the current epoch.
func (c *Client) ForMetadata(current int32) int32 {
	if c.hidesLeader {
		return None
	}
	return current
}

// SeesCommitted reports whether OffsetFetch may return epochs.
func (c *Client) SeesCommitted() bool { return !c.hidesCommitted }

// Named takes what a request names as the current epoch. A client that has learned one from a broker of an earlier
// release never forgets it, so it must see the later ones too.
func (c *Client) Named(epoch int32) {
	if epoch > 0 {
		c.hidesLeader = false
	}
}

// ForFetch returns the epoch to check for a fetch that names one or None. It is a past one if the fetch is fenced.
func (c *Client) ForFetch(partition broker.TopicPartition, named int32, epochs Epochs, now time.Time) int32 {
	c.Named(named)
	if c.hidesLeader && c.isFenced(partition, epochs, now) {
		return epochs.Current() - 1
	}
	return named
}

func (c *Client) isFenced(partition broker.TopicPartition, epochs Epochs, now time.Time) bool {
	if len(epochs) < 2 {
		return false
	}

	last, known := c.positions[keyOf(partition)]
	if known {
		return last.epoch != epochs.Current() || now.Before(last.fencedUntil)
	}

	// A partition that cannot be tracked could never leave its fence.
	age := now.Sub(epochs[len(epochs)-1].Start)
	return age.Abs() < recentFor && len(c.positions) < maxTracked
}

// Fetched records that a fetch of an existing partition was answered.
func (c *Client) Fetched(partition broker.TopicPartition, epochs Epochs, now time.Time) {
	if !c.hidesLeader || c.positions[keyOf(partition)].epoch == epochs.Current() {
		return
	}

	next := position{epoch: epochs.Current()}
	if c.isFenced(partition, epochs, now) {
		next.fencedUntil = now.Add(fenceFor)
	}
	c.track(partition, next)
}

// Validated records that the client was told where an epoch of an existing partition ends.
func (c *Client) Validated(partition broker.TopicPartition, epochs Epochs) {
	if c.hidesLeader {
		c.track(partition, position{epoch: epochs.Current()})
	}
}

func (c *Client) track(partition broker.TopicPartition, next position) {
	if c.positions == nil {
		c.positions = map[uint64]position{}
	}

	key := keyOf(partition)
	if _, known := c.positions[key]; known || len(c.positions) < maxTracked {
		c.positions[key] = next
	}
}

func keyOf(partition broker.TopicPartition) uint64 {
	return maphash.Comparable(partitionSeed, partition)
}
