package joblist

import (
	"cmp"
	"context"
	"maps"
	"math"
	"math/bits"
	"slices"
	"strings"

	"waggle/feature/job"
	"waggle/feature/joblist/store"
	"waggle/internal/domain/jobinfo"
	"waggle/pg"
)

// plan says where the jobs of a state filter are found.
type plan struct {
	// states are those that match. All do if it is empty.
	states []jobinfo.State

	delayed, suspended, deadTimers, cancelledTimers, deadLetters, replays bool
	// read and unread select the log before and from the group's cursor, and open some messages of the first part.
	read, unread bool
	open         store.OpenKinds
	// failing selects only jobs with a failed attempt that have not ended.
	failing bool
	// sinceFailure compares Query.Since with the time of the dead letter, so a job of any age can match.
	sinceFailure bool
}

func only(states ...jobinfo.State) []jobinfo.State { return states }

var (
	leasedPlan = plan{states: only(jobinfo.Leased), replays: true, open: store.OpenKinds{Leased: true}}
	failedPlan = plan{states: only(jobinfo.DeadLettered), deadLetters: true, sinceFailure: true}
	waiting    = store.OpenKinds{Waiting: true}
)

// plans has one for each value of Query.State. A group passes cancelled and dropped jobs without reading them, and one
// that starts at the end of a log has no cursor there at first, so the final states need both parts.
var plans = map[string]*plan{
	"": {
		delayed: true, suspended: true, deadTimers: true, cancelledTimers: true, deadLetters: true, replays: true,
		read: true, unread: true,
	},

	"queued": {
		states: only(jobinfo.Unread, jobinfo.Ready, jobinfo.BehindKey), replays: true, unread: true, open: waiting,
	},
	"running": &leasedPlan,
	"failing": {failing: true, replays: true, open: store.OpenKinds{Failing: true}},
	"failed":  &failedPlan,

	"delayed":       {states: only(jobinfo.Delayed), delayed: true},
	"suspended":     {states: only(jobinfo.Suspended), suspended: true},
	"unread":        {states: only(jobinfo.Unread), unread: true},
	"ready":         {states: only(jobinfo.Ready), replays: true, open: waiting},
	"behind_key":    {states: only(jobinfo.BehindKey), replays: true, open: waiting},
	"retry_wait":    {states: only(jobinfo.RetryWait), replays: true, open: store.OpenKinds{Retrying: true}},
	"leased":        &leasedPlan,
	"cancelling":    {states: only(jobinfo.Cancelling), replays: true, open: store.OpenKinds{Leased: true}},
	"completed":     {states: only(jobinfo.Completed), read: true},
	"dead_lettered": &failedPlan,
	"dropped":       {states: only(jobinfo.Dropped), deadTimers: true, read: true, unread: true},
	"cancelled":     {states: only(jobinfo.Cancelled), cancelledTimers: true, read: true, unread: true},
	"settled":       {states: only(jobinfo.Settled), read: true, unread: true},
}

// planOf returns nil for an unknown state.
func planOf(state string) *plan { return plans[state] }

func stateNames() string {
	names := slices.Sorted(maps.Keys(plans))
	return strings.Join(names[1:], ", ") // without the empty one
}

// accepts leaves out the job that a copy has replaced, and one that was deleted meanwhile.
func (p *plan) accepts(summary *job.Summary) bool {
	if summary.HasCopy || summary.State == "" || p.failing && summary.Failures == 0 {
		return false
	}
	isCancelling := summary.Cancelling && slices.Contains(p.states, jobinfo.Cancelling)
	return len(p.states) == 0 || slices.Contains(p.states, summary.State) || isCancelling
}

func (p *plan) readsOpen() bool { return p.open != store.OpenKinds{} }

func (p *plan) readsLog() bool { return p.read || p.unread || p.readsOpen() }

// span is the offsets from low and below high.
type span struct{ low, high int64 }

// openSpans returns the offsets of a queue's open messages that the plan selects, by partition.
// It reads them after the cursors, so that a job which the group opens meanwhile is not missed.
func (s *scan) openSpans(
	ctx context.Context, queue *store.Queue, partitions []store.Partition,
) (map[int64][]span, error) {
	spans := map[int64][]span{}
	if !s.plan.readsOpen() || !pg.TracksMessages(queue.Group) {
		return spans, nil
	}
	rows, err := store.ListOpen(ctx, s.db, queue.Group, s.plan.open, s.limits.openRows+1)
	if err != nil {
		return nil, err
	}

	if len(rows) > s.limits.openRows {
		for _, p := range partitions {
			spans[p.ID] = []span{{p.Unsettled, p.Unread}}
		}
		return spans, nil
	}

	for _, row := range rows {
		for members := uint64(row.Members); members != 0; {
			first := bits.TrailingZeros64(members)
			end := first + bits.TrailingZeros64(^(members >> first))
			spans[row.Partition] = append(spans[row.Partition], span{row.First + int64(first), row.First + int64(end)})
			members &= math.MaxUint64 << end
		}
	}
	return spans, nil
}

// spansOf returns the offsets to read from a partition, in rising order and without overlaps.
func (p *plan) spansOf(partition store.Partition, open []span) []span {
	spans := open
	if p.read {
		spans = append(spans, span{0, partition.Unread})
	}
	if p.unread {
		spans = append(spans, span{partition.Unread, math.MaxInt64})
	}
	slices.SortFunc(spans, func(a, b span) int { return cmp.Compare(a.low, b.low) })

	var joined []span
	for _, next := range spans {
		next.low = max(next.low, partition.Start)
		last := len(joined) - 1
		switch {
		case next.low >= next.high:
		case last >= 0 && next.low <= joined[last].high:
			joined[last].high = max(joined[last].high, next.high)
		default:
			joined = append(joined, next)
		}
	}
	return joined
}
