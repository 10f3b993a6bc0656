package cli

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg"
)

func TestCommandsPointOutTraps(t *testing.T) {
	t.Parallel()
	eachInTenant(t, map[string]func(tenantSite){
		"new groups": newGroupsAreAnnounced,
		"mode":       popUsesTheModeOfItsGroup,
		"crashes":    whyNamesACrashingJob,
		"replay age": aWaitingReplayIsLag,
	})
}

func newGroupsAreAnnounced(s tenantSite) {
	s.run(ExitDone, "1", "push q --partition p")
	require.Contains(s, s.do("pop q").stderr, "to only look, use `waggle tail q ")
	require.Empty(s, s.do("pop q").stderr)
	require.Empty(s, s.do("pop q --group named --from end").stderr)

	s.do("queue configure q retentionEnabled=true completedRetentionSeconds=1h")
	for _, command := range []string{
		"pop q --group a", "pop q --group b --partition p", "seek q --group c --to end",
		"group configure d --queue q --from end",
	} {
		require.Contains(s, s.do(command).stderr, "completed retention keeps every message", command)
		require.NotContains(s, s.do(command).stderr, "retention", command)
	}
	require.Contains(s, s.apply(ExitDone, "queues: {q: {groups: {e: {}}}}").stderr, "holds completed retention back")
}

func popUsesTheModeOfItsGroup(s tenantSite) {
	s.apply(ExitDone, "queues: {q: {groups: {key: {delivery: key}, message: {delivery: message}}}}")
	s.run(ExitDone, "1", "push q")
	for _, mode := range []string{"key", "message"} {
		require.Contains(s, s.do("pop q --ack --group "+mode).stdout, `"delivery":"`+mode+`"`)
	}
	s.do("pop q --group key --per-key 2")
	s.run(ExitUsage, "", "pop q --group message --per-key 2")
}

func whyNamesACrashingJob(s tenantSite) {
	conn := testkit.ConnectTo(s.T, s.database)
	modes := []string{"partition", "key", "message"}
	s.run(ExitDone, "1", "push q")
	for range 2 {
		for _, mode := range modes {
			require.NotContains(s, s.do("why q --group "+mode).stdout, "crashing")
			got := s.do("pop q --wait --from beginning --lease 1s --group " + mode + " --delivery " + mode)
			require.NotEmpty(s, got.stdout)
		}
	}

	testkit.AwaitSQL(s.T, conn, `not exists (select from waggle.open_message where due_at > clock_timestamp())`)
	for _, mode := range modes {
		require.Contains(s, s.do("why q --group "+mode).stdout, "waggle queue configure q deliveryLimit=5")
	}
	s.do("queue configure q deliveryLimit=5")
	require.NotContains(s, s.do("why q --group key").stdout, "crashing")
}

// deadLetter returns the ID of a new dead letter of the group g in the queue q.
func (s tenantSite) deadLetter() string {
	s.run(ExitDone, "1", "push q")
	s.run(ExitDone, s.do("pop q --group g --from beginning --batch 1").stdout, "ack --status dlq")
	letters, err := s.client.DeadLetters(s.Context(), client.DeadLetterQuery{})
	require.NoError(s, err)
	return letters[0].ID
}

func aWaitingReplayIsLag(s tenantSite) {
	s.do("dlq replay --scope group " + s.deadLetter())
	s.do("group configure recent --queue q --from beginning")
	conn := testkit.ConnectTo(s.T, s.database)
	testkit.RunSQL(s.T, conn, "update waggle.replay set replayed_at = replayed_at - interval '2 hours'")

	groups, err := s.client.Admin().Groups(s.Context())
	require.NoError(s, err)
	require.Equal(s, "Lagging", groups[0].State)
	lagging, err := s.client.Admin().Lagging(s.Context(), time.Hour)
	require.NoError(s, err)
	require.Len(s, lagging, 1)
	state, err := s.client.Delivery(s.Context(), client.DeliveryQuery{Queue: "q", Group: "g"})
	require.NoError(s, err)
	require.Greater(s, state.ReplayLagSeconds, 3600.0)

	examination, err := pg.OpenExamination(s.Context(), s.database)
	require.NoError(s, err)
	defer examination.Close()
	worst, err := examination.Lag(s.Context(), 1)
	require.NoError(s, err)
	require.Greater(s, worst[0].Seconds, 3600.0)
}
