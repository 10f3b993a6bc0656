package group_test

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/broker"
	"waggle/internal/testkit/featuretest"
)

func TestUnmarkWaitsForKafkaClients(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	refused := func(reason string) {
		t.Helper()
		_, err := f.broker.UnmarkTopic(t.Context(), f.tenant, topic)
		require.ErrorIs(t, err, broker.ErrTopicInUse)
		require.ErrorContains(t, err, reason)
	}
	// Another broker removes the mark. There is no mesh, so the listeners keep it in their caches.
	other := featuretest.Open(t, f.URL, nil).Env.Broker
	removed := func() {
		t.Helper()
		had, err := other.UnmarkTopic(t.Context(), f.tenant, topic)
		require.NoError(t, err)
		require.True(t, had)
	}
	produce := func(client *kgo.Client) {
		record := &kgo.Record{Topic: topic, Key: []byte("k"), Value: []byte("1")}
		require.NoError(t, client.ProduceSync(t.Context(), record).FirstErr())
	}

	t.Log("HTTP clients are no obstacle")
	f.push(topic, 1)
	f.popAll(broker.PopRequest{Queue: topic})
	removed()

	t.Log("a fetch marks")
	fetch := broker.TopicFetch{Tenant: f.tenant, Entries: make([]broker.TopicFetchEntry, 1)}
	fetch.Entries[0].Topic = topic
	_, release, err := other.FetchTopics(t.Context(), fetch)
	require.NoError(t, err)
	release()
	removed()

	t.Log("a commit marks, and keeps the mark until it is deleted")
	f.commitTo(topic, 1)
	refused(groupID)
	require.Zero(t, f.deleteGroup())
	removed()

	t.Log("a producer marks, and keeps the mark for its window")
	for _, client := range []*kgo.Client{f.Client(t), f.Client(t, kgo.DisableIdempotentWrite())} {
		produce(client)
		refused("producers")
		f.exec(`update waggle.segment set created_at = created_at - interval '61 minutes'`)
		removed()
	}

	t.Log("so does an open transaction, but only in its tenant")
	client := f.Client(t, kgo.TransactionalID("open"))
	require.NoError(t, client.BeginTransaction())
	produce(client)
	refused("transaction")

	f.tenant = uuid.New()
	_, err = other.UnmarkTopic(t.Context(), f.tenant, topic)
	require.ErrorIs(t, err, broker.ErrUnknownTopic)
	f.createTopic(f.tenant, topic)
	removed()
}
