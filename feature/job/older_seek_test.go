package job

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature/job/store"
	"waggle/internal/domain/jobinfo"
)

// seekBackAsOlderRelease moves the group to the beginning, and leaves its dropped ranges as they are.
func (f *fixture) seekBackAsOlderRelease() {
	f.exec(`insert into waggle.broker
		(start_id, name, version, http, mesh, system_needs, system_knows, record_knows, frame_min, frame_max, seen_at)
		values (gen_random_uuid(), 'old', '0.5.0', '', '', 10, 26, 5, 1, 2, now())`)
	f.exec("create table waggle.saved as table waggle.dropped_range")
	f.seekTo(0)
	f.exec("insert into waggle.dropped_range table waggle.saved")
}

func TestAJobThatRanAfterTheSeekOfAnOlderReleaseIsNotDropped(t *testing.T) {
	f := newFixture(t, broker.ConfigureGroupRequest{})
	f.push("a")
	f.seekTo(1)
	f.requireDropped("seek", "a")

	f.seekBackAsOlderRelease()
	f = f.peer()
	f.ack(f.pop("a")["a"])
	f.status("a", jobinfo.Settled)

	// A seek after that broker has left counts, and the earlier one stays forgotten.
	f.exec("update waggle.broker set left_at = now()")
	f.push("b")
	f.seekTo(2)
	f.requireDropped("seek", "b")

	rows, more, err := store.ForgetSeeks(t.Context(), f.env.DB)
	require.NoError(t, err)
	require.EqualValues(t, 1, rows)
	require.False(t, more)
	f.exec("delete from waggle.broker")
	f.status("a", jobinfo.Settled)
	f.requireDropped("seek", "b")
}
