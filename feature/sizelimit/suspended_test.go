package sizelimit_test

import (
	"crypto/rand"
	"encoding/base64"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/broker/segment"
	"waggle/internal/testkit"
	"waggle/internal/testkit/suspendtest"
	"waggle/pg"
)

const appQueue = "shop.normal"

// newSuspended returns a fixture whose app has one suspended job of about 1 kB.
func newSuspended(t *testing.T, limit options) *fixture {
	f := newFixture(t, options{})
	_, err := f.Env.Broker.ConfigureGroup(t.Context(), broker.ConfigureGroupRequest{
		Tenant: tenant, Queue: appQueue, Group: "tasks", Delivery: new(broker.PerKey),
	})
	require.NoError(t, err)
	f.Configure(t, appQueue, limit)

	payload, _ := f.pushJob()
	suspendtest.Sleep(t, f.Plane, time.Hour, f.PopTasks(t, appQueue, payload)...)
	return f
}

func (f *fixture) pushJob() (payload string, stored bool) {
	random := make([]byte, 750)
	rand.Read(random)
	payload = `"` + base64.StdEncoding.EncodeToString(random) + `"`
	item := broker.PushItem{
		Queue: appQueue, Partition: "p", Payload: []byte(payload),
		Metadata: segment.Metadata{}.WithHeader([]byte("waggle-task"), []byte("resize")),
	}
	return payload, f.Env.Broker.Push(f.Context(), tenant, "", []broker.PushItem{item})[0].Status == broker.Queued
}

func (f *fixture) appSize() (bytes, messages int64) {
	query := pg.SizeQuery{Only: &pg.QueueName{Tenant: tenant, Name: appQueue}, Limit: 1}
	reports, err := f.Env.DB.QueueSizes(f.Context(), query)
	require.NoError(f, err)
	return reports[0].StoredBytes, reports[0].Messages
}

func TestSuspendedJobsFillAQueue(t *testing.T) {
	f := newSuspended(t, rejectAt(100_000))
	accepts := func() bool {
		f.step()
		_, stored := f.pushJob()
		return stored
	}
	require.True(t, accepts())

	suspendtest.Multiply(t, f.Plane, 100)
	require.False(t, accepts())
	bytes, _ := f.appSize()
	require.InDelta(t, 170_000, bytes, 40_000)

	suspendtest.WakeAll(t, f.Plane)
	require.False(t, accepts(), "woken jobs still hold their payloads")

	testkit.RunSQL(t, f.conn, "delete from waggle.replay; update waggle.consumer_group set suspends = false")
	testkit.Eventually(t, "the queue has room", accepts)
}

func TestSuspendedJobsLeaveLessRoomInAQueueThatDrops(t *testing.T) {
	f := newSuspended(t, options{"maxBytes": 30_000, "whenFull": "dropOldest"})
	for range 15 {
		f.pushJob()
	}
	f.step()
	_, messages := f.appSize()
	require.EqualValues(t, 16, messages)

	suspendtest.Multiply(t, f.Plane, 12)
	f.step()
	f.step()
	bytes, messages := f.appSize()
	require.Less(t, messages, int64(16))
	require.InDelta(t, 29_000, bytes, 1000)
	testkit.AwaitSQL(t, f.conn, "(select count(*) = 13 from waggle.replay)")
}

func TestManySuspendedJobsAreCountedOverSeveralSteps(t *testing.T) {
	f := newSuspended(t, rejectAt(1<<30))
	suspendtest.Multiply(t, f.Plane, 24_999)
	sizeAfterStep := func() int64 {
		f.step()
		bytes, _ := f.appSize()
		return bytes
	}

	partial := sizeAfterStep()
	whole := sizeAfterStep()
	require.InEpsilon(t, 1.25, float64(whole)/float64(partial), 0.01)
	require.Equal(t, whole, sizeAfterStep(), "the first part of the next count lowers nothing")

	f.Configure(t, appQueue, options{"maxBytes": 0})
	require.Less(t, sizeAfterStep(), int64(10_000), "a figure that is no longer kept is not shown")
}
