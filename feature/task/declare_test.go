package task

import (
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/client"
	"waggle/internal/testkit/featuretest"
)

func TestDefaultsFillOnlyWhatIsUnset(t *testing.T) {
	f := newFixture(t)
	f.Configure(t, "shop.low", map[string]any{"retryLimit": 3, "paused": true, "retentionSeconds": 5})
	pause := broker.ConfigureGroupRequest{Tenant: ana.Tenant, Queue: "shop.high", Group: "tasks", Paused: new(true)}
	f.must(f.env.Broker.ConfigureGroup(t.Context(), pause))
	f.env.Broker.Push(t.Context(), ana.Tenant, "", []broker.PushItem{unique("1").Message})

	var starts sync.WaitGroup
	for range 3 {
		starts.Go(func() {
			_, err := f.Declare(t.Context(), ana, "shop", nil)
			assert.NoError(t, err)
		})
	}
	starts.Wait()

	require.Equal(t, 2, f.count(`queue where options @> '{"retryLimit":19,"retentionEnabled":true}'`))
	require.Equal(t, 1, f.count(`queue where options @> '{"retryLimit":3,"paused":true,"deliveryLimit":5}'
		and not options ? 'retentionEnabled'`))
	require.Equal(t, 3, f.count("consumer_group where delivery = 'key' and history_seconds = 86400"))
	require.Equal(t, 1, f.count("consumer_group where paused"))
	f.PopTasks(t, normal, "1")

	f.exec("update waggle.queue set version = 100; update waggle.consumer_group set history_seconds = 0")
	f.declared()
	require.Equal(t, 3, f.count("queue where version = 100"), "a later start writes nothing")
}

func TestOnlyCreatingNeedsManage(t *testing.T) {
	f := newFixture(t)
	worker := featuretest.Granted(t, "consume:shop.*")
	schedules := []client.TaskSchedule{{Task: "digest", Cron: "0 6 * * *"}}
	_, err := f.Declare(worker, ana, "shop", nil)
	require.ErrorContains(t, err, "manage:shop.high")
	_, err = f.declared().Declare(worker, ana, "shop", schedules)
	require.ErrorContains(t, err, "manage:shop.normal")

	f.must(f.Declare(t.Context(), ana, "shop", schedules))
	warnings, err := f.Declare(worker, ana, "shop", schedules)
	require.NoError(t, err)
	require.Empty(t, warnings)

	schedules[0].Cron = "0 7 * * *"
	f.Configure(t, normal, map[string]any{"retryLimit": nil})
	warnings, err = f.Declare(worker, ana, "shop", schedules)
	require.NoError(t, err)
	require.Len(t, warnings, 2)
	require.Equal(t, 2, f.count("queue where options ? 'retryLimit'"))

	f.exec("update waggle.schedule set next_at = null")
	f.must(f.Declare(t.Context(), ana, "shop", schedules))
	require.Equal(t, 1, f.count("schedule where cron = '0 7 * * *' and next_at is null"))
}

func TestAnAcksRetryLimitReplacesTheQueues(t *testing.T) {
	f := newFixture(t).declared()
	f.Configure(t, normal, map[string]any{"retryLimit": 0})
	f.submit(unique("1"), false)

	for range 3 {
		ack := f.PopTasks(t, normal, "1")[0]
		ack.RetryLimit, ack.Delay = new(2), new(time.Duration(0))
		f.AckTasks(t, broker.AckFailed, "boom", ack)
	}
	require.Equal(t, 1, f.count("dead_letter"))
}

func TestAGroupThatIsDeletedDuringADeclarationStartsAtTheOldestJob(t *testing.T) {
	f := newFixture(t).declared()
	f.submit(unique("1"), false)
	f.must(f.Env.Broker.DeleteGroup(t.Context(), ana.Tenant, "tasks", nil, true))

	d := &declaration{Service: f.Service, Caller: ana}
	require.NoError(t, d.configureGroup(t.Context(), "shop.normal", queueState{version: 1}))
	f.declared()

	request := broker.PopRequest{Tenant: ana.Tenant, Queue: "shop.normal", Group: "tasks", Delivery: broker.PerKey}
	answer, err := f.Env.Broker.Pop(t.Context(), request)
	require.NoError(t, err)
	require.NotNil(t, answer)
	answer.Release()
}
