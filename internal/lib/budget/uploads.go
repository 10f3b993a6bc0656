package budget

import (
	"errors"
	"io"
	"math"
	"sync"
	"time"
)

const (
	// uploadGrace is how long a new upload is safe from eviction.
	uploadGrace = time.Second
	// fastUpload is the rate, in bytes per second, from which an older one is safe too.
	fastUpload float64 = 1 << 20
)

// ErrEvicted ends an upload whose memory another request has taken.
var ErrEvicted = errors.New("the upload was too slow while memory was short")

// Uploads lets requests of type R take memory back from bodies that arrive slowly. A signature can be verified only
// after its body has arrived, so senders without credentials could otherwise fill a budget and stall.
//
// The zero value is ready for concurrent use.
type Uploads[R any] struct {
	mu sync.Mutex // guards reading, and the state of each upload
	// reading holds the uploads that are waiting for their senders.
	reading map[*upload[R]]bool
}

// Track returns a reader of body that may be evicted. evict must release the request's memory and interrupt the read.
// It runs only during a Read, which then returns ErrEvicted, so it may use the request's Hold.
func (u *Uploads[R]) Track(request R, body io.Reader, evict func()) io.Reader {
	return &upload[R]{all: u, request: request, body: body, evict: evict, started: time.Now()}
}

// EvictSlowest evicts the eligible upload with the lowest recent rate, and reports whether there was one. Like evict,
// eligible may use the Hold of its request.
func (u *Uploads[R]) EvictSlowest(eligible func(R) bool) bool {
	u.mu.Lock()
	defer u.mu.Unlock()

	var slowest *upload[R]
	lowest := fastUpload
	now := time.Now()
	for candidate := range u.reading {
		age := now.Sub(candidate.started)
		rate := candidate.rateAt(now)
		if age >= uploadGrace && rate < lowest && eligible(candidate.request) {
			slowest, lowest = candidate, rate
		}
	}
	if slowest == nil {
		return false
	}

	delete(u.reading, slowest)
	slowest.evict()
	return true
}

type upload[R any] struct {
	all     *Uploads[R]
	request R
	body    io.Reader
	evict   func()
	started time.Time
	// rate is the recent number of bytes per second, as of lastRead.
	rate     float64
	lastRead time.Time
}

// rateAt lets bytes count less as they age, so that a fast start does not protect an upload that stalls.
func (u *upload[R]) rateAt(now time.Time) float64 {
	return u.rate * math.Exp(-now.Sub(u.lastRead).Seconds())
}

// Read implements io.Reader.
func (u *upload[R]) Read(into []byte) (int, error) {
	all := u.all
	all.mu.Lock()
	if all.reading == nil {
		all.reading = map[*upload[R]]bool{}
	}
	all.reading[u] = true
	all.mu.Unlock()

	n, err := u.body.Read(into)

	all.mu.Lock()
	defer all.mu.Unlock()
	if !all.reading[u] {
		return 0, ErrEvicted
	}
	delete(all.reading, u)
	now := time.Now()
	u.rate, u.lastRead = u.rateAt(now)+float64(n), now
	return n, err
}
