package admin

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/broker"
	"waggle/broker/seal"
	"waggle/broker/segment"
	"waggle/broker/wireid"
	"waggle/internal/testkit/featuretest"
	"waggle/pg/pgtest"
)

// jobs is a bundle with a broker. The transaction ID of a message begins with its key, which is one letter.
type jobs struct {
	*bundle
	broker *broker.Broker
}

func setupJobs(t *testing.T, keys *seal.Keyring) jobs {
	t.Parallel()
	return openJobs(t, pgtest.New(t, pgtest.Finalized()).URL, keys)
}

func openJobs(t *testing.T, url string, keys *seal.Keyring) jobs {
	env := featuretest.Open(t, url, keys).Env
	ids, err := wireid.NewCodec([]byte("key"))
	require.NoError(t, err)

	reader := NewReader(env.DB, ids, broker.ResolveOptions)
	return jobs{&bundle{T: t, db: env.DB, ids: ids, tenant: uuid.New(), reader: reader}, env.Broker}
}

func (j jobs) push(partition string, ids ...string) {
	j.Helper()
	var items []broker.PushItem
	for _, id := range ids {
		items = append(items, broker.PushItem{
			Queue: "q", Partition: partition, TransactionID: id, HasTransactionID: true, Payload: []byte("1"),
			Metadata: segment.Metadata{}.WithKey([]byte(id[:1])),
		})
	}
	for _, result := range j.broker.Push(j.Context(), j.tenant, "", items) {
		require.Equal(j, broker.Queued, result.Status, result.Cause)
	}
}

// pop leases all that the group can get, and returns the acks by transaction ID.
func (j jobs) pop(group string, delivery broker.Delivery) map[string]broker.AckItem {
	j.Helper()
	answer, err := j.broker.Pop(j.Context(), broker.PopRequest{
		Tenant: j.tenant, Queue: "q", Group: group, Delivery: delivery, SubscriptionMode: "all", Batch: 1000,
		Partitions: 64, LeaseSeconds: 3600,
	})
	require.NoError(j, err)
	require.NotNil(j, answer)
	defer answer.Release()

	acks := map[string]broker.AckItem{}
	for _, part := range answer.Parts {
		for i := range part.Messages {
			id := strings.Clone(part.Messages[i].TransactionID)
			acks[id] = broker.AckItem{
				TransactionID: id, PartitionID: part.PartitionID.String(), Lease: answer.Lease.String(),
				Status: broker.AckCompleted,
			}
		}
	}
	return acks
}

func (j jobs) ack(group string, items ...broker.AckItem) {
	j.Helper()
	for _, result := range j.broker.Ack(j.Context(), j.tenant, group, items) {
		require.Empty(j, result.Error)
	}
}

func (j jobs) fail(group string, item broker.AckItem, reason string, delay time.Duration) {
	j.Helper()
	item.Status, item.Error, item.Delay = broker.AckFailed, reason, &delay
	j.ack(group, item)
}

// seed leaves the group g with a0 waiting for a retry, a1 behind it, c3 leased, e5 ready, f6 and f7 not read, and
// b2 and d4 completed.
func (j jobs) seed() map[string]broker.AckItem {
	j.Helper()
	j.push("p", "a0", "a1", "b2", "c3", "d4", "e5")
	acks := j.pop("g", broker.PerKey)
	j.push("p", "f6", "f7")

	j.ack("g", acks["b2"], acks["d4"])
	j.fail("g", acks["a0"], "no such account", time.Hour)
	j.fail("g", acks["e5"], "busy", 0)
	return acks
}

// open lists a page of the group g as "TRANSACTION STATE".
func (j jobs) open(q OpenMessageQuery) (shown []string, page *OpenMessagePage) {
	j.Helper()
	q.Queue, q.Group = "q", "g"
	if q.Limit == 0 {
		q.Limit = 100
	}
	page, err := j.reader.OpenMessages(j.Context(), j.tenant, q)
	require.NoError(j, err)

	for i := range page.Messages {
		shown = append(shown, fmt.Sprint(page.Messages[i].TransactionID, " ", page.Messages[i].State))
	}
	return shown, page
}

func TestOpenMessagesAreListedWithTheirState(t *testing.T) {
	j := setupJobs(t, nil)
	acks := j.seed()

	shown, page := j.open(OpenMessageQuery{})
	require.Equal(t, []string{"a0 retry_wait", "a1 behind_key", "c3 leased", "e5 ready"}, shown)
	require.Equal(t, OpenCounts{Leased: 1, RetryWait: 1, BehindKey: 1, Ready: 1}, page.Counts)
	require.Empty(t, page.NextAfter)

	failed, behind, leased := page.Messages[0], page.Messages[1], page.Messages[2]
	require.Equal(t, []string{"p", "a", "no such account"}, []string{failed.Partition, failed.Key, failed.LastError})
	require.Equal(t, "1 1 1", fmt.Sprint(failed.Attempt, failed.Failures, failed.Blocks))
	require.WithinDuration(t, time.Time(page.At).Add(time.Hour), time.Time(*failed.RetryAt), 30*time.Minute)
	require.Zero(t, behind.Attempt)
	require.Equal(t, new(int64(0)), behind.BehindOffset)
	require.Equal(t, acks["c3"].Lease, leased.LeaseID.String())
	require.Equal(t, acks["c3"].PartitionID, leased.PartitionID.String())
	require.NotNil(t, leased.LeaseExpiresAt)

	shown, page = j.open(OpenMessageQuery{State: OpenLeased})
	require.Equal(t, []string{"c3 leased"}, shown)
	require.EqualValues(t, 1, page.Counts.Ready, "the counts ignore the state filter")

	// Retention has removed a0 and the lease has ended, but no broker has updated the rows yet.
	j.exec(`insert into waggle.log_start (partition_id, live_offset) select id, 1 from waggle.partition`)
	j.exec(`update waggle.open_message set due_at = now() - interval '1 second' where leased`)
	shown, _ = j.open(OpenMessageQuery{})
	require.Equal(t, []string{"a1 ready", "c3 ready", "e5 ready"}, shown)

	// A consumer still holds c3 after a purge.
	j.exec(`update waggle.log_start set live_offset = 8`)
	j.exec(`update waggle.segment set body = null`)
	j.exec(`update waggle.open_message set due_at = now() + interval '1 hour' where leased`)
	shown, _ = j.open(OpenMessageQuery{})
	require.Equal(t, []string{" leased"}, shown)
}

func TestOpenMessagesArePagedAndBounded(t *testing.T) {
	j := setupJobs(t, nil)
	var want []string
	for _, partition := range []string{"p", "r"} {
		var ids []string
		for i := range 70 { // more than one row holds
			ids = append(ids, fmt.Sprint("k", partition, i))
			want = append(want, ids[i]+" leased")
		}
		j.push(partition, ids...)
	}
	acks := j.pop("g", broker.PerMessage)

	var got []string
	for after := ""; len(got) == 0 || after != ""; {
		shown, page := j.open(OpenMessageQuery{Limit: 35, After: after})
		require.Len(t, shown, 35)
		got, after = append(got, shown...), page.NextAfter
	}
	require.Equal(t, want, got)

	for partition, own := range map[string][]string{"p": want[:70], "r": want[70:]} {
		shown, page := j.open(OpenMessageQuery{Partition: &partition})
		require.Equal(t, own, shown)
		require.Equal(t, OpenCounts{Leased: 70}, page.Counts)
	}

	page, err := j.reader.openMessages(t.Context(), j.tenant, OpenMessageQuery{Queue: "q", Group: "g", Limit: 1000}, 1)
	require.NoError(t, err)
	require.Len(t, page.Messages, 1, "the page ends at the limit on bytes")
	shown, _ := j.open(OpenMessageQuery{Limit: 1, After: page.NextAfter})
	require.Equal(t, want[1:2], shown)

	j.fail("g", acks["kp1"], strings.Repeat("x", 10_000), 0)
	shown, page = j.open(OpenMessageQuery{State: OpenReady})
	require.Equal(t, []string{"kp1 ready"}, shown, "message delivery ignores keys")
	require.Len(t, page.Messages[0].LastError, 1024)
}

func TestOpenMessagesStayWithinTheTenantAndGroup(t *testing.T) {
	j := setupJobs(t, nil)
	j.seed()
	j.pop("other", broker.PerMessage)
	j.pop("whole", "")
	list := func(tenant uuid.UUID, q OpenMessageQuery) (*OpenMessagePage, error) {
		q.Queue, q.Limit = "q", 100
		return j.reader.OpenMessages(t.Context(), tenant, q)
	}

	queues, err := j.reader.Group(t.Context(), uuid.New(), "g")
	require.NoError(t, err)
	require.Empty(t, queues)

	_, err = list(uuid.New(), OpenMessageQuery{Group: "g"})
	require.ErrorIs(t, err, ErrNoGroup)
	_, err = list(j.tenant, OpenMessageQuery{Group: "none"})
	require.ErrorIs(t, err, ErrNoGroup)
	_, err = list(j.tenant, OpenMessageQuery{Group: "g", Partition: new("none")})
	require.ErrorIs(t, err, ErrNoPartition)

	for group, want := range map[string]string{"g": "key 4", "other": "message 8", "whole": "partition 0"} {
		page, err := list(j.tenant, OpenMessageQuery{Group: group})
		require.NoError(t, err)
		require.Equal(t, want, fmt.Sprint(page.Delivery, " ", len(page.Messages)))
	}
}

func TestEncryptedOpenMessagesAreListedWithoutTheKeyring(t *testing.T) {
	ring := keyring(t)
	j := setupJobs(t, ring)
	_, err := j.broker.Configure(t.Context(), broker.ConfigureRequest{
		Tenant: j.tenant, Queue: "q", Options: map[string]any{"encryptionEnabled": true},
	})
	require.NoError(t, err)
	j.push("p", "a0", "a1")
	j.pop("g", broker.PerKey)

	shown, page := j.open(OpenMessageQuery{})
	require.Equal(t, []string{" leased", " behind_key"}, shown)
	require.True(t, page.Messages[0].Encrypted)
	require.Empty(t, page.Messages[0].Key)

	j.reader = j.reader.WithKeys(ring, zap.NewNop())
	shown, page = j.open(OpenMessageQuery{})
	require.Equal(t, []string{"a0 leased", "a1 behind_key"}, shown)
	require.Equal(t, "a", page.Messages[0].Key)
}
