package health

import (
	"fmt"
	"time"

	"waggle/internal/lib/readable"
)

const (
	// RecentHeartbeat is the age below which a heartbeat shows that its broker runs: two heartbeat intervals.
	RecentHeartbeat = 10 * time.Second
	// LostAfter is how long a broker may miss its heartbeats if the mesh knows nothing about it.
	LostAfter = 30 * time.Second
)

// Broker is a broker process that has not shut down cleanly. The caller leaves it out if a running broker has its name.
type Broker struct {
	Name, Address string
	// SeenAgo is the age of its last heartbeat, or zero if that is unknown.
	SeenAgo time.Duration
	// Responds is true if it is known to run although it may have lost its database.
	Responds bool
	// Dead is true if the mesh has declared it dead.
	Dead bool
}

// Check returns a finding if the broker is lost, and otherwise nil.
func (b Broker) Check() *Finding {
	silent := b.SeenAgo > LostAfter && !b.Responds
	if !silent && !b.Dead {
		return nil
	}

	when := ""
	if b.SeenAgo > 0 {
		when = fmt.Sprintf(" %v ago", readable.Seconds(b.SeenAgo))
	}
	return finding("broker-lost", BrokerLostRemedy, "%s (%s) disappeared without a clean shutdown%s",
		b.Name, b.Address, when)
}

// Connector is the state of a source, destination or outbox on one broker. Brokers store it for the leader, so the JSON
// names are fixed.
type Connector struct {
	Kind      string `json:"kind"`
	Name      string `json:"name"`
	LastError string `json:"lastError,omitempty"`
	// OldestSeconds and FailedRows are set for an outbox.
	OldestSeconds float64 `json:"oldestSeconds,omitempty"`
	FailedRows    int     `json:"failedRows,omitempty"`
}

// Check returns a finding if the connector fails on the named broker or is a stuck outbox, and otherwise nil.
func (c Connector) Check(broker string) *Finding {
	if c.LastError != "" {
		return finding("connector-stuck", ConnectorRemedy, "%s %s fails on %s: %s", c.Kind, c.Name, broker, c.LastError)
	}
	if c.FailedRows > 0 || c.OldestSeconds > MaxWait.Seconds() {
		return finding("connector-stuck", ConnectorRemedy,
			"outbox %s has %d failed rows, and its oldest due row has waited %.0f s",
			c.Name, c.FailedRows, c.OldestSeconds)
	}
	return nil
}

// Spool is the state of one broker's spool. Brokers store it for the leader, so the JSON names are fixed.
type Spool struct {
	Maintenance bool `json:"maintenance,omitempty"`
	// WriteFailed is true after a recent write has failed.
	WriteFailed     bool  `json:"writeFailed,omitempty"`
	PendingMessages int64 `json:"pendingMessages,omitempty"`
	// KeptFiles could not be replayed, and hold at least FailedMessages.
	KeptFiles      int64 `json:"keptFiles,omitempty"`
	FailedMessages int64 `json:"failedMessages,omitempty"`
	Bytes          int64 `json:"bytes,omitempty"`
	LimitBytes     int64 `json:"limitBytes,omitempty"`
}

// Check returns the problems of the named broker's spool.
func (s Spool) Check(broker string) []*Finding {
	var found []*Finding
	if s.Maintenance {
		found = append(found, finding("spool-pending", SpoolPendingRemedy,
			"%s is in push maintenance and has %d spooled messages", broker, s.PendingMessages))
	} else if s.PendingMessages > 0 {
		found = append(found, finding("spool-pending", SpoolPendingRemedy,
			"%s has %d spooled messages waiting for replay", broker, s.PendingMessages))
	}

	if s.KeptFiles > 0 {
		found = append(found, finding("spool-kept", SpoolKeptRemedy,
			"%s could not replay %d spool files with at least %d messages", broker, s.KeptFiles, s.FailedMessages))
	}
	if s.WriteFailed {
		found = append(found, finding("spool-full", SpoolFullRemedy,
			"%s cannot write to its spool, which holds %d of %d bytes", broker, s.Bytes, s.LimitBytes))
	}
	return found
}

// OrphanedSpool describes the spool directory of a stopped broker that no other broker has adopted.
func OrphanedSpool(broker, path string) *Finding {
	return finding("spool-orphaned", SpoolOrphanedRemedy,
		"%s has stopped and may have left messages in %q", broker, path)
}
