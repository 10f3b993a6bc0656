package sqs

import "time"

const (
	// maxHeaderBytes includes the URL, and so the parameters of a GET.
	maxHeaderBytes = 64 << 10
	// maxHostBytes holds the longest DNS name with a final dot and a port. Every queue URL repeats the host.
	maxHostBytes = 260
	// allowance is the size of a request or response that does not use the budget.
	allowance = 64 << 10
)

// limits bound the resources of a Server. Apart from memoryBytes, only tests change them.
type limits struct {
	connections int64
	// memoryBytes is the budget for all large requests, and also that for all large responses.
	memoryBytes int64
	// memoryWait is how long a request waits for the budget each time that its buffer grows.
	memoryWait time.Duration
	// headerTimeout also bounds the TLS handshake.
	headerTimeout time.Duration
	bodyTimeout   time.Duration
	writeTimeout  time.Duration
	// idleTimeout is longer than the 60 s of common load balancers, so that they close first.
	idleTimeout time.Duration
	// drainGrace is how long a receive or an upload may continue after Drain. A draining data plane ends its long
	// polls within a second, and does so without interrupting a claim.
	drainGrace time.Duration
}

var defaultLimits = limits{
	connections:   10_000,
	memoryBytes:   256 << 20,
	memoryWait:    2 * time.Second,
	headerTimeout: 10 * time.Second,
	bodyTimeout:   time.Minute,
	writeTimeout:  time.Minute,
	idleTimeout:   2 * time.Minute,
	drainGrace:    1500 * time.Millisecond,
}

// charged returns the bytes that a buffer of this size takes from its budget.
func charged(size int) int64 { return int64(max(size-allowance, 0)) }
