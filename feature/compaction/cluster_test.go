package compaction_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

// configureOver sets a queue's options, given as JSON, through a broker process.
func configureOver(t testing.TB, member *testkit.Member, queue, options string) {
	t.Helper()
	body := fmt.Sprintf(`{"queue":%q,"options":%s}`, queue, options)
	got := testkit.Call(t, http.MethodPost, member.URL+"/api/v1/configure", body)
	require.Equal(t, http.StatusOK, got.Status, got.Body)
}

// pushUntilStored retries a batch with the same transaction IDs until all of it is acknowledged.
func pushUntilStored(ctx context.Context, c *client.Client, w *writer) error {
	batch := w.next(300)
	items := make([]client.Item, len(batch))
	for i, u := range batch {
		id := fmt.Sprintf("%d-%d-%d", w.id, w.sequence, i)
		items[i] = client.Item{Queue: queueName, Key: u.key, Payload: json.RawMessage(u.payload), TransactionID: id}
	}

	for ctx.Err() == nil {
		results, err := c.Push(ctx, items)
		stored := err == nil
		for _, result := range results {
			stored = stored && (result.Status == "queued" || result.Status == "duplicate")
		}
		if stored {
			return nil
		}
		testkit.BackOff(ctx)
	}
	return ctx.Err()
}

// consumeOver applies one leased batch to a state and acknowledges it. It returns the number of messages.
func consumeOver(ctx context.Context, c *client.Client, group string, into state) (int, error) {
	request := client.PopRequest{Queue: queueName, Group: group, Mode: "all", Batch: 500, Partitions: 4}
	got, err := c.Pop(ctx, request)
	if err != nil || got == nil {
		return 0, err
	}

	acks := make([]client.Ack, len(got.Messages))
	for i, message := range got.Messages {
		into.apply(message.Key, string(message.Data))
		acks[i] = client.Ack{
			TransactionID: message.TransactionID, PartitionID: message.PartitionID, LeaseID: message.LeaseID,
			Status: client.Completed,
		}
	}
	_, err = c.AckEach(ctx, group, acks)
	return len(acks), err
}

func TestAReaderEndsWithTheLatestValuesAcrossKills(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized())
	cluster, conn := testkit.StartCluster(t, database.URL, 3), testkit.ConnectTo(t, database.URL)
	c := testkit.NewClient(t, cluster.URLs()...)
	configureOver(t, cluster[0], queueName, `{"compaction":true,"compactionDelaySeconds":0,"tombstoneSeconds":30,
		"dedupWindowSeconds":30,"keyPartitions":4,"leaseTime":2}`)

	running, stop := context.WithCancel(t.Context())
	defer stop()
	var load errgroup.Group
	writers, live := newWriters(t, 4), state{}
	for _, w := range writers {
		load.Go(func() error {
			for running.Err() == nil {
				if err := pushUntilStored(t.Context(), c, w); err != nil {
					return err
				}
				testkit.Pause(time.Millisecond, 20*time.Millisecond)
			}
			return nil
		})
	}
	load.Go(func() error {
		for running.Err() == nil {
			// A failed pop or ack is redelivered when its lease ends.
			if count, err := consumeOver(t.Context(), c, "live", live); count == 0 || err != nil {
				testkit.BackOff(running)
			}
		}
		return nil
	})

	// Each leader is killed while it is removing records.
	epoch, witness := int64(0), cluster[0]
	for range 5 {
		var leader *testkit.Member
		leader, epoch, _ = cluster.AwaitLeader(t, witness, epoch)
		testkit.Eventually(t, "the leader compacts", func() bool {
			return leader.Metric(t, "waggle_compaction_removed_total") > 0
		})
		testkit.Pause(0, 2*time.Second)
		leader.Kill()
		leader.Restart(t)
		witness = cluster.Others(leader)[0]
	}
	stop()
	require.NoError(t, load.Wait())

	drain := func(group string, into state) int {
		total := 0
		testkit.Eventually(t, "the group has read everything", func() bool {
			count, err := consumeOver(t.Context(), c, group, into)
			require.NoError(t, err)
			total += count

			var unread int
			require.NoError(t, conn.QueryRow(t.Context(), unreadPartitions(group)).Scan(&unread))
			return unread == 0
		})
		return total
	}
	want := stateOf(writers)
	drain("live", live)
	require.Equal(t, want, live)

	testkit.AwaitSQL(t, conn, `not exists (
			select from waggle.compaction_partition c join waggle.segment s using (partition_id)
			where s.base_offset >= c.indexed)
		and not exists (select from waggle.compaction_key where tombstone and not expired)
		and not exists (select from waggle.compaction_removal)`)
	testkit.AwaitSQL(t, conn, `exists (select from waggle.segment where ids = '')`)

	// A broker that has just started has no superseded record in its cache.
	c = testkit.NewClient(t, testkit.StartCluster(t, database.URL, 1, "WAGGLE_NAME=reader").URLs()...)
	fresh := state{}
	require.Equal(t, len(want), drain("fresh", fresh), "one message for each key")
	require.Equal(t, want, fresh)
}
