package clienttest_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	. "waggle/test/clienttest"
)

func TestDeclarationsAtAStartKeepPauses(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 1), func(t *testing.T, q *queue) {
		ctx := t.Context()
		_, err := q.client.PutSchedule(ctx, client.Schedule{Name: q.name, Cron: "@yearly", Queue: q.name, Paused: true})
		require.NoError(t, err)
		q.configure(map[string]any{"paused": true})
		_, err = q.client.ConfigureGroup(ctx, client.ConfigureGroupRequest{
			Queue: q.name, Group: group, Paused: new(true),
		})
		require.NoError(t, err)

		application := q.startWorker(Worker{Topics: []string{"email"}})
		application.do(Command{Use: Timers})
		application.await(1, Used)
		eventually(t, "the filter is stored", func() bool { return q.status().Settings.Filters() })
		require.True(t, q.status().Settings.Paused, "the group")
		require.Equal(t, true, q.status().Options["paused"], "the queue")

		schedule, err := q.client.Schedule(ctx, q.name)
		require.NoError(t, err)
		require.Equal(t, "0 3 * * *", schedule.Cron)
		require.True(t, schedule.Paused, "the schedule")
	})
}
