package alert

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/client"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// addJob leaves an unread job of the app shop.
func (f *fixture) addJob(tenant uuid.UUID, priority, task string) {
	queue, b := taskinfo.Queue("shop", priority), f.plane.Env.Broker
	pop := broker.PopRequest{
		Tenant: tenant, Queue: queue, Group: taskinfo.Group, Delivery: broker.PerKey, SubscriptionMode: "all", Batch: 1,
	}
	_, err := b.Pop(f.Context(), pop) // creates the group
	require.NoError(f, err)

	item := broker.PushItem{Queue: queue, Partition: taskinfo.Partition(task), Payload: []byte("1")}
	require.Equal(f, broker.Queued, b.Push(f.Context(), tenant, "", []broker.PushItem{item})[0].Status)
}

func TestATaskWithoutAWorkerIsAnAlertUnlessItIsPaused(t *testing.T) {
	f := newFixture(t)
	other := uuid.New()
	f.addJob(ours, "high", "mail")
	f.addJob(ours, "low", "mail")
	f.addJob(other, "low", "mail")
	ofOther := "task-without-worker:" + other.String() + "/shop/mail"
	require.ElementsMatch(t, []string{"firing task-without-worker:shop/mail", "firing " + ofOther}, f.run())

	f.sql(`insert into waggle.task (queue_id, name, paused)
		select id, 'mail', true from waggle.queue where tenant = $1`,
		other)
	require.Equal(t, []string{"resolved " + ofOther}, f.run())
}

func TestAWorkerResolvesTheAlertOfItsTask(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized())
	m := testkit.StartCluster(t, database.URL, 1, "WAGGLE_ALERT_QUEUE=alerts", "WAGGLE_ALERT_AFTER=200ms")[0]
	c := testkit.NewClient(t, m.URL)
	await := readAlerts(t, c)

	_, err := c.DeclareApp(t.Context(), "shop")
	require.NoError(t, err)
	_, err = c.Push(t.Context(), []client.Item{{Queue: "shop.normal", Partition: taskinfo.Partition("mail")}})
	require.NoError(t, err)
	await("firing task-without-worker:shop/mail")

	worker := client.TaskRegistration{App: "shop", Worker: "w", Tasks: []client.RegisteredTask{{Name: "mail"}}}
	_, err = c.RegisterTasks(t.Context(), worker)
	require.NoError(t, err)
	await("resolved task-without-worker:shop/mail")
}
