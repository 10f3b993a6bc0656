package archive

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"waggle/broker"
	"waggle/feature/connector"
)

func TestMessagesDoNotWaitUntilTheQueueRemovesThem(t *testing.T) {
	b := newBundle(t)
	a := b.archiver(b.put, func(d *connector.Destination) { d.FlushSeconds = 86400 })
	waitUnder := func(options map[string]any) {
		_, err := b.env.Broker.Configure(t.Context(), broker.ConfigureRequest{
			Tenant: broker.DefaultTenant, Queue: testQueue, Options: options, Replace: true,
		})
		require.NoError(t, err)

		b.push("p", 1)
		b.exec("update waggle.segment set created_at = created_at - interval '31 minutes'")
		b.pass(a)
	}

	waitUnder(map[string]any{"retentionSeconds": 3600, "compactionDelaySeconds": 3600})
	require.Empty(t, b.objects(), "neither rule is on")

	for _, options := range []map[string]any{
		{"retentionEnabled": true, "retentionSeconds": 3600},
		{"maxWaitTimeSeconds": 3600},
		{"compaction": true},
		{"compaction": true, "compactionDelaySeconds": 0},
	} {
		waitUnder(options)
		b.requireAll()
	}
}

func TestRemovedMessagesAreReportedOnce(t *testing.T) {
	b := newBundle(t)
	core, logs := observer.New(zap.WarnLevel)
	b.env.Logger = zap.New(core)
	a := b.archiver(b.put, func(d *connector.Destination) { d.Filter = "@.payload != 3" })
	reported := func() (messages int64) {
		b.pass(a)
		b.pass(a)
		a.logRemoved(0)
		for _, entry := range logs.TakeAll() {
			messages += entry.ContextMap()["messages"].(int64)
		}
		return messages
	}
	require.Zero(t, reported())

	b.push("p", 2)
	b.expire(2)
	require.EqualValues(t, 2, reported(), "before the first object, and without a later message")

	b.push("p", 3)
	require.Zero(t, reported(), "a filtered message is not lost")
	b.expire(5)
	require.Zero(t, reported(), "nor is an archived one")

	b.push("p", 3)
	b.pass(b.archiver(func(context.Context, connector.Object) error { return errStore }))
	b.push("p", 4)
	b.push("p", 1)
	b.expire(12)
	require.EqualValues(t, 7, reported(), "in and after a planned range")
	require.Equal(t, []int{2, 4, 12}, b.archived())

	b.push("p", 1)
	b.expire(14)
	b.pass(a)
	a.logRemoved(time.Hour)
	require.Empty(t, logs.All(), "the log is limited")
	require.EqualValues(t, 1, reported())
}

func TestMessagesRemovedBeforeTheDestinationExistedAreNotReported(t *testing.T) {
	b := newBundle(t)
	b.push("p", 2)
	b.push("p", 2)
	b.expire(2)

	a := b.archiver(b.put)
	b.pass(a)
	require.Equal(t, []int{2, 3}, b.archived())
	require.Zero(t, a.removals.messages)
}
