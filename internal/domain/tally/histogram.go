package tally

import (
	"math"
	"time"
)

// bucketsPerDoubling makes each bucket of a Histogram 19% wider than the one before it. Stored rows depend on it.
const bucketsPerDoubling = 4

// Histogram counts durations. Element 0 has those below a millisecond, and element n those from 2^((n-1)/4) ms up to
// 2^(n/4) ms. It ends with its last count, and two are merged by adding their elements.
type Histogram []int64

// Observe counts a duration from 0 to MaxDuration, and ignores any other.
func (h *Histogram) Observe(took time.Duration) {
	if took < 0 || took > MaxDuration {
		return
	}

	bucket := 0
	if took >= time.Millisecond {
		millis := float64(took) / float64(time.Millisecond)
		bucket = int(math.Log2(millis)*bucketsPerDoubling) + 1
	}
	h.add(bucket, 1)
}

// Merge adds the counts of another histogram.
func (h *Histogram) Merge(other Histogram) {
	for bucket, count := range other {
		h.add(bucket, count)
	}
}

func (h *Histogram) add(bucket int, count int64) {
	if missing := bucket + 1 - len(*h); missing > 0 {
		*h = append(*h, make(Histogram, missing)...)
	}
	(*h)[bucket] += count
}

// Count returns the number of durations.
func (h Histogram) Count() (total int64) {
	for _, count := range h {
		total += count
	}
	return total
}

// QuantileMillis estimates the duration below which a share of them lies. It is 0 for an empty histogram.
func (h Histogram) QuantileMillis(share float64) float64 {
	rank := max(math.Ceil(share*float64(h.Count())), 1)
	for bucket, count := range h {
		if rank > float64(count) {
			rank -= float64(count)
			continue
		}

		within := (rank - 0.5) / float64(count)
		if bucket == 0 {
			return within
		}
		return math.Exp2((float64(bucket-1) + within) / bucketsPerDoubling)
	}
	return 0
}
