// Package sighting gives usable times to the segments of limited queues whose append times lie in the future.
//
// After the database's clock was ahead, a partition's new segments inherit its last append time until the clock has
// caught up. Those times cannot be corrected, because message IDs contain them. By them, dropOldest would take old
// messages for the newest, and retention would make no room in a full queue.
//
// So the leader records when it first saw such segments, in one row of waggle.setting for each partition. The row is
// named clock:log:PARTITION, and its changed_at is the partition's newest append time. Retention uses the row only
// while that time lies in the future: if the clock was merely behind, the sightings are too early.
package sighting

import (
	"slices"
	"time"
)

// maxSightings bounds a partition's row. Beyond it, neighbouring sightings share the later one's times.
const maxSightings = 128

// log holds the sightings of one partition in parallel arrays, none of which falls. SQL statements read the JSON names.
type log struct {
	// Ends are offsets. A sighting covers the segments from the previous end up to its own.
	Ends []int64 `json:"ends"`
	// Seen is when those segments are known to have existed. Retention counts from it.
	Seen []time.Time `json:"seen"`
	// Appended estimates when they were written. dropOldest orders by it.
	Appended []time.Time `json:"appended"`
}

// add appends a sighting with a higher end than the others.
func (l *log) add(end int64, seen, appended time.Time) {
	if last := len(l.Ends) - 1; last >= 0 && appended.Before(l.Appended[last]) {
		appended = l.Appended[last]
	}

	l.Ends = append(l.Ends, end)
	l.Seen = append(l.Seen, seen)
	l.Appended = append(l.Appended, appended)
}

// trim removes the sightings of segments below the offset start, and those beyond maxSightings. It takes back times
// that another step of the clock has left after now.
func (l *log) trim(start int64, now time.Time) {
	gone, _ := slices.BinarySearch(l.Ends, start+1)
	l.remove(0, gone)

	for _, times := range [][]time.Time{l.Seen, l.Appended} {
		for i := range times {
			if times[i].After(now) {
				times[i] = now
			}
		}
	}

	for len(l.Ends) > maxSightings {
		i := l.densest()
		l.remove(i, i+1)
	}
}

// densest returns the inner sighting whose removal leaves the shortest gap.
func (l *log) densest() int {
	gap := func(i int) time.Duration { return l.Appended[i+1].Sub(l.Appended[i-1]) }
	best := 1
	for i := 2; i < len(l.Ends)-1; i++ {
		if gap(i) < gap(best) {
			best = i
		}
	}
	return best
}

func (l *log) remove(from, to int) {
	l.Ends = slices.Delete(l.Ends, from, to)
	l.Seen = slices.Delete(l.Seen, from, to)
	l.Appended = slices.Delete(l.Appended, from, to)
}
