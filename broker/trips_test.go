package broker

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit/wiretap"
)

func TestAJobTakesThreeRoundTrips(t *testing.T) {
	j := newTapped(t, PerKey, 2)
	here := j.wait(0)
	j.wait(1)
	require.Empty(t, j.trips(), "long polls without news")

	j.send("a")
	answer := here(1)
	require.Equal(t, wiretap.Trips{
		{"fence", "begin", "flush_gate", "flush_lock", "flush_append_one"},
		{"direct_lock", "direct_claim", "read_changes", "commit"},
	}, j.trips())

	for _, wake := range j.wakes.take() {
		j.brokers[1].HandlePushWake(wake)
	}
	j.wait(0)
	j.poll()
	require.Empty(t, j.trips(), "the peer, the next long poll and the poll")

	require.True(t, j.ack(0, answer, 1, AckCompleted).LeaseReleased)
	j.poll()
	ack := wiretap.Trip{"fence", "flush_gate", "direct_lock", "direct_ack", "read_changes"}
	require.Equal(t, wiretap.Trips{ack}, j.trips())
	require.Empty(t, j.wakes.take())
	require.Equal(t, 1, j.committed())
}

func TestAClaimAfterItsPushTakesOneTrip(t *testing.T) {
	j := newTapped(t, PerKey, 1)
	j.send("a")
	j.send("b")
	j.trips()

	j.await(0)(1, 2)
	claim := wiretap.Trip{"fence", "flush_gate", "direct_lock", "direct_claim", "read_changes"}
	require.Equal(t, wiretap.Trips{claim}, j.trips())
}

func TestAnIdleWorkerCostsOnlyTheSharedPoll(t *testing.T) {
	j := newTapped(t, PerKey, 1)
	req := j.request(10)
	req.Wait, req.Timeout = true, time.Millisecond
	for range 3 {
		j.takeWith(0, req)
	}

	trips := j.tap.Take()
	require.Empty(t, trips.With("lock_group", "direct_lock", "poll_cursors"))
	poll := wiretap.Trips{{"fence", "recheck"}, {"fence", "poll_groups"}}
	require.Equal(t, slices.Repeat(poll, 3), trips.With("recheck", "poll_groups"))
}

func TestPeersMakeNoClaimForAPartitionThatWasHandedOver(t *testing.T) {
	j := newTapped(t, PerPartition, 2)
	here := j.wait(0)
	j.wait(1)
	j.send("a")
	answer := here(1)
	j.trips()

	for _, wake := range j.wakes.take() {
		j.brokers[1].HandlePushWake(wake)
	}
	j.ack(0, answer, 1, AckCompleted)
	j.poll()
	require.Empty(t, j.trips())
}

func TestAnAckAndItsPopShareARound(t *testing.T) {
	j := newTapped(t, PerKey, 1)
	b := j.brokers[0]
	b.timing.pop.ClaimWait = hangLimit
	j.send("aa")
	first := j.take(0, 1, 1)
	j.trips()

	results, answer, err := b.AckAndPop(t.Context(), "workers", acksOf(first, AckCompleted), j.request(1))
	require.NoError(t, err)
	require.Equal(t, []AckResult{{Success: true, LeaseReleased: true}}, results)
	require.Equal(t, numbered(2), payloads(answer))
	require.Len(t, j.trips(), 2)
}

func TestAPopDoesNotWaitAfterItsAcksHaveFailed(t *testing.T) {
	j := newTapped(t, PerKey, 1)
	j.send("a")
	first := j.take(0, 1, 1)
	_, err := j.connect().Exec(t.Context(), "alter table waggle.open_message_change add check (false) not valid")
	require.NoError(t, err)

	req := j.request(1)
	req.Wait = true
	results, answer, err := j.brokers[0].AckAndPop(t.Context(), "workers", acksOf(first, AckCompleted), req)
	require.NoError(t, err)
	require.NotEmpty(t, results[0].Cause.Reason)
	require.Nil(t, answer)
}

func TestTripsUnderTheLockDoNotGrowWithPartitions(t *testing.T) {
	const partitions = 60
	j := newTapped(t, PerKey, 1)
	b := j.brokers[0]
	for i := range partitions {
		j.sendTo(fmt.Sprint("p", i), "a")
	}
	takeAll := func() *PopAnswer {
		j.trips()
		answer := j.pop(b, j.request(100))
		require.Len(t, answer.Parts, partitions)
		return answer
	}
	j.submit(0, acksOf(takeAll(), AckRetry)...)

	cached := takeAll()
	require.Len(t, j.trips(), 2, "cached retries")

	j.submit(0, acksOf(cached, AckRetry)...)
	b.tail.Clear()
	b.delivery.Trim(time.Now().Add(time.Hour))
	uncached := takeAll()
	require.LessOrEqual(t, len(j.trips()), 6, "neither the group nor the segments are cached")

	b.tail.Clear()
	for _, result := range j.submit(0, acksOf(uncached, AckDLQ)...) {
		require.True(t, result.DLQ)
	}
	require.Len(t, j.trips(), 5, "dead letters")
}
