package tenantledger

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheAuditFindsEachFault(t *testing.T) {
	t.Parallel()
	home := place{"a", "q", "0"}
	removed, kept, other := message{home, 1}, message{home, 2}, message{home, 3}
	early, late := request{"broker-1", "test", afterBackup}, request{"broker-1", "test", afterRestore}

	// In a correct run, one message is read and then removed by the restore, and another one takes its offset.
	correctRun := func() *history {
		h := newHistory()
		h.enter(afterBackup)
		h.notePush(early, removed, 0)
		h.noteDelivery(read{early, removed, home, 0}, "g")
		h.enter(afterRestore)
		h.notePush(late, kept, 0)
		h.noteDelivery(read{late, kept, home, 0}, "g")
		h.noteLog("broker-1", home, []message{kept})
		return h
	}
	groups := func(place) []string { return []string{"g"} }
	require.Empty(t, correctRun().audit(groups))

	for _, c := range []struct {
		want  fault
		spoil func(*history)
	}{
		{crossedTenants, func(h *history) { h.noteRead(read{late, kept, place{"b", "q", "0"}, 0}) }},
		{crossedTenants, func(h *history) { h.noteRead(read{late, decode([]byte("garbage")), home, 0}) }},
		{crossedQueues, func(h *history) { h.noteRead(read{early, kept, place{"a", "r", ""}, noOffset}) }},
		{crossedPartitions, func(h *history) { h.noteRead(read{late, kept, place{"a", "q", "1"}, 0}) }},
		{staleRead, func(h *history) { h.noteRead(read{late, removed, home, 0}) }},
		{wrongOffset, func(h *history) { h.noteRead(read{late, kept, home, 1}) }},
		{wrongOffset, func(h *history) { h.notePush(late, kept, 1) }},
		{storedTwice, func(h *history) {
			h.noteLog("broker-1", home, []message{kept, other, other})
			h.noteDelivery(read{late, other, home, noOffset}, "g")
		}},
		{differentLogs, func(h *history) { h.noteLog("broker-2", home, nil) }},
		{neverDelivered, func(h *history) { h.noteLog("broker-1", home, []message{kept, other}) }},
		{neverDelivered, func(h *history) { h.notePush(late, message{place{"a", "q", ""}, 4}, noOffset) }},
		{nothingRemoved, func(h *history) { h.noteLog("broker-1", home, []message{kept, removed}) }},
		{lostPush, func(h *history) {
			h.notePush(late, other, 1)
			h.noteDelivery(read{early, other, home, 1}, "g")
		}},
	} {
		h := correctRun()
		c.spoil(h)
		require.Equal(t, []fault{c.want}, slices.Collect(maps.Keys(h.audit(groups))))
	}
}
