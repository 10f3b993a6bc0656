package kafka

import (
	"cmp"
	"time"
)

const (
	// maxUnauthenticatedBytes limits a request before authentication. Package decode has the other size limits.
	maxUnauthenticatedBytes = 64 << 10
	// readAhead is how many requests of a connection may wait for their responses.
	readAhead = 32
	// readAheadBytes is the memory at which a connection stops reading until it has responded.
	readAheadBytes = 16 << 20
	// slowestRate is in bytes per second. It extends the time that a large request or response may take.
	slowestRate = 1 << 20
	// lingerTimeout is how long a closing connection waits for the client to receive the last response.
	lingerTimeout = 2 * time.Second
)

// Limits bound connections. A zero field selects its default.
type Limits struct {
	// Connections is the number of open connections. The default is 10,000.
	Connections int
	// RequestBytes is the memory that all connections share for requests. Their decoded batches may take as much
	// again. The default is 256 MiB.
	RequestBytes int
	// ResponseBytes is the memory for large responses that are being written, except those of Fetch, which has its
	// own budget. The default is 256 MiB.
	ResponseBytes int
	// Setup is the time from connecting to the first request or, with SASL, to authentication. It includes the TLS
	// handshake. The default is 30 s.
	Setup time.Duration
	// Transfer is the time for receiving one request or sending one response, plus 1 s per MiB. The default is 30 s.
	Transfer time.Duration
	// Idle is how long a connection may stay open without a request in progress. The default is Kafka's 10 minutes.
	Idle time.Duration
}

func (l Limits) withDefaults() Limits {
	return Limits{
		Connections:   cmp.Or(l.Connections, 10_000),
		RequestBytes:  cmp.Or(l.RequestBytes, 256<<20),
		ResponseBytes: cmp.Or(l.ResponseBytes, 256<<20),
		Setup:         cmp.Or(l.Setup, 30*time.Second),
		Transfer:      cmp.Or(l.Transfer, 30*time.Second),
		Idle:          cmp.Or(l.Idle, 10*time.Minute),
	}
}

// transferDeadline returns when a transfer of size bytes that starts now must be complete.
func (l Limits) transferDeadline(size int) time.Time {
	return time.Now().Add(l.Transfer + time.Duration(size)*time.Second/slowestRate)
}
