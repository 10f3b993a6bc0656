package tiering_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheBacklogOfAGroupWithoutACursorMoves(t *testing.T) {
	f := newFixture(t)
	f.configure("q", options{"retentionEnabled": true, "completedRetentionSeconds": 7200})
	f.push("q", "p", 1000)
	const register = "insert into waggle.consumer_group (queue_id, name, registered_at) " +
		"select id, $1, now() from waggle.queue"
	f.exec(register, "fast")
	f.exec(`insert into waggle.cursor (partition_id, group_id, committed)
		select p.id, g.id, 0 from waggle.partition p, waggle.consumer_group g`)
	require.Zero(t, f.move())

	f.exec(register, "absent")
	require.EqualValues(t, 1, f.move())
}

func TestBodiesThatRetentionFailsToRemoveMove(t *testing.T) {
	f := newFixture(t)
	f.configure("q", options{"retentionEnabled": true, "retentionSeconds": 7200})
	f.push("q", "p", 1000)
	require.Zero(t, f.move())

	f.ageSegments()
	require.EqualValues(t, 1, f.move())
}
