package broker

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// leaseInEach returns the acks for a new message in each of the queues, and in "jobs" last.
func (j *tapped) leaseInEach(queues ...string) (acks []AckItem) {
	b := j.brokers[0]
	for _, queue := range append(queues, "jobs") {
		b.Push(j.t.Context(), DefaultTenant, "", []PushItem{item(queue, "p", 1)})
		req := j.request(10)
		req.Queue, req.SubscriptionMode = queue, "all"
		answer := j.takeWith(0, req, 1)
		require.True(j.t, answer.NothingWaits)
		acks = append(acks, acksOf(answer, AckCompleted)...)
	}
	j.trips()
	return acks
}

func TestTheAcksOfSeveralGroupsShareACommit(t *testing.T) {
	j := newTapped(t, PerKey, 1)
	acks := j.leaseInEach("a", "b")

	require.Equal(t, slices.Repeat([]AckResult{{Success: true, LeaseReleased: true}}, 3), j.submit(0, acks...))
	require.Len(t, j.trips(), 1)
	var open int
	require.NoError(t, j.connect().QueryRow(t.Context(), "select count(*) from waggle.open_message").Scan(&open))
	require.Zero(t, open)
}

func TestALockedGroupDelaysNoOtherAckOfItsRequest(t *testing.T) {
	j := newTapped(t, PerKey, 1)
	acks := j.leaseInEach("locked")
	holder, err := j.connect().Begin(t.Context())
	require.NoError(t, err)
	_, err = holder.Exec(t.Context(), `select from waggle.consumer_group
		where queue_id = (select id from waggle.queue where name = 'locked') for no key update`)
	require.NoError(t, err)

	results := make(chan []AckResult, 1)
	go func() { results <- j.submit(0, acks...) }()
	j.testBundle.await("the other ack", func() bool { return j.brokers[0].delivery.OpenMessages() == 1 })
	require.Empty(t, results)

	require.NoError(t, holder.Rollback(t.Context()))
	require.Equal(t, slices.Repeat([]AckResult{{Success: true, LeaseReleased: true}}, 2), <-results)
}

func TestASharedCommitRefusesAnExpiredLease(t *testing.T) {
	j := newTapped(t, PerKey, 1)
	acks := j.leaseInEach("a", "b")
	const expire = "update waggle.open_message set due_at = now() where lease = $1"
	_, err := j.connect().Exec(t.Context(), expire, acks[0].Lease)
	require.NoError(t, err)

	j.submit(0, acks...)
	require.Len(t, j.trips().With("lock_group"), 1, "a round decides about that one")
}

func TestAPopTellsWhenAJobWaitsBehindIt(t *testing.T) {
	j := newTapped(t, PerKey, 1)
	j.send("aa")
	require.False(t, j.take(0, 10, 1).NothingWaits)
}

func TestAWakeIsNeededForAnyUnclaimedGroup(t *testing.T) {
	j := newTapped(t, PerKey, 2)
	here := j.wait(0)
	j.send("a")
	here(1)
	claimed := j.wakes.take()[0].Claimed
	peer := j.brokers[1]
	require.False(t, peer.NeedsWake(DefaultTenant, "jobs", claimed))

	other := j.request(1)
	other.Group = "other"
	j.pop(peer, other)
	require.True(t, peer.NeedsWake(DefaultTenant, "jobs", claimed))
}
