package jsonata

import (
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"syscall"
	"time"
)

const (
	checkEvery = 2 * time.Millisecond
	// maxCharge bounds the processor time that one check counts. A virtual machine that was paused can report the
	// pause as processor time.
	maxCharge = 10 * time.Millisecond

	// A worker may use baseMemory, and memoryPerMiB for each whole MiB of the payload.
	baseMemory, memoryPerMiB = 128 << 20, 48 << 20
	// maxGarbage is how much the heap may grow before a collection between two requests.
	maxGarbage = 16 << 20
)

// watchdog ends the worker when a request exceeds its time or memory, or outlasts the broker.
//
// It also schedules garbage collections. They run between requests, so that no message pays for the garbage of others,
// and during one only when it nears its memory limit.
type watchdog struct {
	// abort reports a failure and does not return.
	abort func(failure string)
	// broker is the ID of the parent process.
	broker int
	// live is the size of the heap after the last collection between requests.
	live int64

	mu          sync.Mutex // guards what follows, and is held during abort
	timer       *time.Timer
	running     bool
	memoryLimit int64
	// timeLimit is zero while time does not count. clock is the processor time at the last check.
	timeLimit, spent, clock time.Duration
}

func newWatchdog(abort func(failure string)) *watchdog {
	debug.SetGCPercent(-1)

	w := &watchdog{abort: abort, broker: os.Getppid()}
	w.timer = time.AfterFunc(time.Hour, w.check)
	return w
}

// memoryLimit returns how much memory the evaluation of a payload may use.
func memoryLimit(inputBytes int) int64 {
	return baseMemory + int64(inputBytes>>20)*memoryPerMiB
}

// start begins to watch the memory of a request.
func (w *watchdog) start(inputBytes int) {
	w.mu.Lock()
	defer w.mu.Unlock()

	limit := memoryLimit(inputBytes)
	if limit != w.memoryLimit {
		w.memoryLimit = limit
		debug.SetMemoryLimit(limit / 4 * 3)
	}

	w.running, w.timeLimit = true, 0
	w.timer.Reset(checkEvery)
}

// limitTime begins to count processor time.
func (w *watchdog) limitTime(limit time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timeLimit, w.spent, w.clock = limit, 0, processorTime()
}

// stop ends the request. It does not return if the request is being aborted.
func (w *watchdog) stop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.running = false
	w.timer.Stop()
}

func (w *watchdog) check() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.running {
		return
	}

	if os.Getppid() != w.broker {
		w.abort("the broker has ended")
	}
	if memoryInUse() > w.memoryLimit {
		w.abort(fmt.Sprintf("the evaluation needs more than %d MiB of memory", w.memoryLimit>>20))
	}

	w.charge(processorTime())
	if w.timeLimit > 0 && w.spent > w.timeLimit {
		w.abort(fmt.Sprintf("the evaluation exceeds timeoutMs (%d)", w.timeLimit.Milliseconds()))
	}
	w.timer.Reset(checkEvery)
}

func (w *watchdog) charge(clock time.Duration) {
	w.spent += min(clock-w.clock, maxCharge)
	w.clock = clock
}

// collect frees the garbage of earlier requests if there is much of it.
func (w *watchdog) collect() {
	inUse := memoryInUse()
	if inUse < w.live+maxGarbage {
		return
	}

	if inUse > baseMemory/2 {
		debug.FreeOSMemory()
	} else {
		runtime.GC()
	}
	w.live = memoryInUse()
}

// memoryInUse returns the size of the heap, with its garbage, and of the stacks.
func memoryInUse() int64 {
	samples := []metrics.Sample{
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/stacks:bytes"},
	}
	metrics.Read(samples)
	return int64(samples[0].Value.Uint64() + samples[1].Value.Uint64())
}

// processorTime returns the time for which this process has run.
func processorTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // fails only for invalid arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
