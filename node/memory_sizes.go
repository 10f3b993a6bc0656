package node

import (
	"math"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

const (
	// fullMemory is the memory limit from which buffers have their full size. It is assumed if the limit is unknown.
	fullMemory = 2 << 30
	fullBuffer = fullMemory / 8
	// leastBuffer holds the largest fetch response. Any larger request passes its buffer alone.
	leastBuffer = 64 << 20
	// leastDedupBytes hold the ids of an hour at 18,000 messages a second.
	leastDedupBytes = 256 << 20
)

// memorySizes are the bytes that follow from the memory limit. The memory of HTTP sources is not among them: one source
// gets half of it, and the largest legal request needs nearly that much.
type memorySizes struct {
	dedup, httpBodies, objects    int64
	pushes, popResponses, fetches int
	openMessages                  int
	// frontend is the size of each request and response budget of Kafka and SQS.
	frontend int
}

// memoryLimit reads the limit of the cgroup, or else the memory of the machine.
var memoryLimit = memlimit.ApplyFallback(memlimit.FromCgroup, memlimit.FromSystem)

func memorySizesFor(provider memlimit.Provider, maxBodyBytes int64) memorySizes {
	limit, err := provider()
	if err != nil {
		limit = fullMemory
	}
	eighth := int64(min(limit, math.MaxInt64) / 8)
	buffer := min(max(eighth, leastBuffer), fullBuffer)

	return memorySizes{
		dedup:        max(eighth, leastDedupBytes),
		httpBodies:   max(8*maxBodyBytes*buffer/fullBuffer, buffer),
		objects:      buffer,
		pushes:       int(buffer),
		popResponses: int(buffer),
		fetches:      int(max(buffer, 2*leastBuffer)), // so that one slow client cannot hold all of it
		openMessages: int(2 * max(eighth, buffer)),
		frontend:     int(buffer),
	}
}
