package broker

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker/internal/pop"
	"waggle/internal/testkit"
)

// A group loses nothing that is written after its first pop, also where that waited for a partition or a queue to appear.
func TestAPinnedPopGetsTheFirstMessageOfANewPartition(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 2)
	a, b := tb.brokers[0], tb.brokers[1]
	tb.push(a, "there", "other", 0, 1)
	for _, queue := range []string{"there", "missing"} {
		req := request(queue)
		req.Pinned, req.Partition, req.Group, req.SubscriptionMode, req.Timeout = true, "p", "g", "new", longWait
		got := tb.park(b, req)
		tb.push(a, queue, "p", 0, 2)
		require.Equal(t, numbers(0, 2), payloads(<-got), queue)
	}
}

// What a consumer that died had leased comes again when the lease ends, not when everything else is done.
func TestAnExpiredLeaseDoesNotWaitForTheBacklog(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	b := tb.brokers[0]
	tb.push(b, "q", "dead", 0, 1)
	req := request("q")
	req.LeaseSeconds = 1
	require.Equal(t, numbers(0, 1), payloads(tb.pop(b, req)))
	for i := range 20 {
		tb.push(b, "q", fmt.Sprint(i), 1, 2)
	}
	req.LeaseSeconds = 60
	next := 2
	testkit.Eventually(t, "the dead consumer's message", func() bool {
		answer := tb.pop(b, req)
		tb.ackAll(b, "", answer)
		tb.push(b, "q", answer.Parts[0].Partition, next, next+1)
		next++
		return answer.Parts[0].Partition == "dead"
	})
}

// However much is written to however many partitions, no pop is answered "nothing" while there is something.
func TestALookMissesNoPartition(t *testing.T) {
	t.Parallel()
	const partitions = 25_000
	tb := newBundle(t, 1)
	b := tb.brokers[0]
	tb.push(b, "q", "p", 0, 1)
	tb.push(b, "unwatched", "p", 0, 1)
	tb.ackAll(b, "", tb.pop(b, request("q")))
	_, err := tb.connect().Exec(t.Context(), `with q as (select id from waggle.queue where name = 'q'), added as (
			insert into waggle.partition (queue_id, name) select q.id, 'n' || n from q, generate_series(1, $1) n returning id)
		insert into waggle.segment (partition_id, base_offset, created_at, count, size, format, ids, body)
		select a.id, 0, clock_timestamp(), s.count, s.size, s.format, s.ids, s.body
		from added a, (select s.* from waggle.segment s join waggle.partition p on p.id = s.partition_id join q on q.id = p.queue_id) s`, partitions)
	require.NoError(t, err)
	tb.push(b, "unwatched", "p", 1, 2)

	// On a busy machine the poll can time out. The pop then fails, which is not an empty answer.
	var answer *PopAnswer
	require.Eventually(t, func() bool {
		answer, err = b.Pop(t.Context(), request("q"))
		return err == nil
	}, hangLimit, 10*time.Millisecond)
	require.NotNil(t, answer)
	require.Eventually(t, func() bool {
		entries := b.dispatcher.Stats().Entries
		return entries == partitions+1
	}, 20*time.Second, 10*time.Millisecond)
}

func TestPopsAtOneMomentShareAPartition(t *testing.T) {
	t.Parallel()
	const pops, rounds = 10, 20
	tb := newBundle(t, 1)
	b := tb.brokers[0]
	tb.push(b, "q", "p", 0, 2*pops*rounds)
	req := request("q")
	req.AutoAck, req.Batch = true, 1
	for range rounds {
		var popping sync.WaitGroup
		for range pops {
			popping.Go(func() {
				if answer, err := b.Pop(context.Background(), req); err != nil || answer == nil {
					t.Errorf("nothing, although hundreds of messages are there: %v", err)
				}
			})
		}
		popping.Wait()
	}
}

func TestALeaseCanBeExtendedAfterItsGroupBeganAnew(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 2)
	a, b := tb.brokers[0], tb.brokers[1]
	tb.push(a, "q", "p", 0, 1)
	tb.ackAll(a, "g", tb.pop(a, fromStart("q", "g")))
	_, err := tb.connect().Exec(t.Context(), "delete from waggle.cursor")
	require.NoError(t, err)
	tb.push(a, "q", "p", 1, 2)
	answer := tb.pop(a, fromStart("q", "g"))
	require.NotNil(t, answer)
	extended, err := b.Extend(t.Context(), DefaultTenant, answer.Lease.String(), 60)
	require.NoError(t, err)
	require.Positive(t, extended.Renewed)
}

// Other tenants and short-lived queues make a pop begin anew as often as they like.
func TestAPopOutlivesManyBeginnings(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	b := tb.brokers[0]
	req := request("q")
	req.Pinned, req.Partition, req.Timeout = true, "p", longWait
	got := tb.park(b, req)
	for range 2 * pop.MaxAttempts {
		b.HandleWake(&req.Tenant, "q", "p") // which was deleted again
		testkit.Eventually(t, "the pop to wait for the queue again", func() bool {
			waits := false
			b.EachInterest(func(uuid.UUID, string) { waits = true })
			return waits || len(got) > 0
		})
	}
	tb.push(b, "q", "p", 0, 1)
	require.Equal(t, numbers(0, 1), payloads(<-got))
}

// A group that begins in a million partitions takes longer than its first pop may.
func TestARegistrationOutlivesItsPop(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	b := tb.brokers[0]
	tb.push(b, "q", "p", 0, 1)
	tx, err := tb.connect().Begin(t.Context())
	require.NoError(t, err)
	_, err = tx.Exec(t.Context(), "select from waggle.queue for update")
	require.NoError(t, err)
	conn := tb.connect()

	// The first pop leaves once the registration has begun, and the second runs out of time.
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	popped := make(chan error, 1)
	go func() {
		_, err := b.Pop(ctx, fromStart("q", "g"))
		popped <- err
	}()
	tb.awaitLockWaiters(conn, 1)
	leave()
	require.Error(t, <-popped)

	brief, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	_, err = b.Pop(brief, fromStart("q", "g"))
	require.Error(t, err)

	require.NoError(t, tx.Rollback(t.Context()))
	require.Eventually(t, func() bool { return tb.count(conn, "select count(*) from waggle.cursor") == 1 }, 20*time.Second, 10*time.Millisecond)
	require.Equal(t, numbers(0, 1), payloads(tb.pop(b, fromStart("q", "g"))))
}
