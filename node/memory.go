package node

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"waggle/internal/lib/chans"
)

const (
	// gcHeadroom is how far the heap of a small broker may grow between two collections. With the runtime's own rule,
	// which is to double, a broker with little cached collects many times a second for the sake of a few megabytes.
	gcHeadroom  = 128 << 20
	gcPercent   = 100
	gcTuneEvery = 5 * time.Second

	// A broker that has allocated less than quietBytes since the last look stands still. What it has allocated before, if that was
	// more than trimFrom, is then collected and given back to the system, once.
	quietBytes = 4 << 20
	trimFrom   = 32 << 20
)

// TuneCollector keeps the collector's headroom from falling below gcHeadroom, and gives memory back when a burst is over, until ctx
// ends. A GOGC that is set is left alone. Each broker does this; what is compared with one has to do it, too.
func TuneCollector(ctx context.Context) {
	if os.Getenv("GOGC") != "" {
		return
	}
	defer debug.SetGCPercent(gcPercent)
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/allocs:bytes"}}
	var trimmed trimmer
	ticker := time.NewTicker(gcTuneEvery)
	defer ticker.Stop()
	// The percentage of a small heap would let a heap that has just grown multiply, so it is also set after every collection.
	collected := make(chan struct{}, 1)
	chans.Signal(collected)
	for {
		select {
		case <-ctx.Done():
			return
		case <-collected:
			runtime.AddCleanup(new([64]byte), chans.Signal, (chan<- struct{})(collected))
			metrics.Read(sample)
			debug.SetGCPercent(headroomPercent(sample[0].Value.Uint64()))
		case <-ticker.C:
			if metrics.Read(sample); trimmed.due(sample[1].Value.Uint64()) {
				debug.FreeOSMemory()
			}
		}
	}
}

// headroomPercent is the GOGC with which a heap of live bytes may grow by gcHeadroom, or double.
func headroomPercent(live uint64) int {
	return int(max(gcPercent, gcHeadroom*100/max(live, 4<<20)))
}

// trimmer decides when to give memory back, from how much has been allocated so far.
type trimmer struct{ seen, trimmed uint64 }

func (t *trimmer) due(allocated uint64) bool {
	quiet := allocated-t.seen < quietBytes
	t.seen = allocated
	if !quiet || allocated-t.trimmed < trimFrom {
		return false
	}
	t.trimmed = allocated
	return true
}
