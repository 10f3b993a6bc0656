package main

import (
	"fmt"
	"slices"
	"time"
)

// taskStart is a job's number and the start of its handler, in nanoseconds of the machine's monotonic clock.
type taskStart [2]int64

// taskLedger numbers the jobs from 0, and checks that each runs exactly once.
type taskLedger struct {
	// starts has an entry for each submitted job, which is 0 until its handler has started.
	starts []time.Duration
	// waiting counts the jobs that have not started.
	waiting int
}

// add returns the number of the first of count new jobs.
func (l *taskLedger) add(count int) int {
	first := len(l.starts)
	l.starts = append(l.starts, make([]time.Duration, count)...)
	l.waiting += count
	return first
}

func (l *taskLedger) record(starts []taskStart) error {
	for _, start := range starts {
		job, at := start[0], time.Duration(start[1])
		if job < 0 || job >= int64(len(l.starts)) {
			return fmt.Errorf("job %d ran, but was never submitted", job)
		}
		if l.starts[job] != 0 {
			return fmt.Errorf("job %d ran twice", job)
		}

		l.starts[job] = at
		l.waiting--
	}
	return nil
}

// rate returns the starts per second of the newest count jobs, without those that started first as a warm-up.
func (l *taskLedger) rate(count, warmUp int) float64 {
	starts := slices.Sorted(slices.Values(l.starts[len(l.starts)-count:]))[warmUp:]
	intervals := len(starts) - 1
	return float64(intervals) / (starts[intervals] - starts[0]).Seconds()
}

// latencies takes the times at which the submits of the newest jobs began, and returns the spans to their starts.
func (l *taskLedger) latencies(submits []time.Duration) []time.Duration {
	spans := slices.Clone(l.starts[len(l.starts)-len(submits):])
	for i, submit := range submits {
		spans[i] -= submit
	}
	return spans
}
