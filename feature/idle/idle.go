// Package idle keeps brokers from writing the same metric rows again and again for queues whose workers only wait.
//
// When two writes in a row would say the same of a queue or a worker, a [Recorder] stores a period instead of the
// second. All its open periods belong to one run, and reach as far as that run's last write. One updated row therefore
// extends them all, and they end by themselves if the broker dies. Readers of metrics and workers add the periods to
// the ordinary rows, in the parts of their statements that are marked "idle".
//
// Workers renew their long polls, so a queue's period has a rate of empty pops. It is an estimate while the period is
// open, and becomes the exact mean when its broker ends it.
//
// After any failure, the recorder abandons its run and the caller writes ordinary rows.
package idle

import (
	"context"
	"time"

	"waggle/feature/idle/store"
	"waggle/internal/domain/tally"
	"waggle/pg"
	"waggle/pg/metricrows"
)

const (
	// Grace is how long a worker may be silent, beyond the interval of the writes, and still count as connected.
	Grace = 30 * time.Second
	// maxSilence covers the time between two long polls, or two Kafka heartbeats.
	maxSilence = 5 * time.Second
)

// Queues takes the activity of one interval, and returns what still needs rows. The empty pops of the other queues are
// returned under the ID 0, for the cluster's totals.
func (r *Recorder) Queues(ctx context.Context, queues []metricrows.QueueActivity) []metricrows.QueueActivity {
	states := make([]store.State, len(queues))
	observed, parked := map[store.State]int64{}, map[int64]int64{}
	for i, q := range queues {
		states[i], parked[q.Queue] = r.stateOf(q), q.Parked
		waiting := metricrows.QueueActivity{
			Queue: q.Queue, Parked: q.Parked, PopRequests: q.PopEmpty,
			PopEmpty: q.PopEmpty,
		}
		if q == waiting && states[i].Parked > 0 {
			observed[states[i]] = q.PopEmpty
		}
	}
	r.parked = parked
	r.record(ctx, observed)

	var rest []metricrows.QueueActivity
	var emptyPops int64
	for i, q := range queues {
		if r.covers(states[i]) {
			emptyPops += q.PopEmpty
		} else {
			rest = append(rest, q)
		}
	}
	if emptyPops > 0 {
		rest = append(rest, metricrows.QueueActivity{PopRequests: emptyPops, PopEmpty: emptyPops})
	}
	return rest
}

// stateOf ignores, for one interval, the workers that may just be between two long polls.
func (r *Recorder) stateOf(q metricrows.QueueActivity) store.State {
	state := store.State{Group: tally.Group{Queue: q.Queue}, Parked: r.parked[q.Queue]}
	if absent := state.Parked - q.Parked; absent < 0 || absent > q.PopEmpty {
		state.Parked = q.Parked
	}
	return state
}

// Workers takes the sightings of one interval, and returns those that still need rows.
func (r *Recorder) Workers(ctx context.Context, sightings []tally.Sighting) []tally.Sighting {
	observed := map[store.State]int64{}
	for _, s := range sightings {
		if s.Ago <= maxSilence && s.Group.Name != "" {
			observed[store.State{Group: s.Group, Worker: s.Worker}] = 0
		}
	}
	r.record(ctx, observed)

	var rest []tally.Sighting
	for _, s := range sightings {
		if !r.covers(store.State{Group: s.Group, Worker: s.Worker}) {
			rest = append(rest, s)
		}
	}
	return rest
}

// Expire is a batch of the leader's job. The periods of workers, and those under an hour, are kept as long as metrics
// by the minute. The others are kept for the given time.
func Expire(ctx context.Context, fenced *pg.Fenced, keep time.Duration) (rows int64, more bool, err error) {
	return store.Expire(ctx, fenced, metricrows.MinutesKept, keep)
}
