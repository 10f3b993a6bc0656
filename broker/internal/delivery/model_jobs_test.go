package delivery

import (
	"slices"

	"github.com/stretchr/testify/require"

	"waggle/internal/domain/jobinfo"
)

// checkCancel cancels any message, or a leased one.
func (m *model) checkCancel(r *rules) {
	anyMessage := m.random.IntN(2) == 0
	candidates := m.where(func(x *modelMessage) bool { return anyMessage || x.leased() })
	if len(candidates) == 0 {
		return
	}

	x := candidates[m.random.IntN(len(candidates))]
	state, _, err := r.cancel(x.place(), "")
	require.NoError(m.t, err)
	switch {
	case x.settled && x.cancelled:
		require.True(m.t, state.Final())
	case x.settled:
		require.Equal(m.t, jobinfo.Settled, state)
	case x.leased():
		require.Equal(m.t, jobinfo.Cancelling, state)
		x.cancelled = true
	default:
		require.Equal(m.t, jobinfo.Cancelled, state)
		x.cancelled, x.settled = true, true
	}
}

func (m *model) isFull(partition int64) bool {
	limit := m.jobs.MaxInFlightPerPartition
	leasedThere := func(x *modelMessage) bool { return x.partition == partition && x.leased() }
	return limit > 0 && len(m.where(leasedThere)) >= limit
}

// waitsForRoom reports whether maxOpen excuses leaving x unread. It never does in a partition without open messages.
func (m *model) waitsForRoom(r *rules, x *modelMessage) bool {
	if m.jobs.MaxOpen == MaxOpen {
		return false
	}

	open := m.where(func(y *modelMessage) bool {
		at, _ := r.log.position(y.partition)
		return !y.settled && y.offset < at.next
	})
	sharesPartition := slices.ContainsFunc(open, func(y *modelMessage) bool { return y.partition == x.partition })
	return !slices.Contains(open, x) && sharesPartition && 6*len(open) >= 5*m.jobs.MaxOpen
}

// checkMaxOpen does not count the first open message of each partition.
func (m *model) checkMaxOpen() {
	open := 0
	for _, cursor := range m.cursors {
		open += max(cursor.Open-1, 0)
	}
	require.Less(m.t, open, m.jobs.MaxOpen)
}

func (m *modelMessage) finalState() jobinfo.State {
	switch {
	case m.completed:
		return jobinfo.Completed
	case m.cancelled:
		return jobinfo.Cancelled
	case m.lettered:
		return jobinfo.DeadLettered
	default:
		return jobinfo.Dropped
	}
}

// checkHistory reads each message's attempts, final state and result from the stored rows.
func (m *model) checkHistory() {
	if !m.jobs.History {
		require.Empty(m.t, m.history)
		return
	}

	for _, x := range m.messages {
		var state jobinfo.State
		var ended, result string
		for _, row := range m.history {
			bit := x.offset - row.FirstOffset
			if row.Partition != x.partition || bit < 0 || row.Members&(1<<bit) == 0 {
				continue
			}

			require.Empty(m.t, state, "a row follows the final one")
			state = row.State
			_, result, _ = jobinfo.DecodeBody(row.Body, row.Members, x.offset)
			if row.Attempt > 0 {
				ended += string(row.Outcome) + " "
				require.True(m.t, row.Started > 0 && row.Started <= row.Ended)
			}
		}
		require.Equal(m.t, []any{x.finalState(), x.outcomes, x.result}, []any{state, ended, result})
	}
}
