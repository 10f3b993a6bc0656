// Package inbound holds what the HTTP API and the HTTP sources share: a request, its reply, the memory for bodies, and
// the decoding of gzip and forms.
package inbound

import (
	"net/http"
	"time"
)

// Request is a request to an HTTP source. It has not been authenticated.
type Request struct {
	// Source is the name in the URL.
	Source string
	// Header holds all headers, including credentials.
	Header http.Header
	// Body holds the bytes as they were sent.
	Body []byte
	// Lease accounts for the memory of the body, and of its decompressed form. Nil accounts for nothing.
	Lease *Lease
}

// Status says what became of a request.
type Status string

const (
	// Stored means that at least one new message is committed.
	Stored Status = "stored"
	// Buffered means that the request is in the spool.
	Buffered Status = "buffered"
	// Rejected means that the request gave a dead letter and no new message.
	Rejected Status = "rejected"
	// Duplicate means that the source had seen all that it would have stored.
	Duplicate Status = "duplicate"
	// Filtered means that the source wants nothing of the request.
	Filtered Status = "filtered"
	// Empty means that a batch has no elements.
	Empty Status = "empty"
)

// Counts say what became of the elements of a batch. Each element is counted once.
type Counts struct {
	// Stored elements are new and committed.
	Stored int `json:"stored"`
	// Duplicates had been seen before.
	Duplicates int `json:"duplicates"`
	// Buffered elements are in the spool.
	Buffered int `json:"buffered"`
	// Filtered elements were dropped on purpose.
	Filtered int `json:"filtered"`
	// Rejected elements are dead letters, or become dead letters when the spool is replayed.
	Rejected int `json:"rejected"`
}

// Status sums up the counts.
func (c Counts) Status() Status {
	switch {
	case c.Buffered > 0:
		return Buffered
	case c.Stored > 0:
		return Stored
	case c.Rejected > 0:
		return Rejected
	case c.Duplicates > 0:
		return Duplicate
	case c.Filtered > 0:
		return Filtered
	}
	return Empty
}

// Reply answers a request that was not refused. A refusal is a *feature.Error.
type Reply struct {
	// Status is empty for the reply to a challenge.
	Status Status `json:"status"`
	// Counts is set by a source with splitPath.
	Counts *Counts `json:"counts,omitempty"`
	// Plain says that the sender expects status 200 with Text, in place of JSON.
	Plain bool `json:"-"`
	// Text is the body of a plain reply. It may be empty.
	Text string `json:"-"`
}

// HTTPStatus returns the status code of the reply.
func (r Reply) HTTPStatus() int {
	if r.Plain || r.Status == Duplicate || r.Status == Empty {
		return http.StatusOK
	}
	return http.StatusAccepted
}

// RateLimited refuses a request that exceeds the rateLimit of its source.
type RateLimited struct {
	// Wait is the time until the source takes another request.
	Wait time.Duration
}

func (*RateLimited) Error() string { return "the source's rateLimit is exceeded; retry later" }
